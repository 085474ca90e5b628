"""The rules that decide what happens to a traced packet.

To add a rule: write a function of the trace and the model in one of the ``*_rules`` modules, and add it to ``RULES``.
tests/unit/diagnosis/test_rules.py shows how to test it.

A rule that needs only the two endpoints may also belong in ``_RULES_WITHOUT_FLOWS``; see there.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress

from msgspec.structs import replace

from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.crashes import (
    CRASHED,
    run_check,
)
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.ports import BINDINGS, known_bindings
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.findings import add_unread, is_of_problem, is_up_to_guest, unread_finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packet_findings import SEVERITY_OF, verdict_finding
from ko_tui.backend.model.unread import SkippedError, UnreadError
from ko_tui.backend.paths.diagnosis import (
    endpoint_rules,
    exit_rules,
    gateway_rules,
    guest_rules,
    install_rules,
    internal_addresses,
    kernel_rules,
    node_rules,
    route_rules,
    service_rules,
    subject_rules,
)
from ko_tui.backend.paths.diagnosis.model import PATH_UNREAD, TO_ITSELF, Diagnosis, unconfirmed_drop
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.trace_model import UNBOUND
from ko_tui.ovn.verdict import Verdict

DiagnosisRule = Callable[[TracedPacket, Model], Finding | None]


def logical_flows(trace: TracedPacket, model: Model) -> Finding:
    """Return the verdict of the flows themselves. Its key is the reason of their outcome, such as ``acl``."""
    flows = trace.flows
    return Finding(
        SEVERITY_OF[flows.verdict],
        trace.reason or "no_outcome",
        flows.headline,
        facts={"decided_by": "flows"},
        verdict=flows.verdict,
    )


RULES: tuple[DiagnosisRule, ...] = (
    install_rules.proxy_note,
    # Results of tracing further than this one packet.
    gateway_rules.gateway_note,
    gateway_rules.nat_problem,
    gateway_rules.lost_at_gateway,
    route_rules.unequal_next_hops,
    # The destination is gone, or OVN has outdated data about it.
    endpoint_rules.ended_pod,
    install_rules.no_ready_endpoint,
    service_rules.stale_endpoint,
    service_rules.failed_health_check,
    # A port on the path does not work.
    subject_rules.problems_in_flows,
    route_rules.unclaimed_virtual_address,
    # The network does not connect the two endpoints.
    route_rules.no_router,
    route_rules.next_hop_without_port,
    node_rules.no_physical_network,
    exit_rules.no_gateway_node,
    service_rules.balanced_for_outside_only,
    service_rules.port_not_served,
    install_rules.to_proxy,
    service_rules.without_endpoints,
    service_rules.no_load_balancer,
    kernel_rules.needs_other_nic,
    route_rules.diverted_request,
    endpoint_rules.other_vpc,
    endpoint_rules.other_port,
    # The packet never enters OVN, so no fault of a node can stop it.
    endpoint_rules.to_itself,
    kernel_rules.node_route_problem,
    kernel_rules.node_bypasses_ovn,
    # A node on the path does not forward it.
    subject_rules.problems_beyond_flows,
    exit_rules.diverted_from_node,
    node_rules.too_many_recirculations,
    route_rules.learned_route,
    # OVN passes it on, and something else decides.
    internal_addresses.link_local_leaves,
    exit_rules.leaves_untranslated,
    exit_rules.hidden_behind_nodes,
    endpoint_rules.reply,
    service_rules.from_node,
    service_rules.ping,
    service_rules.known_connection,
    service_rules.requested_backend,
    service_rules.left_to_kube_proxy,
    endpoint_rules.no_dhcp,
    endpoint_rules.flooded_request,
    guest_rules.misses_guest,
    install_rules.first_network,
    install_rules.policy_not_checked,
    service_rules.unused_cluster_ip,
    route_rules.subnet_gateway_problem,
    internal_addresses.cluster_ip_leaves,
    exit_rules.leaves_ovn,
    kernel_rules.sender_selects_nic,
    kernel_rules.receiver_selects_nic,
    route_rules.router_problem,
    route_rules.invalid_policy,
    route_rules.no_route_in_vpc,
    route_rules.router_is_next_hop,
    service_rules.first_connection_lost,
    gateway_rules.passes_gateway,
    gateway_rules.from_unread_gateway,
    logical_flows,
)
"""All rules, in order of precedence. The last one always gives a verdict."""

_RULES_WITHOUT_FLOWS: tuple[DiagnosisRule, ...] = (
    endpoint_rules.ended_pod,
    service_rules.port_not_served,
    endpoint_rules.other_vpc,
    endpoint_rules.to_itself,
    endpoint_rules.no_dhcp,
)
"""The rules that also run before the trace, when no destination MAC address can be found for the packet.

Add a rule here, as well as to ``RULES``, if it needs only the packet and its two endpoints, and its finding explains
more than the error about the MAC address. It gets empty flows and no facts. If it matches, the packet is traced
with a placeholder address, and the error is not raised.
"""


def diagnose(trace: TracedPacket, model: Model) -> Diagnosis:
    """Return the findings about a packet, with its notes and with what could not be read."""
    decision, unread = decide(trace, model)
    return decision.followed_by(*trace.observed.notes, *unread)


def decide(
    trace: TracedPacket, model: Model, rules: Sequence[DiagnosisRule] = ()
) -> tuple[Diagnosis, list[Finding]]:
    """Return the findings of the rules up to the first with a verdict, and notes on what they could not read.

    After a failed read, or on stale data, a good verdict is unknown. So is a loss by flows that a node may not have.
    A rule that crashes gives a note: see ``collecting_crashes``.
    """
    errors = list(trace.observed.unread)
    remaining = iter(rules or RULES)
    findings = list(_apply_rules(remaining, trace, model, errors))
    if is_up_to_guest(findings[-1]):
        later = list(_apply_rules(remaining, trace, model, errors))
        if any(finding.verdict is Verdict.DROPPED for finding in later):
            findings[-1:] = [
                *later[:-1],
                replace(findings[-1], severity=Severity.WARNING, verdict=None),
                later[-1],
            ]
    if findings[-1].verdict not in (Verdict.DROPPED, Verdict.PARTLY) and findings[-1].key != TO_ITSELF:
        errors += trace.checked[model].errors if model in trace.checked else ()
        failed = next(
            (error for error in errors if error.withholds_verdict or error.source == BINDINGS), None
        )
        if failed and findings[-1].verdict is not Verdict.UNKNOWN:
            findings[-1] = _unread_path(failed)
        elif findings[-1].verdict is not Verdict.UNKNOWN:
            findings[-1] = _stale_verdict(model) or findings[-1]
    elif findings[-1].verdict is Verdict.DROPPED and _follows_from_databases(trace, findings[-1]):
        findings[-1:-1] = _apply_rules(
            [subject_rules.outdated_node, _drop_after_commit], trace, model, errors
        )
    unread: list[Finding] = []
    for error in errors:
        add_unread(unread, error)
    return Diagnosis(tuple(findings)), unread


def _drop_after_commit(trace: TracedPacket, model: Model) -> Finding | None:
    """Doubt a drop that depends on the conntrack state at a router port, where no new lookup restores that."""
    if trace.last_stage is None or trace.last_stage.stage.name != "ls_out_stateful":
        return None
    port = known_bindings(model).ports.get(trace.egress_port)
    if port is None or port.type != "patch":
        return None
    why = tr("The conntrack state differs: the switch clears it on commit, but ovn-trace keeps it.")
    return unconfirmed_drop(why, tr("List the lookups with --ovs."))


def _follows_from_databases(trace: TracedPacket, loss: Finding) -> bool:
    """Return whether a loss needs the nodes to have the current flows. One that was seen on a node does not."""
    if trace.flows.verdict is Verdict.DROPPED:
        return trace.reason != UNBOUND
    return not (is_of_problem(loss) and loss.facts.get("node"))


def _apply_rules(
    rules: Iterable[DiagnosisRule], trace: TracedPacket, model: Model, errors: list[UnreadError]
) -> Iterator[Finding]:
    for rule in rules:
        try:
            finding = run_check(rule, trace, model)
        except KoError as error:
            if not isinstance(error, NotFoundError):
                errors.append(UnreadError.of(error, N_("An object or row")))
            continue
        if finding is not None:
            yield finding
            if finding.verdict is not None:
                return


def _stale_verdict(model: Model) -> Finding | None:
    with suppress(SkippedError):
        for doubt in doubts(model.cluster):
            title = tr("The flows pass the packet, but may be out of date. {why}", why=doubt.title)
            return replace(doubt, title=title, verdict=Verdict.UNKNOWN)
    return None


def _unread_path(error: UnreadError) -> Finding:
    title = tr(
        "{name} could not be read. The logical flows pass the packet.",
        name=unread_finding(error).facts["name"],
    )
    return verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, title, error.advice, node=error.node)


def endpoints_decide(trace: TracedPacket) -> bool:
    """Return whether the two endpoints alone decide about a packet that has not been traced."""
    findings = _apply_rules(_RULES_WITHOUT_FLOWS, trace, Model(None), [])
    return any(finding.key != CRASHED for finding in findings)
