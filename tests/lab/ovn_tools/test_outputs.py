"""What the commands that start ovn-northd print on the demo; ``tests/unit/outputs`` has all others."""

from __future__ import annotations

from pathlib import Path

import pytest

from ko_tui.ovn.ovsdb.file import DEMO
from tests.support.redaction import redact, translated, verdicts
from tests.unit.outputs.commands import WITH_NORTHD
from tests.unit.outputs.recording import INPUTS, Compare, cases, compare

__all__ = ["compare"]


@pytest.mark.sample(every=12)
@pytest.mark.parametrize("line", cases(WITH_NORTHD, with_json=True))
def test_output(compare: Compare, line: str) -> None:
    compare(line)


@pytest.mark.slow
@pytest.mark.parametrize("line", WITH_NORTHD.values())
def test_same_verdicts_after_redaction(line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    redacted = tmp_path / "redacted.kosnap"
    words = translated(line, redact(DEMO, redacted)).split()
    monkeypatch.chdir(INPUTS)
    assert verdicts(redacted, [*words, "--json"]) == verdicts(DEMO, [*line.split(), "--json"])
