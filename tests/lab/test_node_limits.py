"""Which nodes a question queries, and what it says about the others."""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.commands.drops.counters import read_drop_counters
from ko_tui.backend.commands.drops.query import DropsResult
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.status import collect, schedule
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why import query as why
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model import budget, node_limit
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.facts.nodes import bridge
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.network.ports.subject import Nic
from ko_tui.backend.paths.reach import reachability
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.render.endpoint import state_piece
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import plain
from ko_tui.render.status.health import health_sections
from tests.support.lab.pingers import UNKNOWN_WITHOUT_PINGERS
from tests.support.lab.round_trips import PATIENT
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES, WORKER, WORKER2
from tests.support.sources import reach_from

pytestmark = [pytest.mark.lab, pytest.mark.taped]


class CountingSession(Cluster):
    """A session that keeps every command that it has run."""

    def __init__(self, lab: RunningLab) -> None:
        self.runs: list[CommandRun] = []
        self._lab = lab
        self._earlier_requests = len(lab.audit)
        source = open_live(str(lab.kubeconfig), "admin")
        super().__init__(source, SessionOptions(timing=PATIENT), audit=lambda run, *_: self.runs.append(run))

    def execs(self, pods: str = "") -> int:
        """Return the number of execs that the API server got for the pods whose names start like this."""
        return sum(
            request.path.endswith("/exec") and f"/pods/{pods}" in request.path
            for request in self._lab.audit[self._earlier_requests :]
        )

    def nodes_that_ran(self, word: str) -> list[str]:
        """Return the node of each command in an Open vSwitch pod that has this word, sorted.

        A status reads a node again to confirm a difference, such as a change that the node has not applied yet.
        """
        nodes = {pod.name: Pod(pod).node for pod in self.app_pods("ovs")}
        return sorted(nodes[run.pod.name] for run in self.runs if run.pod.name in nodes and word in run.argv)


@pytest.fixture
def session(running_lab: RunningLab) -> Iterator[CountingSession]:
    session = CountingSession(running_lab)
    yield session
    session.close()


def test_reach_queries_the_receiving_node_and_marks_the_other_nodes(session: CountingSession) -> None:
    request = TraceRequest("everybody", "default/server")
    home = next(end.node for end in session.inventory().endpoints if end.key == "default/server")
    limit = NodeLimit(session, 1)
    with session.question():
        limited = {source.key: result for source, result in reach(session, request, nodes=limit)}
    for word in ("ovs/route/show", "connection-status", "dump-aggregate"):
        assert session.nodes_that_ran(word) == [home]
    assert session.execs() + (node_limit.MAX_NODES - 1) * 3 <= 25, [run.argv for run in session.runs]
    others = sorted({end.node for end in session.inventory().endpoints if end.key in limited} - {home})
    assert len(others) == len(NODES) - 1 and limit.findings[0].facts["nodes"] == others

    for source, full in reach(session, request):
        result = limited[source.key]
        if source.kind == "node" and source.node != home:
            assert (result.works, result.key) == (None, "node_not_checked")
        else:
            assert (result.works, result.key) == (full.works, full.key)


def test_reach_reads_whole_kinds_and_probes_a_gateway_once(
    session: CountingSession, running_lab: RunningLab
) -> None:
    earlier = len(running_lab.audit)
    with session.question():
        results = reach(session, TraceRequest("everybody", "prod/api-6b9f7"))
        reach(session, TraceRequest("everybody", "default/server"))
    assert sum("arping" in run.argv for run in session.runs) <= 1  # OVN may have learned the address
    assert len({source.namespace for source, result in results if result.key == "acl"}) > 1
    kinds = {request.path.split("/")[-2] for request in running_lab.audit[earlier:] if request.verb == "get"}
    assert kinds.isdisjoint({"namespaces", "subnets"})
    assert not [run.argv for run in session.runs if "query" in run.argv]


def test_status_of_three_nodes_takes_at_most_45_execs() -> None:
    """It has a lab of its own, since other tests move the leaders and change the state that status reads."""
    with RunningLab() as lab, closing(CountingSession(lab)) as session:
        result = Status().run(session)
        assert (result.nodes_not_queried, result.health.unread) == (0, {})
        assert session.execs("ovs-ovn") <= (2 + 5) * len(NODES), "the checks, and a whole connection"
        assert session.execs() + len(NODES) <= 45  # the kernel datapath adds the routes of each node


@pytest.fixture
def one_node(monkeypatch: pytest.MonkeyPatch) -> None:
    """The lab counts as a large cluster, of which a status queries one node."""
    for module in (collect, schedule):
        monkeypatch.setattr(module, "MAX_NODES", 1)


@pytest.mark.usefixtures("one_node")
def test_status_gives_no_tick_to_a_node_that_it_did_not_query(session: CountingSession) -> None:
    health = collect.collect_health(session)
    (queried,) = set(session.nodes_that_ran("dump-aggregate"))
    assert session.execs() <= 23  # with the copy of the southbound database, which its traces reuse
    assert not any(run.tool in ("ovn-nbctl", "ovn-sbctl") for run in session.runs)
    assert (health.not_queried, health.exit_code, len(health.partial)) == (len(NODES) - 1, 3, 1)
    sections = health_sections(health, 120)
    ticked = [
        plain(line) for line in (*sections["summary"], *sections["nodes"]) if glyphs().ok in plain(line)
    ]
    assert [line.split()[1] for line in ticked] == [queried]


@pytest.mark.usefixtures("one_node")
def test_status_queries_the_node_that_looks_wrong(session: CountingSession, running_lab: RunningLab) -> None:
    cni = next(pod.name for pod in session.app_pods("kube-ovn-cni") if Pod(pod).node == WORKER2)
    before = running_lab.get("Pod", cni, "kube-system")["status"]

    def set_status(status: dict[str, Any]) -> None:
        running_lab.patch("Pod", cni, "kube-system", lambda pod: pod.update(status=status))

    set_status(before | {"conditions": [{"type": "Ready", "status": "False"}]})
    try:
        session.cache.forget()
        collect.collect_health(session)
    finally:
        set_status(before)
    assert set(session.nodes_that_ran("dump-aggregate")) == {WORKER2}


def test_why_gives_a_verdict_and_lists_only_some_pods(
    session: CountingSession, running_lab: RunningLab
) -> None:
    earlier = len(running_lab.audit)
    result = why.Why("default/server").run(session)
    pod_lists = [request.query for request in running_lab.audit[earlier:] if request.path == "/api/v1/pods"]
    assert pod_lists and all("Selector=" in query for query in pod_lists), pod_lists
    assert {item.key for item in result.findings if item.severity != "info"} == UNKNOWN_WITHOUT_PINGERS
    assert "pod.inside" in [check.key for check in result.checks]
    assert {"gateway", "dns"} <= {check.facts.get("target") for check in result.checks}
    assert len({run.pod for run in session.runs if run.pod.container == "openvswitch"}) == 3, (
        "with those of DNS"
    )
    assert session.execs() <= 36, [(run.pod.name, run.argv) for run in session.runs]


def test_drops_reads_the_nodes_in_turns_and_names_the_others(session: CountingSession) -> None:
    first = read_drop_counters(session, most=1)
    assert len(first.node_counters) == first.nodes_read == 1
    result = DropsResult.of(first)
    assert result.ok is not True
    assert sorted({*result.not_read, *first.node_counters}) == sorted(node.name for node in NODES)
    assert read_drop_counters(session, first, same_nodes=True).left_out == first.left_out
    second = read_drop_counters(session, first, most=1)
    third = read_drop_counters(session, second, most=1)
    assert len(third.node_counters) == len(NODES)
    assert all(row.new is None for row in third.rows if row.node in third.left_out)


@contextmanager
def server_detached(lab: RunningLab) -> Iterator[None]:
    """No interface has the port of default/server, and ovn-controller does not notice."""
    run = lab.cluster.node_place(WORKER).run
    port = "external_ids:iface-id=server.default"
    name = run("ovs-vsctl", "--bare", "--columns=name", "find", "Interface", port).stdout.strip()
    run("ovn-appctl", "-t", "ovn-controller", "debug/pause")
    try:
        run("ovs-vsctl", "remove", "Interface", name, "external_ids", "iface-id")
        yield
    finally:
        run("ovs-vsctl", "set", "Interface", name, port)
        run("ovn-appctl", "-t", "ovn-controller", "debug/resume")
        lab.cluster.nbctl("--wait=hv", "sync")


def test_a_bound_port_without_an_interface_gets_no_tick(
    session: CountingSession, running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reachability, "MIN_SOURCES_TO_GROUP", 1)
    with server_detached(running_lab):
        trace = TraceQuery(("default/client", "default/server")).run(session)
        results = reach(session, TraceRequest("everybody", "default/client"))
        (row,) = Pods("~^default/server$").run(session).pods
    assert trace.ok is False and "port.interface_lost" in [finding.key for finding in trace.findings]
    assert [source.key for source, result in results if result.key == "port.interface_lost"] == [
        "default/server"
    ]
    assert row.check == "port.interface_lost"


def test_an_interface_that_is_newer_than_the_cache_is_not_lost(
    session: CountingSession, running_lab: RunningLab
) -> None:
    with session.question():
        model = Model(session, is_narrow=True)
        nic = next(Nic.of(end) for end in session.inventory().endpoints if end.key == "default/server")
        assert port_bindings(session).ports["server.default"].bound
        with server_detached(running_lab):
            assert "server.default" not in bridge(model, WORKER).by_port
        result = check_subjects(model, [nic])
    assert not result.problems and [problem.key for problem in result.passing] == ["port.interface_lost"]


def test_a_pod_gets_a_tick_only_if_its_inside_was_read(
    session: CountingSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    query = Pods("~^default/multi($|@)")  # a pod and its second NIC
    assert [state_piece(row.state)[1] for row in query.run(session).pods] == ["good", "good"]
    monkeypatch.setattr(budget, "MAX_POD_EXECS", 0)
    result = query.run(session)
    assert result.ok and "good" not in [state_piece(row.state)[1] for row in result.pods]


def test_reach_reads_no_fact_twice(session: CountingSession) -> None:
    Why("default/server", ("icmp",)).run(session)
    assert not [run.argv for run in session.runs if "query" in run.argv]
    assert session.nodes_that_ran("ovs-vsctl") == sorted(node.name for node in NODES)
    assert session.execs("ovs-ovn") <= 2 * len(NODES) + 4, "two for each node, and one whole connection"


def test_reach_gives_no_tick_if_the_interfaces_could_not_be_read(
    session: CountingSession, running_lab: RunningLab
) -> None:
    with running_lab.image.without("ovs-vsctl"):
        sources = ("default/client", "default/web-0", "prod/api-6b9f7")
        assert {reach_from(session, source, "default/server").works for source in sources} == {None}
