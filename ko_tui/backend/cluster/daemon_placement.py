"""Whether a DaemonSet runs a pod on a node, by its selector, its node affinity and its tolerations.

Source: the Kubernetes documentation, "DaemonSet" and "Taints and Tolerations".
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ko_tui.backend.cluster.label_selectors import OPERATORS, format_selector, selector_matches
from ko_tui.backend.objects import KubeObject
from ko_tui.i18n import tr

_Fields = Mapping[str, Any]
_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def placement_obstacles(spec: _Fields, node: KubeObject) -> Iterator[str]:
    """Yield why a node gets no pod with the ``spec`` of a DaemonSet's template."""
    for label, value in (spec.get("nodeSelector") or {}).items():
        if node.labels.get(label) != value:
            yield tr("its nodeSelector needs the label {label}", label=f"{label}={value}")
    required = ((spec.get("affinity") or {}).get("nodeAffinity") or {}).get(_REQUIRED) or {}
    terms = required.get("nodeSelectorTerms") or ()
    if terms and not any(_may_match(term, node) for term in terms):
        yield tr("its node affinity needs {labels}", labels=" | ".join(map(format_selector, terms)))
    for taint in node.spec.get("taints") or ():
        if not tolerates(spec.get("tolerations") or (), taint):
            name = "=".join(filter(None, (taint["key"], taint.get("value"))))
            yield tr("it does not tolerate the taint {taint}", taint=f"{name}:{taint['effect']}")


def _may_match(term: _Fields, node: KubeObject) -> bool:
    """Return whether a node has the labels of a term. Its fields and its numeric comparisons count as met."""
    known = [entry for entry in term.get("matchExpressions") or () if entry.get("operator") in OPERATORS]
    return selector_matches({"matchExpressions": known}, node.labels)


def tolerates(tolerations: Sequence[_Fields], taint: _Fields) -> bool:
    """Return whether a pod of a DaemonSet may run despite a taint. It tolerates those for a node's conditions."""
    if taint["effect"] == "PreferNoSchedule" or taint["key"].startswith("node.kubernetes.io/"):
        return True
    return any(
        toleration.get("key") in (None, "", taint["key"])
        and toleration.get("effect") in (None, "", taint["effect"])
        and (toleration.get("operator") == "Exists" or toleration.get("value", "") == taint.get("value", ""))
        for toleration in tolerations
    )
