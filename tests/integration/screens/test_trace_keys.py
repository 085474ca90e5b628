"""The keys of the trace builder and of its result."""

import re
from pathlib import Path

from ko_tui.config import Settings
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.frame.text import TextScreen
from ko_tui.screens.trace.builder import BuilderScreen
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model

DELIVERED = "default/client default/server tcp 80"


def answered(driven: Driven, topic: str) -> int:
    return len({id(m) for m in driven.heard(TaskResult) if m.topic == topic})


@drives("builder.more", "builder.swap", "builder.clear", "builder.field", "builder.run", "app.back")
async def test_the_builder_by_its_keys(running: Running) -> None:
    async with running(open_session=open_model, settings=Settings(start="trace"), size=(120, 40)) as driven:
        screen = driven.app.screen
        assert isinstance(screen, BuilderScreen)
        more = screen.query_one("#more-fields")
        await driven.press("alt+a")
        assert more.display
        await driven.press("alt+a")
        assert not more.display
        screen.field("source").value = "default/client"
        screen.field("destination").value = "default/server"
        screen.field("source").input.focus()
        await driven.press("ctrl+t")
        assert (screen.field("source").value, screen.field("destination").value) == (
            "default/server",
            "default/client",
        )
        await driven.choose("Clear form")
        assert screen.field("source").value == "" and screen.field("destination").value == ""
        await driven.press("escape")
        assert screen.field("source").input.idle
        screen.choices.focus()
        await driven.press("e")
        assert driven.app.focused is screen.field("source").input
        screen.query_one("#packet").focus()
        await driven.press("enter")
        await driven.sees("From is required")
        assert driven.app.focused is screen.field("source").input


async def test_a_pod_is_traced_to_what_is_typed_next(running: Running) -> None:
    """The form keeps the ends of the trace before."""
    async with running((120, 40), open_session=open_model) as driven:
        await driven.traced(DELIVERED)
        await driven.command("trace")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen), "the first screen of Trace")
        await driven.press("escape", "2", "slash")
        await driven.type("web-0")
        await driven.press("enter", "t")
        builder = driven.app.screen
        assert isinstance(builder, BuilderScreen)
        await driven.until(lambda: driven.app.focused is builder.field("destination").input)
        await driven.type("prod/api")
        assert builder.field("destination").value == "prod/api"
        assert builder.field("source").value == "default/web-0"
        builder.field("protocol").value = ""
        builder.field("port").value = ""
        for end, port in (
            ("svc/kube-system/kube-dns", "53"),
            ("default/server", ""),
            ("svc/default/web", "80"),
        ):
            builder.field("destination").value = ""
            builder.field("destination").input.focus()
            await driven.type(end)
            await driven.press("tab")
            assert builder.field("port").value == port, "a default belongs to its destination"


@drives("trace.left", "trace.right", "trace.unfold")
async def test_a_register_is_followed_through_a_trace(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        stages = (await driven.traced("default/server prod/api tcp 80")).stages
        assert stages.current.stage.name == "ls_out_acl"
        await driven.press("left")
        await driven.sees("sets outport=api-6b9f7.prod", "reads outport")
        await driven.press("right", "n")
        assert (stages.current.stage.name, stages.followed.name) == ("ls_out_acl_hint", "reg0[9]")
        await driven.press("escape")
        assert stages.followed is None
        rows = stages.rows
        await driven.press("z")
        assert stages.folded_count == 0
        await driven.press("z")
        assert stages.rows == rows and stages.folded_count


@drives("trace.next", "trace.previous")
async def test_brackets_pick_the_endpoint_of_a_service(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        screen = await driven.traced("default/client svc/web tcp 80")
        for key, port in (("]", "web-1.default"), ("]", "client.default"), ("[", "web-1.default")):
            await driven.press(key)
            await driven.until(lambda port=port: screen.result.explained.trace.outputs == [port], port)
        assert len(screen.result.endpoints) == 3


@drives("trace.filter")
async def test_a_result_by_its_keys(running: Running, tmp_path: Path) -> None:
    async with running((120, 40), open_session=open_model) as driven:
        stages = (await driven.traced(DELIVERED)).stages
        await driven.press("slash")
        await driven.paste("ls_in_acl")
        await driven.press("enter")
        await driven.until(lambda: stages.current is not None and "ls_in_acl" in stages.current.stage.name)
        await driven.command(f"save {tmp_path}/way.txt")
        await driven.sees("way.txt")
        written = (tmp_path / "way.txt").read_text()
        assert re.search(r"Traced 20\d\d-.* UTC, cluster model-1.12.kosnap, by local, OVN \d", written)
        assert "DELIVERED: OVN forwards" not in written and "DROPPED: Dropped" not in written
        (tmp_path / "closed").write_text("")
        await driven.command(f"save {tmp_path}/closed/x.txt")
        await driven.sees("Cannot write (Not a directory)")


@drives("trace.reply", "trace.edit", "trace.object", "app.exact", "app.raw")
async def test_a_result_leads_on(running: Running) -> None:
    async with running((120, 40), open_session=open_model) as driven:
        first = await driven.traced(DELIVERED)
        await driven.press("r")
        await driven.sees("Traced again: same path.")
        await driven.command("shell")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        await driven.sees("ovn-trace")
        await driven.press("escape")
        await driven.command("raw")
        await driven.sees("raw", 'ingress(dp="ovn-default"')
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is first)
        before = answered(driven, "trace")
        await driven.command("reply")
        await driven.until(lambda: answered(driven, "trace") > before or len(driven.app.screen_stack) > 2)
        await driven.until(lambda: driven.app.screen is not first)
        await driven.sees("reply")
        await driven.press("e")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        builder = driven.app.screen
        assert builder.field("destination").value
        await driven.until(
            lambda: driven.app.focused is builder.field("destination").input, "where one types next"
        )
        await driven.press("escape")
        await driven.traced(DELIVERED)
        result = driven.app.screen
        await driven.press("o")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is result)
