"""The pytest plugin for ``--tapes``. Without that option, a test that is marked ``taped`` runs on the lab.

A module's tests and fixtures may share values of one lab, so its tapes are always recorded together.
"""

import shutil
from collections import defaultdict
from collections.abc import Generator, Iterator
from contextlib import ExitStack, contextmanager
from functools import lru_cache, partial
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from ko_tui.backend.access import session
from ko_tui.backend.access.kube import client
from ko_tui.util import clock
from tests.support import isolation
from tests.support.folders import FIXTURES, ROOT
from tests.support.tapes import handles
from tests.support.tapes.handles import LabHandle
from tests.support.tapes.tape import Entries, Recording, Replay, Tape, TapeFile
from tests.support.tapes.thread_order import shuffled_threads
lazy from tests.support.lab.running import RunningLab
lazy from tests.support.tapes.sources import TapedSource

FOLDER = FIXTURES / "tapes"
_TESTS = ROOT / "tests/lab"
_SHOWN = 5  # of the entries that a tape lacks


def file_of(module: Path) -> Path:
    """Return the file with the tapes of a test module."""
    return FOLDER / module.relative_to(_TESTS).with_suffix(".json.xz")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--tapes",
        choices=("replay", "record"),
        help="replay: start no lab, and run the tests that need none or have a tape; record: record the tapes",
    )
    parser.addoption(
        "--shuffle-threads", metavar="SEED", help="replay the tapes with another order of threads"
    )


def pytest_configure(config: pytest.Config) -> None:
    mode = config.getoption("tapes")
    selectors = (config.getoption(name, None) for name in ("keyword", "markexpr", "deselect", "lf"))
    if mode == "record" and (any(selectors) or any("::" in argument for argument in config.args)):
        raise pytest.UsageError("The tapes of a file are recorded together. Name whole files.")
    if mode:
        config.pluginmanager.register(Tapes(is_replay=mode == "replay"))


def needs_lab(item: pytest.Item) -> bool:
    return item.get_closest_marker("lab") is not None


def is_taped(item: pytest.Item) -> bool:
    return item.get_closest_marker("taped") is not None


@lru_cache(maxsize=1)
def _loaded(module: Path) -> TapeFile:
    return TapeFile.load(file_of(module))


class Tapes:
    """Gives each taped test, and each fixture of a wider scope, its tape."""

    def __init__(self, *, is_replay: bool) -> None:
        self._is_replay = is_replay
        self._item: pytest.Item | None = None
        self._recorded = defaultdict[Path, dict[str, Recording]](dict)
        self._failed: set[Path] = set()
        self._patches = ExitStack()
        taped = partial(_open, client.open_live)
        for module in (session, client):
            self._patches.enter_context(mock.patch.object(module, "open_live", taped))

    def pytest_unconfigure(self) -> None:
        self._patches.close()

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        kept = {item for item in items if is_taped(item) or (self._is_replay and not needs_lab(item))}
        config.hook.pytest_deselected(items=[item for item in items if item not in kept])
        items[:] = [item for item in items if item in kept]

    def pytest_collection_finish(self) -> None:
        enter, leave = RunningLab.__enter__, RunningLab.__exit__

        def entered(lab: RunningLab) -> LabHandle:
            assert handles.current, "This test starts a lab. Mark it with pytest.mark.lab."
            if not self._is_replay:
                handles.in_lab(partial(enter, lab))
            return LabHandle(lab, is_running=not self._is_replay)

        def left(lab: RunningLab, *error: Any) -> None:
            if self._is_replay:
                shutil.rmtree(lab.directory, ignore_errors=True)
            else:
                handles.in_lab(partial(leave, lab, *error))

        self._patches.enter_context(mock.patch.multiple(RunningLab, __enter__=entered, __exit__=left))
        self._patches.enter_context(mock.patch("ko_tui.backend.commands.status.schedule._SEED", 0.5))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(
        self, item: pytest.Item, nextitem: pytest.Item | None
    ) -> Generator[None, Any, Any]:
        self._item = item if is_taped(item) else None
        if self._item is None:
            return (yield)
        with _using(self._tape(item.name)), ExitStack() as replay:
            if self._is_replay:
                replay.enter_context(isolation.isolated())
                if seed := item.config.getoption("shuffle_threads"):
                    replay.enter_context(shuffled_threads(f"{seed} {item.nodeid}"))
            result = yield
        if not self._is_replay and (nextitem is None or nextitem.path != item.path):
            self._save(item.path)
        return result

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[Any]) -> Generator[None, Any, Any]:
        if self._item is None or fixturedef.scope == "function":
            return (yield)
        tape, teardown = self._tape(f"fixture {fixturedef.argname}"), ExitStack()
        fixturedef.addfinalizer(teardown.close)  # finalizers run in reverse order
        try:
            with _using(tape):
                value = yield
            assert not tape.open_sessions, (
                "Taped tests cannot share a session: each would depend on those before it."
            )
            return value
        finally:
            fixturedef.addfinalizer(lambda: teardown.enter_context(_using(tape)))
            handles.current.missed += tape.missed

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if self._item and (differences := _differences(handles.current, report)):
            command = f"make record-tapes ARGS={item.path.relative_to(ROOT)}"
            advice = f"If that change is intended, record the tape again: {command}"
            report.longrepr = "\n".join([report.longreprtext, *differences[:_SHOWN], advice]).strip()
            report.outcome = "failed"
        if report.failed:
            self._failed.add(item.path)
        return report

    def _tape(self, name: str) -> Tape:
        assert self._item
        if not self._is_replay:
            tape = self._recorded[self._item.path][name] = Recording()
            return tape
        file = _loaded(self._item.path)
        return Replay(file.tapes.get(name, Entries([0.0])), file.results)

    def _save(self, module: Path) -> None:
        """Write the tapes of a module, unless one of its tests has failed."""
        file = TapeFile()
        for name, recording in self._recorded.pop(module).items():
            if recording.entries.calls:
                file.add(name, recording)
        if module not in self._failed:
            file.save(file_of(module))


def _differences(tape: Tape, report: pytest.TestReport) -> list[str]:
    """Return a line for each way in which a test has left its tape since the last report."""
    missed, tape.missed = dict.fromkeys([*tape.missed, *isolation.take_refused()]), []
    tape.has_failed |= report.failed or bool(missed)
    is_complete = isinstance(tape, Replay) and report.when == "teardown" and not tape.has_failed
    unused = tape.unused_calls() if is_complete else ()
    return [
        *(f"Not on the tape: {key}" for key in missed),
        *(f"Recorded, but not called: {key}" for key in unused),
    ]


@contextmanager
def _using(tape: Tape) -> Iterator[None]:
    with mock.patch.object(handles, "current", tape), mock.patch.object(clock, "current", tape.clock):
        yield


def _open(
    open_live: Any, kubeconfig: str | None = None, context: str | None = None, *more: Any, **options: Any
) -> Any:
    """Return the source of a live session; in a taped test, one that uses the tape."""
    live = partial(open_live, kubeconfig, context, *more, **options)
    return TapedSource(handles.current, context, live) if handles.is_recorded() else live()
