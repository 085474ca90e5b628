"""A pytest plugin that writes the CPU time of each test, and the lines of ko-tui that it ran.

``pytest -p tests.support.covered_lines --covered-lines FOLDER`` adds to that folder, and ``read`` returns it.
Lines that run in other processes are not seen. Those of a shared fixture count for the first test that uses it.
"""

import os
import sys
import zlib
from array import array
from collections.abc import Generator, Iterator
from pathlib import Path
from types import CodeType

import msgspec
import pytest

from tests.support.folders import ROOT

FILES = sorted(str(path) for path in (ROOT / "ko_tui").rglob("*.py"))
_LINE_BITS = 12  # for 4,095 lines; every file is far shorter
_TOOL = sys.monitoring.COVERAGE_ID


class Measured(msgspec.Struct):
    """One test. ``cpu`` is in seconds, with the child processes that have ended."""

    test: str
    cpu: float
    seconds: float
    packed: bytes

    @property
    def lines(self) -> array[int]:
        """The lines that it ran: the index in FILES, and then _LINE_BITS bits with the line number."""
        return array("I", zlib.decompress(self.packed))


def read(folder: Path) -> Iterator[Measured]:
    """Yield the tests that were measured into a folder."""
    for file in sorted(folder.glob("*.jsonl")):
        yield from msgspec.json.Decoder(Measured).decode_lines(file.read_bytes())


class _Collector:
    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._file = folder / f"{os.getpid()}.jsonl"
        self._indexes = {name: index << _LINE_BITS for index, name in enumerate(FILES)}
        self._lines: set[int] = set()
        sys.monitoring.use_tool_id(_TOOL, "covered lines")
        sys.monitoring.register_callback(_TOOL, sys.monitoring.events.LINE, self._ran)

    def _ran(self, code: CodeType, line: int) -> object:
        if (index := self._indexes.get(code.co_filename)) is not None:
            self._lines.add(index | line)
        return sys.monitoring.DISABLE

    def pytest_unconfigure(self) -> None:
        sys.monitoring.free_tool_id(_TOOL)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        sys.monitoring.set_events(_TOOL, sys.monitoring.events.LINE)
        sys.monitoring.restart_events()
        self._lines, before = set(), os.times()
        try:
            return (yield)
        finally:
            after, packed = os.times(), zlib.compress(array("I", sorted(self._lines)), 1)
            cpu, seconds = sum(after[:4]) - sum(before[:4]), after.elapsed - before.elapsed
            with self._file.open("ab") as file:
                file.write(msgspec.json.encode(Measured(item.nodeid, cpu, seconds, packed)) + b"\n")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--covered-lines", type=Path, metavar="FOLDER", help="where to write them")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(_Collector(config.option.covered_lines))
