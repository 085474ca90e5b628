"""The rules that decide what happens to a traced packet.

To add a rule: write a function of the trace and the facts in one of the ``*_rules`` modules, add it to ``RULES``, and
add its texts ``end.KEY`` and ``next.KEY`` to texts/explain.toml. tests/unit/diagnosis/test_rules.py shows how
to test it.
A rule that needs only the two endpoints may also belong in ``_RULES_WITHOUT_FLOWS``; see there.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from ko_tui.backend.cluster.packet_findings import verdict_finding
from ko_tui.backend.crashes import (
    CRASHED,
    run_check,
)
from ko_tui.backend.diagnosis import (
    endpoint_rules,
    gateway_rules,
    install_rules,
    node_rules,
    route_rules,
    service_rules,
    subject_rules,
)
from ko_tui.backend.diagnosis.facts import ClusterFacts, NoFacts
from ko_tui.backend.diagnosis.model import Diagnosis
from ko_tui.backend.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.finding import Finding

DiagnosisRule = Callable[[TracedPacket, ClusterFacts], Finding | None]


def logical_flows(trace: TracedPacket, facts: ClusterFacts) -> Finding:
    """Return the verdict of the flows themselves. Its key is the reason of their outcome, such as ``acl``."""
    flows = trace.flows
    return verdict_finding(trace.reason or "no_outcome", flows.verdict, flows.headline, decided_by="flows")


RULES: tuple[DiagnosisRule, ...] = (
    install_rules.proxy_note,
    # Results of tracing further than this one packet.
    gateway_rules.gateway_note,
    gateway_rules.lost_at_gateway,
    route_rules.unequal_next_hops,
    # The destination is gone, or OVN has outdated data about it.
    endpoint_rules.ended_pod,
    install_rules.no_ready_endpoint,
    service_rules.stale_endpoint,
    service_rules.offline_endpoints,
    # A port on the path does not work.
    subject_rules.problems_in_flows,
    route_rules.unclaimed_virtual_address,
    # The network does not connect the two endpoints.
    route_rules.no_router,
    route_rules.next_hop_without_port,
    node_rules.no_physical_network,
    route_rules.no_gateway_node,
    service_rules.balanced_for_outside_only,
    route_rules.hidden_behind_nodes,
    service_rules.port_not_served,
    install_rules.to_proxy,
    service_rules.without_endpoints,
    service_rules.no_load_balancer,
    endpoint_rules.other_vpc,
    endpoint_rules.other_port,
    # The packet never enters OVN, so no fault of a node can stop it.
    endpoint_rules.to_itself,
    route_rules.node_bypasses_ovn,
    # A node on the path does not forward it.
    subject_rules.problems_beyond_flows,
    route_rules.diverted_from_node,
    node_rules.too_many_recirculations,
    subject_rules.unread_subjects,
    # OVN passes it on, and something else decides.
    route_rules.leaves_untranslated,
    endpoint_rules.reply,
    service_rules.from_node,
    service_rules.ping,
    service_rules.known_connection,
    service_rules.requested_backend,
    service_rules.left_to_kube_proxy,
    endpoint_rules.no_dhcp,
    endpoint_rules.flooded_request,
    install_rules.first_network,
    install_rules.policy_not_checked,
    service_rules.unused_cluster_ip,
    route_rules.leaves_ovn,
    route_rules.sender_selects_nic,
    route_rules.receiver_selects_nic,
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
more than the error about the MAC address. It gets empty flows and ``NoFacts``. If it matches, the packet is traced
with a placeholder address, and the error is not raised.
"""


def diagnose(trace: TracedPacket, facts: ClusterFacts) -> Diagnosis:
    """Return the findings about a packet, with its notes and with what could not be read."""
    findings = tuple(apply_rules(RULES, trace, facts))
    return Diagnosis((*findings, *trace.observed.notes, *facts.unread.values()))


def apply_rules(
    rules: Iterable[DiagnosisRule], trace: TracedPacket, facts: ClusterFacts
) -> Iterator[Finding]:
    """Yield the findings of the rules up to the first with a verdict. Later rules do not run, so they read nothing.

    A rule that crashes gives a note. The caller must not trust a delivery then: see ``collecting_crashes``.
    """
    for rule in rules:
        finding = run_check(rule, trace, facts)
        if finding is None:
            continue
        yield finding
        if finding.verdict is not None:
            return


def endpoints_decide(trace: TracedPacket, facts: NoFacts) -> bool:
    """Return whether the two endpoints alone decide about a packet that has not been traced."""
    return any(finding.key != CRASHED for finding in apply_rules(_RULES_WITHOUT_FLOWS, trace, facts))
