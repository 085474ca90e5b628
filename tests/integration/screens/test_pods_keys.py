"""The keys of the Pods screen."""

import pytest

from ko_tui.screens.frame.object_screen import ObjectScreen
from ko_tui.screens.pods.commands import show_why
from ko_tui.widgets.line_view import LineView
from tests.integration.screens.conftest import ALL_POD_STATES, Running, open_demo
from tests.integration.screens.driving import drives


@drives("pods.pane", "list.choose", "app.back")
async def test_pods_details_open_get_the_focus_and_close(running: Running) -> None:
    async with running((80, 24), open_session=open_demo) as driven:
        pane = driven.app.screen.query_one("#details")
        pod = driven.app.screen.table.current
        await driven.press("enter")
        await driven.sees(pod.ips[0], pod.mac, pod.lsp, pod.switch)
        await driven.press("escape", "tab")
        await driven.sees(pod.ips[0], pod.mac, pod.lsp, pod.switch)
        await driven.press("tab")
        assert driven.app.focused is pane
        await driven.press("escape")
        assert isinstance(driven.app.focused, LineView) and pane.display
        await driven.press("escape")
        await driven.until(lambda: not driven.app.screen.is_pane_open)


@drives("pods.problems")
async def test_the_namespace_stays_until_it_is_changed(running: Running) -> None:
    async with running(open_session=open_demo, timing=ALL_POD_STATES) as driven:
        table = driven.app.screen.table
        await driven.sees("2 problems")
        await driven.command("ns default")
        await driven.press("exclamation_mark")
        assert [row.key for row in table.shown()] == ["default/web-0"]
        for keys in (["exclamation_mark"], ["escape"], ["1", "2"], ["slash", "b", "enter"], ["escape"]):
            await driven.press(*keys)
            assert len(table.shown()) > 1 and {row.namespace for row in table.shown()} == {"default"}, keys
        await driven.command("pods -A")
        await driven.until(lambda: not table.narrowed)


async def test_esc_returns_from_a_screen_that_is_still_empty(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ObjectScreen, "fetch", lambda _self, _session, cancel, fresh: cancel.wait(60))
    async with running(open_session=open_demo) as driven:
        pods = driven.app.screen
        show_why(pods)
        await driven.until(lambda: "output" in driven.app.screen.tasks)
        driven.app.screen.tasks["output"].activity = "reading"
        await driven.app.screen.action_back()
        assert driven.app.screen is pods


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("key", "mode"), [("P", "flows"), ("F", "openflow")])
async def test_esc_returns_to_a_list_that_was_opened_above_the_flows(
    running: Running, key: str, mode: str
) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.app.switch_mode(mode)
        await driven.until(lambda: driven.app.screen.taken_at)
        driven.app.screen.navigator.open_above("pods", "-n default --name client")
        await driven.sees("1 of ")
        pods = driven.app.screen
        await driven.press(key)
        await driven.sees("PRIO")
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is pods)


@drives("pods.trace-from", "pods.trace-to", "pods.capture")
async def test_pods_trace_and_capture_take_the_pod_along(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        for key, place, field in (
            ("t", "trace", "source"),
            ("T", "trace", "destination"),
            (":capture", "tcpdump", "endpoint"),
        ):
            await (driven.command(key[1:]) if key[1:] else driven.press(key))
            await driven.opened(place)
            await driven.until(lambda f=field: driven.app.screen.field(f).value == "default/server")
            await driven.press("escape", "2")
            await driven.opened("pods")
