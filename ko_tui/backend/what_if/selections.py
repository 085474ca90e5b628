"""What a repair selects beyond the two workloads of a connection. Today's pods may not show it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

from ko_tui.backend.cluster.addresses import parse_networks
from ko_tui.backend.cluster.kinds import CLUSTER_POLICY_KINDS
from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.diagnosis.network_policies import SIDES, Spec
from ko_tui.backend.diagnosis.policy_summary import describe_policy
from ko_tui.backend.what_if.edits import Edit
from ko_tui.i18n import tr


def wide_selections(edits: Iterable[Edit]) -> list[str]:
    """Return a sentence for each part of the edits that also applies to other pods, present or future."""
    return [text for edit in edits if edit.kind in _RULES for text in _RULES[edit.kind](edit)]


def _policy(edit: Edit) -> Iterator[str]:
    """Yield the peers that a policy newly admits unless they are one workload, and its pods unless it names labels."""
    spec = edit.changed.spec
    for direction, side in SIDES.items():
        for rule in _new_permissions(edit.thing.spec.get(direction) or [], spec.get(direction) or [], side):
            if len(rule[side]) != 1 or not _is_one_workload(rule[side][0]):
                words = describe_policy(
                    edit.kind, {direction: [rule], "policyTypes": [direction]}, edit.thing.namespace
                )
                yield tr(
                    "{name} then allows {rule}. This includes every future pod that matches.",
                    name=str(edit),
                    rule=words[1][0],
                )
    yield from _subject(edit)


def _subject(edit: Edit) -> Iterator[str]:
    """Yield the pods that a policy applies to, unless they are one workload."""
    spec = edit.changed.spec
    if _is_one_workload(spec.get("subject") or spec):
        return
    if "subject" in spec or format_selector(spec.get("podSelector")):
        pods = describe_policy(edit.kind, spec, edit.thing.namespace)[0].strip()
        yield tr("{name} applies to {pods}, including future pods.", name=str(edit), pods=pods)
    else:
        yield tr("{name} applies to all pods in its namespace, including future pods.", name=str(edit))


def _new_permissions(old: Sequence[Spec], new: Sequence[Spec], side: str) -> Iterator[Spec]:
    """Yield the added rules; of a changed rule, the peers and ports that are newly allowed together."""
    replaced = [rule for rule in old if rule not in new]
    for rule in (rule for rule in new if rule not in old):
        before = replaced.pop(0) if replaced else {}
        yield {field: _added(before, rule, field) or rule.get(field) or [] for field in (side, "ports")}


def _added(old: Spec, new: Spec, field: str) -> list[Spec]:
    """Return the items that a list has gained."""
    return [item for item in new.get(field) or () if item not in (old.get(field) or ())]


def _is_one_workload(peer: Spec) -> bool:
    """Return whether a peer or subject of a policy is one address, or pods with certain labels in one namespace."""
    if cidrs := [peer["ipBlock"]["cidr"]] if "ipBlock" in peer else peer.get("networks"):
        return all(network.num_addresses == 1 for cidr in cidrs for network in parse_networks(cidr))
    pods = peer.get("pods") or peer
    in_any_namespace = "namespaceSelector" in pods and not format_selector(pods["namespaceSelector"])
    return bool((pods.get("podSelector") or {}).get("matchLabels")) and not in_any_namespace


def _subnet(edit: Edit) -> Iterator[str]:
    """Yield the subnet if a new entry names only the other end: an allowed subnet, or an ACL for egress."""
    old = edit.thing.spec
    egress = any(acl["direction"] == "from-lport" for acl in _added(old, edit.changed.spec, "acls"))
    if egress or _added(old, edit.changed.spec, "allowSubnets"):
        yield tr("The change applies to all pods in {name}, including future pods.", name=str(edit))


def _vpc(edit: Edit) -> Iterator[str]:
    """Yield the VPC if it gains a static route or loses a route: these match one end only."""
    old = edit.thing.spec
    removed = any(_added(edit.changed.spec, old, field) for field in ("staticRoutes", "policyRoutes"))
    if removed or _added(old, edit.changed.spec, "staticRoutes"):
        yield tr("The change applies to all pods in {name}, including future pods.", name=str(edit))


def _service(edit: Edit) -> Iterator[str]:
    """Yield the selector of a Service if it has lost a label."""
    selector = edit.changed.spec.get("selector") or {}
    if len(selector) < len(edit.thing.spec.get("selector") or {}):
        labels = format_selector({"matchLabels": selector})
        yield tr(
            "{name} then selects all pods with {labels}, including future pods.",
            name=str(edit),
            labels=labels,
        )


_RULES: dict[str, Callable[[Edit], Iterator[str]]] = {
    "NetworkPolicy": _policy,
    **dict.fromkeys(dict(CLUSTER_POLICY_KINDS), _policy),
    "Service": _service,
    "Subnet": _subnet,
    "Vpc": _vpc,
}
