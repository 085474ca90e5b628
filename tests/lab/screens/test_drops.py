"""Drops on a real cluster."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.operations.temporary.collectors import COLLECTOR_SET
from ko_tui.config import Settings
from ko_tui.screens.confirmation import TypedConfirmation
from ko_tui.screens.drops.counters import DropsScreen
from ko_tui.screens.drops.packets import PacketsScreen
from ko_tui.screens.trace.builder import BuilderScreen
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.drop_traffic import KINDS, send
from tests.support.lab.running import RunningLab

STARTS = Settings(start="drops")


@pytest.mark.slow
@pytest.mark.lab
@drives(
    "drops.packets",
    "packets.details",
    "packets.pane",
    "packets.trace",
    "packets.logical",
    "packets.object",
    "packets.filter",
)
async def test_packets_one_by_one(
    running: Running, running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def opened() -> Cluster:
        kubeconfig = str(running_lab.kubeconfig)
        return open_session(SessionOptions(kubeconfig=kubeconfig, context="admin", mode="allow-write"))

    async with running((160, 48), open_session=opened, settings=STARTS, settle=False) as driven:
        await driven.until(lambda: driven.app.session_holder.opened)
        await driven.command("packets")
        await driven.until(lambda: isinstance(driven.app.screen, TypedConfirmation))
        await driven.sees("Everything is restored at the end.")
        await driven.paste("drops")
        await driven.press("enter")
        await driven.sees("receiving from 3 of 3 nodes")
        assert COLLECTOR_SET in running_lab.cluster.nbctl("list", "NB_Global")
        screen = driven.app.screen
        assert isinstance(screen, PacketsScreen)
        await driven.press("d")  # before there is any packet
        await asyncio.to_thread(send, running_lab.cluster, KINDS[0])
        await driven.sees("Packet ")  # the pane is filled with the first one
        await driven.press("d")
        await driven.sees("default/server", "prod/api-6b9f7", "blocked by NetworkPolicy prod/np1")
        await driven.press("slash")
        await driven.type("np1")
        await driven.press("enter")
        await driven.until(lambda: {packet.reason for packet in screen.table.shown()} == {"acl"})
        await driven.press("enter")
        await driven.sees("Allowed traffic", "Selected pods")
        await driven.press("tab", "tab", "d")
        assert not screen.pane.display
        await driven.press("o")
        await driven.sees("kind: NetworkPolicy", "name: np1")
        await driven.press("escape", "P")
        await driven.sees("ls_out_acl")
        await driven.press("7", "t")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.until(lambda: driven.app.screen.field("source").value == "default/server")
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is screen)
        await driven.press("escape", "escape")
        await driven.until(lambda: isinstance(driven.app.screen, DropsScreen))
        await driven.until(lambda: COLLECTOR_SET not in running_lab.cluster.nbctl("list", "NB_Global"))
