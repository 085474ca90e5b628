"""The parts of Status: no tick for what was not checked, and no line for time that was not observed."""

from typing import Any

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.commands.status.connections import PodConnections, TargetCheck
from ko_tui.backend.commands.status.consequences import connection_findings
from ko_tui.backend.commands.status.model import TUNNELS, ChassisHealth, Health
from ko_tui.backend.commands.status.overview import Overview, RecentChanges
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.central import NorthdHealth
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.backend.network.control_plane.workloads import ComponentHealth
from ko_tui.backend.network.objects.subject import ObjectInCluster
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.faults import FlowEnd
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.changes.northbound import ObjectChange
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.cluster_status import RaftStatus
from ko_tui.ovn.reason import Reason
from ko_tui.render.glyphs import use_glyphs
from ko_tui.render.lines import plain
from ko_tui.render.sparkline import sparkline
from ko_tui.render.status.banner import STATE_LABELS, Headline, banner_rows
from ko_tui.render.status.model import StatusModel
from tests.support.faults_for_tests import AnyFault

NOW = 1_800_000_000.0
WARNING = Finding(AnyFault("chassis.lag"), Severity.WARNING, "Lag", "seen " * 40, "effect", "step " * 40)
CRITICAL = Finding(AnyFault("raft.no_leader"), Severity.CRITICAL, "No leader")
EMPTY = finding_of(NoEndpoints(ObjectInCluster.named(Service, "prod/api")), "")


@pytest.fixture(autouse=True)
def _unicode() -> None:
    use_glyphs("unicode")


def overview(ago: float = 0, dns: PodConnections | None = None, **changes: Any) -> Overview:
    """Return a healthy cluster ``ago`` seconds before NOW, whose leaders were elected half an hour before NOW."""
    won_ms = int((1800 - ago) * 1000)
    status = RaftStatus("clustered", role="leader", status="cluster member", election_won_ms=won_ms)
    members = [RaftMember("ovn-central-2kx7p", "n1", True, status)]
    parts: dict[str, Any] = {
        "plane": ControlPlane(
            members={"nb": members, "sb": members},
            northd=[NorthdHealth("ovn-central-2kx7p", "n1", "active")],
            components=[ComponentHealth("ovs-ovn", "DaemonSet", 1, 1, 1, 0)],
        ),
        "chassis": [ChassisHealth("n1", True, lag=0, controller="connected")],
        "findings": connection_findings(dns) if dns else [],
    }
    health = Health(NOW - ago, **parts | changes)
    return Overview(NOW - ago, health, health, dns and Cached(dns, NOW))


def model_of(*overviews: Overview, dns_age: str = "") -> StatusModel:
    model = StatusModel(overviews[0])
    for result in overviews:
        model.add(result, dns_age=dns_age)
    return model


def summary(model: StatusModel) -> str:
    """Return the headline and the rows of the cluster."""
    rows = (line for item, lines in model.blocks(200, 40) if item.part for line in lines)
    return " ".join(" ".join(map(plain, [*model.summary(200), *rows])).split())


def failing(count: int) -> PodConnections:
    results = {f"a/p{number}": ConnectionSummary(Outcome.ALLOWED) for number in range(10)}
    for pod in list(results)[:count]:
        results[pod] = ConnectionSummary(
            Outcome.FAILS, FlowEnd(Reason.ACL, "", Effect.STOPS), "denied", request=TraceRequest(pod, "")
        )
    return PodConnections([TargetCheck("dns", results)])


@pytest.mark.parametrize(
    ("result", "state"),
    [
        (overview(), "ok"),
        (overview(findings=[EMPTY]), "ok"),
        (overview(findings=[WARNING]), "warning"),
        (overview(findings=[CRITICAL], databases_unknown=True), "critical"),
        (overview(findings=[WARNING], databases_unknown=True), "unknown"),
        (overview(unread={"ports": "timeout"}), "unknown"),
        (overview(dns=failing(1)), "critical"),
        (replace(overview(), is_checking=True), "checking"),
        (overview(dns=failing(10)), "critical"),
    ],
)
def test_the_state_of_the_banner(result: Overview, state: str) -> None:
    assert model_of(result).headline().state == state


def test_an_old_dns_failure_is_no_verdict() -> None:
    assert model_of(overview(dns=failing(10)), dns_age="3 min ago").headline().state == "unknown"


def test_what_was_not_read_has_no_tick() -> None:
    unread = dict.fromkeys(("ports", "load balancers", "chassis"), "forbidden")
    health = Health(NOW, unread=unread, databases_unknown=True)
    assert {figure.state for figure in model_of(Overview(NOW, health, health)).figures()} == {"unknown"}
    assert "? Nodes" in summary(model_of(overview(unread={TUNNELS: "forbidden"})))


@pytest.mark.parametrize(("age", "is_shown"), [("", True), ("3 min ago", False)])
def test_dns_is_allowed_only_after_a_recent_trace(age: str, is_shown: bool) -> None:
    assert (
        "▷ Pods" in summary(model_of(overview(dns=failing(0), connections=failing(0)), dns_age=age))
    ) == is_shown


def test_what_is_old_has_no_tick() -> None:
    model = model_of(overview())
    assert summary(model).count("✔") == 6
    model.is_old = True
    assert "✔" not in summary(model)
    assert model.headline().state == "unknown"


def test_nodes_that_were_not_queried_are_not_called_connected() -> None:
    nodes = [ChassisHealth(f"n{number}", True, lag=0) for number in range(1000)]
    assert "· Nodes 1,000 not queried" in summary(model_of(overview(chassis=nodes)))


@pytest.mark.parametrize(
    ("before", "since"),
    [
        (overview(15), NOW),
        (overview(15, findings=[WARNING]), 0),
        (overview(600), 0),
        (overview(15, unread={"chassis": "timeout"}), 0),
    ],
)
def test_a_problem_has_a_time_only_if_it_was_seen_to_appear(before: Overview, since: float) -> None:
    assert model_of(before, overview(findings=[WARNING])).entries[0].since == since


def test_a_service_that_has_just_lost_its_endpoints_is_a_warning() -> None:
    assert model_of(overview(15), overview(findings=[EMPTY])).headline().state == "ok"


@pytest.mark.parametrize(
    ("title", "evidence", "rows"),
    [
        ("a/b has no network", "Its port is down. It was up.", ["a/b has no network", "Its port is down."]),
        ("a/b has no network: its port is not bound", "", ["a/b has no network", "its port is not bound"]),
        ("a/b fails: no port", "", ["a/b fails: no port"]),
    ],
)
def test_a_problem_is_a_title_and_its_cause(title: str, evidence: str, rows: list[str]) -> None:
    problem = replace(CRITICAL, title=title, evidence=evidence, next_step="ko-tui why a/b")
    _, lines = model_of(overview(findings=[problem])).blocks(36, 40)[0]
    assert [plain(line).strip("✖ ") for line in lines] == rows


def test_changes_are_grouped_by_object_and_get_the_room_that_is_left() -> None:
    model = model_of(overview())
    objects = [ObjectRef("Service", f"s{number % 9}") for number in range(27)]
    model.changes = RecentChanges(
        [ObjectChange(1, 1, NOW, each, [], parts=["VIP added"]) for each in objects]
    )
    for height, count in ((10, 0), (13, 3), (40, 9)):
        blocks = model.blocks(76, height)
        assert [len(item.changes) for item, _ in blocks if item.changes] == [3] * count
        assert sum(len(lines) for _, lines in blocks) <= height


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("state", STATE_LABELS)
@pytest.mark.parametrize(("width", "height"), [(20, 1), (80, 3), (160, 3)])
def test_the_banner_fits(state: str, width: int, height: int) -> None:
    rows = banner_rows(Headline(state, "a long reason " * 30, "since 06:18"), width, height)
    assert len(rows) == height
    assert max(map(cell_len, rows)) <= width


@pytest.mark.parametrize(("values", "bars"), [((1452, 1454), "▄▄"), ((0, 0), "▁▁"), ((0, 5, 10), "▁▄█")])
def test_sparklines_start_at_zero(values: tuple[float, ...], bars: str) -> None:
    assert sparkline(values) == bars


def test_a_cause_wraps_only_while_there_is_room() -> None:
    model = model_of(overview(findings=[WARNING]))
    assert [len(model.blocks(76, height)[0][1]) for height in (40, 12)] == [4, 2]
