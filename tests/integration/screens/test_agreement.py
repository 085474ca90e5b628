"""A screen gives the answer of its command, with the same doubts and notes."""

from typing import Any
from unittest.mock import Mock

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import NETWORK_POLICIES, ForbiddenError, Resource, UnknownNameError
from ko_tui.backend.commands.status import connection_cache, overview
from ko_tui.backend.commands.workloads import DNS_NOT_CHECKED
from ko_tui.config import Settings
from ko_tui.texts.i18n import tr
from tests.integration.screens.conftest import ALL_POD_STATES, Driven, Running, open_demo
from tests.support.saved import DOUBT, open_model, put_in_doubt, uncached

REFUSAL = "The list is forbidden."


def refusing(resource: Resource, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    """Return the saved cluster, in which one kind may not be listed."""
    cluster = open_model()
    read = uncached(cluster).list

    def refuse(kind: Resource, **options: Any) -> Any:
        if kind == resource:
            raise ForbiddenError(REFUSAL)
        return read(kind, **options)

    monkeypatch.setattr(uncached(cluster), "list", refuse)
    return cluster


async def result_of(driven: Driven, line: str) -> str:
    """Return the screen that a line opens, once it has its result."""
    before = driven.app.screen
    driven.app.call_later(before.run_line, line)
    await driven.until(lambda: driven.app.screen is not before and driven.app.screen.taken_at, line)
    await driven.settled()
    return driven.text()


async def test_a_stale_database_shows_on_each_screen(running: Running) -> None:
    cluster = open_model()
    async with running(
        open_session=lambda: cluster, settings=Settings(start="console"), settle=False
    ) as driven:
        put_in_doubt(cluster)
        for line in ("changes", "drops"):
            assert "▷" not in await result_of(driven, line), line
            assert DOUBT in driven.app.screen.caveats[0], line
        for line in ("whois 10.16.0.11",):
            await result_of(driven, line)
            await driven.sees(DOUBT)
            await result_of(driven, f"{line} --json")
            assert '"ok": null' in driven.app.screen.save_text(), line
        await driven.traced("default/client default/server tcp 80")
        assert "▷" not in driven.text().splitlines()[2]
        await driven.command("diagnose IPPorts tcp-127.0.0.1-80")
        await driven.sees(DOUBT)


async def test_refused_policies_are_not_reported_as_absent(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = refusing(NETWORK_POLICIES, monkeypatch)
    async with running(
        open_session=lambda: cluster, settings=Settings(start="console"), settle=False
    ) as driven:
        assert "has none" not in await result_of(driven, "netpol")
        await driven.sees(REFUSAL)


async def test_screens_have_the_notes_and_errors_of_their_commands(running: Running) -> None:
    async with running(open_session=open_demo, settings=Settings(start="console"), settle=False) as driven:
        await result_of(driven, "why sts/web:80")
        await driven.sees("using default/web-0")
        await driven.command("changes svc/default/wbe")
        await driven.until(lambda: isinstance(driven.app.screen.error_banner.error, UnknownNameError))


async def test_the_trace_screen_has_the_dns_lookup(running: Running) -> None:
    async with running(open_session=open_demo, settings=Settings(start="console"), settle=False) as driven:
        await result_of(driven, "trace from default/web-0")
        driven.app.screen.field("destination").value = "http://10-16-0-13.default.pod.cluster.local:8080"
        await driven.sees("cannot reach DNS")
        screen = await driven.traced("node/kube-ovn-worker http://10-16-0-13.default.pod.cluster.local:8080")
        await driven.until(lambda: tr(DNS_NOT_CHECKED) in screen.caveats)


async def test_status_and_pods_share_one_check_and_one_set_of_traces(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    spies = []
    for module, name in ((overview, "collect_health"), (connection_cache, "trace_connections")):
        spies.append(Mock(wraps=getattr(module, name)))
        monkeypatch.setattr(module, name, spies[-1])
    start = running(open_session=open_demo, settings=Settings(), timing=ALL_POD_STATES, settle=False)
    async with start as driven:
        status = driven.app.screen
        await driven.until(lambda: status.tasks or status.overview, "Status to begin")
        await driven.press("2")
        await driven.opened("pods")
        await driven.until(lambda: "connections" in driven.app.screen.state_reader.parts_read, "all cells")
        await driven.until(lambda: status.overview and not status.overview.is_checking, "Status to end")
    assert [spy.call_count for spy in spies] == [1, 1]
