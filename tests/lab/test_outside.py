"""Packets from outside of the cluster, and through the NAT gateway of a VPC: real iptables, real packets."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import PODS, kube_ovn
from ko_tui.backend.commands.follow.packets import follow
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.ovn.effects import STOPPING, Effect
from tests.lab.sessions import opened_session
from tests.support.generated_faults.states import run_json
from tests.support.lab.cluster import Lab
from tests.support.lab.places import NETNS, run, script, until
from tests.support.lab.row_loader import without_fallback_route
from tests.support.lab.running import RunningLab
from tests.support.lab.sockets import inside
from tests.support.sources import reach_from
from tests.support.tapes.handles import on_tape

pytestmark = pytest.mark.lab
OUTSIDE, EIP = "203.0.113.1", "203.0.113.20"
OUTSIDE6 = "2001:db8::1"
GATEWAY = "vpc-nat-gw-gw1-0"
SNAT = f"SHARED_SNAT -s 10.16.0.0/16 -o net1 -j SNAT --to-source {EIP} --random-fully"
HAIRPIN = (
    f"HAIRPIN_SNAT -m mark --mark 0x1/0x1 -o eth0 -m conntrack --ctstate DNAT --ctorigdst {EIP} "
    f"-j SNAT --to-source {EIP} --random-fully"
)
NAT = "iptables-legacy -t nat"
# As add_nft_dnat_map of Kube-OVN makes it.
SHARED = f"""\
add table ip kube-ovn
add chain ip kube-ovn prerouting {{ type nat hook prerouting priority -150 ; }}
add map ip kube-ovn service-ips {{ type ipv4_addr . inet_proto . inet_service : verdict ; }}
add rule ip kube-ovn prerouting ip daddr . meta l4proto . th dport vmap @service-ips
add chain ip kube-ovn dnat-8023
add rule ip kube-ovn dnat-8023 meta l4proto tcp dnat ip addr . port to \
numgen random mod 2 map {{ 0 : 10.16.0.10 . 8080, 1 : 10.16.0.11 . 8080 }}
add element ip kube-ovn service-ips {{ {EIP} . tcp . 8023 : goto dnat-8023 }}
"""


def traced(session: Cluster, packet: str) -> Connection:
    return trace_request(session, parse_line(packet))


@pytest.mark.taped
@pytest.mark.parametrize(
    ("packet", "port"),
    [
        (f"{OUTSIDE} 203.0.113.10 tcp 8080", "web-0.default"),  # an EIP
        (f"{OUTSIDE} default/web-0 icmp", "web-0.default"),  # the pod that has it
        ("192.0.2.7 default/underlay icmp", "underlay.default"),
        ("10.16.0.11 default/client icmp", "client.default"),  # the address of a pod is that pod
    ],
)
def test_the_way_in(session: Cluster, packet: str, port: str) -> None:
    assert traced(session, packet).explained.trace.outputs == [port]


@pytest.mark.taped
def test_a_node_port(running_lab: RunningLab, session: Cluster) -> None:
    def change(number: int | None) -> None:
        running_lab.patch(
            "Service", "web", "default", lambda item: item["spec"]["ports"][0].update(nodePort=number)
        )

    change(30080)
    result = traced(session, "192.0.2.7 172.18.0.3 tcp 30080")
    change(None)
    assert result.plan.source.key == "node/kube-ovn-worker" and result.plan.packet.dst_port == 8080
    assert result.explained.effect is Effect.PASSES
    assert any("kube-proxy on kube-ovn-worker" in reason.why for reason in result.plan.reasons)


@pytest.mark.taped
def test_a_node_port_of_local_endpoints(running_lab: RunningLab, session: Cluster) -> None:
    """Service sticky has endpoints on the control plane and on worker2."""

    def local(item: dict[str, Any]) -> None:
        item["spec"]["ports"][0]["nodePort"], item["spec"]["externalTrafficPolicy"] = 30081, "Local"

    before = running_lab.get("Service", "sticky", "default")["spec"]
    running_lab.patch("Service", "sticky", "default", local)
    try:
        result = traced(session, "192.0.2.7 172.18.0.2 tcp 30081")
        with pytest.raises(Exception, match="kube-ovn-worker has no endpoint of Service default/sticky"):
            traced(session, "192.0.2.7 172.18.0.3 tcp 30081")
    finally:
        running_lab.patch("Service", "sticky", "default", lambda item: item.update(spec=before))
    assert result.explained.trace.outputs == ["web-1.default"]
    assert result.plan.packet.ip_src == "192.0.2.7"  # which other nodes would translate


@pytest.mark.taped
def test_what_nothing_leads_to(session: Cluster) -> None:
    with pytest.raises(Exception, match="only if the physical network routes"):
        prepare_trace(session, parse_line(f"{OUTSIDE} default/client icmp"))


# -- A VPC NAT gateway, with the chains that Kube-OVN makes --


def pinged(lab: Lab, source: str, address: str) -> bool:
    return lab.run_in_pod(source, "ping", "-c1", "-W0.2", address, check=False).returncode == 0


@on_tape
@contextmanager
def gateway_pod(
    running_lab: RunningLab, name: str, labels: dict[str, str], switch: str
) -> Iterator[tuple[Cluster, KubeObject]]:
    """Start the pod of a gateway, with an interface net1 to the physical network."""
    lab = running_lab.cluster
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(running_lab.directory))
        options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin", mode="allow-write")
        session = open_session(options)
        notes = {"ovn.kubernetes.io/logical_switch": switch}
        container = {"name": "gateway", "image": "vpc-nat-gateway", "command": ["sleep", "infinity"]}
        body = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name, "namespace": "kube-system", "labels": labels, "annotations": notes},
            "spec": {"nodeName": "kube-ovn-worker2", "containers": [container]},
        }
        session.source.create(PODS, "kube-system", body)
        pod = lambda: session.source.get(PODS, "kube-system", name)  # noqa: E731
        until(lambda: pod().status.get("phase") == "Running", "the gateway's pod")
        own, wire = lab.netns(f"kube-system/{name}"), lab.netns("wire")
        script(
            f"""ip link add {name[-12:]} netns {wire} type veth peer name net1 netns {own}
            ip -n {wire} link set {name[-12:]} master provider up
            ip netns exec {wire} ethtool -K {name[-12:]} tx off >/dev/null
            ip -n {own} link set net1 up
            ip netns exec {own} ethtool -K net1 tx off >/dev/null"""
        )
        yield session, pod()
        session.source.delete(PODS, "kube-system", name)
        port = ("--bare", "find", "Logical_Switch_Port", f"name={name}.kube-system")
        until(lambda: not lab.nbctl(*port).strip(), "the gateway's port to be deleted")
        session.close()


@pytest.fixture(scope="module")
def gateway(running_lab: RunningLab) -> Iterator[str]:
    """A VpcNatGateway of vpc2; gives its network namespace."""
    lab = running_lab.cluster
    labels = {"ovn.kubernetes.io/vpc-nat-gw": "true", "app": "vpc-nat-gw-gw1"}
    eip = {
        "apiVersion": "kubeovn.io/v1",
        "kind": "IptablesEIP",
        "metadata": {"name": "eip20"},
        "spec": {"natGwDp": "gw1", "v4ip": EIP, "v6ip": "2001:db8::20"},
        "status": {"ready": True, "ip": EIP},
    }
    with gateway_pod(running_lab, GATEWAY, labels, "vpc2-net") as (session, pod):
        session.source.create(kube_ovn("iptables-eips"), "", eip)
        own = lab.netns(f"kube-system/{GATEWAY}")
        script(_commands(own))
        lab.nbctl("lr-route-add", "vpc2", "0.0.0.0/0", pod.annotations["ovn.kubernetes.io/ip_address"])
        with without_fallback_route(lab):
            yield own
        lab.nbctl("lr-route-del", "vpc2", "0.0.0.0/0")
        session.source.delete(kube_ovn("iptables-eips"), "", "eip20")


def _commands(own: str) -> str:
    chains = ("DNAT_FILTER", "SNAT_FILTER", "EXCLUSIVE_DNAT", "EXCLUSIVE_SNAT", "SHARED_DNAT", "SHARED_SNAT",
              "HAIRPIN_SNAT")  # fmt: skip
    rules = (
        "PREROUTING -j DNAT_FILTER",
        "DNAT_FILTER -j EXCLUSIVE_DNAT",
        "DNAT_FILTER -j SHARED_DNAT",
        "POSTROUTING -j SNAT_FILTER",
        "SNAT_FILTER -j EXCLUSIVE_SNAT",
        "SNAT_FILTER -j SHARED_SNAT",
        "SNAT_FILTER -j HAIRPIN_SNAT",
        f"SHARED_DNAT -d {EIP} -p tcp --dport 8022 -j DNAT --to-destination 10.16.0.11:8080",
        SNAT,
    )
    enter = f"ip netns exec {own}"
    return "\n".join(
        [
            f"ip -n {own} addr add {EIP}/24 dev net1",
            f"ip -n {own} route replace default via {OUTSIDE} dev net1",
            f"{enter} sysctl -qw net.ipv4.ip_forward=1",
            *(f"{enter} {NAT} -N {chain}" for chain in chains),
            *(f"{enter} {NAT} -A {rule}" for rule in rules),
            f"{enter} iptables-legacy -t mangle -A PREROUTING -i eth0 -j MARK --set-xmark 0x1/0x1",
        ]
    )


@pytest.mark.taped
def test_a_trace_goes_on_through_the_gateway(lab_cluster: Lab, session: Cluster, gateway: str) -> None:
    assert lab_cluster.ping("vpc2/tenant-a", OUTSIDE)
    result = traced(session, f"vpc2/tenant-a {OUTSIDE} icmp")
    assert result.explained.headline.startswith(
        f"Sent out by NAT gateway kube-system/{GATEWAY} from the address {EIP}. Its rule has counted "
    )
    assert " 1 connections" not in result.explained.headline


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("line", [f"vpc2/tenant-a {OUTSIDE} icmp", f"{OUTSIDE} {EIP} tcp 8022"])
def test_the_kernel_of_the_gateway_is_read(running_lab: RunningLab, gateway: str, line: str) -> None:
    with inside(NETNS / running_lab.cluster.netns("vpc2/tenant-b"), lambda: socket.create_server(("", 8080))):
        document = run_json(running_lab, "trace", line).document
    assert document["outcome"] == "allowed", document["headline"]
    policy = ("ip", "netns", "exec", gateway, "iptables-legacy", "-P", "FORWARD")
    run(*policy, "DROP")
    document = run_json(running_lab, "trace", line).document
    run(*policy, "ACCEPT")
    assert document["reason"] == "kernel.firewall"


@pytest.mark.taped
def test_a_missing_rule_is_named(lab_cluster: Lab, session: Cluster, gateway: str) -> None:
    enter = ("ip", "netns", "exec", gateway, *NAT.split())
    run(*enter, "-D", *SNAT.split())
    reached = pinged(lab_cluster, "vpc2/tenant-a", OUTSIDE)
    result = traced(session, f"vpc2/tenant-a {OUTSIDE} icmp")
    found = reach(session, parse_words(["all", OUTSIDE, "icmp"]))
    run(*enter, "-A", *SNAT.split())
    assert not reached, "the trace must say what real packets do"
    assert result.explained.effect in STOPPING
    assert "it has no SNAT rule for 10.16.0.10" in result.explained.headline
    assert result.explained.next_steps == ["Add an IptablesSnatRule for 10.16.0.10."]
    lost = {source.key for source, one in found if one.works is False}
    assert lost == {"vpc2/tenant-a", "vpc2/tenant-b"}


@pytest.mark.taped
def test_a_gateway_without_a_route(session: Cluster, gateway: str) -> None:
    run("ip", "-n", gateway, "route", "del", "default")
    result = traced(session, "vpc2/tenant-a 192.0.2.7 icmp")
    run("ip", "-n", gateway, "route", "add", "default", "via", OUTSIDE, "dev", "net1")
    assert result.explained.effect in STOPPING
    assert result.explained.headline.endswith("it has no route to 192.0.2.7.")


@pytest.mark.taped
def test_in_through_the_gateway(lab_cluster: Lab, session: Cluster, gateway: str) -> None:
    result = traced(session, f"{OUTSIDE} {EIP} tcp 8022")
    assert result.explained.trace.outputs == ["tenant-b.vpc2"] and result.plan.packet.dst_port == 8080
    with pytest.raises(Exception, match=f"has no DNAT rule for {EIP} and this port"):
        prepare_trace(session, parse_line(f"{OUTSIDE} {EIP} tcp 99"))


@pytest.fixture
def servers(lab_cluster: Lab) -> Iterator[dict[str, socket.socket]]:
    """Both pods of vpc2, listening on TCP 8080."""

    def listen() -> socket.socket:
        made = socket.create_server(("", 8080))
        made.setblocking(False)
        return made

    names = ("vpc2/tenant-a", "vpc2/tenant-b")
    made = {name: inside(NETNS / lab_cluster.netns(name), listen) for name in names}
    yield made
    for one in made.values():
        one.close()


def connects(namespace: str, port: int, seconds: float = 15.0) -> bool:
    """Return whether a TCP connection to the EIP is made from a namespace."""
    with inside(NETNS / namespace, socket.socket) as own:
        own.settimeout(seconds)
        return own.connect_ex((EIP, port)) == 0


def accepted(server: socket.socket) -> bool:
    with suppress(BlockingIOError):
        server.accept()[0].close()
        return True
    return False


@pytest.mark.taped
def test_several_backends(
    lab_cluster: Lab, session: Cluster, gateway: str, servers: dict[str, socket.socket]
) -> None:
    run("ip", "netns", "exec", gateway, "nft", "-f", "-", stdin=SHARED)
    reached = set[str]()

    def both() -> bool:
        assert connects(lab_cluster.netns("gateway"), 8023)
        reached.update(name for name, server in servers.items() if accepted(server))
        return len(reached) == 2

    until(both, "a connection to each backend")
    first = traced(session, f"{OUTSIDE} {EIP} tcp 8023")
    assert first.explained.trace.outputs == ["tenant-a.vpc2"] and first.plan.packet.dst_port == 8080
    assert first.plan.reasons[1].why.endswith("one of 2 backends: 10.16.0.10:8080, 10.16.0.11:8080.")
    other = traced(session, f"{OUTSIDE} {EIP} tcp 8023 backend=10.16.0.11:8080")
    assert other.explained.trace.outputs == ["tenant-b.vpc2"] and not other.plan.warnings


@pytest.mark.taped
def test_an_eip_from_inside(
    lab_cluster: Lab, session: Cluster, gateway: str, servers: dict[str, socket.socket]
) -> None:
    own = lab_cluster.netns("vpc2/tenant-a")
    assert not connects(own, 8022, seconds=0.2), "the trace must say what real packets do"
    lost = traced(session, f"vpc2/tenant-a {EIP} tcp 8022")
    assert lost.explained.effect in STOPPING and "bypasses the gateway" in lost.explained.headline
    run("ip", "netns", "exec", gateway, *NAT.split(), "-A", *HAIRPIN.split())
    session.refresh()
    assert connects(own, 8022)
    result = traced(session, f"vpc2/tenant-a {EIP} tcp 8022")
    assert result.leg.end.statement.facts["address"] == "10.16.0.11:8080"
    assert result.explained.headline.startswith("OVN forwards the packet to tenant-b.vpc2")
    ends = [f"{GATEWAY}.kube-system", "vpc2-net", "tenant-b.vpc2"]
    assert [hop.name for hop in result.explained.hops][-3:] == ends
    reached = {
        source.key: one.works for source, one in reach(session, parse_words(["all", EIP, "tcp", "8022"]))
    }
    assert reached["vpc2/tenant-a"] is True
    nobody = f"SHARED_DNAT -d {EIP} -p tcp --dport 8024 -j DNAT --to-destination 10.16.0.250:8080"
    run("ip", "netns", "exec", gateway, *NAT.split(), "-A", *nobody.split())
    session.refresh()
    lost = reach_from(session, "vpc2/tenant-a", EIP, "tcp", "8024")
    assert lost.works is None and "10.16.0.250" in lost.why  # a pod may have added that address
    assert not connects(own, 8024, seconds=0.2)  # now the gateway's ARP request has had no reply
    session.refresh()
    assert traced(session, f"vpc2/tenant-a {EIP} tcp 8024").explained.effect in STOPPING
    assert not connects(own, 99, seconds=0.2)
    lost = traced(session, f"vpc2/tenant-a {EIP} tcp 99")
    assert "no DNAT rule" in lost.explained.headline


@pytest.fixture
def writing(running_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    with opened_session(running_lab, mode="allow-write") as opened:
        yield opened


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("place", "change", "why"),
    [
        (f"kube-system/{GATEWAY}", "iptables-legacy -A FORWARD -j DROP",
         "The gateway {} receives them but does not forward them."),
        ("gateway", "iptables-legacy -A INPUT -j DROP", f"They leave {{}} with source {EIP}, but no reply arrives."),
        ("gateway", "true", ""),
    ],
    ids=["in it", "behind it", "none"],
)  # fmt: skip
def test_a_loss_at_a_gateway(
    lab_cluster: Lab, writing: Cluster, gateway: str, place: str, change: str, why: str
) -> None:
    enter = ("ip", "netns", "exec", lab_cluster.netns(place))
    run(*enter, *change.split())
    way = follow(writing, traced(writing, f"vpc2/tenant-a {OUTSIDE} icmp"), probe=True)[0]
    run(*enter, *change.replace("-A", "-D").split())
    assert (way.loss.title if way.loss else "") == why.format(f"kube-system/{GATEWAY}")
    assert [len(seen) for seen in way.requests] == [30, 30, 30, 30, 0 if "FORWARD" in change else 30]


# -- IPv6 --


@pytest.fixture(scope="module")
def egress(running_lab: RunningLab) -> Iterator[str]:
    """A VpcEgressGateway of the default VPC for IPv6, as init-vpc-egress-gateway.sh sets it up."""
    lab, chain = running_lab.cluster, "VEG-MASQUERADE"
    labels = {"ovn.kubernetes.io/vpc-egress-gateway": "egress"}
    with gateway_pod(running_lab, "egress-0", labels, "ovn-default") as (_, pod):
        own, outside = lab.netns("kube-system/egress-0"), lab.netns("gateway")
        enter = f"ip netns exec {own}"
        script(
            f"""ip -n {outside} addr add {OUTSIDE6}/64 dev eth0 nodad
            ip -n {own} addr add fd00:10:16::99/112 dev eth0 nodad
            ip -n {own} addr add 2001:db8::30/64 dev net1 nodad
            ip -n {own} -6 route replace default via {OUTSIDE6} dev net1
            {enter} sysctl -qw net.ipv6.conf.all.forwarding=1
            {enter} ip6tables -t nat -N {chain}
            {enter} ip6tables -t nat -A POSTROUTING -j {chain}
            {enter} ip6tables -t nat -A {chain} -j MARK --set-xmark 0x0/0xffffffff
            {enter} ip6tables -t nat -A {chain} -j MASQUERADE --random-fully"""
        )
        addresses = (pod.annotations[f"ovn.kubernetes.io/{key}_address"] for key in ("mac", "ip"))
        lab.nbctl("lsp-set-addresses", "egress-0.kube-system", f"{' '.join(addresses)} fd00:10:16::99")
        policy = ("ovn-cluster", "32000", "ip6.dst == 2001:db8::/64")
        lab.nbctl("lr-policy-add", *policy, "reroute", "fd00:10:16::99")
        lab.sync()
        yield own
        lab.nbctl("lr-policy-del", *policy)
        run("ip", "-n", outside, "addr", "del", f"{OUTSIDE6}/64", "dev", "eth0")


@pytest.mark.taped
def test_ipv6_through_an_egress_gateway(lab_cluster: Lab, session: Cluster, egress: str) -> None:
    def headline() -> str:
        session.refresh()
        return traced(session, f"default/client {OUTSIDE6} icmp").explained.headline

    enter = ("ip", "netns", "exec", egress)
    way = (lab_cluster, "default/client", OUTSIDE6)
    until(lambda: pinged(*way), "an answer through the gateway")
    assert headline().startswith(
        "Sent out by NAT gateway kube-system/egress-0 from the address of the gateway."
    )
    run(*enter, "ip6tables", "-t", "nat", "-I", "POSTROUTING", "-s", "fd00:10:16::/112", "-j", "RETURN")
    assert headline() == "Sent out by gateway kube-system/egress-0 without NAT, from fd00:10:16::a."
    assert not pinged(*way), "nothing outside has a route to the pod"
    run(*enter, "sysctl", "-qw", "net.ipv6.conf.all.forwarding=0")
    assert headline() == "Dropped by gateway kube-system/egress-0: forwarding of IPv6 is off there."
    assert not pinged(*way)


@pytest.mark.taped
def test_a_nat_gateway_has_no_ipv6(session: Cluster, gateway: str) -> None:
    with pytest.raises(Exception, match="a VpcNatGateway translates IPv4 only"):
        prepare_trace(session, parse_line(f"{OUTSIDE6} 2001:db8::20 tcp 8022"))
