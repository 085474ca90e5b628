"""What a trace says to do next, on the saved model and on short recorded endings."""

from collections.abc import Iterator

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request
from ko_tui.backend.paths.diagnosis.exit_rules import leaves_ovn
from ko_tui.backend.paths.diagnosis.flow_notes import EndpointNote
from ko_tui.backend.paths.diagnosis.next_steps import steps_by_flows
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.neighbour import UnresolvedNextHop
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import UNCERTAIN
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.output.ovn_trace import parse
from tests.support.changed_rows import ChangedCluster
from tests.support.saved import MODEL_FILE, open_model


@pytest.fixture(scope="module")
def model() -> Iterator[Cluster]:
    session = open_model()
    session.inventory()
    yield session
    session.close()


def with_nat_outgoing(value: bool | None) -> Model:
    """Return a model whose default Subnet has this ``natOutgoing``; for None, rule 1 forwards the packet."""
    cluster = ChangedCluster(MODEL_FILE)
    exceptions = [{"action": "forward", "match": {"dstIPs": "8.8.8.8"}}] if value is None else []
    spec = {"natOutgoing": value is not False, "natOutgoingPolicyRules": exceptions}
    cluster.edit_object("Subnet", "ovn-default", lambda subnet: subnet["spec"].update(spec))
    return Model(cluster.session)


def next_steps(plan: TracePlan, flows: ExplainedTrace, facts: Model | None = None) -> list[str]:
    return [step.text for step in steps_by_flows(plan.traced(flows), ObjectNames(), facts or Model(None))]


def traced(session: Cluster, line: str) -> Connection:
    return trace_request(session, parse_line(line))


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("default/client default/web-0 tcp 8080", ["on the live cluster"]),
        ("default/client 8.8.8.8 icmp", ["node kube-ovn-worker were not checked", "ip route get 8.8.8.8; iptables "]),
        ("default/client 2001:4860::8 icmp", ["natOutgoing rules of node kube-ovn-worker", " ip6tables "]),
        ("default/client 172.18.0.3 tcp 22", ["The node receives it on ovn0"]),
        ("default/client default/host-agent tcp 80", ["The node receives it on ovn0"]),
        ("default/client svc/default/sticky tcp 80", ["Connect again", "sessionAffinity: None"]),
        ("default/web-0 8.8.8.8 icmp", ["depends on the physical network"]),
        ("node//kube-ovn-worker 9.9.9.9 icmp", ["In node/kube-ovn-worker: ip route get 9.9.9.9"]),
        ("default/client 10.17.0.99 tcp 80", ["OVN has no MAC address for 10.17.0.99"]),
        ("default/client 10.16.0.200 arp", ["goes to every port", "grep -w 10.16.0.200"]),
        ("default/client node//kube-ovn-worker2 tcp 10250", ["The node receives it on ovn0"]),
        ("default/client default/web-0 tcp 80 src-ip=10.16.0.99", ["own addresses only: 10.16.0.10, fd00:10:16::a"]),
        (  # to a port that has another address
            "default/client 10.16.0.99 tcp 80 dst-mac=00:00:00:da:8a:6d",
            ["The port of default/server accepts", "own addresses only: 10.16.0.11, fd00:10:16::b"],
        ),
        ("default/client prod/api-6b9f7 tcp 8080", ["prod/np1", "ingress", "describe networkpolicy -n prod np1"]),
        ("default/client svc/default/empty tcp 80", ["-n default", "service-name=empty"]),
        ("default/client prod/db-0 tcp 5433", ["groups of prod/db-0 (sg1)", "kubectl get security-groups sg1 -o"]),
        ("default/client 255.255.255.255 udp 67", ["enableDHCP of subnet ovn-default", " client.default dhcpv4_"]),
        ("default/dhcp-pod ff02::1:2 udp 547", ["enableDHCP of subnet dhcp-net", " dhcp-pod.default dhcpv6_options"]),
        ("vpc2/tenant-a 8.8.8.8 icmp", ["spec.staticRoutes of Vpc vpc2"]),
    ],
)  # fmt: skip
def test_where_to_look_now(model: Cluster, line: str, words: list[str]) -> None:
    steps = traced(model, line).explained.next_steps
    assert steps and all(word in steps[0] for word in words), steps


def test_nobody_replies_to_all(model: Cluster) -> None:
    group = traced(model, "default/client 224.0.0.5 udp 99")
    assert group.explained.arrives and not trace_reply(model, group).path.reply
    request = traced(model, "default/client 255.255.255.255 udp 67")
    assert request.explained.headline == "OVN does not answer DHCP requests of this port."
    assert request.explained.effect in UNCERTAIN and not trace_reply(model, request).path.reply


def test_port_security_names_the_annotation_of_the_nic(model: Cluster) -> None:
    steps = traced(
        model, "default/multi@net1.default.ovn 10.20.0.6 icmp src-ip=10.20.0.99"
    ).explained.next_steps
    assert "default/multi@net1.default.ovn" in steps[0] and "10.20.0." in steps[0]
    assert "net1.default.ovn.kubernetes.io/port_vips" in steps[1]


@pytest.mark.parametrize(
    ("masquerades", "words"),
    [(True, "natOutgoing rules"), (False, "replies need a route"), (None, "replies need a route")],
)
def test_the_node_is_asked_by_what_the_subnet_does(
    model: Cluster, masquerades: bool | None, words: str
) -> None:
    result = traced(model, "default/client 8.8.8.8 icmp")
    steps = next_steps(result.plan, result.leg.flows, with_nat_outgoing(masquerades))
    assert words in steps[0]


@pytest.mark.parametrize(
    ("kind", "in_subnet", "in_verdict"),
    [("pod", True, True), ("pod", False, False), ("pod", None, False), ("node", True, None)],
)
def test_the_verdict_states_nat_outgoing_if_it_applies(
    model: Cluster, kind: str, in_subnet: bool | None, in_verdict: bool | None
) -> None:
    result = traced(model, "client 8.8.8.8")
    plan = replace(result.plan, source=replace(result.plan.source, kind=kind))
    packet = plan.traced(result.leg.flows)
    without_subnets = leaves_ovn(packet, Model(None))
    assert without_subnets is not None and "nat_outgoing" not in without_subnets.facts()
    finding = Finding.of(leaves_ovn(packet, with_nat_outgoing(in_subnet)))
    assert finding.facts.get("nat_outgoing") is in_verdict
    assert ("natOutgoing" in finding.title) == (in_verdict is not None)
    assert ("rule 1 of natOutgoingPolicyRules" in finding.title) == (in_subnet is None)


def test_a_policy_whose_name_is_not_told_is_not_guessed(model: Cluster) -> None:
    plan = prepare_trace(model, parse_line("default/client prod/api-6b9f7 tcp 8080"))
    text = ending("egress", "net", "ls_out_acl", "outport == @a.b.prod && ip", 3000)
    steps = next_steps(plan, explain_trace(parse(text)))
    assert "kubectl get networkpolicy -n prod" in steps[0]


def test_nothing_is_said_where_ovn_answers(model: Cluster) -> None:
    assert traced(model, "default/client 10.16.0.1 icmp").explained.next_steps == []


@pytest.mark.parametrize(
    ("line", "words"),
    [
        (
            "default/server tcp 80 src-ip=10.16.0.99",
            "does not allow this port to send from 10.16.0.99 with MAC 00:00:00:99:d5:ac",
        ),
        ("fd00:10:16::b nd", "a neighbour advertisement, fd00:10:16::b is at 00:00:00:da:8a:6d."),
        ("10.16.0.1 icmp", "an ICMP echo reply."),
        ("10.16.0.1 tcp 80", "the destination is the router's own address"),
        ("8.8.8.8 icmp ttl=1", "TTL expired (ICMP time exceeded sent)"),
        ("default/client icmp", "default/client is both sender and receiver: the packet stays in its kernel"),
        ("127.0.0.1 icmp", "invalid destination address 127.0.0.1"),
        ("10.16.0.1 arp reply", "the router learns 10.16.0.10 from the ARP reply and does not forward it"),
        ("10.16.0.10 tcp 80", "default/client is both sender and receiver"),
    ],
)
def test_the_headline_names_the_addresses(model: Cluster, line: str, words: str) -> None:
    assert words in traced(model, f"default/client {line}").explained.headline


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("default/dhcp-pod 255.255.255.255 udp 9", "lr_in_ip_input: routers do not forward broadcasts."),
        ("default/dhcp-pod 224.0.0.5 udp 9", "lr_in_ip_input: multicast relay is off"),
    ],
)
def test_what_a_router_drops_has_its_reason(model: Cluster, line: str, words: str) -> None:
    assert words in traced(model, line).explained.headline


@pytest.mark.parametrize(
    ("match", "words"),
    [
        ("arp || nd", "routers do not forward ARP or ND packets"),
        ("ip.ttl == {0, 1}", "TTL expired."),
        ("ip4.src_mcast ||ip4.src == 255.255.255.255", "invalid source or destination address"),
        ("ip4.dst == {10.16.0.1}", "the router's own address, which answers ping"),
        ("ip4.dst == 10.16.0.1", "explicit drop flow"),
    ],
)
def test_each_drop_of_a_router_by_its_match(match: str, words: str) -> None:
    assert words in explain_trace(parse(ending("ingress", "r", "lr_in_ip_input", match, 50))).headline


def test_a_given_endpoint_is_the_destination_from_then_on(model: Cluster) -> None:
    line = "default/client svc/default/web tcp 80 backend=10.16.0.13:8080"
    hops = traced(model, line).explained.hops
    assert "10.96.0.100:80 -> 10.16.0.13:8080" in hops[1].note
    assert hops[2].note == "next hop 10.16.0.13"


def test_a_next_hop_that_is_not_resolved_yet_is_only_a_note(model: Cluster) -> None:
    result = traced(model, "default/web-0 8.8.8.8 icmp")
    note = result.diagnosis.find(UnresolvedNextHop)
    assert result.works and note and "203.0.113.1" in note.title


def test_a_headline_without_a_packet_has_the_plain_reason() -> None:
    explained = explain_trace(parse(ENDINGS["receiver"][0]))
    assert "port security: address not allowed" in explained.headline


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("default/client vpc2/tenant-a icmp", "vpc2/tenant-a is in VPC vpc2, not in VPC ovn-cluster"),
        ("vpc2/tenant-a default/server tcp 22", "default/server is in VPC ovn-cluster, not in VPC vpc2"),
        ("default/client default/client icmp", "the packet stays in its kernel"),
        ("default/client default/completed tcp 80", "has ended (Succeeded)"),
        (
            "default/client svc/default/web tcp 80 backend=10.16.0.13:8080",
            "Traced to endpoint 10.16.0.13:8080",
        ),
        ("default/client default/underlay tcp 80", "router ovn-cluster hands it to the node"),
        (
            "default/underlay default/dhcp-pod 02:00:00:00:00:01 icmp",
            "subnet vlan100 hands it to the physical network",
        ),
        (
            "default/underlay default/client 02:00:00:00:00:01 icmp",  # its subnet has natOutgoing
            "only if the physical network routes 10.16.0.0/16 to a node",
        ),
        ("vpc2/tenant-a svc/default/web tcp 80", "No load balancer of subnet vpc2-net (VPC vpc2) serves"),
        ("node//kube-ovn-worker svc/kube-system/kube-dns udp 53", "The node translates it"),
        ("default/client svc/default/web tcp 80 ct=est", "so the packet stays untranslated"),
        ("default/multi default/multi@net1 icmp", "the packet stays in its kernel"),
        ("node//kube-ovn-worker 100.64.0.3 icmp", "the packet stays in its kernel"),
        ("node//kube-ovn-worker 203.0.113.254 icmp", "nodes have no OVN route to 203.0.113.254"),
        (
            "default/multi@net1 default/server icmp",
            "The pod probably sends traffic for 10.16.0.11",
        ),
        ("default/client 10.20.0.5 icmp", "the pod probably replies through its primary interface"),
        ("default/client 8.8.8.8 icmp src-ip=10.16.0.99", "default/client's own (10.16.0.10, fd00:10:16::a)"),
        ("default/client 8.8.8.8 icmp src-mac=02:00:00:00:00:01", "not that of default/client (00:00:00:99"),
    ],
)
def test_what_is_odd_about_the_packet_is_told_first_and_once(model: Cluster, line: str, words: str) -> None:
    explained = traced(model, line).explained
    told = [explained.headline, *explained.notes]
    assert words in " ".join(told[:2]) and sum(words in text for text in told) == 1, told


@pytest.mark.parametrize(
    "line",
    [
        "default/client default/server tcp 80",
        "default/client svc/default/web tcp 80",
        "default/client svc/default/empty tcp 80",
        "node//kube-ovn-worker default/client tcp 80",
        "node//kube-ovn-worker 10.17.0.5 icmp",
        "default/client node//kube-ovn-worker2 tcp 10250",
        "default/multi@net1 default/multi-peer@net1 icmp",
    ],
)
def test_of_a_usual_packet_nothing_odd_is_told(model: Cluster, line: str) -> None:
    result = traced(model, line)
    assert result.diagnosis.is_by_flows
    assert all(isinstance(note.fault, EndpointNote) for note in result.diagnosis.notes)
    assert not any("ip route get" in note for note in result.explained.notes)


def test_a_random_endpoint_says_of_how_many_and_how_to_choose(model: Cluster) -> None:
    notes = traced(model, "default/client svc/kube-system/kube-dns udp 53").explained.notes
    assert "This trace shows 10.16.0.4, one of 2 endpoints. Choose another with --backend." in notes


def test_dropped_copies_are_counted_by_reason(model: Cluster) -> None:
    notes = traced(model, "default/client 224.0.0.251 udp 5353").explained.notes
    assert any("1 in ls_out_acl (blocked by NetworkPolicy prod/np1), 1 in ls_in_l2_lkup" in n for n in notes)


def test_a_port_that_a_service_has_not_is_told(model: Cluster) -> None:
    for line, told in (("svc/kube-system/kube-dns tcp 80", True), ("svc/kube-system/kube-dns tcp 53", False)):
        explained = traced(model, f"default/client {line}").explained
        assert ("has no port tcp 80. Its ports: udp 53, tcp 53" in explained.headline) is told
        assert explained.arrives is not told


def ending(pipeline: str, datapath: str, stage: str, match: str, priority: int, action: str = "drop;") -> str:
    """The last block of an ovn-trace, as it is printed."""
    ports = 'inport="x"' + (', outport="y"' if pipeline == "egress" else "")
    head = f'{pipeline}(dp="{datapath}", {ports})'
    flow = f"10. {stage} (northd.c:1): {match}, priority {priority}, uuid 0a1b2c3d"
    return f"{head}\n{'-' * len(head)}\n{flow}\n    {action}\n"


ENDINGS = {
    "policy": (ending("ingress", "vpc", "lr_in_policy", "ip4", 100), "lr-policy-list vpc"),
    "mac": (ending("ingress", "net", "ls_in_l2_unknown", 'outport == "none"', 50), "lsp-list net"),
    "acl": (ending("ingress", "net", "ls_in_acl", "ip4.dst == 9.9.9.9", 1500), "acl-list net"),
    "sg": (ending("egress", "net", "ls_out_acl", "outport == @ovn.sg.a && ip", 3003), "kubectl get security-groups"),
    "private": (ending("egress", "net", "ls_out_acl", "ip", 2000), "kubectl get subnet net -o yaml"),
    "discarded": (ending("ingress", "vpc", "lr_in_ip_routing", "ip4", 34), "lr-route-list vpc"),
    "receiver": (ending("egress", "net", "ls_out_apply_port_sec", "reg0[15] == 1", 50), "10.16.0.12"),
    "physical": (
        ending("egress", "net", "ls_out_delivery", "1", 0, 'output;\n    /* output to "y", type "localnet" */'),
        "VLAN",
    ),
}  # fmt: skip


@pytest.mark.parametrize("lang", ["en", "zh"])
@pytest.mark.parametrize("case", ENDINGS)
def test_every_ending_has_its_place(model: Cluster, case: str, lang: str) -> None:
    text, wanted = ENDINGS[case]
    plan = prepare_trace(model, parse_line("default/client default/web-0 tcp 80"))
    explained = explain_trace(parse(text))  # type: ignore[arg-type]
    steps = next_steps(plan, explained)  # type: ignore[arg-type]
    assert steps and wanted in steps[0], steps
    assert lang == "en" or any("\u4e00" <= c <= "\u9fff" for c in steps[0])


def test_a_flow_below_all_routes_is_no_route() -> None:
    text = ENDINGS["discarded"][0]
    assert "a discard route matched" in explain_trace(parse(text)).headline
    none = text.replace("ip4, priority 34", "1, priority 0")
    assert "no route" in explain_trace(parse(none)).headline


def test_without_endpoints_there_is_none(model: Cluster) -> None:
    plan = prepare_trace(model, parse_line("default/client default/web-0 tcp 80"))
    bare = replace(plan, source=replace(plan.source, ips=()))
    text = ENDINGS["receiver"][0].replace("egress", "ingress").replace("ls_out", "ls_in")
    assert next_steps(bare, explain_trace(parse(text))) == []


def test_a_ping_of_a_service_names_its_own_ports(model: Cluster) -> None:
    explained = traced(model, "default/client svc/kube-system/kube-dns icmp").explained
    assert "Trace one of its ports: udp 53, tcp 53, tcp 9153." in explained.headline
