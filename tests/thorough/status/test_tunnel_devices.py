"""The tunnel device and the routes of the kernel datapath, in status, traces and reach."""

from collections.abc import Sequence
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import Cancel, PodRef
from ko_tui.backend.commands.drops.counters import read_drop_counters
from ko_tui.backend.commands.drops.query import DropsResult
from ko_tui.backend.commands.follow.model import PathCapture
from ko_tui.backend.commands.follow.prediction import predict_reply_loss
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.facts import tunnel_devices
from ko_tui.backend.model.facts.routes import Link, parse_links
from ko_tui.backend.model.facts.switch_ports import SwitchPort
from ko_tui.backend.model.facts.tunnel_devices import broken_device, peers_without_route
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.ovn.effects import Effect
from tests.support.changed_model import model_in_kernel
from tests.support.folders import FIXTURES

RECORDED = FIXTURES / "kernel_state"
WORKER = "kube-ovn-worker"
TUNNEL = SwitchPort("ovn-far-0", 2, "geneve", remote="172.18.0.4")
IN_USE = "could not add network device ovn-far-0 to ofproto (Address already in use)"
CONNECTED = "172.18.0.0/16 dev eth0 proto kernel scope link src 172.18.0.3 \n"
UNREACHABLE = f"{CONNECTED}unreachable 172.18.0.4 \n"


def links(state: str) -> str:
    return (RECORDED / f"links-{state}.txt").read_text()


class Worker:
    """The model with the kernel datapath, in which one node prints these devices and routes."""

    def __init__(self, state: str = "healthy", routes: str = CONNECTED, route_found: str = "") -> None:
        self.session: Cluster = model_in_kernel()
        self.commands: list[str] = []
        self._outputs = {"ip addr show": links(state), "ip -4 route show": routes, "ip -j route": route_found}
        self._saved_run = self.session.run
        self.session.run = self._run

    def _run(self, pod: PodRef, argv: Sequence[str], **options: Any) -> CommandRun:
        if argv[0] != "ip" or pod != self.session.ovs(WORKER):
            return self._saved_run(pod, argv, **options)
        self.commands.append(command := " ".join(argv))
        stdout = next(text for start, text in self._outputs.items() if command.startswith(start))
        stderr = "" if stdout else "RTNETLINK answers: No route to host" * ("get" in argv)
        return CommandRun(tuple(argv), pod, stdout, stderr, 2 if stderr else 0)

    def tunnel_faults(self) -> list[tuple[str, str, Severity]]:
        problems = check_subjects(Model(self.session), [NodeSubject.named(WORKER)]).problems
        return [
            (problem.key, problem.subject.name, problem.severity)
            for problem in problems
            if problem.key.startswith("chassis.tunnel")
        ]

    def trace(self, line: str) -> tuple[Effect | None, str]:
        deciding = trace_request(self.session, parse_words(line.split())).diagnosis.deciding
        return deciding.verdict, deciding.key


@pytest.mark.parametrize(
    ("state", "ports", "expected"),
    [
        ("healthy", [TUNNEL], None),
        ("down", [TUNNEL], "down"),
        ("deleted", [TUNNEL], "missing"),
        ("deleted", [SwitchPort("ovn-far-0", -1, "geneve", error=IN_USE)], "failed"),
        ("down", [SwitchPort("ovn-far-0", -1, "geneve", error=IN_USE)], "failed"),
        ("deleted", [SwitchPort("ovn-far-0", -1, "geneve")], None),  # it is being added
        ("deleted", [], None),  # a single node
        ("deleted", [SwitchPort("ovn-far-0", 2, "stt")], None),
        ("healthy", [SwitchPort("ovn-far-0", 2, "vxlan")], "missing"),
    ],
)
def test_the_state_of_the_device(state: str, ports: list[SwitchPort], expected: str | None) -> None:
    device = broken_device(parse_links(links(state)), ports)
    assert (device and device.state) == expected


def test_the_userspace_datapath_needs_no_device() -> None:
    assert broken_device([*parse_links(links("deleted")), Link(9, "ovs-netdev", 1500)], [TUNNEL]) is None


def test_a_device_that_is_down_in_status_trace_and_drops() -> None:
    node = Worker("down")
    assert node.tunnel_faults() == [("chassis.tunnel_device", WORKER, Severity.CRITICAL)]
    assert node.trace("default/web-0 default/client icmp") == (Effect.STOPS, "chassis.tunnel_device")
    assert node.trace("default/client default/server icmp")[0] is Effect.PASSES  # on one node
    result = DropsResult.of(read_drop_counters(node.session, only=[WORKER]))
    assert result.ok is False
    assert [finding.key for finding in result.findings] == ["chassis.tunnel_device", "drops.found"]


def test_no_route_to_one_node_in_status_trace_and_reach() -> None:
    node = Worker(routes=UNREACHABLE)
    assert node.tunnel_faults() == [("chassis.tunnel_route", WORKER, Severity.CRITICAL)]
    assert node.trace("default/client default/web-0 icmp") == (Effect.STOPS, "chassis.tunnel_route")
    assert node.trace("default/client default/web-1 icmp")[0] is Effect.PASSES
    results = reach(node.session, parse_words(["all", "default/client", "icmp"]))
    reached = {source.key: result.works for source, result in results}
    assert [reached[f"default/{name}"] for name in ("server", "web-0", "web-1")] == [True, False, True]


@pytest.mark.parametrize(
    ("routes", "works", "key"), [(CONNECTED, True, ""), (UNREACHABLE, False, "chassis.tunnel_route")]
)
def test_only_the_reply_has_no_route(routes: str, works: bool, key: str) -> None:
    session = Worker(routes=routes).session
    request = trace_request(session, parse_words(["default/web-0", "default/client", "icmp"]))
    result = trace_reply(session, request)
    assert request.diagnosis.verdict is Effect.PASSES and result.path.reply_leg is not None
    assert (result.works, result.path.reply_leg.diagnosis.reason_key) == (works, key)
    assert predict_reply_loss(session, PathCapture(request, []), Cancel()) is None  # OVN is not blamed


def test_which_peers_have_no_route() -> None:
    addresses = {WORKER: ["172.18.0.3"], "a": ["172.18.0.4"], "b": ["172.19.0.1"], "c": ["172.19.0.2"]}
    node = Worker()
    for routes, expected, execs in (
        (f"default via 172.18.0.1 dev eth0 \n{CONNECTED}", set(), 1),
        (CONNECTED, {"b", "c"}, 5),
        (f"default via 172.18.0.1 dev eth0 \n{UNREACHABLE}", {"a"}, 3),
        (f"default via 172.18.0.1 dev eth0 \n{CONNECTED}blackhole 172.18.0.4 table 7 \n", {"a"}, 3),
        (f"default via 172.18.0.1 dev eth0 \n{CONNECTED}local default dev lo table 2004 \n", set(), 1),
    ):
        node._outputs["ip -4 route show"] = routes
        node.commands.clear()
        assert peers_without_route(node.session, WORKER, addresses) == expected
        assert len(node.commands) == execs
    node._outputs["ip -j route"] = '[{"dst":"172.18.0.4","dev":"wg0","table":"52"}]'
    assert not peers_without_route(node.session, WORKER, addresses)


def test_an_unused_table_does_not_hide_a_missing_route(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tunnel_devices, "_lacks_route", lambda *arguments: arguments[-1] == "172.18.0.4")
    node = Worker(routes=f"{UNREACHABLE}unreachable 172.16.0.0/12 table 10 \n")
    assert peers_without_route(node.session, WORKER, {"a": ["172.18.0.2"], "b": ["172.18.0.4"]}) == {"b"}


def test_a_node_has_the_address_of_its_peer() -> None:
    local = "local 172.18.0.4 dev kube-ipvs0 table local proto kernel scope host src 172.18.0.4 \n"
    node = Worker(routes=CONNECTED + local, route_found='[{"type":"local","dst":"172.18.0.4","dev":"lo"}]')
    assert node.tunnel_faults() == [("chassis.tunnel_route", WORKER, Severity.CRITICAL)]
    assert node.trace("default/client default/web-0 icmp") == (Effect.STOPS, "chassis.tunnel_route")
