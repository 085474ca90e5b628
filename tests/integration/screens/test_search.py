"""Lists of policies, and ways back: Esc leads to where one came from."""

import re

import pytest

from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.pods.screen import PodsScreen
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model


async def mode(driven: Driven, name: str) -> None:
    await driven.until(lambda: driven.app.current_mode == name, name)


@drives(
    "go.netpol",
    "go.sg",
    "policies.filter",
    "policies.pane",
    "app.back",
)
async def test_policies_and_groups_are_listed_with_their_rules(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.command("netpol")
        await driven.sees("prod/np1", "app=api", "TCP 80 from", "1 item")
        await driven.press("tab")
        await driven.sees("TCP 80 from pods with role=client in namespace default", "prod/api-6b9f7")
        await driven.press("tab", "tab", "o")
        await driven.sees("kind: NetworkPolicy")
        await driven.press("escape", "escape", "slash")
        await driven.type("nosuch")
        await driven.sees("No match for 'nosuch'")
        await driven.press("escape", "escape")
        await mode(driven, "pods")
        await driven.command("sg sg1")
        await driven.sees("sg1", "TCP 5432 from 10.16.0.0/16; IPv4")


@drives("app.back")
async def test_esc_goes_back_to_where_one_came_from(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        pods = driven.app.screen
        await driven.command("lflow ovn-default ls_out_acl /np1")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen) and driven.app.screen.taken_at)
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is pods, "the filter came with the command")
        await driven.command("lflow ovn-default ls_out_acl")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen) and driven.app.screen.taken_at)
        await driven.press("2", "4")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen), "as it was left")
        await driven.press("slash")
        await driven.type("allow")
        await driven.press("enter", "escape")
        assert isinstance(driven.app.screen, FlowsScreen), "the filter was typed here"
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is pods)
        await driven.traced("default/client default/web-0 icmp")
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is pods, "from a trace too")
        await driven.press("4", "4")
        await mode(driven, "flows")
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen))


async def test_a_number_opens_the_place_and_not_what_lay_over_it(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.press("o")
        await driven.sees("apiVersion")
        await driven.press("1", "2")
        await driven.until(lambda: isinstance(driven.app.screen, PodsScreen))
        await driven.command("why prod/api-6b9f7 tcp 80")
        await driven.sees("2 of 20 sources are allowed")
        await driven.press("1", "2")
        await driven.until(lambda: isinstance(driven.app.screen, PodsScreen))
        await driven.press("escape")
        await mode(driven, "status")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("203.0.113.10", ["default  web-0", "floating IP fip1: 1 of 52 items"]),
        ("10.16.0.1", ["gateway of subnet ovn-default", "router port vpc2-vpc2-net"]),  # and not 10.16.0.10
        ("00:00:00:da:8a:6d", ["default  server", "default/server: 1 of 52 items"]),  # and not "closest"
        ("10.16.0.99", ["10.16.0.99 is not allocated.", "in subnet ovn-default"]),
        ("np1", ["NetworkPolicy prod/np1", "TCP 80 from pods with role=client"]),
    ],
)
async def test_the_filter_of_pods_finds_every_name_and_address(
    running: Running, text: str, told: list[str]
) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.press("slash")
        await driven.paste(text)
        await driven.until(lambda: all(re.sub("  +", "  ", words) in shown(driven) for words in told), text)
        table = driven.app.screen.table
        found = table.shown()
        table.read_again()  # as when the states of networks arrive
        assert table.shown() == found
        await driven.press("escape")
        await driven.sees("52 items")


def shown(driven: Driven) -> str:
    return re.sub("  +", "  ", driven.text())
