"""The map of the network: folding, filtering, and the ways from a line."""

from __future__ import annotations

import pytest

from ko_tui.backend.access.source import ForbiddenError
from ko_tui.screens.map import MapScreen
from ko_tui.screens.pods.screen import PodsScreen
from ko_tui.screens.trace.builder import BuilderScreen
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model


@pytest.mark.slow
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


async def test_an_error_replaces_the_empty_map_until_it_loads(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise ForbiddenError("Subnets may not be listed.")

    async with running((80, 24), open_session=open_model) as driven:
        with monkeypatch.context() as patch:
            patch.setattr(MapScreen, "fetch", refuse)
            await driven.command("map")
            await driven.sees("Subnets may not be listed.", "Press r to retry.")
        assert "Reading VPCs" not in driven.text()
        await driven.press("r")
        await driven.sees("VPC ovn-cluster")
        await driven.press("slash")
        await driven.type("nonsense")
        await driven.sees("No match.")
