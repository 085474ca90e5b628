"""Status: the members, the nodes and the network, beside the problems or behind a row."""

from ko_tui.config import Settings
from tests.integration.screens.conftest import ALL_POD_STATES, Running, open_demo

START = Settings(start="status")


async def test_each_row_beside_the_problems_opens(running: Running) -> None:
    async with running((160, 48), open_session=open_demo, settings=START, timing=ALL_POD_STATES) as driven:
        await driven.sees("Raft members", "kube-ovn-worker2 172.18.0.4", "✖ vpc2-net", "13 of 65,533")
        screen = driven.app.screen
        await driven.press("right")
        titles = set()
        for _ in screen.inventory.items:
            titles.add(screen.row_menu().title.partition(" ")[0])
            await driven.press("down")
        assert titles >= {"Pod", "Node", "Vpc", "Subnet", "Network", "DaemonSet"}
        screen.inventory.select([item.key for item in screen.inventory.items].index(("Subnet", "vlan100")))
        await driven.press("enter")
        await driven.sees("Subnet vlan100", "252 free")
        await driven.press("escape", "tab")
        assert screen.inventory.selected.section == "components"
        await driven.press("tab")
        assert driven.app.focused is screen.entries


async def test_a_narrow_terminal_has_the_tree_behind_a_row(running: Running) -> None:
    async with running(open_session=open_demo, settings=START) as driven:
        assert "Raft members" not in await driven.sees("Network 2 VPCs, 7 subnets")
        status = driven.app.screen
        while "Network" not in status.copy_text():
            await driven.press("down")
        await driven.press("enter")
        await driven.sees("Vpc ovn-cluster", "Underlay", "VLAN 100")
        await driven.press("down")
        await driven.run("List its pods")
        await driven.sees("attach-net")
        await driven.press("escape", "escape")
        await driven.until(lambda: driven.app.screen is status)
