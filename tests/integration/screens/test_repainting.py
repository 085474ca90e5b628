"""A key lays out, styles and repaints only what it changes."""

from dataclasses import dataclass, field
from typing import Any

import pytest
from textual._compositor import Compositor
from textual.css.stylesheet import Stylesheet
from textual.dom import DOMNode
from textual.geometry import Region
from textual.widget import Widget

from ko_tui.config import Settings
from ko_tui.widgets.form import Field
from tests.integration.screens.conftest import Driven, Running, open_demo

SIZE = (160, 48)
DNS = "client svc/kube-system/kube-dns udp 53"


@dataclass
class Work:
    """What Textual has done: each frame is the regions that it repaints."""

    layouts: list[Widget] = field(default_factory=list)
    frames: list[set[Region]] = field(default_factory=list)
    styled: list[DOMNode] = field(default_factory=list)

    async def measure(self, driven: Driven, *keys: str) -> None:
        """Keep only the work for these keys."""
        await driven.painted()
        self.layouts, self.frames, self.styled = [], [], []
        for key in keys:
            await driven.press(key)
            await driven.painted()

    def rows(self, widget: Widget) -> list[int]:
        """Return the rows of the screen that were repainted within a widget, once for each frame."""
        parts = [[region.intersection(widget.region) for region in frame] for frame in self.frames]
        return [y for frame in parts for y in {y for part in frame if part for y in part.line_range}]


@pytest.fixture
def work(monkeypatch: pytest.MonkeyPatch) -> Work:
    done = Work()

    def watch(owner: type, name: str, note: Any) -> None:
        method = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *args, **more: note(*args) or method(*args, **more))

    watch(Compositor, "reflow", lambda _, screen, _size: done.layouts.append(screen))
    watch(Compositor, "render_update", lambda self: done.frames.append(set(self._dirty_regions)))
    watch(Stylesheet, "apply", lambda _, node: done.styled.append(node))
    return done


async def test_typing_repaints_only_the_prompt_and_its_completions(running: Running, work: Work) -> None:
    async with running(SIZE, open_session=open_demo, settings=Settings(start="status")) as driven:
        screen = driven.app.screen
        body = screen.query_one("#body").region
        await driven.press("colon")
        await work.measure(driven, *"trace clie")
        assert (work.layouts, work.styled) == ([], [])
        assert min(work.rows(screen)) == screen.prompt.candidates.region.y
        assert screen.query_one("#body").region == body
        await work.measure(driven, "n")  # the same completions
        assert set(work.rows(screen)) == {screen.prompt.region.y}


async def test_a_step_repaints_two_rows_of_the_path(running: Running, work: Work) -> None:
    async with running(SIZE, open_session=open_demo) as driven:
        screen = await driven.traced(DNS)
        state = screen.query_one("#state")
        for key in ("down", "down", "up", "up"):  # the first and the last also change the key bar
            await work.measure(driven, key)
            assert (work.layouts, work.styled) == ([], [])
            assert len(work.rows(screen.stages)) == 2
            assert len(work.rows(state)) < state.size.height


async def test_the_form_is_built_only_when_it_is_shown(running: Running, work: Work) -> None:
    async with running(SIZE, open_session=open_demo, settings=Settings(start="flows")) as driven:
        await driven.traced(DNS)
        await driven.press("escape")
        await driven.opened("flows")
        await driven.traced("server prod/api tcp 80")
        await driven.sees("needs ip4.src in {default/client}")
        assert not [node for node in work.styled if isinstance(node, Field)]
        await driven.command("trace")
        await driven.sees("Preview", "[prod/api", "Clear form")
        assert driven.app.focused is driven.app.screen.field("source").input


async def test_a_theme_reaches_the_screens_that_were_hidden(running: Running) -> None:
    async with running(SIZE, open_session=open_demo) as driven:
        screen = await driven.traced(DNS)
        await driven.press("question_mark", "2")
        await driven.command("theme ko-day")
        await driven.until(lambda: driven.app.theme == "ko-day")
        await driven.press("3")
        await driven.until(lambda: driven.app.screen is screen)
        await driven.painted()
        for widget in screen.query("#stages, #card, #verdict"):
            colour = screen.get_style_at(*widget.region.offset).bgcolor
            assert colour.triplet.hex == driven.app.current_theme.background.lower()


async def test_a_snapshot_is_not_checked_again(running: Running) -> None:
    async with running(SIZE, open_session=open_demo, settings=Settings(start="status")) as driven:
        await driven.sees("tenant-b")
        assert driven.app.screen.refresh_interval() == 0
