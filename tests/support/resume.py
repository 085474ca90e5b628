"""A pytest plugin for ``--resume FILE``: it lists the tests that have passed, and a later run leaves them out."""

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--resume", type=Path, metavar="FILE", help="leave out the tests in it, and add those that pass"
    )


def pytest_configure(config: pytest.Config) -> None:
    if config.option.resume:
        config.pluginmanager.register(
            _Progress(config.option.resume, is_worker=hasattr(config, "workerinput"))
        )


class _Progress:
    def __init__(self, file: Path, *, is_worker: bool) -> None:
        self._file = file
        self._is_worker = is_worker
        self._earlier = set(file.read_text().splitlines()) if file.exists() else set()
        self._unfinished: set[str] = set()  # failed or skipped

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]):
        yield  # the sample is drawn from all cases
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in self._earlier])
        items[:] = [item for item in items if item.nodeid not in self._earlier]

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed:
            self._unfinished.add(report.nodeid)
        if report.when == "teardown" and report.nodeid not in self._unfinished and not self._is_worker:
            with self._file.open("a") as file:
                print(report.nodeid, file=file)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self._earlier and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK
