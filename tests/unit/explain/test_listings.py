"""A pasted listing is not explained. It gets one line, and does not spoil the outputs around it."""

from pathlib import Path

import pytest

from ko_tui.backend.commands.explain.text import Skipped, explain_text
from ko_tui.cli.entry import main
from tests.support.folders import FIXTURES
from tests.support.wrapping import wrapped

COUNTERS = ("dpctl-show", "coverage-show", "conntrack-statistics", "proc-conntrack")
LISTINGS = [
    *sorted((FIXTURES / "listings").glob("*.txt")),
    *(FIXTURES / "kernel_state" / f"{name}.txt" for name in COUNTERS),
]
TRACE = (FIXTURES / "pasted" / "interconnect-remote.txt").read_text()
each_listing = pytest.mark.parametrize("path", LISTINGS, ids=lambda path: path.stem)


@pytest.mark.sample(cases=2)
@each_listing
@pytest.mark.parametrize("width", [80, 120, 1000])
def test_a_listing_gets_one_line(
    path: Path, width: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    pasted = tmp_path / "pasted.txt"
    pasted.write_text(wrapped(path.read_text(), width))
    assert main(["explain", str(pasted)]) == 1
    out, err = capsys.readouterr()
    (line,) = err.splitlines()
    assert not out and "ko-tui status" in line


@pytest.mark.sample(cases=3)
@each_listing
def test_a_trace_beside_a_listing_keeps_its_verdict(path: Path) -> None:
    (alone,) = explain_text(TRACE).sections
    result = explain_text(f"{TRACE}\n{path.read_text()}")
    assert [section.headline for section in result.sections] == [alone.headline]
    assert {finding.key for finding in result.findings} == {Skipped.key}
