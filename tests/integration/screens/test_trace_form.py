"""The trace form after a trace that did not need it."""

from __future__ import annotations

import pytest

from tests.integration.screens.conftest import Running, open_demo


async def test_a_new_source_clears_the_settings_of_the_last_packet(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client web-1 tcp 8080 ttl=1")
        await driven.press("2", "t")
        await driven.sees("Preview", "[default/server")
        form = driven.app.screen
        await driven.until(lambda: form.focused_field == "destination")
        assert (form.field("destination").value, form.field("ttl").value) == ("web-1", "")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("line", "error"), [("nobody web-1", "'nobody' not found"), ("client web-1 tpc", "tpc")]
)
async def test_a_trace_that_fails_shows_the_form(running: Running, line: str, error: str) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command(f"trace {line}")
        await driven.sees("Preview", error)
        await driven.until(lambda: driven.app.screen.focused_field == "source")


async def test_a_port_in_the_destination_replaces_that_of_the_last_trace(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client prod/db-0 tcp 5432")
        await driven.press("2", "t")
        await driven.sees("Preview")
        await driven.press(*"8.8.8.8:443", "enter")
        await driven.sees("-> 8.8.8.8:443 tcp", "Path")


async def test_the_preview_names_no_options(running: Running) -> None:
    async with running((160, 48), open_session=open_demo) as driven:
        await driven.command("trace edit client svc/kube-system/kube-dns udp 53")
        assert "--probe" not in await driven.sees("UDP 6081: not tested")


async def test_a_new_source_is_not_also_the_destination(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("default/client default/server")
        await driven.press("2", "t")
        await driven.sees("Preview", "[default/server")
        assert driven.app.screen.field("destination").value == ""
