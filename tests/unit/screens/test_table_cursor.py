"""Where the cursor of a table goes when a new row arrives above it."""

import pytest
from textual.app import App

from ko_tui.render.columns import Column
from ko_tui.widgets.line_table import LineTable


@pytest.mark.parametrize(("cursor", "expected"), [(0, "new"), (1, "second")])
async def test_a_following_cursor_stays_at_the_top_or_else_on_its_row(cursor: int, expected: str) -> None:
    table = LineTable([Column("NAME", str)], identity=str)
    async with App().run_test() as pilot:
        await pilot.app.mount(table)
        table.show(["first", "second"])
        table.cursor = cursor
        table.show(["new", "first", "second"], follow=True)
        assert table.current == expected
