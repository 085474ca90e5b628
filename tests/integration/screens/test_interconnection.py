"""The Trace screen of a program that was started with --continue-in."""

from __future__ import annotations

from pathlib import Path

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.render.lines import plain
from ko_tui.screens.text import TextScreen
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.interconnection import unpacked


@drives(
    "trace.object",
    "trace.why-not",
    "trace.reply",
)
async def test_the_other_cluster_follows_the_first(running: Running, tmp_path: Path) -> None:
    unpacked(tmp_path)
    options = SessionOptions(
        snapshot=str(tmp_path / "az1-sb.db"), continue_in=str(tmp_path / "az2-sb.db"), is_long_lived=True
    )
    async with running((160, 48), open_session=lambda: open_session(options)) as driven:
        trace = await driven.traced("client 10.17.0.12 tcp 80")
        await driven.sees("In cluster az2-sb.db: OVN allows it to reach default/web", "Return path OK")
        trace.stages.set_filter("ts1")  # which unfolds it
        lines = [plain(trace.stages.line(index)) for index in range(trace.stages.line_count())]
        assert lines.index("├ switch ts1 egress") < lines.index("├ switch az2-sb.db: ts1 ingress")
        await driven.press("end", "o")
        await driven.sees("This stage is in cluster az2-sb.db")
        await driven.press("w")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        await driven.sees("ls_out_apply_port_sec, closest first")
        await driven.press("escape", "b")
        await driven.sees("In cluster az1-sb.db: OVN allows it to reach default/client")
        await driven.press("r")
        await driven.sees("This trace began in cluster az2-sb.db")
