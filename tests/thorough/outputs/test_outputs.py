"""What the commands print on the demo as JSON, with ``-o wide``, and in Chinese."""

import json

import pytest

from tests.support.folders import ROOT
from tests.unit.outputs.commands import IN_CHINESE, WIDE, WITH_JSON
from tests.unit.outputs.recording import Compare, cases, compare

__all__ = ["compare"]


@pytest.mark.parametrize(
    "line",
    [
        *cases(WIDE, "en", "text"),
        *cases(WITH_JSON, "en", "json"),
        *cases(IN_CHINESE, "zh", "text"),
        *cases({"trace-dropped": WITH_JSON["trace-dropped"]}, "zh", "json"),
    ],
)
def test_output(compare: Compare, line: str) -> None:
    compare(line)


def test_a_negative_result_has_a_finding() -> None:
    paths = list((ROOT / "tests").glob("**/__snapshots__/test_outputs/*-en-json].txt"))
    assert paths
    for path in paths:
        output = path.read_text().partition("\n")[2]
        if output.startswith("{"):
            result = json.JSONDecoder().raw_decode(output)[0]
            assert result.get("ok") is not False or result["findings"], path.name
