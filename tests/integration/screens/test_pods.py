"""The pods: every command of the place, columns that are kept, rows that change, and details part by part."""

import random
import re
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import ApiUnavailableError, Cancel, Listing, Resource, WatchEvent
from ko_tui.config import Settings
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.pods.screen import PodListing, PodsScreen
from ko_tui.screens.pods.updates import InventoryChanged
from ko_tui.widgets.commands import BY_MODE
from ko_tui.widgets.line_table import haystack_of
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.integration.screens.recorded import OPTIONS, Recorded, kube
from tests.support.saved import open_model


def screen_of(driven: Driven) -> PodsScreen:
    assert isinstance(driven.app.screen, PodsScreen)
    return driven.app.screen


def titles(driven: Driven) -> list[str]:
    return [column.title for column in screen_of(driven).table.columns]


class Slow(Recorded):
    """Pods come in pages of 150, each when it is let through; ``breaks`` ends the list after as many of them."""

    def __init__(self, pods: int) -> None:
        super().__init__()
        self.objects = {**self.objects, "pods": [a_pod(f"p-{n:04}") for n in range(pods)]}
        self.through = threading.Semaphore(0)
        self.breaks = 0

    def list(self, resource: Resource, *, on_page: Any = None, **wanted: Any) -> Listing:
        if resource.plural != "pods" or on_page is None:
            return super().list(resource, on_page=on_page, **wanted)
        pods = self.objects["pods"]
        for page, start in enumerate(range(0, len(pods), 150)):
            assert self.through.acquire(timeout=30)
            if self.breaks and page == self.breaks:
                raise ApiUnavailableError("It went away.")
            on_page(pods[start : start + 150])
        return Listing(pods, "7")


async def test_details_and_the_typed_filter_belong_to_the_row_in_sight(running: Running) -> None:
    async with running() as driven:
        await driven.press("tab", "/")
        await driven.paste("default web-0")
        await driven.sees("Pod default/web-0")
        await driven.press("enter", "/", "d", "b", "enter")
        assert screen_of(driven).filter_text() == "db", "what is typed replaces the filter"
        await driven.sees("Pod prod/db-0")


async def test_a_long_list_is_there_from_its_first_page_on(running: Running) -> None:
    source = Slow(400)
    async with running(open_session=opened(source), settle=False) as driven:
        source.through.release()
        await driven.sees("150 so far", "p-0001", "listing pods")
        assert "connecting" not in driven.text() and screen_of(driven).table.count == 150
        await driven.press("j", "j")
        source.through.release()
        await driven.sees("300 so far")
        source.through.release()
        await driven.until(lambda: screen_of(driven).inventory, "all of it")
        chosen = screen_of(driven).table.current
        assert chosen is not None and chosen.name == "p-0002"
        assert "so far" not in driven.text()


async def test_a_list_that_breaks_off_keeps_what_came(running: Running) -> None:
    source = Slow(400)
    source.breaks = 1
    async with running(open_session=opened(source), settle=False) as driven:
        source.through.release(2)
        await driven.sees("150 so far", "p-0001", "The API server cannot be reached")
        source.breaks = 0
        source.through.release(3)
        await driven.press("r")
        await driven.until(lambda: screen_of(driven).inventory, "all of it")
        assert "so far" not in driven.text()


# -- every command ---------------------------------------------------------------------------------------------


@drives("pods.trace-from")
async def test_a_service_sends_nothing(running: Running) -> None:
    async with running() as driven:
        screen_of(driven).filter_changed("~^svc ")
        await driven.press("t")
        await driven.sees("A Service cannot send packets")
        assert driven.app.current_mode == "pods"


@drives("pods.pane")
async def test_details_come_part_by_part_and_errors_stand_in_their_place(running: Running) -> None:
    source = Recorded()
    async with running((120, 60), open_session=opened(source)) as driven:
        await driven.press("tab")
        await driven.sees("Interface", "Policies", "Services")
        await driven.until(lambda: "loading" not in driven.text(), "every part has come")
        topics = {m.topic for m in driven.heard(TaskResult)}
        assert {"detail-services", "detail-policies"} <= topics
        shown = driven.text()
        assert "has the iface-id of this port" in shown
        source.broken = ApiUnavailableError("It is away.")
        await driven.press("j")
        # Lists fail, single objects do not.
        await driven.sees("The API server cannot be reached", "Interface")
        await driven.press("tab")
        assert driven.app.focused is driven.app.screen.query_one("#details")
        await driven.press("tab", "escape")
        await driven.until(lambda: not driven.app.screen.is_pane_open)


@drives("pods.filter")
async def test_the_filter_looks_into_all_columns_and_takes_words_in_any_order(running: Running) -> None:
    async with running() as driven:
        await driven.press("slash")
        await driven.type("plane batch")
        await driven.until(lambda: driven.heard(PromptLine.Changed))
        screen = screen_of(driven)
        await driven.until(lambda: screen.table.closest or len(screen.table.matching) == 0)
        await driven.settled()
        await driven.until(lambda: screen.table.closest)
        assert screen.table.shown()
        for endpoint in screen.table.shown():
            assert "plane" in endpoint.node and endpoint.namespace == "batch"


@drives("pods.why-not")
async def test_a_pod_without_network_tells_the_missing_step(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        screen = screen_of(driven)
        screen.table.move_to([end.key for end in screen.table.shown()].index("vpc2/tenant-b"))
        await driven.press("w")
        await driven.sees("why vpc2/tenant-b", "tenant-b has no network")
        await driven.go(BY_MODE["status"])
        await driven.sees("1 problem")
        await driven.run("Check the setup")
        await driven.sees("Status › why", "why vpc2/tenant-b")


async def test_the_answer_of_a_key_goes_with_the_next_move(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        screen = screen_of(driven)
        screen.table.move_to(0)
        screen.notices.show("No object for this line.", "warn")
        await driven.sees("No object for")
        await driven.press("j")
        await driven.until(lambda: "No object for" not in driven.text())


async def test_ids_are_found_whole_and_not_by_a_part(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        screen = screen_of(driven)
        for key in ("prod/db-0", "svc/default/web", "node/kube-ovn-worker2"):
            screen.filter_changed(key)
            assert [end.key for end in screen.table.shown()] == [key]
        screen.filter_changed("svc/web")
        assert "svc/default/web" in [end.key for end in screen.table.shown()]
        screen.filter_changed("/db")
        assert [end.key for end in screen.table.shown()] == ["prod/db-0"]
        uid = screen.table.shown()[0].uid
        screen.filter_changed(uid)
        await driven.until(lambda: [end.uid for end in screen.table.shown()] == [uid])


async def test_columns_are_chosen_in_the_configuration(running: Running) -> None:
    async with running(
        (100, 30), settings=Settings(start="pods", pod_columns="namespace, ip,name,lsp")
    ) as driven:
        assert titles(driven) == ["NAMESPACE", "IP", "NAME", "LSP"]
        assert driven.text().splitlines()[3].split()[1:4] == ["NAMESPACE", "IP", "NAME"]


# -- rows that change ------------------------------------------------------------------------------------------


class Changing(Recorded):
    """A source whose watch of pods gives what a test puts in."""

    def __init__(self) -> None:
        super().__init__()
        self.events: list[WatchEvent] = []
        self.more = threading.Condition()

    def happen(self, *events: WatchEvent) -> None:
        with self.more:
            self.events += events
            self.more.notify_all()

    def watch(self, resource: Resource, *, cancel: Cancel | None = None, **_: Any) -> Iterator[WatchEvent]:
        assert cancel is not None
        cancel.on_cancel(lambda: self.happen())
        seen = 0
        while not cancel.cancelled:
            with self.more:
                self.more.wait_for(lambda at=seen: cancel.cancelled or len(self.events) > at, timeout=30)
                found = self.events[seen:]
                seen += len(found)
            if resource.plural == "pods":
                yield from found


def a_pod(name: str, phase: str = "Running", namespace: str = "default") -> KubeObject:
    notes = {"ovn.kubernetes.io/ip_address": "10.16.7.7", "ovn.kubernetes.io/logical_switch": "ovn-default"}
    metadata = {"name": name, "namespace": namespace, "uid": f"uid-{name}", "annotations": notes}
    return kube(metadata=metadata, spec={"nodeName": "n"}, status={"phase": phase})


@pytest.fixture
def changing() -> Changing:
    return Changing()


def opened(source: Recorded) -> Any:
    return lambda: Cluster(source, OPTIONS)  # type: ignore[arg-type]


async def test_news_move_neither_cursor_nor_lines(running: Running, changing: Changing) -> None:
    async with running((80, 16), open_session=opened(changing)) as driven:
        screen = screen_of(driven)
        await driven.press("G", "k", "k")
        await driven.painted()  # the reason of a broken pod that the cursor has passed changes the height
        chosen, top = screen.table.current, round(screen.table.scroll_y)
        assert chosen is not None and top
        line = screen.table.cursor - top
        changing.happen(*(WatchEvent("ADDED", a_pod(f"aaa-{n}")) for n in range(3)))
        await driven.until(
            lambda: driven.heard(InventoryChanged) and len(screen.table.matching) == len(screen.table.order)
        )
        await driven.until(lambda: any(e.name == "aaa-2" for e in screen.table.shown()))
        screen.table.read_again()  # as when the states of networks arrive
        assert screen.table.current == chosen
        assert screen.table.cursor - round(screen.table.scroll_y) == line
        assert not driven.heard(LineView.Chosen)


async def test_many_changes_are_painted_in_batches(running: Running, changing: Changing) -> None:
    async with running(open_session=opened(changing)) as driven:
        screen = screen_of(driven)
        count = screen.table.count
        changing.happen(*(WatchEvent("ADDED", a_pod(f"load-{n:04d}")) for n in range(1500)))
        changing.happen(*(WatchEvent("DELETED", a_pod(f"load-{n:04d}")) for n in range(1400)))
        await driven.until(lambda: screen.table.count == count + 100, "all changes taken in")
        assert len(driven.heard(InventoryChanged)) < 20
        assert {e.name for e in screen.table.shown() if e.name.startswith("load")} == {
            f"load-{n:04d}" for n in range(1400, 1500)
        }


async def test_a_lost_watch_counts_down_and_its_end_takes_the_banner_away(
    running: Running, changing: Changing
) -> None:
    async with running((120, 24), open_session=opened(changing)) as driven:
        gone = ApiUnavailableError("The connection was refused.")
        lost = WatchEvent("LOST", None, error=gone, retry=600.0)
        changing.happen(lost)
        changing.happen(lost)
        await driven.sees("Connection lost: data is stale", "Retrying in ", "connection was refused")

        def left() -> int:
            found = re.search(r"Retrying in (\d+) s", driven.text())
            return int(found[1]) if found else 0

        first = left()
        await driven.until(lambda: 0 < left() < first, "the seconds to go down")
        assert not screen_of(driven).updates.live and "client" in driven.text()
        changing.happen(WatchEvent("BACK", None))
        await driven.until(lambda: screen_of(driven).updates.live)
        assert "stopped" not in driven.text()


async def test_one_may_leave_while_the_watch_is_lost(running: Running, changing: Changing) -> None:
    async with running((120, 24), open_session=opened(changing)) as driven:
        for _ in range(2):
            changing.happen(WatchEvent("LOST", None, error=ApiUnavailableError("It is away."), retry=600.0))
        await driven.sees("Connection lost: data is stale")


# -- the table by itself ---------------------------------------------------------------------------------------


async def test_a_table_of_changes_is_the_table_of_the_result(running: Running, changing: Changing) -> None:
    """Whatever comes, sorted and filtered as it may be: the rows are those of a list made anew."""
    dice = random.Random(7)
    async with running(open_session=opened(changing)) as driven:
        table = screen_of(driven).table
        there: dict[str, Any] = {}
        table.show(())
        for step in range(400):
            if step % 40 == 13:
                table.sort_by(dice.choice((-1, 2, 4)))
            if step % 50 == 17:
                table.set_filter(dice.choice(("", "pod-1", "!pod-2", "^pod .*Running")))
            name = f"pod-{dice.randrange(60)}"
            rows = (
                ()
                if dice.random() < 0.4
                else tuple(pod_endpoints(a_pod(name, dice.choice(("Running", "Pending")))))
            )
            if rows:
                there[f"uid-{name}"] = rows
            else:
                there.pop(f"uid-{name}", None)
            table.apply({f"uid-{name}": rows})
            wanted = [row for rows in there.values() for row in rows]
            texts = [" ".join(c.text(row) for c in table.all_columns) for row in wanted]
            let_through = [wanted[i] for i in table.filter.keep(texts)]
            assert sorted(e.key for e in table.shown()) == sorted(e.key for e in let_through)
            if table.sorted_by >= 0:
                of = table.columns[table.sorted_by].text
                keys = [of(row) for row in table.shown()]
                assert keys == sorted(keys, reverse=table.reversed)


@pytest.mark.parametrize(
    ("selector", "fits"),
    [
        ({}, True),
        (None, False),
        ({"matchLabels": {"app": "web"}}, True),
        ({"matchLabels": {"app": "db"}}, False),
        ({"matchExpressions": [{"key": "app", "operator": "In", "values": ["web", "db"]}]}, True),
        ({"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["web"]}]}, False),
        ({"matchExpressions": [{"key": "old", "operator": "NotIn", "values": ["x"]}]}, True),
        ({"matchExpressions": [{"key": "app", "operator": "Exists"}]}, True),
        ({"matchExpressions": [{"key": "app", "operator": "DoesNotExist"}]}, False),
        ({"matchLabels": {"app": "web"}, "matchExpressions": [{"key": "x", "operator": "Exists"}]}, False),
    ],
)
def test_selectors(selector: Any, fits: bool) -> None:
    assert selector_matches(selector, {"app": "web"}) is fits


@drives("app.namespace", "go.pods")
async def test_filters_by_namespace_labels_and_kind_as_kubectl_has_them(running: Running) -> None:
    aliases = {"clients": "pods -l role=client"}
    async with running(
        (80, 24), open_session=open_model, settings=Settings(start="pods", aliases=aliases)
    ) as driven:
        table = screen_of(driven).table

        async def shows(line: str, *keys: str) -> None:
            await driven.command(line)
            await driven.until(lambda: [e.key for e in table.shown()] == [*keys], f"{line}: {keys}")

        await driven.sees("1 problem")
        unfiltered = [e.key for e in table.shown()]
        await shows("ns prod", "prod/api-6b9f7", "prod/db-0")
        await shows("ns all", *unfiltered)
        await shows("pods -l role=client", "default/client")
        await driven.sees("/-l role=client", "1 of 52")
        await shows("pods -n default -l 'app in (web)' web", "default/web-0", "default/web-1")
        await shows("svc -n default kube", "svc/default/kubernetes")
        await shows("no worker2", "node/kube-ovn-worker2")
        await shows("ns all", *unfiltered)
        await shows("clients", "default/client")
        await driven.press("escape")
        assert [e.key for e in table.shown()] == unfiltered


async def test_a_pod_of_another_cni_is_traced_when_it_has_a_nic_of_kube_ovn(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        table = screen_of(driven).table
        first, nic = (e for e in table.rows if e.name == "multi")
        other = replace(first, lsp="", why_untraceable="its network comes from another CNI")
        for rows in ([other], [other, nic]):
            assert driven.app.current_mode == "pods"
            table.show(rows)
            await driven.press("t")
        await driven.until(lambda: driven.app.current_mode == "trace")
        await driven.sees("default/multi")


async def test_a_message_of_another_screen_stays_when_the_list_arrives(running: Running) -> None:
    async with running() as driven:
        screen = driven.app.screen
        inventory = screen.inventory
        screen.notices.show("Capture: The capture failed.", "bad")
        screen.show_result(
            PodListing(
                inventory, inventory.endpoints, haystack_of(inventory.endpoints, screen.table.all_columns)
            )
        )
        assert "Capture: The capture failed." in driven.text()
        await driven.press("r")  # has messages of its own, and leaves none
        await driven.until(lambda: screen.inventory is not inventory)
        await driven.settled()
        assert "refreshed" not in driven.text() and "Capture:" not in driven.text()
