"""What every place looks like on the bundled cluster, compared with pictures that somebody has looked at.

The pictures are in __snapshots__/test_snapshots/. After a wanted change of a screen run ``make record``, look at those
that git shows as changed, and commit them with the change.
"""

from pathlib import Path
from typing import Any

import pytest
from syrupy.assertion import SnapshotAssertion

from ko_tui.config import Settings
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.widgets.commands import BY_MODE, SCREEN_MODES, ScreenMode
from tests.integration.screens.conftest import Driven, Running, open_demo
from tests.integration.screens.pictures import Pictures
from tests.support.folders import ROOT

SIZES = [(120, 40), (160, 48)]  # tests/unit/journeys has 80x24
MOST_BYTES = 5_000_000
TESTS = ROOT / "tests"


async def visit(driven: Driven, place: ScreenMode) -> BaseScreen:
    await driven.go(place)
    await driven.until(lambda: driven.app.screen.is_mounted)
    screen: Any = driven.app.screen
    if place.mode != "console":
        await driven.until(lambda: screen.taken_at, f"the first answer in {place.mode}")
    return screen  # type: ignore[no-any-return]


ONCE = ("netpol",)  # their lists and texts look like those of others
UNSEEN = (*ONCE, "changes", "sg")


async def every_place(pictures: Pictures) -> None:
    for one in (place for place in SCREEN_MODES if place.mode not in UNSEEN):
        await visit(pictures.driven, one)
        if one.mode == "pods":  # reachability comes last, and takes a second
            await pictures.driven.settled()
            pictures.driven.app.screen.state_reader.read("connections")
            await pictures.driven.until(
                lambda: "connections" in pictures.driven.app.screen.state_reader.parts_read
            )
        await pictures.take(one.mode)


async def deeper(pictures: Pictures) -> None:
    """What is behind the places: a trace and why it was dropped, tables and flows, and help."""
    driven = pictures.driven
    for mode in ONCE:
        await visit(driven, BY_MODE[mode])
        await pictures.take(mode)
    driven.app.screen.run_line("trace default/client svc/kube-system/kube-dns udp 53")
    await driven.until(lambda: type(driven.app.screen).__name__ == "TraceScreen", "a result")
    await pictures.take("trace-result", "Allowed", "ls_in_lb")
    driven.app.screen.run_line("trace default/server prod/api-6b9f7 tcp 80")
    await driven.until(lambda: "Blocked by" in driven.text(), "a drop")
    await pictures.take("trace-dropped", "Owner")
    await driven.press("w")
    await pictures.take("why-not", "Lost", "try this rule")
    driven.app.screen.run_line("lflow ovn-default")
    await driven.until(lambda: type(driven.app.screen).__name__ == "FlowsScreen", "tables")
    await pictures.take("pipeline-tables", "prod/np1")
    driven.app.screen.run_line("lflow ovn-default ls_in_lb")
    await driven.until(lambda: type(driven.app.screen).__name__ == "FlowsScreen", "flows")
    await pictures.take("pipeline-flows", "ls_in_lb", "priority ")
    await driven.press("question_mark")
    await pictures.take("help", "All actions")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("size", SIZES, ids=lambda s: f"{s[0]}x{s[1]}")
async def test_looks(running: Running, snapshot: SnapshotAssertion, size: tuple[int, int]) -> None:
    async with running(size, open_session=open_demo) as driven:
        pictures = Pictures(driven, snapshot)
        await every_place(pictures)
        if size != (120, 40):
            await deeper(pictures)
        assert not pictures.differ, f"look at them, then make record: {', '.join(pictures.differ)}"


async def test_looks_without_colours(
    running: Running, snapshot: SnapshotAssertion, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    async with running((80, 24), open_session=open_demo) as driven:
        pictures = Pictures(driven, snapshot)
        await every_place(pictures)
        assert colours(driven) == {"default"}, "the terminal's own, which can be read on any ground"
        assert not pictures.differ, f"look at them, then make record: {', '.join(pictures.differ)}"


async def test_looks_in_chinese(running: Running, snapshot: SnapshotAssertion) -> None:
    """Characters of two cells: columns stand below their titles, and the key bar ends with a whole word."""
    async with running(
        (80, 24), open_session=open_demo, settings=Settings(start="pods", lang="zh")
    ) as driven:
        pictures = Pictures(driven, snapshot)
        await every_place(pictures)
        driven.app.screen.run_line("trace default/client svc/kube-system/kube-dns udp 53")
        await driven.until(lambda: type(driven.app.screen).__name__ == "TraceScreen", "a result")
        await pictures.take("trace-result", "允许：", "ls_in_lb")
        await driven.press("question_mark")
        await pictures.take("help", "全部操作", "符号")
        assert not pictures.differ, f"look at them, then make record: {', '.join(pictures.differ)}"


def colours(driven: Driven) -> set[str]:
    """The kinds of colour on the screen: default, standard (the terminal's 16), truecolor."""
    strips = driven.app.screen._compositor.render_strips()
    styles = [segment.style for strip in strips for segment in strip if segment.style is not None]
    return {c.type.name.lower() for s in styles for c in (s.color, s.bgcolor) if c is not None}


async def test_a_poor_terminal_gets_only_its_own_sixteen_colours(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TERM", "linux")
    monkeypatch.delenv("COLORTERM", raising=False)
    async with running((80, 24), open_session=open_demo) as driven:
        for one in SCREEN_MODES:
            await visit(driven, one)
            await driven.settled()
            assert colours(driven) <= {"default", "standard"}, one.mode


def accepted() -> list[Path]:
    return sorted(TESTS.glob("**/__snapshots__/*/*.svg"))


def test_the_pictures_name_no_machine_and_stay_small() -> None:
    pictures = accepted()
    assert len(pictures) >= 4 * len(SCREEN_MODES)
    assert sum(p.stat().st_size for p in pictures) < MOST_BYTES
    for picture in pictures:
        text = picture.read_text(encoding="utf-8")
        for part in ("/work", "/tmp", "/home", "/root", "https://"):
            assert part not in text, (picture.name, part)
