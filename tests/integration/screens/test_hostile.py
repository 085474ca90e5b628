"""Hostile text and small terminals: nothing is obeyed, nothing breaks, nothing is lost off the edge."""

from itertools import cycle

import pytest
from rich.cells import cell_len

from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.config import resolve_theme
from ko_tui.render.glyphs import ASCII, UNICODE, use_glyphs
from ko_tui.render.highlight import highlight
from ko_tui.render.lines import cut, plain
from ko_tui.render.trace.stages import path_lines
from ko_tui.util.escaping import one_line
from ko_tui.util.filters import read_filter
from ko_tui.widgets.content import content
from tests.integration.screens.conftest import Running
from tests.support.saved import open_model

HOSTILE = [
    "[/foo]",
    "[red]x[/red]",
    "[@click=app.quit]x",
    "a\x1b[31mb\x07",
    "x" * 300,
    "数据库-服务",
    "שלום‮abc",
    "\u200bz",
    "a\tb\nc",
]


async def test_names_from_the_cluster_are_shown_and_not_obeyed(running: Running) -> None:
    async with running((120, 40)) as driven:
        screen = driven.app.screen
        screen.filter_changed("中文")
        await driven.settled()
        shown = driven.text()
        assert "[/foo]" in shown and "[red]\\x1b[31" in shown
        assert "\x1b" not in shown
        await driven.press("enter")
        await driven.settled()
        await driven.sees("[/foo]/[red]\\x1b")
        await driven.press("T")
        await driven.until(lambda: driven.app.current_mode == "trace")
        assert "\x1b" not in driven.text()


@pytest.mark.parametrize("text", HOSTILE)
def test_text_stays_text(text: str) -> None:
    assert content([[(one_line(text), "bad")]]).plain == one_line(text)
    assert "".join(t for t, _ in highlight(text.replace("\n", " "), "flow")) == text.replace("\n", " ")
    for width in (1, 2, 7, 40):
        assert cell_len(cut(text.replace("\n", ""), width)) <= width
        assert cell_len(cut(text.replace("\n", ""), width, middle=True)) <= width


@pytest.mark.parametrize("width", [30, 60, 80, 200])
def test_the_printed_path_fits_whatever_the_names_are(width: int) -> None:
    result = trace_request(open_model(), parse_line("default/server prod/api tcp 80"))
    for stage, name in zip(result.leg.flows.stages, cycle(HOSTILE)):
        stage.datapath = stage.node = name
    for line in path_lines(result, width)[2:]:  # below its title
        assert cell_len(plain(line).rstrip()) <= width
        assert "\x1b" not in plain(line)


@pytest.mark.parametrize(
    ("typed", "kept"),
    [
        ("web", [0, 2]),
        ("!web", [1]),
        ("~^web", [0]),
        ("WEB", []),
        ("~web|db", [0, 1, 2]),
        ("w.b", []),
        ("!ct.est", []),
        ("([", []),
        ("", [0, 1, 2]),
    ],
)
def test_filters(typed: str, kept: list[int]) -> None:
    assert read_filter(typed).keep(["web-0 10.0.0.1", "db 10.0.0.2", "my web"]) == kept


def test_a_wrong_expression_is_taken_as_text_and_said() -> None:
    assert read_filter("~([").problem
    assert read_filter("~([").keep(["a ([ b", "c"]) == [0]


def test_signs_follow_the_terminal() -> None:
    try:
        assert use_glyphs("auto", {"TERM": "linux", "LANG": "en_US.UTF-8"}) is ASCII
        assert use_glyphs("auto", {"TERM": "xterm", "LANG": "C"}) is ASCII
        assert use_glyphs("auto", {"TERM": "xterm", "LC_ALL": "C.UTF-8"}) is UNICODE
    finally:
        use_glyphs("unicode")
    assert all(getattr(ASCII, name).isascii() for name in ASCII.__slots__)


def test_few_colours_and_no_color_mean_the_terminals_own() -> None:
    assert resolve_theme("auto", {"TERM": "linux"}) == "ansi-dark"
    assert resolve_theme("ko-night", {"TERM": "xterm-256color", "NO_COLOR": "1"}) == "ansi-dark"
    assert resolve_theme("auto", {"TERM": "xterm-256color"}) == "ko-night"
