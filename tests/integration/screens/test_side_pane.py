"""The words beside a list: scrolled by the keys of the list; and what is behind a line of the pods."""

import pytest

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.render.endpoint import endpoint_lines
from ko_tui.render.lines import plain
from ko_tui.screens.frame.text import TextScreen
from ko_tui.screens.pods.commands import shell_commands
from ko_tui.widgets.side_pane import SidePane
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.integration.screens.recorded import CLIENT
from tests.support.saved import open_model


async def test_vim_keys_scroll_the_details(running: Running) -> None:
    async with running((80, 20), open_session=open_model) as driven:
        await driven.press("tab", "tab")
        pane = driven.app.screen.query_one(SidePane)
        await driven.sees("scroll", "back to the list")
        await driven.sees("selects it")  # the sections are read after a pause
        await driven.settled()
        await driven.until(lambda: pane.max_scroll_y > 2, "more than fits")
        for keys, top in (("jj", 2), ("k", 1), ("g", 0)):
            await driven.press(*keys)
            await driven.until(lambda top=top: pane.scroll_y == top, f"{keys} to {top}")
        await driven.press("space")
        await driven.until(lambda: pane.scroll_y >= min(pane.max_scroll_y, pane.size.height - 1))
        await driven.press("G")
        await driven.until(lambda: pane.scroll_y == pane.max_scroll_y, "the end")


@pytest.mark.sample(cases=1)
@drives("app.raw", "app.exact")
@pytest.mark.parametrize("kind", ["Pod", "Node", "Service"])
async def test_the_object_of_a_line_is_shown_as_yaml(running: Running, kind: str) -> None:
    async with running((100, 40), open_session=open_model) as driven:
        screen = driven.app.screen
        wanted = kind.lower()
        screen.table.move_to([e.kind for e in screen.table.shown()].index(wanted))
        name = screen.table.current.name
        await driven.command("raw")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        await driven.sees(f"kind: {kind}", f"name: {name}")
        await driven.press("escape")
        await driven.command("shell")
        await driven.sees("No command was run")  # a snapshot was read


async def test_the_shell_commands_a_pod(running: Running) -> None:
    async with running() as driven:
        endpoint = next(e for e in driven.app.screen.table.rows if e.key == CLIENT)
    listed = shell_commands(endpoint)
    name = CLIENT.partition("/")[2]
    assert listed[0] == f"kubectl get pod -n default {name} -o yaml"
    assert any(f'name="{name}.default"' in line for line in listed)
    assert "kubectl get pods -A -o wide" in shell_commands(None)


def test_addresses_of_both_families_are_apart() -> None:
    endpoint = Endpoint(
        "pod", "a", "b", gateway="10.16.0.1,fd00::1", cidr="10.16.0.0/16,fd00::/112", lsp="a.b"
    )
    told = "\n".join(plain(line) for line in endpoint_lines(endpoint, 80))
    assert "10.16.0.1, fd00::1" in told and "10.16.0.0/16, fd00::/112" in told
