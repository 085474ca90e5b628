"""Dropped packets: the table, the rule behind one, and the way to a trace."""

import threading
from typing import Any

import pytest
from msgspec import structs

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import DropReport, read_drop_counters
from ko_tui.config import Settings
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.status.drops import DropsScreen
from ko_tui.screens.trace.builder import BuilderScreen
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model

STARTS = Settings(start="drops")


@drives("go.drops", "drops.unfold", "drops.filter", "app.back")
async def test_the_table_hides_routine_drops_until_asked(running: Running) -> None:
    async with running((160, 48), open_session=open_model) as driven:
        await driven.command("drops")
        await driven.sees("TOTAL", "port security: address", "Pod default/multi", " hidden")
        screen = driven.app.screen
        assert isinstance(screen, DropsScreen) and not any(drop.routine for drop in screen.table.rows)
        few = len(screen.table.rows)
        await driven.press("z")
        await driven.sees("multicast relay is off")
        assert len(screen.table.rows) > few
        await driven.press("slash")
        await driven.type("multi-peer")
        await driven.press("enter")
        await driven.until(
            lambda: {drop.owner_label for drop in screen.table.shown()} == {"Pod default/multi-peer"}
        )
        await driven.press("escape", "z")
        await driven.until(lambda: len(screen.table.shown()) == few)


async def test_a_rule_has_its_total_on_all_nodes(running: Running) -> None:
    async with running((80, 24), open_session=open_model, settings=STARTS) as driven:
        await driven.sees("Most drops: port security: address not allowed (27)")
        await driven.press("enter")
        await driven.sees("20 packets")
        await driven.run("Show all details")
        await driven.sees("Total for this rule: 23 on kube-ovn-control-plane,")


@drives("drops.pane", "drops.logs", "list.choose")
async def test_the_rule_behind_a_drop_and_a_packet_for_it(running: Running) -> None:
    async with running((160, 48), open_session=open_model, settings=STARTS) as driven:
        table = driven.app.screen.table
        table.move_to([drop.owner_label for drop in table.shown()].index("Pod default/multi"))
        await driven.press("enter")
        await driven.sees("Counters", "OpenFlow", "last packet")
        await driven.press("escape", "tab", "tab", "tab", "escape")
        assert not driven.app.screen.pane.display
        await driven.press("P")
        await driven.until(lambda: type(driven.app.screen).__name__ == "NodeFlowsScreen")
        await driven.sees("/table=")
        await driven.settled()
        await driven.press("escape", "o")
        await driven.sees("kind: Pod", "name: multi")
        await driven.press("escape")
        await driven.command("logs")
        await driven.until(lambda: driven.app.screen.crumbs()[-1:] == ("kube-ovn-worker",))
        await driven.press("escape", "t")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        await driven.until(lambda: driven.app.screen.field("source").value.startswith("default/multi"))


async def test_a_trace_from_a_drop_has_nothing_of_the_trace_before(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.traced("default/server prod/api-6b9f7 tcp 80")
        await driven.command("drops")
        await driven.sees("port security: address")
        table = driven.app.screen.table
        table.move_to([drop.owner_label for drop in table.shown()].index("Pod default/dhcp-pod"))
        await driven.press("t")
        await driven.until(lambda: isinstance(driven.app.screen, BuilderScreen))
        form = driven.app.screen
        await driven.until(lambda: form.field("source").value == "default/dhcp-pod")
        assert (form.field("destination").value, form.field("port").value) == ("", "")
        await driven.until(lambda: driven.app.focused is form.field("destination").input)


class Counting:
    """Stands for Cluster.drops: a live cluster on which one rule drops 10 packets a look."""

    def __init__(self, session: Cluster) -> None:
        self.looks = 0
        self.first = read_drop_counters(session)
        self.looked = threading.Event()

    def __call__(self, before: DropReport | None = None, *, cancel: Any = None) -> DropReport:
        self.looks += 1
        rows = list(self.first.rows)
        if before is not None:
            rows[0] = structs.replace(rows[0], packets=rows[0].packets + 10, new=10, per_second=5.0)
        return structs.replace(self.first, rows=rows, seconds=None if before is None else 2.0)


@pytest.fixture
def counting(monkeypatch: pytest.MonkeyPatch) -> Counting:
    """The snapshot as a live one."""
    session = open_model()
    found = Counting(session)
    session.close()
    monkeypatch.setattr(
        "ko_tui.backend.commands.drops.query.read_drop_counters",
        lambda _, before, cancel, **_limits: found(before, cancel=cancel),
    )
    monkeypatch.setattr(Cluster, "live", True)
    monkeypatch.setattr("ko_tui.screens.status.drops.FIRST_SECONDS", 0.01)
    monkeypatch.setattr("ko_tui.screens.status.drops.REFRESH_SECONDS", 0.01)
    return found


def drops_read(driven: Driven) -> int:
    return len([m for m in driven.heard(TaskResult) if m.topic == "drops"])


@drives("drops.pause")
async def test_it_is_read_again_while_it_is_looked_at_and_no_longer(
    running: Running, counting: Counting
) -> None:
    settings = Settings(start="drops")
    async with running((160, 48), open_session=open_model, settings=settings) as driven:
        await driven.until(lambda: drops_read(driven) > 3)
        await driven.sees("5.0/s")
        await driven.command("pause")
        await driven.settled()
        await driven.sees("paused")
        looks = counting.looks
        screen = driven.app.screen
        screen.loader.refresh()
        await driven.settled()
        assert counting.looks == looks
        await driven.command("pause")
        await driven.until(lambda: counting.looks > looks)
        await driven.press("2")
        await driven.until(lambda: driven.app.current_mode == "pods" and not screen.tasks)
        looks = counting.looks
        screen.loader.refresh()
        assert counting.looks == looks and not screen.tasks
        await driven.command("drops")
        await driven.until(lambda: counting.looks > looks)


async def test_nodes_that_were_not_read_do_not_count_as_no_drops(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    report = DropReport(1.0, nodes=1, failed={"kube-ovn-worker": "Forbidden."})
    monkeypatch.setattr("ko_tui.backend.commands.drops.query.read_drop_counters", lambda *_, **__: report)
    async with running(open_session=open_model, settings=Settings(start="drops")) as driven:
        assert driven.app.screen.count_text == "not checked"
        assert "No packets were dropped." not in driven.text()
