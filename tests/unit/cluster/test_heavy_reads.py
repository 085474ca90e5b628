"""Status, Pods and Flows make no heavy read unasked, and a read that timed out is not repeated."""

from contextlib import suppress

import pytest

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas import heavy_reads
from ko_tui.backend.access.replicas.heavy_reads import ReadPausedError
from ko_tui.backend.access.source import ExecInterruptedError, ExecResult, ExecTimeoutError
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.flows.logical import flow_counts
from ko_tui.backend.model.flows.openflow import dump_flows
from ko_tui.errors import KoError
from tests.integration.screens.recorded import NODES
from tests.unit.scripted_cluster import Scripted, scripted

LARGE, SMALL = 1_680_000, 12_000  # cells
READ = ("ovn-sbctl", "list", "Port_Binding")
LOST = b"ovn-sbctl: unix:/var/run/ovn/ovnsb_db.sock: database connection failed ()\n"


def with_cells(cells: int) -> tuple[Cluster, Scripted]:
    size = ExecResult(f"atoms:1 cells:{cells} monitors:4\n".encode(), b"", 0, 1.0)
    return scripted(lambda argv: size if "memory/show" in argv else None)


def failing_after(seconds: float) -> tuple[Cluster, Scripted]:
    return scripted(lambda argv: ExecResult(b"", LOST, 1, seconds * 1000) if argv == READ else None)


def read(session: Cluster) -> None:
    session.run_on_leader("sb", lambda _: READ)


def test_status_estimates_the_flows() -> None:
    session, source = with_cells(LARGE)
    health = collect_health(session, StatusScope(queried="none"))
    assert source.count("count-flows") == 0
    assert health.plane.logical_flows == 140_000
    assert health.plane.flows_estimated


def test_no_server_counts_flows() -> None:
    session, source = with_cells(LARGE)
    dump_flows(session, NODES[0])
    assert flow_counts(session).value
    assert source.count("count-flows") == 0


@pytest.mark.parametrize("cells", [LARGE, SMALL])
def test_pods_pauses_after_a_copy_has_failed(cells: int, monkeypatch: pytest.MonkeyPatch) -> None:
    session, source = with_cells(cells)
    survey = PodSurvey()
    survey.read_ports(session)
    session.cache.forget(("replica", "sb"))
    monkeypatch.setattr(session, "has_saved_databases", False)  # the copy is then empty, which is an error
    survey.read_connections(session)
    survey.read_connections(session)
    assert source.count("gzip") == 1


@pytest.mark.parametrize(("seconds", "runs"), [(0.1, 3), (5.0, 1)])
def test_only_a_quick_refusal_is_repeated(seconds: float, runs: int) -> None:
    session, source = failing_after(seconds)
    read(session)
    assert source.ran.count(READ) == runs


def test_a_stream_that_broke_after_a_long_read_is_not_repeated(monkeypatch: pytest.MonkeyPatch) -> None:
    def script(argv: tuple[str, ...]) -> None:
        if argv == READ:
            raise ExecInterruptedError("The stream ended.")

    monkeypatch.setattr(heavy_reads, "now", iter(range(0, 100, 10)).__next__)
    session, source = scripted(script)
    with suppress(ExecInterruptedError):
        read(session)
    assert source.ran.count(READ) == 1


def test_unasked_work_pauses_a_read_that_timed_out_until_a_refresh() -> None:
    session, source = failing_after(5.0)
    read(session)
    with background_work():
        answers: list[KoError | None] = [answer for _, answer in map_parallel([session], read)]
        assert isinstance(answers[0], ReadPausedError)
        session.cache.renew()
        read(session)
    assert source.ran.count(READ) == 2


def test_a_person_may_repeat_it_at_once() -> None:
    session, source = failing_after(5.0)
    read(session)
    read(session)
    assert source.ran.count(READ) == 2


@pytest.mark.parametrize("begun", [True, False])
def test_a_screen_retries_only_a_command_that_never_began(begun: bool) -> None:
    assert ExecTimeoutError("No end.", begun=begun).is_transient is not begun
