"""The query ``test``: run the connectivity tests of a file, or write such a file."""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, Result, Scope, all_ok, argument, option
from ko_tui.backend.commands.reach.check_files import format_baseline, junit_xml
from ko_tui.backend.model.doubts import doubts, doubts_among
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.findings import inventory_findings
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.paths.reach.baseline import make_baseline
from ko_tui.backend.paths.reach.connectivity import ConnectivityResult, check_connectivity, watched_results
from ko_tui.backend.paths.reach.connectivity_file import parse_tests, read_tests
from ko_tui.backend.paths.reach.failures import describe_failures
from ko_tui.i18n import N_, tr
from ko_tui.util.files import check_free, writable, write_file


class CheckResult(Result, frozen=True):
    """The result of each test, and a finding for each that did not pass. With ``--write`` there are no tests."""

    tests: Sequence[ConnectivityResult] = ()
    scope: Scope = "ovn"

    def has_passed(self, test: ConnectivityResult) -> bool | None:
        """Return whether one of the tests has passed; None also if the whole result is in doubt."""
        return None if test.passed and doubts_among(self.findings) else test.passed


class Check(Query[CheckResult], frozen=True):
    """Run a file of connectivity tests, which state what must and must not connect. Every path is simulated: no
    packet is sent and no pod is created. Exit status 0: all tests pass; 1: some fail; 3: some are unknown."""

    file: Annotated[str, argument("the tests, in TOML (default network.toml)", metavar="FILE")] = (
        "network.toml"
    )
    tests: Annotated[str, option("the tests themselves, as TOML", hidden=True)] = ""
    write: Annotated[bool, option("write FILE from the current state")] = False
    force: Annotated[bool, option("with --write: replace an existing file")] = False
    all: Annotated[bool, option("also list the tests that pass")] = False
    junit: Annotated[str, option("also write the results as JUnit XML", metavar="FILE")] = ""

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> CheckResult:
        if self.write:
            return self._write_baseline(cluster, cancel, frontend)
        path = Path(self.file)
        tests = parse_tests(self.tests, "tests") if self.tests else read_tests(path)
        if self.junit:
            check_free(Path(self.junit), force=True)
        nodes = NodeLimit(cluster, all_receivers=True)
        started = time.monotonic()
        with (
            frontend.interruptible(tr("stopping")),
            step(N_("{done:,} of {count:,} tests checked")) as counter,
        ):
            results = check_connectivity(
                cluster, tests, cancel=cancel, on_progress=counter.update, nodes=nodes
            )
        for note in nodes.notes:
            frontend.note(note)
        checked = _check_result(cluster, results, nodes.findings, cancel)
        unlisted = doubts_among(checked.findings)
        for finding in unlisted:
            frontend.note(finding.title)
        if self.junit:
            unknown = [*unlisted, *doubts(cluster)]
            _save(Path(self.junit), junit_xml(results, unknown, path.stem, time.monotonic() - started))
            frontend.note(tr("wrote {path}", path=self.junit))
        return checked

    def _write_baseline(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> CheckResult:
        path = Path(self.file)
        check_free(path, force=self.force)
        with (
            frontend.interruptible(tr("stopping")),
            step(N_("{done:,} of {count:,} destinations traced")) as counter,
        ):
            baseline = make_baseline(cluster, cancel=cancel, on_progress=counter.update)
        if cancel.cancelled:
            frontend.note(tr("{path} was not written", path=path))
            return CheckResult(ok=None)
        _save(path, format_baseline(baseline, path.name))
        frontend.note(tr("wrote {count} tests to {path}", count=len(baseline.tests), path=path))
        return CheckResult(ok=None if baseline.findings else True, findings=baseline.findings)


class WatchedCheck(Query[CheckResult], frozen=True):
    """Run connectivity tests for a screen that repeats them: few nodes are queried, and only after a change."""

    file: str

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> CheckResult:
        return _check_result(cluster, watched_results(cluster, self.file, cancel=cancel), (), cancel)


def _check_result(
    cluster: Cluster, results: Sequence[ConnectivityResult], notes: Sequence[Finding], cancel: Cancel
) -> CheckResult:
    findings = [_finding(result) for result in results if not result.passed]
    unlisted = inventory_findings(cluster.inventory(cancel=cancel))
    ok = all_ok(result.passed for result in results)
    return CheckResult(results, ok=None if ok and unlisted else ok, findings=[*findings, *unlisted, *notes])


def _finding(result: ConnectivityResult) -> Finding:
    is_unknown = result.passed is None
    return Finding(
        Severity.UNKNOWN if is_unknown else Severity.CRITICAL,
        "test_unknown" if is_unknown else "test_failed",
        title=result.name,
        evidence=describe_failures(result)[0],
        facts={"place": result.place, "failed": result.failed},
    )


def _save(path: Path, text: str) -> None:
    """Write a file completely, or leave the old one. Raises UsageError."""
    with writable(path):
        write_file(path, text.encode())
