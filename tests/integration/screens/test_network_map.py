"""The map of the network: folding, filtering, and the ways from a line."""

from __future__ import annotations

from ko_tui.screens.inventory.network_map import MapScreen
from ko_tui.screens.inventory.pods import PodsScreen
from ko_tui.screens.trace.builder import BuilderScreen
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model


@drives(
    "go.map", "map.fold", "map.fold-all", "map.filter", "map.object", "map.trace", "map.pods", "list.choose"
)
async def test_from_the_map_to_everything_on_it(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.command("map")
        await driven.sees("VPC ovn-cluster", "active on kube-ovn-worker2", "no problems")
        await driven.press("z")
        await driven.until(lambda: "attach-net" not in driven.text() and "vpc2-net" in driven.text())
        await driven.press("enter")
        await driven.sees("attach-net")
        await driven.choose("expand all VPCs")
        await driven.until(lambda: "vpc2-net" not in driven.text())
        await driven.choose("expand all VPCs")
        await driven.press("slash")
        await driven.type("vpc2-net")
        await driven.press("enter")
        await driven.until(lambda: "attach-net" not in driven.text())
        screen = driven.app.screen
        assert isinstance(screen, MapScreen)
        screen.map.move_to(screen.map.line_count() - 1)
        await driven.press("o")
        await driven.sees("kind: Subnet", "name: vpc2-net")
        await driven.press("escape", "t")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.until(lambda: driven.app.screen.field("source").value == "vpc2/tenant-a")
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is screen, "back on the map")
        await driven.choose("pods of this subnet")
        await driven.until(lambda: isinstance(driven.app.screen, PodsScreen))
        await driven.sees("tenant-a")
