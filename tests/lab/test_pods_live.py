"""The pods screen on an API that changes: pods come and go on the screen, and a lost connection is told and mended."""

import asyncio
import threading

from ko_tui.backend.access.source import PODS
from ko_tui.screens.pods.updates import InventoryChanged
from tests.integration.screens.conftest import own_files
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.pods_screen import ask, pod, pods_screen

__all__ = ["own_files"]


def every_pod_listed(lab: ApiOnlyLab) -> int:
    """Return how often all pods were listed, not those of a component or a phase."""
    return sum(a.verb == "list" and a.path.endswith("/pods") and "Selector" not in a.query for a in lab.audit)


async def test_pods_come_change_and_go_without_asking_again(own_api: ApiOnlyLab) -> None:
    async with pods_screen(own_api) as (driven, source, screen):
        lists = every_pod_listed(own_api)
        await driven.press("j", "j")
        chosen, count = screen.table.current, screen.table.count
        assert chosen is not None
        await ask(source.create, PODS, "default", pod("a-new-one"))
        await driven.sees("a-new-one", "10.16.3.3", f"{count + 1} items")
        assert screen.table.current == chosen
        assert "default/a-new-one" in {end.key for end in screen.session.inventory().endpoints}
        note = {"metadata": {"annotations": {"ovn.kubernetes.io/ip_address": "10.16.9.77"}}}
        await ask(source.patch, PODS, "default", "a-new-one", note)
        await driven.sees("10.16.9.77")
        await ask(source.delete, PODS, "default", "a-new-one")
        await driven.until(lambda: "a-new-one" not in driven.text(), "the pod is off the screen")
        assert screen.table.current == chosen and screen.table.count == count
        assert every_pod_listed(own_api) == lists
        assert driven.heard(InventoryChanged)


async def test_a_filter_holds_for_what_comes(own_api: ApiOnlyLab) -> None:
    async with pods_screen(own_api) as (driven, source, screen):
        await driven.press("slash")
        await driven.type("fresh")
        await driven.press("enter")
        await ask(source.create, PODS, "default", pod("other"))
        await ask(source.create, PODS, "default", pod("fresh-1"))
        await driven.sees("fresh-1")
        assert [e.name for e in screen.table.shown()] == ["fresh-1"]


async def test_history_that_is_gone_is_mended_by_a_list(own_api: ApiOnlyLab) -> None:
    async with pods_screen(own_api) as (driven, source, screen):
        own_api.faults.add("gone_watch", path="/pods", after=0, times=1)
        await ask(source.create, PODS, "default", pod("wake"))
        await ask(source.delete, PODS, "default", "multi")
        await driven.until(
            lambda: {"wake"} <= (names := {e.name for e in screen.table.shown()}) and "multi" not in names,
            "both changes",
        )
        assert screen.updates.live


async def test_a_lost_connection_is_a_banner_and_nothing_goes_blank(own_api: ApiOnlyLab) -> None:
    async with pods_screen(own_api) as (driven, source, screen):
        count = screen.table.count
        fault = own_api.faults.add("http_status", verb="watch", code=503)
        cut = own_api.faults.add("drop_watch", after=0)
        await ask(source.create, PODS, "default", pod("wake"))
        await driven.sees("Connection lost: data is stale")
        assert not screen.updates.live and screen.table.count >= count and "client" in driven.text()
        own_api.faults.remove(fault)
        own_api.faults.remove(cut)
        await driven.until(lambda: screen.updates.live, "the news come again")
        await ask(source.create, PODS, "default", pod("after"))
        await driven.sees("after", "wake")
        assert "stopped" not in driven.text()


async def test_who_may_not_watch_is_told_and_keeps_the_list(own_api: ApiOnlyLab) -> None:
    fault = own_api.faults.add("http_status", verb="watch", path="/nodes", code=403)
    async with pods_screen(own_api) as (driven, source, screen):
        await driven.sees("No live updates for nodes")
        await ask(source.create, PODS, "default", pod("object"))
        await driven.sees("object", "live")
        assert fault.hits and list(screen.updates.unwatched) == ["nodes"]


async def test_asking_again_does_not_end_the_news(own_api: ApiOnlyLab) -> None:
    async with pods_screen(own_api) as (driven, source, screen):
        for fresh in (False, True):
            taken = screen.inventory
            screen.load(fresh=fresh)
            await driven.until(lambda taken=taken: screen.inventory is not taken, "the list came again")
            await ask(source.create, PODS, "default", pod(f"after-{fresh}".lower()))
            await driven.sees(f"after-{fresh}".lower())
        assert screen.updates.live


async def test_leaving_ends_the_watches(own_api: ApiOnlyLab) -> None:
    async with pods_screen(own_api):
        assert watchers()
    await asyncio.to_thread(until, lambda: not watchers(), "no watch goes on")


def watchers() -> list[str]:
    return [thread.name for thread in threading.enumerate() if thread.name.startswith("watch-")]
