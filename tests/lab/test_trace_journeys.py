"""Traces of the real cluster through the real API: the verdict is right, every stage is explained, nothing is lost."""

from collections.abc import Iterator

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.reply import reply_request
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request, trace_whole_path
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.output.ovn_trace import parse
from tests.lab.sessions import opened_session
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.vips import vip_without_backends
from tests.support.rendered import holds_lines

pytestmark = [pytest.mark.lab, pytest.mark.taped]


@pytest.fixture(scope="module", autouse=True)
def prepared(running_lab: RunningLab) -> Iterator[None]:
    # A real packet, so that the gateway's MAC address is learned before a trace goes there.
    cluster = running_lab.cluster
    assert cluster.ping("default/dhcp-pod", "203.0.113.1")
    until(
        lambda: cluster.sbctl("--bare", "--columns=mac", "find", "MAC_Binding", "ip=203.0.113.1"),
        "the MAC binding",
    )
    with vip_without_backends(running_lab.cluster):
        yield


JOURNEYS = [
    # what is traced, changes of the request, the verdict, where it ends (port) or why it is dropped
    ("default/client default/server icmp", {}, Effect.PASSES, "server.default"),
    ("default/client default/web-0 tcp 8080", {}, Effect.PASSES, "web-0.default"),
    ("default/client svc/kube-system/kube-dns udp 53", {}, Effect.PASSES, "coredns-"),
    ("default/client svc/kube-system/kube-dns tcp 53", {}, Effect.PASSES, "coredns-"),
    ("default/client 10.96.0.10 udp 53", {}, Effect.PASSES, "coredns-"),
    ("default/client default/web-0 icmp", {"family": 6}, Effect.PASSES, "web-0.default"),
    ("default/client svc/default/web:http tcp", {"family": 6}, Effect.PASSES, ""),
    ("default/client 10.16.0.1 arp request", {}, Effect.PASSES, "client.default"),
    ("default/server prod/api-6b9f7 tcp 80", {}, Effect.BLOCKS, "acl"),
    ("default/client prod/api-6b9f7 tcp 80", {}, Effect.PASSES, "api-6b9f7.prod"),
    ("default/client prod/db-0 tcp 80", {}, Effect.BLOCKS, "acl"),
    ("default/client default/server icmp", {"src_ip": "10.16.0.99"}, Effect.STOPS, "port_security"),
    ("default/client 100.64.0.3 icmp", {}, Effect.PASSES, "node-kube-ovn-worker"),
    ("default/dhcp-pod 198.51.100.7 tcp 443", {}, Effect.LEAVES, "localnet.ovn-external"),
    ("default/dhcp-pod 203.0.113.1 icmp", {}, Effect.LEAVES, "localnet.ovn-external"),
    ("default/client svc/default/hairpin tcp 80", {}, Effect.PASSES, "client.default"),
    ("default/client svc/default/empty tcp 80", {}, Effect.STOPS, "no_backend"),
    ("default/client 10.16.77.77 00:00:00:ff:ff:fe icmp", {}, Effect.STOPS, "unknown_mac"),
    ("vpc2/tenant-a vpc2/tenant-b icmp", {}, Effect.PASSES, "tenant-b.vpc2"),
    ("default/underlay 192.168.100.1 icmp", {}, Effect.LEAVES, "localnet.vlan100"),
    ("default/client default/virt-launcher-vm1-x7k2p icmp", {}, Effect.PASSES, "vm1.default"),
    ("default/vm1 default/client icmp", {}, Effect.PASSES, "client.default"),
    (
        "default/multi@net1 default/multi-peer@net1 icmp",
        {},
        Effect.PASSES,
        "multi-peer.default.net1.default.ovn",
    ),
    ("node//kube-ovn-worker default/web-0 tcp 8080", {}, Effect.PASSES, "web-0.default"),
    ("default/host-agent default/web-0 tcp 8080", {}, Effect.PASSES, "web-0.default"),
]


@pytest.mark.sample(cases=12)
@pytest.mark.parametrize(("line", "changes", "verdict", "end"), JOURNEYS, ids=lambda v: str(v)[:40])
def test_journeys(
    session: Cluster, line: str, changes: dict[str, object], verdict: Effect | None, end: str
) -> None:
    plan = prepare_trace(session, replace(parse_line(line), **changes))  # type: ignore[arg-type]
    result = trace_whole_path(session, plan)
    explained = result.explained
    printed = result.leg.commands[-1].stdout
    assert holds_lines(parse(printed), printed) and explained.trace.text == printed
    if verdict is not None:
        assert explained.effect is verdict, explained.trace.text
    deciding = [o for o in explained.outcomes if o.verdict is explained.trace.verdict]
    assert any(end in (o.port or "") or end == o.reason for o in deciding)
    assert explained.stages
    for stage in explained.stages:
        assert stage.known, stage.stage.name
        assert stage.title and stage.purpose
        assert stage.stage.no_match or (stage.match and stage.match.text)
        assert len(stage.actions) >= (0 if stage.stage.no_match else 1)
    assert explained.headline
    assert plan.reasons and all(reason.why for reason in plan.reasons)


def test_what_cannot_be_traced_says_why(session: Cluster) -> None:
    for line, word in (
        ("default/pending default/server", "Pending"),
        ("default/client default/pending", "Pending, no address yet"),
        ("default/completed default/server", "ended"),
        ("default/nosuch default/server", "Pod 'nosuch' not found"),
        ("default/client svc/default/nosuch tcp 80", "Service 'nosuch' not found"),
        ("default/client 10.16.99.99", "No port on subnet"),
        ("node//nosuch 10.16.0.1", "Node 'nosuch' not found"),
    ):
        with pytest.raises(KoError) as caught:
            prepare_trace(session, parse_line(line))
        assert word in f"{caught.value.what} {caught.value.next_step}"
        assert caught.value.next_step


def test_the_reply_of_a_service_connection(session: Cluster) -> None:
    forward = trace_request(session, parse_line("default/server svc/default/web tcp 80"))
    reply = reply_request(session, forward.leg)
    assert reply.ct and reply.ct[0] == "est,rpl"
    assert reply.src_port == 8080
    back = trace_request(session, reply)
    assert back.explained.trace.outputs == ["server.default"]


@pytest.mark.parametrize(
    ("line", "why"),
    [
        ("default/client default/server tcp 80", ""),
        ("default/server 10.96.0.10 udp 53 backend=10.16.0.4", ""),
        ("default/client node//kube-ovn-worker icmp", ""),
        ("default/dhcp-pod default/web-0 icmp", "src-ip 10.16.0.12/32"),  # the route of its floating address
        ("default/client 203.0.113.1 icmp", None),  # who answers there is not known
        ("default/client prod/db-0 arp", None),
    ],
)
def test_whether_the_answer_comes_back(session: Cluster, line: str, why: str | None) -> None:
    found = trace_reply(session, trace_request(session, parse_line(line)))
    if why is None:
        assert found.path.reply_leg is None
    else:
        assert found.path.reply_leg and bool(found.failed_reply) is bool(why) and why in found.headline


def test_what_answers_from_outside_comes_in_by_the_node(session: Cluster) -> None:
    there = trace_request(session, parse_line("default/client 203.0.113.1 icmp"))
    back = trace_request(session, reply_request(session, there.leg))
    assert back.plan.packet.ip_src == "203.0.113.1"
    assert back.explained.trace.outputs == ["client.default"]
    assert back.explained.notes[0].startswith("This is the reply of 203.0.113.1")


def test_the_path_after_an_assumed_arp_reply_is_that_of_ovn_trace_after_a_real_one(
    session: Cluster, running_lab: RunningLab
) -> None:
    cluster = running_lab.cluster
    request = parse_line("default/dhcp-pod 203.0.113.1 tcp 443")
    assert cluster.ping("default/dhcp-pod", "203.0.113.1")
    cluster.run_outside("ip", "link", "set", "eth0", "arp", "off")  # or OVN learns the address again
    (row,) = cluster.sbctl("--bare", "--columns=_uuid", "find", "MAC_Binding", "ip=203.0.113.1").split()
    try:
        real = trace_request(session, request).explained
        cluster.sbctl("set", "MAC_Binding", row, "ip=203.0.113.99")
        with opened_session(running_lab, no_cache=True) as later:
            assumed = trace_request(later, replace(request, engine="local")).explained
    finally:
        cluster.run_outside("ip", "link", "set", "eth0", "arp", "on")
        cluster.sbctl("set", "MAC_Binding", row, "ip=203.0.113.1")
    assumed = assumed.resumed or assumed
    flows = [stage.stage.uuid for stage in assumed.stages if stage.assumed]
    assert flows
    assert flows == [stage.stage.uuid for stage in real.stages[-len(flows) :]]
    assert assumed.last_packet["ip4.src"] == real.last_packet["ip4.src"]
