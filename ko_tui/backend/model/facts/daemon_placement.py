"""Whether a DaemonSet runs a pod on a node, by its selector, its node affinity and its tolerations.

Source: the Kubernetes documentation, "DaemonSet" and "Taints and Tolerations".
"""

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.label_selectors import OPERATORS, format_selector, selector_matches
from ko_tui.backend.access.kinds.nodes import Node, Taint
from ko_tui.backend.access.kinds.workloads import TemplateSpec, Toleration
from ko_tui.backend.access.source import JsonObject
from ko_tui.texts.i18n import tr


def placement_obstacles(spec: TemplateSpec, node: Node) -> Iterator[str]:
    """Yield why a node gets no pod with the ``spec`` of a template, as for a DaemonSet."""
    for label, value in spec.node_selector.items():
        if node.labels.get(label) != value:
            yield tr("its nodeSelector needs the label {label}", label=f"{label}={value}")
    affinity = spec.affinity.node_affinity
    terms = affinity.required.node_selector_terms if affinity else []
    if terms and not any(_may_match(term, node) for term in terms):
        yield tr("its node affinity needs {labels}", labels=" | ".join(map(format_selector, terms)))
    for taint in node.spec.taints:
        if not tolerates(spec.tolerations, taint):
            name = "=".join(filter(None, (taint.key, taint.value)))
            yield tr("it does not tolerate the taint {taint}", taint=f"{name}:{taint.effect}")


def _may_match(term: JsonObject, node: Node) -> bool:
    """Return whether a node has the labels of a term. Its fields and its numeric comparisons count as met."""
    known = [entry for entry in term.get("matchExpressions") or () if entry.get("operator") in OPERATORS]
    return selector_matches({"matchExpressions": known}, node.labels)


def tolerates(tolerations: Sequence[Toleration], taint: Taint) -> bool:
    """Return whether a pod of a DaemonSet may run despite a taint. It tolerates those for a node's conditions."""
    if taint.effect == "PreferNoSchedule" or taint.key.startswith("node.kubernetes.io/"):
        return True
    return any(
        toleration.key in ("", taint.key)
        and toleration.effect in ("", taint.effect)
        and (toleration.operator == "Exists" or toleration.value == taint.value)
        for toleration in tolerations
    )
