"""Run a command line on the demo at a fixed time, and compare what it prints with a recorded file.

After a wanted change, run ``make record``, read ``git diff``, and commit the files with the change.
"""

from __future__ import annotations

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
_COSTLY = ("pods", "diagnose")

Compare = Callable[[str], None]


class TextFile(SingleFileSnapshotExtension):
    """One text file for each case."""

    _write_mode = WriteMode.TEXT
    _file_extension = "txt"


def cases(lines: Mapping[str, str], *, with_json: bool) -> list[Any]:
    """Return a pytest parameter for each command line in each language and form."""
    forms = {"text": "", "json": " --json"} if with_json else {"text": ""}
    return [
        pytest.param(
            f"--demo --lang {language} {line}{option}",
            id=f"{name}-{language}-{form}",
            marks=_marks(name, language, form),
        )
        for name, line in lines.items()
        for language in ("en", "zh")
        for form, option in forms.items()
    ]


def _marks(name: str, language: str, form: str) -> list[pytest.MarkDecorator]:
    """Keep the English text in ``make test``. JSON is the same in every language, so a costly second run is slow."""
    if name in _COSTLY and (language, form) == ("zh", "json"):
        return [pytest.mark.slow]
    return [] if (language, form) == ("en", "text") else [pytest.mark.sweep]


@pytest.fixture
def compare(
    snapshot: SnapshotAssertion,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[Compare]:
    """``compare(line)`` fails unless the output and exit status of ``ko-tui LINE`` are the recorded ones."""

    def run(line: str) -> None:
        status = 0
        with suppress(SystemExit):  # argparse ends the program after it has printed help
            status = main(shlex.split(line))
        out, err = capsys.readouterr()
        transcript = f"$ ko-tui {line}\n{out}--- standard error\n{err}--- exit status {status}\n"
        transcript = _READ_AT.sub(f"{NOW:%FT%TZ}", transcript).replace(str(Path.home()), "~")
        assert _DURATION.sub("0", transcript) == snapshot(extension_class=TextFile)

    monkeypatch.chdir(ROOT)
    monkeypatch.setenv("COLUMNS", "100")
    with time_machine.travel(NOW, tick=False):
        yield run
