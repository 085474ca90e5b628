"""A check that raises gives one unknown finding with its report, and the other checks still answer."""

from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

import pytest

from ko_tui.backend.access.snapshot.source import demo_path, open_snapshot
from ko_tui.backend.access.source import RequestCancelledError
from ko_tui.backend.commands.query import Result, to_json
from ko_tui.backend.commands.status import collect
from ko_tui.backend.commands.status import rules as status_rules
from ko_tui.backend.commands.status.overview import read_overview
from ko_tui.backend.commands.status.passed import passed_checks
from ko_tui.backend.commands.why.sources import SourcesResult
from ko_tui.backend.model.crashes import Crash, Crashed, run_check
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.diagnosis import places
from ko_tui.backend.paths.diagnosis.places import Place
from ko_tui.errors import ClusterError
from ko_tui.ovn.effects import Part
from ko_tui.render.status.observations import StatusObservations
from ko_tui.render.status.problems import assess
from ko_tui.util.crash_log import crash_log_path
from tests.support.crash_check import recording_crashes
from tests.support.odd_values.demo import EditableDemo, run
from tests.support.pod_states import read_states

PING = "trace default/client default/server icmp"
TO_SERVICE = "trace default/client svc/default/web tcp 80"


def fail(*_: object, **__: object) -> NoReturn:
    raise ValueError("private text")


@pytest.fixture(scope="module")
def demo() -> EditableDemo:
    return EditableDemo()


@pytest.fixture(autouse=True)
def errors() -> Iterator[list[Exception]]:
    with recording_crashes() as recorded:
        yield recorded


def assert_one_crash(result: Result) -> None:
    (crash,) = [finding for finding in result.findings if finding.key == Crashed.key]
    assert crash.severity is Severity.UNKNOWN
    assert Path(crash.facts["report"]).read_text().count("ValueError: private text") == 1
    assert "private text" not in str(to_json(result))


def keys(findings: list[Finding]) -> set[str]:
    return {finding.key for finding in findings}


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("command", "function"),
    [
        ("pods dhcp-pod", "network.ports.inside.may_enter"),
        ("pods dhcp-pod", "commands.pod_states.policy_check.PortAcls"),
        ("why default/client", "commands.pod_states.policy_check.PortAcls"),
        ("why default/client", "commands.pod_states.pod_checks.pod_subjects"),
        ("why default/client", "network.ports.inside.may_enter"),
        ("why default/client", "paths.reach.tracer.plan_between"),
        (PING, "paths.diagnosis.details.policy_difference"),
        (PING, "paths.connection.tracing.walk_reply"),
        (TO_SERVICE, "paths.connection.service._walk_all"),
        ("why default/server icmp", "paths.reach.tracer.plan_between"),
    ],
)
def test_the_answer_is_unknown(
    demo: EditableDemo, monkeypatch: pytest.MonkeyPatch, command: str, function: str
) -> None:
    monkeypatch.setattr(f"ko_tui.backend.{function}", fail)
    result = run(demo.open(), command)
    assert_one_crash(result)
    assert result.exit_status == 3


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("command", ["status", "diagnose"])
@pytest.mark.parametrize(
    "function",
    [
        "commands.status.connection_cache._current",
        "paths.reach.tracer.plan_between",
        "network.gateways.routes._faulty_routes",
    ],
)
def test_other_checks_still_answer(
    demo: EditableDemo, monkeypatch: pytest.MonkeyPatch, command: str, function: str
) -> None:
    monkeypatch.setattr(f"ko_tui.backend.{function}", fail)
    result = run(demo.open(), command)
    assert_one_crash(result)
    assert "port.unbound" in keys(list(result.findings))


@pytest.mark.parametrize(
    ("command", "verdict"),
    [(PING, "not_read"), (TO_SERVICE, "not_read"), ("trace default/server prod/api tcp 80", "blocks")],
)
def test_a_trace_keeps_only_a_loss(
    demo: EditableDemo, monkeypatch: pytest.MonkeyPatch, command: str, verdict: str
) -> None:
    monkeypatch.setattr(places, "BEFORE_TABLES", (Place(Part.PORT, [fail]), *places.BEFORE_TABLES))
    result = run(demo.open(), command)
    assert_one_crash(result)
    assert to_json(result)["findings"][0]["verdict"] == verdict


def test_no_source_reaches_a_service_by_a_crashed_trace(
    demo: EditableDemo, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(places, "BEFORE_TABLES", (Place(Part.PORT, [fail]), *places.BEFORE_TABLES))
    result = run(demo.open(), "why svc/default/web tcp 80")
    assert_one_crash(result)
    assert isinstance(result, SourcesResult)
    assert not any(source.summary.works for source in result.sources)


def test_no_pod_has_a_tick(demo: EditableDemo, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ko_tui.backend.network.gateways.routes.router_rows", fail)
    states = read_states(demo.open(), only={"default/dhcp-pod", "vpc2/tenant-b"})
    assert states["default/dhcp-pod"].key == Crashed.key
    assert states["vpc2/tenant-b"].severity is Severity.CRITICAL


@pytest.mark.parametrize(
    "part",
    [
        "summarize_plane",
        "chassis_rows",
        "check_scope",
    ],
)
def test_a_missing_part_is_not_taken_for_a_fault(
    demo: EditableDemo, monkeypatch: pytest.MonkeyPatch, part: str
) -> None:
    before = keys(collect.collect_health(demo.open()).findings)
    monkeypatch.setattr(f"{collect.__name__}.{part}", fail)
    health = collect.collect_health(demo.open())
    assert keys(health.findings) - before == {Crashed.key}
    assert not health.not_read


def test_a_status_without_other_findings_is_unknown(
    demo: EditableDemo, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(status_rules, "_problem_findings", fail)
    health = collect.collect_health(demo.open())
    assert health.exit_code == 3
    assert not list(passed_checks(health))


def test_refreshes_write_one_report(
    demo: EditableDemo, monkeypatch: pytest.MonkeyPatch, errors: list[Exception]
) -> None:
    monkeypatch.setattr("ko_tui.backend.network.gateways.routes.router_rows", fail)
    session = demo.open()
    for _ in range(3):
        entries = assess(read_overview(session), StatusObservations()).entries
        assert [entry.check.key for entry in entries if entry.check.severity is Severity.UNKNOWN] == [
            Crashed.key
        ]
    assert len(errors) == 3
    assert crash_log_path().read_text().count("Traceback") == 1


def test_a_report_that_cannot_be_written_is_not_named() -> None:
    crash_log_path().mkdir(parents=True)
    crash = run_check(lambda: int("x"))
    assert isinstance(crash, Crash)
    assert crash.facts["report"] == ""


@pytest.mark.parametrize("error", [ClusterError("timeout"), OSError("disk full")])
def test_expected_errors_are_raised(error: Exception) -> None:
    def check() -> None:
        raise error

    with pytest.raises(type(error)):
        run_check(check)


def test_a_read_of_a_closed_snapshot_is_cancelled_and_is_not_a_crash() -> None:
    source = open_snapshot(demo_path())
    source.close()
    with pytest.raises(RequestCancelledError):
        run_check(source.database, "nb")
