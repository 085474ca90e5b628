"""A release in which all registers and tables have moved needs only data, and gives the same answers."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.folders import ROOT
from tests.support.invented_release import INVENTED, REAL, add_release, moved_registers
from tests.support.release_answers import PARTS, answers, write_inputs

_WITH_COPY = """
import sys, pathlib, ko_tui
ko_tui.__path__.insert(0, sys.argv[1])
from tests.support.release_answers import answers
print(answers(pathlib.Path(sys.argv[1], "invented")))
"""
_TABLE = re.compile(r"(?i)(table[= ]|next\(|resubmit\(,)\d+")
_NOT_COMPARED = ("table", "duration_ms", "purpose")  # the last is a fixed text, which may name a register


def facts(value: Any, path: str = "") -> Iterator[str]:
    """Yield each value with its path, without the numbers of tables and of the release."""
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            if key not in _NOT_COMPARED:
                yield from facts(item, f"{path}/{key}")
    else:
        yield _TABLE.sub(r"\1N", f"{path}: {value}").replace(INVENTED, REAL)


@pytest.fixture(scope="module")
def both(tmp_path_factory: pytest.TempPathFactory) -> tuple[Any, Any]:
    """The answers for the real release with the names of the registers mapped, and those for the invented one."""
    folder: Path = tmp_path_factory.mktemp("releases")
    add_release(folder)
    write_inputs(folder / "real", is_moved=False)
    write_inputs(folder / "invented", is_moved=True)
    argv = [sys.executable, "-c", _WITH_COPY, str(folder)]
    with subprocess.Popen(argv, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
        real = moved_registers(answers(folder / "real"))
        invented, _ = process.communicate()
    assert process.returncode == 0
    return json.loads(real), json.loads(invented)


@pytest.mark.parametrize("part", PARTS)
def test_the_answers_are_the_same(both: tuple[Any, Any], part: str) -> None:
    real, invented = (set(facts(each[part])) for each in both)
    assert len(real) > 100
    assert sorted(invented - real)[:20] == sorted(real - invented)[:20] == []
