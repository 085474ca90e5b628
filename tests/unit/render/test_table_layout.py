"""The answer of a table gets the width, its text wraps where lines are free, and names stay apart."""

import pytest

from ko_tui.render.cells import CellWriter, share_rows, short_hosts
from ko_tui.render.columns import Column, lay_out, node_column
from ko_tui.render.lines import plain

REASON = "192.168.100.1 is on a physical network and OVN has not learned its MAC address."
ROW = ("default/underlay", REASON, "kube-ovn-control-plane")
COLUMNS: list[Column[tuple[str, str, str]]] = [
    Column("FROM", lambda row: row[0], least=12),
    Column("REASON", lambda row: row[1], least=12, most=60, is_answer=True),
    node_column(lambda row: row[2], rank=1),
]


def test_an_optional_column_leaves_for_the_answer() -> None:
    assert lay_out(COLUMNS, [ROW] * 50, 44).widths == (16, 26, 0)


def test_the_answer_takes_what_is_left() -> None:
    assert lay_out(COLUMNS, [ROW] * 50, 160).widths == (16, len(REASON), 22)


@pytest.mark.parametrize("width", [20, 44, 56, 77, 120])
def test_no_line_is_wider_than_the_table(width: int) -> None:
    cells = CellWriter(COLUMNS, [ROW], width)
    assert max(len(plain(line)) for line in cells.lines(ROW, cells.height(ROW))) <= width


def test_a_wrapped_answer_is_whole() -> None:
    cells = CellWriter(COLUMNS, [ROW], 77)
    assert " ".join(line[1][0].strip() for line in cells.lines(ROW, cells.height(ROW))) == REASON


def test_an_answer_without_enough_lines_is_marked_as_cut() -> None:
    assert CellWriter(COLUMNS, [ROW], 77).lines(ROW, 2)[1][1][0].strip().endswith(("…", ".."))


@pytest.mark.parametrize(
    ("available", "heights"), [(3, [1, 1, 1]), (4, [2, 1, 1]), (6, [3, 1, 2]), (20, [4, 1, 2])]
)
def test_free_lines_are_shared_in_turn(available: int, heights: list[int]) -> None:
    assert share_rows([4, 1, 2], available) == heights


@pytest.mark.parametrize(
    ("names", "shown"),
    [
        (["kube-ovn-worker2", "kube-ovn-control-plane"], ["worker2", "control-plane"]),
        (["ip-10-0-1-7.ec2.internal", "ip-10-0-1-8.ec2.internal"], ["ip-10-0-1-7", "ip-10-0-1-8"]),
        (["node-1", "node-2"], ["node-1", "node-2"]),
        (["a.one.example.com", "a.two.example.com"], ["a.one.example.com", "a.two.example.com"]),
    ],
)
def test_nodes_lose_only_what_all_share(names: list[str], shown: list[str]) -> None:
    assert [text.lstrip("….") for text in short_hosts(names, 14).values()] == shown


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("width", [8, 12, 20])
def test_names_that_differ_never_look_the_same(width: int) -> None:
    names = [f"ip-10-0-{a}-{b}.eu-west-1.compute.internal" for a in range(20) for b in range(20)]
    cells = CellWriter([Column("NODE", str, middle=True)], names, width + 1)
    shown = [plain(cells.lines(name)[0]).rstrip() for name in names]
    assert len(set(shown)) == len(names)
    assert max(map(len, shown)) <= width
    assert [plain(cells.lines(name)[0]).rstrip() for name in names] == shown
