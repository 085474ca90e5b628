"""Explain the lists of a logical router: ``lr-policy-list``, ``lr-route-list`` and ``lr-nat-list``."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from ko_tui.ovn.explain.outputs.conflicts import hidden_rules, repeated, shared_keys
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.priorities import describe_purpose, policy_purpose
from ko_tui.ovn.explain.wording import in_parentheses
from ko_tui.ovn.output.listings import Nat, Policy, Route, parse_nat, parse_policies, parse_routes
from ko_tui.texts.i18n import N_, tr

_POLICY_ROWS = {
    "allow": N_("{priority}: if {match}, route as usual"),
    "drop": N_("{priority}: if {match}, drop"),
    "reroute": N_("{priority}: if {match}, send to {next_hops}"),
    "jump": N_("{priority}: if {match}, jump to another policy chain"),
}
_ROUTE_ROWS = {
    "dst-ip": N_("to {prefix}: next hop {next_hop}{table}"),
    "src-ip": N_("from {prefix}: next hop {next_hop}{table}"),
    "discard": N_("to {prefix}: drop{table}"),
}
_NAT_ROWS = {
    "snat": N_("outbound from {logical_ip}: source becomes {external_ip}{port}"),
    "dnat": N_("inbound to {external_ip}{port}: destination becomes {logical_ip}"),
    "dnat_and_snat": N_("{external_ip}{port} <-> {logical_ip}, in both directions"),
}


def explain_policies(output: ToolOutput) -> ExplainedState | None:
    """Explain ``lr-policy-list``. Return None if it has no rows."""
    policies = sorted(parse_policies(output.text), key=lambda policy: -policy.priority)
    if not policies:
        return None
    purposes = [policy_purpose(policy.priority, policy.match) for policy in policies]
    is_kube_ovn = {"policy_subnet", "policy_node"} <= set(purposes)  # every default VPC has both
    rows = [
        _policy_row(policy, purpose if is_kube_ovn else None)
        for policy, purpose in zip(policies, purposes, strict=True)
    ]
    return ExplainedState(
        tr("Routing policies: {count}. The highest-priority match applies.", count=len(policies)),
        list(_hidden_policies(policies)),
        rows,
    )


def _hidden_policies(policies: Sequence[Policy]) -> Iterator[str]:
    pairs = hidden_rules(
        policies,
        table=lambda _: None,
        effect=lambda policy: (policy.action, set(policy.next_hops), policy.mark),
    )
    for policy, earlier in pairs:
        values = {"priority": policy.priority, "match": policy.match, "other": earlier.match}
        if earlier.priority == policy.priority:
            yield tr(
                'Two policies of priority {priority} match the same packets: "{other}" and "{match}". '
                "Which one applies is undefined.",
                **values,
            )
        else:
            yield tr(
                'Policy {priority} "{match}" never applies: policy {above} "{other}" matches first.',
                above=earlier.priority,
                **values,
            )


def _policy_row(policy: Policy, purpose: str | None) -> str:
    row = tr(
        _POLICY_ROWS[policy.action], priority=policy.priority, match=policy.match, next_hops=policy.next_hops
    )
    if policy.mark:
        row += tr(", and set packet mark {mark}", mark=policy.mark)
    return row + in_parentheses(describe_purpose(purpose))


def explain_static_routes(output: ToolOutput) -> ExplainedState | None:
    """Explain ``lr-route-list``. Return None if it has no rows."""
    routes = parse_routes(output.text)
    if not routes:
        return None
    problems = list(_ambiguous_routes(routes))
    is_complete = " Routes\n" in output.text and not output.is_partial
    has_default = any(route.by == "src-ip" or route.prefix in ("0.0.0.0/0", "::/0") for route in routes)
    if is_complete and not has_default:
        problems.append(tr("No default route: traffic to unknown networks is dropped."))
    return ExplainedState(
        tr("Static routes: {count}.", count=len(routes)), problems, [_route_row(route) for route in routes]
    )


def _ambiguous_routes(routes: Sequence[Route]) -> Iterator[str]:
    by_prefix: dict[tuple[str, str, str], list[Route]] = defaultdict(list)
    for route in routes:
        by_prefix[route.table, route.prefix, route.by].append(route)
    for (_, prefix, _), alternatives in by_prefix.items():
        hops = [route.next_hop for route in alternatives]
        if len(set(hops)) > 1 and not all(route.ecmp for route in alternatives):
            yield tr(
                "Route {prefix} has next hops {hops} without ECMP. Which one applies is undefined.",
                prefix=prefix,
                hops=hops,
            )


def _route_row(route: Route) -> str:
    template = _ROUTE_ROWS["discard" if route.next_hop == "discard" else route.by]
    table = tr(" (route table {name})", name=route.table) if route.table else ""
    row = tr(template, prefix=route.prefix, next_hop=route.next_hop, table=table)
    if route.port:
        row += tr(" via port {port}", port=route.port)
    if route.learned:
        row += tr(", learned from another cluster (OVN interconnection)")
    if route.ecmp:
        row += tr(", one of several (ECMP)")
    if route.bfd:
        row += tr(", while BFD reports it up")
    return row


def explain_nat(output: ToolOutput) -> ExplainedState:
    """Explain ``lr-nat-list``."""
    rules = parse_nat(output.text)
    return ExplainedState(
        tr("NAT rules: {count}.", count=len(rules)),
        list(_ambiguous_nat(rules)),
        [_nat_row(rule) for rule in rules],
    )


def duplicate_external_address(address: str, count: int) -> str:
    """Return the problem that ``count`` DNAT rules have the same external address."""
    return tr(
        "External address {address} is used by {count} rules for inbound traffic. Only one of them applies.",
        address=address,
        count=count,
    )


def _ambiguous_nat(rules: Sequence[Nat]) -> Iterator[str]:
    inbound = ((rule.external_ip, rule.external_port, rule.only) for rule in rules if rule.type != "snat")
    for (address, _, _), count in repeated(inbound).items():
        yield duplicate_external_address(address, count)
    outbound = (
        (rule.logical_ip, rule.external_ip) for rule in rules if rule.type != "dnat" and not rule.only
    )
    for address, external in shared_keys(outbound).items():
        yield tr(
            "{address} has more than one address for outbound traffic: {external}. Which one applies "
            "is undefined.",
            address=address,
            external=sorted(external),
        )


def _nat_row(rule: Nat) -> str:
    port = f":{rule.external_port}" if rule.external_port else ""
    row = tr(_NAT_ROWS[rule.type], logical_ip=rule.logical_ip, external_ip=rule.external_ip, port=port)
    if rule.logical_port:
        row += tr(" (on the node of port {logical_port})", logical_port=rule.logical_port)
    return row + in_parentheses(" ".join(rule.only.split()))
