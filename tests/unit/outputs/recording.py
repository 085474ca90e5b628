"""Run a command line on the demo at a fixed time, and compare what it prints with a recorded file.

After a wanted change, run ``make record``, read ``git diff``, and commit the files with the change.
"""

import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import pytest
import time_machine
from syrupy.assertion import SnapshotAssertion
from syrupy.extensions.single_file import SingleFileSnapshotExtension, WriteMode

from ko_tui.cli.entry import main
from tests.support.folders import ROOT

NOW = datetime(2026, 12, 31, 22, 0, tzinfo=ZoneInfo("UTC"))  # about an hour after the demo was saved
# NOW less the time that the command took
_READ_AT = re.compile(rf'(?<="taken_at": "){NOW:%F}T{NOW.hour - 1:02}:[45]\d:\d\dZ')
_DURATION = re.compile(r'(?<="duration_ms": )[\d.]+')

Compare = Callable[[str], None]


class TextFile(SingleFileSnapshotExtension):
    """One text file for each case."""

    _write_mode = WriteMode.TEXT
    file_extension = "txt"


def cases(lines: Mapping[str, str], language: str, form: str) -> list[Any]:
    """Return a pytest parameter for each command line. ``form`` is text or json."""
    option = " --json" if form == "json" else ""
    ids = {
        f"{name}-{language}-{form}": f"--demo --lang {language} {line}{option}"
        for name, line in lines.items()
    }
    return [pytest.param(line, id=name) for name, line in ids.items()]


@pytest.fixture
def compare(
    snapshot: SnapshotAssertion,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[Compare]:
    """``compare(line)`` fails unless the output and exit status of ``ko-tui LINE`` are the recorded ones."""

    def run(line: str) -> None:
        status = 0
        monkeypatch.setenv("COLUMNS", "100" if {"--help", "-h", "help"} & {*line.split()} else "")
        with suppress(SystemExit):  # argparse ends the program after it has printed help
            status = main(shlex.split(line))
        out, err = capsys.readouterr()
        transcript = f"$ ko-tui {line}\n{out}--- standard error\n{err}--- exit status {status}\n"
        transcript = _READ_AT.sub(f"{NOW:%FT%TZ}", transcript).replace(str(Path.home()), "~")
        assert _DURATION.sub("0", transcript) == snapshot(extension_class=TextFile)

    monkeypatch.chdir(ROOT)
    with time_machine.travel(NOW, tick=False):
        yield run
