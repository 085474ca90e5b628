"""What a trace says is what packets do: each verdict against a real connection on the same way."""

import shlex
import signal
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from itertools import compress

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.connection.tracing import trace_request, trace_whole_path, trace_whole_reply
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.ovn.effects import Effect
from tests.lab.sessions import opened_session
from tests.support.lab.places import send_signal, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import EIP_TARGET, LISTENERS, SERVICES, pod
from tests.support.round_trip import traced
from tests.support.sources import reach_from

pytestmark = [pytest.mark.lab, pytest.mark.taped]

Connection = tuple[str, str, int]  # source pod, address, TCP port
SOURCES = ("default/client", "default/server", "prod/db-0", "default/dhcp-pod", "vpc2/tenant-a")
PODS = [(each.pod, pod(each.pod).ips[0], each.port) for each in LISTENERS if each.protocol == "TCP"]
VIPS = [
    (ip, ip, port.port)
    for service in SERVICES
    for ip in service.ips
    for port in service.ports
    if port.protocol == "TCP" and not service.session
]
# Behind these is the pod with a floating address, whose replies to other subnets are lost: chance decides.
BY_CHANCE = {ip for s in SERVICES for ip in s.ips if any(EIP_TARGET in pod(key).ips for key in s.backends)}


def contradicted(lab: RunningLab, predicted: Mapping[Connection, bool]) -> list[Connection]:
    """Return the connections whose real outcome differs from the prediction that they work."""

    def differs(connection: Connection) -> bool:
        return not lab.cluster.confirms(*connection, works=predicted[connection])

    with ThreadPoolExecutor(8) as pool:
        return list(compress(predicted, pool.map(differs, predicted)))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("source", SOURCES)
def test_the_verdict_is_what_happens(running_lab: RunningLab, session: Cluster, source: str) -> None:
    targets = [
        (name, address, port)
        for name, address, port in (*PODS, *VIPS)
        if name != source
        and (":" not in address or len(pod(source).ips) == 2)
        and (address not in BY_CHANCE or pod(source).subnet == "ovn-default")
    ]
    predicted = {
        (source, address, port): not traced(session, f"{source} {name} tcp {port}")
        for name, address, port in targets
    }
    assert contradicted(running_lab, predicted) == []
    assert any(predicted.values()) or source == "vpc2/tenant-a"


def test_another_pod_with_the_address_that_was_meant_is_told(session: Cluster) -> None:
    """vpc2 has the same addresses as the default VPC: default/server and vpc2/tenant-b share one."""
    for engine in ("ovn-trace", "local"):
        request = replace(parse_line("vpc2/tenant-a default/server tcp 22"), engine=engine)
        result = trace_request(session, request)
        assert result.explained.trace.outputs == [pod("vpc2/tenant-b").lsp]
        assert result.explained.headline == "default/server is in VPC ovn-cluster, not in VPC vpc2."
    well = trace_request(session, parse_line("default/client default/server tcp 22"))
    assert not any("did not come" in note for note in well.explained.notes)


@pytest.mark.parametrize(
    ("source", "address", "arrives", "why"),
    [
        ("prod/api-6b9f7", "10.17.0.1", True, ""),  # the answer passes the policy that lets nothing in
        ("prod/api-6b9f7", "100.64.0.1", True, ""),
        ("node/kube-ovn-worker", "10.17.0.5", True, ""),
        ("node/kube-ovn-worker", "10.17.0.1", True, ""),
        ("node/kube-ovn-worker", "100.64.0.3", True, "stays in its kernel"),
        ("node/kube-ovn-worker", "203.0.113.254", False, "nodes have no OVN route"),
        ("default/client", "10.20.0.5", False, "replies through its primary interface"),
    ],
)
def test_a_ping_does_what_the_trace_says_or_the_trace_says_why_not(
    running_lab: RunningLab, session: Cluster, source: str, address: str, arrives: bool, why: str
) -> None:
    explained = trace_request(session, parse_line(f"{source} {address} icmp")).explained
    cluster = running_lab.cluster
    assert (cluster.ping if arrives else cluster.unanswered)(source.removeprefix("node/"), address)
    told = " ".join([explained.headline, *explained.notes[:1]])
    assert why in told if why else explained.effect is Effect.PASSES


@pytest.mark.parametrize(
    ("line", "outcome", "reason"),
    [
        ("default/underlay svc/default/web tcp 80", "not_checked", "behind_nodes"),
        # OVN hands it to the physical network, whose gateway decides.
        ("default/underlay node/kube-ovn-worker icmp", "not_checked", "physical_route"),
        ("default/client 203.0.113.10 tcp 8080", "not_checked", "physical_route"),  # a floating address
        ("default/dhcp-pod 203.0.113.10 tcp 8080", "fails", "reply_lost"),
        ("default/client 10.96.0.100 tcp 81", "fails", "not_served"),
        ("default/client svc/default/empty tcp 80", "fails", "service.empty"),
        ("node/kube-ovn-worker default/multi@net1 icmp", "not_checked", "nic_answers"),
    ],
)
def test_a_connection_that_fails_is_not_allowed(
    running_lab: RunningLab, session: Cluster, line: str, outcome: str, reason: str
) -> None:
    source, name, *what = line.split()
    address = name
    if not name[0].isdigit() and ":" not in name:
        ends = {end.key: end for end in session.inventory().endpoints}
        address = next(end for key, end in ends.items() if key.startswith(name)).ips[0]
    if what == ["icmp"]:
        assert running_lab.cluster.unanswered(source.removeprefix("node/"), address)
    else:
        assert not running_lab.cluster.ask(source, address, int(what[1]), seconds=0.5)
    found = reach_from(session, source, name, *what)
    assert (found.outcome, found.key) == (outcome, reason)


@pytest.mark.parametrize(("name", "port"), [("prod/api-6b9f7", 80), ("default/web-0", 8080)])
def test_who_reaches_a_pod_is_who_gets_an_answer(
    running_lab: RunningLab, session: Cluster, name: str, port: int
) -> None:
    found = reach(session, parse_words(["everybody", name, "tcp", str(port)]))
    predicted = {
        (source.key, pod(name).ips[0], port): one.works
        for source, one in found
        if source.kind == "pod" and one.works is not None
    }
    assert contradicted(running_lab, predicted) == []
    assert set(predicted.values()) == {True, False}


TO_CLIENT = 'outport == "client.default" && ip'
FROM_CLIENT = 'inport == "client.default" && ip'
ROUTER = "ovn-cluster"
STATES: dict[str, tuple[list[str], list[str], str, bool]] = {
    "a request that is not tracked": (
        [
            f"acl-add ovn-default from-lport 2900 '{FROM_CLIENT}' allow-stateless",
            f"acl-add ovn-default to-lport 2800 '{TO_CLIENT}' drop",
        ],
        [
            f"acl-del ovn-default from-lport 2900 '{FROM_CLIENT}'",
            f"acl-del ovn-default to-lport 2800 '{TO_CLIENT}'",
        ],
        "10.16.0.13 8080",
        False,
    ),
    "a port that its old node has released": (
        ["lsp-set-options web-1.default requested-chassis=kube-ovn-worker,kube-ovn-control-plane"],
        ["lsp-set-options web-1.default"],
        "10.16.0.13 8080",
        True,
    ),
}


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("state", STATES)
def test_the_verdict_is_what_happens_in_a_rare_state(running_lab: RunningLab, state: str) -> None:
    there, back, destination, connects = STATES[state]
    address, port = destination.split()
    cluster = running_lab.cluster
    for line in there:
        cluster.nbctl(*shlex.split(line))
    cluster.sync()
    session = open_session(SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin"))
    try:
        until(lambda: bool(cluster.ask("default/client", address, int(port), seconds=0.3)) is connects, state)
        line = f"default/client {address} tcp {port}"
        against = traced(session, line)
        assert bool(against) is not connects, against
        reply = trace_whole_reply(session, trace_request(session, parse_line(line))).explained
        assert reply.arrives is connects
    finally:
        session.close()
        for line in back:
            cluster.nbctl(*shlex.split(line))
        cluster.sync()


def test_a_service_of_the_overlay_called_from_the_underlay(running_lab: RunningLab) -> None:
    """Its endpoints are known to OVN only: the physical network needs a route to them."""
    with opened_session(running_lab) as session:
        plan = prepare_trace(session, parse_line("default/underlay svc/kube-system/kube-dns udp 53"))
        diagnosis = trace_whole_path(session, plan).diagnosis
    assert (diagnosis.verdict, diagnosis.deciding.key) == (Effect.MAY_STOP, "behind_nodes")


def test_what_nodes_lose_is_told() -> None:
    with RunningLab() as lab, opened_session(lab) as session:
        (address,) = next(service.ips for service in SERVICES if service.session)
        there = trace_request(session, parse_line(f"default/client {address} tcp 80")).explained
        assert there.effect is Effect.STOPS_SOME
        assert "first connection of each client times out" in there.headline
        answers = [bool(lab.cluster.ask("default/client", address, 80)) for _ in range(2)]
        assert answers == [False, True]

        worker2 = lab.cluster.node_place("kube-ovn-worker2")
        worker2.run("ovs-vsctl", "set", "open_vswitch", ".", "external_ids:ovn-encap-ip=172.18.0.44")
        until(lambda: "172.18.0.44" in lab.cluster.sbctl("list", "Encap"), "the new tunnel address")
        session.cache.forget()
        against = traced(session, "default/server default/web-0 tcp 8080")
        assert against == "The tunnel address of node kube-ovn-worker2 does not work: 172.18.0.44."
        until(lambda: not lab.cluster.ask("default/server", "10.16.0.12", 8080, seconds=0.5), "a loss")

        line = "default/server default/client tcp 8080"
        assert traced(session, line) == "" and lab.cluster.ask("default/server", "10.16.0.10", 8080)
        send_signal(lab.cluster.node_place("kube-ovn-worker").daemon("ovs-vswitchd"), signal.SIGKILL)
        session.cache.forget()
        assert "ovs-vswitchd on kube-ovn-worker is not running" in traced(session, line)
        assert not lab.cluster.ask("default/server", "10.16.0.10", 8080, seconds=0.5)


def test_a_route_whose_bfd_session_is_down_is_named(running_lab: RunningLab) -> None:
    cluster = running_lab.cluster
    where = ("find", "Logical_Router_Static_Route", "ip_prefix=0.0.0.0/0")
    (route,) = cluster.nbctl("--bare", "--columns=_uuid", *where).split()
    session = cluster.nbctl("create", "BFD", f"logical_port={ROUTER}-join", "dst_ip=100.64.0.1").strip()
    cluster.nbctl("set", "Logical_Router_Static_Route", route, f"bfd={session}")
    try:
        until(
            lambda: "down" in cluster.nbctl("--bare", "--columns=status", "list", "BFD").split(),
            "BFD is down",
        )
        cluster.sync()
        found = open_session(SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin"))
        explained = trace_request(found, parse_line("default/client 8.8.8.8 icmp")).explained
        found.close()
        assert "is not used: its BFD session is down" in explained.cause
    finally:
        cluster.nbctl("clear", "Logical_Router_Static_Route", route, "bfd")
        cluster.nbctl("destroy", "BFD", session)
        cluster.sync()
