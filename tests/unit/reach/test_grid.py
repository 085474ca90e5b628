"""The reachability grid on the bundled cluster."""

from __future__ import annotations

import json
from contextlib import closing

import pytest

from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import to_json
from ko_tui.backend.paths.reach.grid import GridColumn, grid_targets, group_names, reach_grid, summarize_grid
from ko_tui.cli.entry import main
from ko_tui.render.lines import plain
from ko_tui.render.reach.grid import cell_line, grid_csv, grid_lines
from tests.support.saved import ON_MODEL, open_model


@pytest.fixture(scope="module")
def columns() -> list[GridColumn]:
    with closing(open_model()) as model:
        wanted = grid_targets(model, is_target=lambda end: end.name in ("hairpin", "sticky"))
        return list(reach_grid(model, wanted, is_source=lambda end: end.namespace in ("default", "vpc2")))


def test_cells_count_the_sources_of_a_group(columns: list[GridColumn]) -> None:
    assert [column.target.title for column in columns] == ["hairpin:80", "sticky:80"]
    assert group_names(columns, "namespace") == ["default", "vpc2"]
    cell = columns[0].cells("namespace")["default"]
    assert (cell.count, cell.reached, cell.unknown) == (12, 8, 3)
    assert len(columns[0].groups("namespace")["vpc2"]) == 2
    assert "ovn-default" in columns[0].cells("subnet")


def test_a_narrow_terminal_gets_the_other_columns_below(columns: list[GridColumn]) -> None:
    wide = [plain(line) for line in grid_lines(columns, "namespace", 80)]
    assert wide[0].split() == ["SERVICE", "default", "vpc2"] and len(wide) == 3
    assert wide[2].startswith("sticky:80") and wide[2].split()[-1] == "n/a"
    narrow = [plain(line) for line in grid_lines(columns, "namespace", 34)]
    assert len(narrow) == 7 and max(map(len, narrow)) <= 34


def test_a_cell_tells_what_is_not_certain(columns: list[GridColumn]) -> None:
    words = [[plain(cell_line(cell)) for cell in column.cells("namespace").values()] for column in columns]
    assert "8 Allowed, 1 Fails, 1 Not checked" in words[0]
    assert cell_line(columns[1].cells("pod")["default/client"]) == [("Fails partly", "bad")], (
        "the next one connects"
    )


def test_files(columns: list[GridColumn]) -> None:
    assert grid_csv(columns, "namespace").splitlines()[2] == "vpc2,n/a,n/a"
    (first, _) = to_json(summarize_grid(columns, "namespace"))
    cells = json.loads(json.dumps(first["from"]))
    assert cells["vpc2"]["reached"] == 0 and "vpc2/tenant-a" in next(iter(cells["vpc2"]["reasons"].values()))


def test_it_ends_when_cancelled() -> None:
    cancel = Cancel()
    cancel.cancel()
    with closing(open_model()) as model:
        assert list(reach_grid(model, grid_targets(model), cancel=cancel)) == []


def test_the_command_line(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "reach", "--to", "hairpin", "--from", "~^vpc2/", "--by", "node", "--csv"]) == 0
    assert capsys.readouterr().out.splitlines()[0] == "node,hairpin:80"
    assert main([ON_MODEL, "reach", "--to", "hairpin", "--from", "default/client", "--csv"]) == 0
    assert capsys.readouterr().out.splitlines() == ["pod,hairpin:80", "default/client,Allowed"]
    assert main([ON_MODEL, "reach", "--to", "nothing"]) == 2
