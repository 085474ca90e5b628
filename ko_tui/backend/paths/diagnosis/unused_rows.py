"""Look up the route, policy or ACL that a packet seems to lack. If it exists, find why it did not apply.

All functions raise KoError.
"""

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.static_routes import policies_of, unused_routes, why_route_unused
from ko_tui.backend.model.finding import Detail, Finding
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.rows import read_rows
from ko_tui.backend.model.severity import SEVERITY_OF
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.deciding_route import route_name
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.ovn.addresses import in_networks, parse_network
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.language.validity import is_invalid_match
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
lazy from ko_tui.backend.network.invalid_matches import InvalidMatch, NameStartsWithDigit
lazy from ko_tui.backend.network.row_checks import check_rows_of

_POLICY = "Logical_Router_Policy"
_ADDRESS_TEST = regex(r"\bip[46]?\.(src|dst) *==? *([$\w.:/,-]+)")


def unused_route(trace: TracedPacket, model: Model) -> str:
    """Return why the router in which a packet ends did not use a route that it has for it; "" if it has none."""
    step = trace.last_stage
    if step is None or step.block is None:
        return ""
    source = trace.last_address("src") or trace.packet.ip_src
    target = trace.last_address() or trace.packet.ip_dst
    taken = route_name(trace.last_route.stage) if trace.last_route else ""
    return why_route_unused(model.cluster, step.datapath, step.block.inport, taken, src=source, dst=target)


def unused_policy(model: Model, router: str, addresses: str) -> str:
    """Return why a router did not apply its policy for a source address or ``$SET``; "" if it has none."""
    for policy in _policies(model, router):
        match = policy["match"]
        if _ADDRESS_TEST.findall(match) != [("src", addresses)]:
            continue
        for unused in unused_routes(model.cluster):
            if (unused.router, unused.prefix) == (router, match):
                return unused.text()
        return tr(
            "Router {router} has policy {priority} ({match}), but the logical flows do not apply it to the packet.",
            router=router,
            priority=policy["priority"],
            match=match,
        )
    return ""


def invalid_reroute(trace: TracedPacket, model: Model, router: str) -> Finding | None:
    """Return the loss of a packet that would get its next hop from a policy, if OVN could parse that."""
    for step, policy in _invalid_policies_passed(trace, model):
        if step.datapath == router and policy["nexthops"] and _names_packet(model, policy["match"], step):
            for problem in _problems(model, _POLICY, policy["_uuid"]):
                return replace(
                    _note(model, problem), verdict=Effect.STOPS, severity=SEVERITY_OF[Effect.STOPS]
                )
    return None


class PolicyPurpose(Detail, frozen=True):
    """Whether an invalid policy is meant to give this packet its next hop."""

    would_reroute: bool


def invalid_rule_notes(trace: TracedPacket, model: Model) -> Iterator[Finding]:
    """Yield the invalid policies and Subnet ACLs on a path, unless they are clearly for other addresses."""
    for step, policy in _invalid_policies_passed(trace, model):
        is_named = _names_packet(model, policy["match"], step)
        if is_named is not False:
            purpose = PolicyPurpose(would_reroute=bool(is_named and policy["nexthops"]))
            for problem in _problems(model, _POLICY, policy["_uuid"]):
                yield _note(model, problem).having(purpose)
    switches = {step.datapath: step for step in trace.flows.stages if step.stage.name.startswith("ls_")}
    for subnet in read_or((), model.objects, Subnet):
        if subnet.name in switches and any(is_invalid_match(acl.match) for acl in subnet.spec.acls):
            yield from _invalid_acls(model, switches[subnet.name])


def _invalid_acls(model: Model, step: ExplainedStage) -> Iterator[Finding]:
    switch = model.named("Logical_Switch", step.datapath, ("acls",))
    for uuid in (switch or {}).get("acls", ()):
        for problem in _problems(model, "ACL", uuid):
            if _names_packet(model, problem.actual, step) is not False:
                yield _note(model, problem)


@fact(_POLICY)
def _policies(model: Model, router: str) -> Sequence[Row]:
    return policies_of(model.cluster, router)


@fact(_POLICY)
def _invalid_policies(model: Model, router: str) -> Sequence[Row]:
    return [row for row in policies_of(model.cluster, router) if is_invalid_match(row["match"])]


def _invalid_policies_passed(trace: TracedPacket, model: Model) -> Iterator[tuple[ExplainedStage, Row]]:
    """Yield the invalid policies that outrank the one which a packet took, each with that stage."""
    for step in (step for step in trace.flows.stages if step.stage.name == "lr_in_policy"):
        for policy in _invalid_policies(model, step.datapath):
            if policy["priority"] >= (step.stage.priority or 0):
                yield step, policy


def _names_packet(model: Model, match: str, step: ExplainedStage) -> bool | None:
    """Return whether the addresses in an invalid match are those of the packet; None if that is unclear."""
    results = set[bool | None]()
    for side, value in _ADDRESS_TEST.findall(match):
        address = step.packet.get(f"ip4.{side}") or step.packet.get(f"ip6.{side}", "")
        if value.startswith("$"):
            members = _address_sets(model).get(value[1:])
            results.add(None if members is None else in_networks(address, members))
        else:
            results.add(in_networks(address, value) if parse_network(value.partition(",")[0]) else None)
    if "||" in match or "!" in match or not results:
        return None
    return False if False in results else all(results) or None


@fact("Address_Set")
def _address_sets(model: Model) -> Mapping[str, str]:
    """Return the addresses of all sets, by name. A subnet has one for each node: too many for single queries."""
    rows = read_rows(model, "sb", "Address_Set", ("name", "addresses"))
    return {row["name"]: ",".join(many(row["addresses"])) for row in rows}


def _problems(model: Model, table: str, uuid: str) -> list[InvalidMatch]:
    result = check_rows_of(model, [ObjectRef(table, "", uuid)], lambda item: isinstance(item, InvalidMatch))
    return [problem for problem in result.problems if isinstance(problem, InvalidMatch)]


def _note(model: Model, problem: InvalidMatch) -> Finding:
    finding = finding_of(problem, model.namespace)
    detail = problem.actual if isinstance(problem, NameStartsWithDigit) else problem.seen
    return replace(finding, title=tr("{name}: {text}.", name=finding.title, text=detail))
