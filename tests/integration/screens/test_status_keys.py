"""The keys of the Status screen."""

from ko_tui.config import Settings
from tests.integration.screens.conftest import ALL_POD_STATES, Running, open_demo
from tests.integration.screens.driving import drives
from tests.support.saved import MODEL_COMMAND, open_model


@drives("status.object", "app.raw", "app.exact")
async def test_the_dashboard_by_its_keys(running: Running) -> None:
    async with running(open_session=open_model, settings=Settings(start="status")) as driven:
        assert driven.app.screen.entries.selected.problem.check.key == "port.unbound"
        await driven.press("o")
        await driven.sees("kind: Pod", "name: tenant-b")
        await driven.press("escape")
        await driven.command("raw")
        await driven.sees("raw", "# NB on ovn-central-", "Role: leader")
        await driven.press("G")
        await driven.sees('"logical_flows": ')
        assert '"findings": [' in driven.app.screen.text
        await driven.press("escape")
        await driven.command("shell")
        await driven.sees(f"{MODEL_COMMAND} status --json")


@drives("status.section")
async def test_drops_and_changes_open_from_the_first_screen(running: Running) -> None:
    async with running((80, 30), open_session=open_demo, settings=Settings()) as driven:
        status = driven.app.screen
        await driven.press("tab", "tab", "enter")
        await driven.sees("Counters")
        await driven.run("List the drops of its node")
        await driven.until(lambda: driven.app.screen is not status and driven.app.screen.taken_at)
        assert driven.app.screen.table.current.key == status.entries.selected.drops.key
        await driven.press("escape", "tab")
        await driven.run("in the list of all changes")
        await driven.until(lambda: driven.app.screen is not status and driven.app.screen.taken_at)
        assert driven.app.screen.table.current.first == status.entries.selected.changes[0].first
        await driven.press("escape")
        for keys, mode in ((("g", "tab", "tab", "up"), "drops"), (("tab", "tab", "up"), "changes")):
            await driven.press(*keys)  # to its heading
            await driven.run("List all")
            await driven.opened(mode)
            await driven.press("escape")
            assert driven.app.screen is status


async def test_the_selected_problem_is_in_sight(running: Running) -> None:
    async with running(
        (60, 15), timing=ALL_POD_STATES, open_session=open_demo, settings=Settings()
    ) as driven:
        problems = driven.app.screen.entries
        await driven.until(lambda: len(problems.items) > 2)
        await driven.press("G")
        assert problems.selected is problems.items[-1]
        await driven.sees(*(text.strip() for text in problems.texts[problems.cursor :]))


async def test_a_snapshot_leads_to_its_recorded_failures(running: Running) -> None:
    async with running(open_session=open_demo, settings=Settings(demo_hints=False)) as driven:
        await driven.sees("Press 3")
        await driven.press("3")
        await driven.sees("172.18.0.3:9100", "failed  node/kube-ovn-worker")
