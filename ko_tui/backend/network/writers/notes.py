"""Notes that explain the effect of an object: which pods it selects, and which of its parts do nothing."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import noting_unread
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.ovn.language.match_parser import ExpressionError, parse
from ko_tui.texts.i18n import plural, tr

MAX_NAMED_PODS = 3


def selection_note(manifest: ObjectManifest, pods: Sequence[Endpoint], selector: str) -> str:
    """Return which pods an object applies to. ``selector`` is its labels or addresses, as text."""
    if not pods and selector:
        return tr("{name} selects no pod ({labels}).", name=manifest.title, labels=selector)
    if not pods:
        return tr("{name} selects no pod: the namespace has none.", name=manifest.title)
    names = [pod.key for pod in pods[:MAX_NAMED_PODS]]
    if len(pods) > MAX_NAMED_PODS:
        names.append("...")
    return plural(
        len(pods),
        "{name} selects {count} pod: {pods}",
        "{name} selects {count} pods: {pods}",
        name=manifest.title,
        pods=names,
    )


def missing_object_notes(
    cluster: Cluster, kind: str, keys: Sequence[str], findings: list[Finding]
) -> Iterator[str]:
    """Yield a note for each of these objects that does not exist. A failure to list them goes to ``findings``."""
    model = current_model(cluster)
    with noting_unread(findings):
        for key in keys:
            if all(item.key != key for item in model.objects(KINDS[kind])):
                yield tr("{kind} {name} does not exist.", kind=kind, name=key)


def invalid_match_notes(path: str, match: str) -> list[str]:
    """Return a note if OVN cannot parse the match of the ACL or policy route at ``path``."""
    try:
        parse(match)
    except ExpressionError as error:
        return [
            tr(
                "OVN ignores {path}, whose match it cannot parse: {match}. {problem}",
                path=path,
                match=match,
                problem=error,
            )
        ]
    return []


def install_notes(cluster: Cluster) -> Iterator[str]:
    """Yield what a comparison leaves out because Kube-OVN leaves it to another component."""
    flags = controller_flags(cluster)
    if flags.enable_lb is False:
        yield tr(
            "Connections to Services are not compared: OVN does not handle them here (--enable-lb=false)."
        )
    if flags.enable_np is False:
        yield tr("NetworkPolicies are not checked: Kube-OVN does not enforce them here (--enable-np=false).")
