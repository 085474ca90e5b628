"""Arrows and clicks select in lists of choices and in the tabs."""

from tests.integration.screens.conftest import Running
from tests.support.saved import open_model


async def test_arrows_select_a_completion(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        prompt = driven.app.screen.prompt
        await driven.command("ns")
        await driven.until(lambda: len(prompt.candidates.items) > 2, "the namespaces")
        second = prompt.candidates.items[1].value
        await driven.press("down", "down", "down", "up")
        assert prompt.field.value == second
        await driven.press("enter")
        table = driven.app.screen.table
        await driven.until(lambda: {pod.namespace for pod in table.shown()} == {second.split()[1]})


async def test_the_history_is_above_the_typed_line_and_the_completions_below(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        prompt = driven.app.screen.prompt
        prompt.open(":", history=["old"], completer=lambda _: [("offered", "")])
        for key, line in (("up", "old"), ("up", "old"), ("down", ""), ("down", "offered")):
            await driven.press(key)
            assert prompt.field.value == line


async def test_a_click_on_a_tab_opens_its_screen(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        for mode in ("flows", "pods"):
            await driven.pilot.click(f"#tab-{mode}")
            await driven.opened(mode)
            assert [tab.id for tab in driven.app.screen.query("Tab.-active")] == [f"tab-{mode}"]


async def test_a_click_in_the_key_bar_presses_its_key(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        bar = (await driven.sees("? help")).splitlines()[-1]
        await driven.pilot.click("KeyBar", offset=(bar.index("help"), 0))
        await driven.sees("All actions")
