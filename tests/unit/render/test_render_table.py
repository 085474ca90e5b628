"""Lines on the terminal: columns as wide as their cells, and signs that the output can show."""

import io

import pytest

from ko_tui.cli.output import print_lines
from ko_tui.render.lines import plain, table_lines


def test_columns_are_as_wide_as_their_cells() -> None:
    rows = [("api", "10"), ("数据库", "9,000")]
    assert [plain(line) for line in table_lines(("pod", "flows"), rows)] == [
        "pod     flows",
        "api     10",
        "数据库  9,000",
    ]
    assert plain(table_lines(("pod", "flows"), rows, right=True)[1]) == "   api     10"


@pytest.mark.parametrize(("encoding", "shown"), [("utf-8", "✖ web → db…"), ("latin-1", "X web -> db..")])
def test_signs_are_those_that_the_output_can_hold(
    encoding: str, shown: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    written = io.BytesIO()
    out = io.TextIOWrapper(written, encoding=encoding)
    monkeypatch.setattr("sys.stdout", out)
    print_lines([[("✖ ", "bad"), ("web → db…", "")]])
    out.flush()
    assert written.getvalue().decode(encoding) == f"{shown}\n"
