"""Find what a repair selects beyond the two workloads of a connection. The pods that exist today may not show it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.diagnosis.network_policies import SIDES, Spec
from ko_tui.backend.diagnosis.policy_summary import describe_policy
from ko_tui.backend.kinds.services import Service
from ko_tui.backend.what_if.edits import Edit
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import parse_networks


def wide_selections(edits: Iterable[Edit]) -> list[str]:
    """Return a sentence for each part of the edits that also applies to other pods, present or future."""
    return [sentence for edit in edits if edit.kind in _CHECKS for sentence in _CHECKS[edit.kind](edit)]


def _check_policy(edit: Edit) -> Iterator[str]:
    yield from _wide_peers(edit)
    yield from _wide_subject(edit)


def _wide_peers(edit: Edit) -> Iterator[str]:
    """Yield a sentence for each new permission whose peers are more than one workload."""
    for direction, peers_key in SIDES.items():
        old_rules = edit.original.spec.get(direction) or []
        new_rules = edit.changed.spec.get(direction) or []
        for rule in _new_permissions(old_rules, new_rules, peers_key):
            peers = rule[peers_key]
            if len(peers) != 1 or not _is_one_workload(peers[0]):
                spec = {direction: [rule], "policyTypes": [direction]}
                _, rules = describe_policy(edit.kind, spec, edit.original.namespace)
                yield tr(
                    "{name} then allows {rule}. This includes every future pod that matches.",
                    name=str(edit),
                    rule=rules[0],
                )


def _wide_subject(edit: Edit) -> Iterator[str]:
    """Yield a sentence if a policy applies to more than one workload."""
    spec = edit.changed.spec
    if _is_one_workload(spec.get("subject") or spec):
        return
    if "subject" in spec or format_selector(spec.get("podSelector")):
        pods, _ = describe_policy(edit.kind, spec, edit.original.namespace)
        yield tr("{name} applies to {pods}, including future pods.", name=str(edit), pods=pods.strip())
    else:
        yield tr("{name} applies to all pods in its namespace, including future pods.", name=str(edit))


def _new_permissions(old: Sequence[Spec], new: Sequence[Spec], peers_key: str) -> Iterator[Spec]:
    """Yield each added rule. For a changed rule, yield the peers and ports that are newly allowed together."""
    replaced = (rule for rule in old if rule not in new)
    for rule in new:
        if rule not in old:
            before = next(replaced, {})
            yield {
                field: _added(before, rule, field) or rule.get(field) or [] for field in (peers_key, "ports")
            }


def _added(old: Spec, new: Spec, field: str) -> list[Spec]:
    """Return the items that the list ``field`` has gained."""
    return [item for item in new.get(field) or () if item not in (old.get(field) or ())]


def _is_one_workload(peer: Spec) -> bool:
    """Return whether a peer or subject is a single address, or the pods with certain labels in one namespace."""
    cidrs = [peer["ipBlock"]["cidr"]] if "ipBlock" in peer else peer.get("networks")
    if cidrs:
        return all(network.num_addresses == 1 for cidr in cidrs for network in parse_networks(cidr))
    pods = peer.get("pods") or peer
    in_any_namespace = "namespaceSelector" in pods and not format_selector(pods["namespaceSelector"])
    return bool((pods.get("podSelector") or {}).get("matchLabels")) and not in_any_namespace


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
    "NetworkPolicy": _check_policy,
    "AdminNetworkPolicy": _check_policy,
    "BaselineAdminNetworkPolicy": _check_policy,
    "ClusterNetworkPolicy": _check_policy,
    "Service": _check_service,
    "Subnet": _check_subnet,
    "Vpc": _check_vpc,
}
