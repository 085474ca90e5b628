"""Check that a screen fits a small terminal."""

from rich.cells import cell_len

from ko_tui.screens.frame.base import BaseScreen
from ko_tui.widgets.bars import CrumbBar, KeyBar
from ko_tui.widgets.text_view import TextView
from tests.integration.screens.conftest import Driven

SMALL = (60, 15)


def fits(driven: Driven, size: tuple[int, int], where: str) -> str:
    """Everything is within the terminal, the fixed lines are there; gives the screen."""
    screen = driven.app.screen
    shown = driven.text()
    lines = shown.split("\n")
    assert len(lines) <= size[1], where
    assert all(cell_len(line) <= size[0] for line in lines), where
    for widget in screen.walk_children():
        if widget.display and widget.region.area and widget.visible and widget.parent is screen:
            assert screen.region.contains_region(widget.region), (where, widget)
    if isinstance(screen, BaseScreen):
        assert screen.query_one(CrumbBar).region.height == 1 and screen.query_one(KeyBar).region.height == 1
        assert "esc" in lines[-1] or "enter" in lines[-1] or "help" in lines[-1] or "find" in lines[-1], where
        for view in screen.query(TextView):
            if view.unfolded is not None:
                room = view.scrollable_content_region.width
                assert all(cell_len(text) <= room for text in view.texts), (where, "prose is cut")
    return shown
