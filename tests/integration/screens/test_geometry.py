"""Sixty columns by fifteen lines are enough for every screen; hostile names stay text on all of them."""

import re
from collections.abc import Callable
from typing import Any

import pytest
from rich.cells import cell_len
from textual.events import Paste
from textual.screen import Screen

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import ApiUnavailableError
from ko_tui.backend.model.flows.logical import DatapathInfo
from ko_tui.config import Settings
from ko_tui.ovn.output.lflow_list import FlowStore
from ko_tui.render.lines import plain
from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.frame.confirmation import TypedConfirmation
from ko_tui.screens.frame.dialogs import Window
from ko_tui.screens.frame.text import TextScreen
from ko_tui.widgets.bars import CrumbBar
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.side_pane import SidePane
from tests.integration.screens.conftest import Running
from tests.integration.screens.recorded import NODES, OPTIONS, Recorded, _pod, kube
from tests.support.geometry import SMALL, fits
from tests.support.saved import open_model

NAMES = {
    "markup": "[/foo]",
    "colour": "[red]x[/red]",
    "click": "[@click=app.quit]y",
    "escape": "a\x1b[31mb\x07\x9b2J",
    "long": "n" * 300,
    "chinese": "数据库-服务-数据库-服务-数据库-服务",
    "right to left": "שלום‮abc‏",
    "invisible": "\u200bz\u2066w",
    "lines": "a\tb\nc",
}
FORBIDDEN = "\x1b\x07\x9b\u202e\u200f\u2066\u200b"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("age", ["now", "59 min ago", "47 h ago", "1234 d ago"])
async def test_where_one_is_outlasts_what_the_connection_is(
    running: Running, monkeypatch: pytest.MonkeyPatch, age: str
) -> None:
    monkeypatch.setattr("ko_tui.screens.frame.title_line.age_text", lambda taken_at: age if taken_at else "")
    async with running((80, 24), open_session=open_model) as driven:
        await driven.command("lflow ovn-default /acl")
        await driven.sees("model-1.12.kosnap › ovn-default › /acl ", f"of 268 flows · {age}")
        fits(driven, (80, 24), age)
        bar = driven.app.screen.query_one(CrumbBar)
        bar.show(
            ["a" * 40, "Trace", "b" * 30],
            [("1 stage", ""), (age, "dim"), ("read-write", "warn")],
            [("x" * 9, "")],
        )
        line = plain(bar.shown)
        assert cell_len(line) <= 80 and "aaa… › bbbb" in line and line.endswith(f"{age} · read-write"), line
        bar.show(["a", "b" * 90], [("1 stage " * 7, ""), (age, "dim"), ("read-write", "warn")])
        assert cell_len(plain(bar.shown)) <= 80 and plain(bar.shown).endswith("read-write"), plain(bar.shown)


async def test_dialogs_fit_with_whatever_they_say(running: Running) -> None:
    async with running(SMALL, open_session=open_model) as driven:
        for name in NAMES.values():
            told: list[Any] = [
                Window([[(f"There is no {name}.", "")]]),
                TypedConfirmation([[(name, "strong")], [(name, "warn")]], name),
            ]
            for window in told:
                driven.app.push_screen(window)
                await driven.until(lambda w=window: driven.app.screen is w and w.is_mounted)
                shown = driven.text()
                assert not set(shown) & set(FORBIDDEN), ascii(name)
                assert all(cell_len(line) <= 60 for line in shown.split("\n"))
                await driven.press("escape")
                await driven.until(lambda w=window: driven.app.screen is not w)


class Hostile(Recorded):
    """A cluster whose every name was chosen by somebody who means no good."""

    def __init__(self) -> None:
        super().__init__()
        self.objects = {kind: list(items) for kind, items in self.objects.items()}
        for number, name in enumerate(NAMES.values()):
            mac, ip = f"00:00:00:00:01:{number:02x}", f"10.16.8.{number}"
            self.objects["pods"].append(_pod(name, name, mac, [ip], name, NODES[0]))
            self.objects["nodes"].append(
                kube(
                    metadata={"name": f"node{name}", "annotations": {}},
                    status={"addresses": [{"type": "InternalIP", "address": name}], "conditions": []},
                )
            )
            spec = {
                "clusterIP": ip,
                "clusterIPs": [ip],
                "ports": [{"name": name, "port": 80, "protocol": name}],
            }
            self.objects["services"].append(kube(metadata={"name": name, "namespace": name}, spec=spec))

    def answer(self, words: tuple[str, ...]) -> str:
        if "ovn-nbctl" in words:
            return "\n".join(NAMES.values())
        return super().answer(words)


@pytest.fixture
def hostile() -> tuple[Hostile, Callable[[], Cluster]]:
    source = Hostile()
    return source, lambda: Cluster(source, OPTIONS)  # type: ignore[arg-type]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("size", [SMALL, (120, 40)], ids=lambda s: f"{s[0]}x{s[1]}")
async def test_hostile_names_are_shown_and_not_obeyed(
    running: Running, hostile: tuple[Hostile, Callable[[], Cluster]], size: tuple[int, int]
) -> None:
    source, opened = hostile
    async with running(size, open_session=opened) as driven:

        def safe(where: str) -> str:
            shown = driven.text()
            assert not set(shown) & set(FORBIDDEN), where
            assert all(cell_len(line) <= size[0] for line in shown.split("\n")), where
            return shown

        few = NAMES if size == SMALL else {k: NAMES[k] for k in ("markup", "escape", "long")}
        for what, name in few.items():
            await driven.press("escape")
            wanted = re.escape(name[:40])
            driven.app.screen.run_line(f"pods {wanted}")
            await driven.until(lambda w=wanted: driven.app.screen.filter_text() == w)
            await driven.until(lambda: driven.app.screen.table.current is not None)
            safe(f"pods, {what}")
            await driven.press("enter", "t")
            await driven.until(lambda: driven.app.current_mode == "trace")
            await driven.settled()
            safe(f"builder, {what}")
            await driven.press("escape", "colon")
            driven.app.post_message(Paste(" ".join(["trace", *name[:5].splitlines()])))
            await driven.until(lambda: "trace" in driven.app.screen.query_one(PromptLine).field.value)
            safe(f"completion, {what}")
            await driven.press("escape", "2")
            await driven.until(lambda: driven.app.current_mode == "pods")
            driven.app.screen.notices.show(name, "warn")
            await driven.handled()
            safe(f"message, {what}")
        await driven.command("pods [/foo]")
        assert "[/foo]" in safe("pods, by name")
        await driven.command("console nbctl show")
        await driven.sees("[/foo]")
        safe("console")
        source.broken = ApiUnavailableError("".join(NAMES.values()), NAMES["escape"])
        await driven.press("escape", "2", "r")
        await driven.sees("cannot be reached")
        safe("banner")


async def test_a_pane_escapes_what_it_is_given(running: Running) -> None:
    async with running(SMALL) as driven:
        pane = SidePane(id="hostile")
        await driven.app.push_screen(Screen())
        await driven.app.screen.mount(pane)
        pane.show([[(name, "")] for name in NAMES.values()])
        assert not set(await driven.sees(NAMES["colour"])) & set(FORBIDDEN)


async def test_hostile_flows_are_shown_and_not_obeyed(running: Running) -> None:
    store = FlowStore()
    uuid = "d1d1d1d1-0000-4000-8000-000000000000"
    text = f'Datapath: "[/foo]" ({uuid})  Pipeline: ingress\n'
    for number, name in enumerate(NAMES.values()):
        name = name.replace("\n", "")
        text += (
            f"  uuid=0x{number:08x}, table=4 (ls_in_{name[:20]}), priority={number}    , "
            f'match=(inport == "{name}" && ip4.dst == {name}), action=(/* {name} */ next;)\n'
        )
    store.feed(text.encode())
    async with running(SMALL, open_session=open_model, settings=Settings(start="flows")) as driven:
        driven.app.screen.session.cache.put(("flows", "[/foo]"), store)
        driven.app.push_screen(FlowsScreen(DatapathInfo("[/foo]", uuid, "switch", 1)))
        await driven.sees("9 flows")
        await driven.settled()
        rows = sum(table.count for table in driven.app.screen.shown)
        assert rows >= len(NAMES) - 1, "what cannot be read is shown as it is"
        for key in ("right", "left", "j") * rows:
            await driven.press(key)
            shown = fits(driven, SMALL, "flows")
            assert not set(shown) & set(FORBIDDEN)
        assert "[/foo]" in driven.app.screen.query_one(CrumbBar).crumbs
        await driven.command("raw")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        assert not set(driven.text()) & set(FORBIDDEN)
