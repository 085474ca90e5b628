"""Find what a repair selects beyond the two workloads of a connection. The pods that exist today may not show it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from ko_tui.backend.access.cluster.label_selectors import format_selector
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.objects import Spec
from ko_tui.backend.commands.what_if.edits import Edit
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.repairs import wide_permissions
from ko_tui.texts.i18n import tr


def wide_selections(edits: Iterable[Edit]) -> list[str]:
    """Return a sentence for each part of the edits that also applies to other pods, present or future."""
    return [sentence for edit in edits if edit.kind in _CHECKS for sentence in _CHECKS[edit.kind](edit)]


def _check_policy(edit: Edit) -> Iterator[str]:
    return wide_permissions(
        decode_policy(edit.kind, edit.original), decode_policy(edit.kind, edit.changed), str(edit)
    )


def _added(old: Spec, new: Spec, field: str) -> list[Spec]:
    """Return the items that the list ``field`` has gained."""
    return [item for item in new.get(field) or () if item not in (old.get(field) or ())]


def _check_subnet(edit: Edit) -> Iterator[str]:
    """Yield a sentence if a new entry names only the remote address: an allowed subnet, or an egress ACL."""
    old = edit.original.spec
    new = edit.changed.spec
    adds_egress_acl = any(acl["direction"] == "from-lport" for acl in _added(old, new, "acls"))
    if adds_egress_acl or _added(old, new, "allowSubnets"):
        yield tr("The change applies to all pods in {name}, including future pods.", name=str(edit))


def _check_vpc(edit: Edit) -> Iterator[str]:
    """Yield a sentence if a Vpc gains a static route or loses any route. These match only one of the two addresses."""
    old = edit.original.spec
    new = edit.changed.spec
    routes = [*_added(new, old, "staticRoutes"), *_added(old, new, "staticRoutes")]
    by_source = [f"src-ip {route.get('cidr')}" for route in routes if route.get("policy") == "policySrc"]
    for match in (*by_source, *(route.get("match") for route in _added(new, old, "policyRoutes"))):
        yield tr("The change applies to all traffic that matches {match}.", match=match)
    if len(by_source) < len(routes):
        yield tr("The change applies to all pods in {name}, including future pods.", name=str(edit))


def _check_service(edit: Edit) -> Iterator[str]:
    """Yield a sentence if the selector of a Service loses a label."""
    selector = Service(edit.changed).selector
    if len(selector) < len(Service(edit.original).selector):
        labels = format_selector({"matchLabels": selector})
        yield tr(
            "{name} then selects all pods with {labels}, including future pods.",
            name=str(edit),
            labels=labels,
        )


_CHECKS: dict[str, Callable[[Edit], Iterator[str]]] = {
    **dict.fromkeys(POLICY_KINDS, _check_policy),
    "Service": _check_service,
    "Subnet": _check_subnet,
    "Vpc": _check_vpc,
}
