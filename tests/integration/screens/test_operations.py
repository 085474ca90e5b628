"""Operations: every command, looking on the real cluster, and changes that are refused, given up and confirmed."""

from __future__ import annotations

import pytest

from ko_tui.config import Settings
from ko_tui.screens.operations.definitions import OPERATIONS
from ko_tui.screens.tasks import TaskError, TaskResult
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.operations_screen import STARTS, begin
from tests.support.saved import open_model


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("name", [o.name for o in OPERATIONS if o.changes])
@drives("go.operations")
async def test_what_changes_the_cluster_is_refused_with_the_reason(running: Running, name: str) -> None:
    async with running(open_session=open_model, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await begin(driven, name)
        await driven.sees(
            f"{name} changes the cluster, but ko-tui is read-only", "Start ko-tui with --allow-write"
        )
        assert len(driven.app.screen_stack) == 1, "a line has room for it, and keys go on"
        await driven.sees("OPERATION")
        assert not [m for m in driven.heard(TaskResult) if m.topic == "operation"]


@drives("operations.filter", "operations.pane", "list.choose", "app.back")
async def test_the_list_is_filtered_and_a_saved_cluster_says_what_it_cannot(running: Running) -> None:
    async with running(open_session=open_model, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await driven.press("slash")
        await driven.paste("env")
        await driven.press("enter")
        await driven.until(lambda: [o.name for o in driven.app.screen.table.shown()] == ["env-check"])
        await driven.press("enter")
        await driven.until(lambda: [m for m in driven.messages if isinstance(m, (TaskResult, TaskError))
                                    and m.topic == "operation"])  # fmt: skip
        await driven.settled()
        assert "Traceback" not in driven.text()
        assert "1 of " not in driven.text()  # what an operation came to is not a count of the list
        if len(driven.app.screen_stack) > 1:
            await driven.press("escape")
        await driven.press("tab")
        await driven.press("escape")
        assert driven.app.focused is driven.app.screen.table


@drives("go.operations")
async def test_an_operation_named_elsewhere_is_asked_for_its_argument(running: Running) -> None:
    """The prompt has the keys though the list has only just come up."""
    async with running(open_session=open_model, settings=Settings(start="pods"), settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await begin(driven, "diagnose node")
        await driven.sees("node:")
        await driven.settled()
        assert driven.app.focused is not driven.app.screen.table


async def test_what_is_behind_a_window_is_drawn_though_the_window_came_first(running: Running) -> None:
    async with running((160, 48), open_session=open_model) as driven:
        driven.app.screen.run_line("lflow ovn-default ls_in_lb")
        await driven.until(lambda: type(driven.app.screen).__name__ == "FlowsScreen", "flows")
        await driven.press("question_mark")
        await driven.press("escape")
        await driven.command("operations")
        await driven.until(lambda: driven.app.current_mode == "operations")
        driven.app.screen.action_leave()
        await driven.sees("Quit ko-tui?", "WHAT IT DOES")
