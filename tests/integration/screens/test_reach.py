"""Who reaches it: from a line of Pods to every source, and on to the trace of one."""

from __future__ import annotations

import pytest

from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.pods.sources import ReachScreen
from ko_tui.screens.trace.result import TraceScreen
from tests.integration.screens.conftest import Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model


@drives("pods.who", "reach.filter")
async def test_from_a_service_to_the_one_that_does_not_reach_it(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        table = driven.app.screen.table
        table.move_to([end.key for end in table.shown()].index("svc/default/web"))
        await driven.press("W")
        await driven.until(lambda: isinstance(driven.app.screen, ReachScreen))
        await driven.sees("11 of 18 allowed", "No load balancer", "reachability of svc/default/w")
        assert [m for m in driven.heard(TaskResult) if m.topic == "reach"]
        await driven.press("slash")
        await driven.type("dhcp")
        await driven.press("enter")
        await driven.sees("partly", "Fails for 10.16.0.12:8080")
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        await driven.sees("Fails: Reply lost")


@pytest.mark.slow
@drives("pods.who", "reach.object")
async def test_the_port_of_a_pod_is_what_its_policy_allows(running: Running) -> None:
    async with running((120, 40), open_session=open_model) as driven:
        table = driven.app.screen.table
        table.move_to([end.key for end in table.shown()].index("prod/api-6b9f7"))
        await driven.press("W")
        await driven.sees("2 of 20 allowed", "NetworkPolicy prod/np1: Ingress rule 1")
        await driven.sees("15 sources")
        await driven.press("enter")
        await driven.until(lambda: len(driven.app.screen.table.shown()) == 15, "each source of this reason")
        await driven.press("o")
        await driven.sees("kind: NetworkPolicy", "name: np1")
        await driven.press("escape", "escape", "escape")
        await driven.command("reach prod/api-6b9f7 tcp")
        await driven.sees("needs a destination port")
        await driven.type(":reach svc/default/web tcp ")
        await driven.sees("tcp 80 ")
        assert "http-alt" not in driven.text()  # which the Service does not have


@pytest.mark.slow
@drives("pods.reaches")
async def test_the_services_that_a_pod_reaches(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.type("2/default/client")
        await driven.press("enter")
        await driven.choose("Services it can connect")
        await driven.sees("web:80", "Allowed", "The load balancer has no")


@pytest.mark.slow
async def test_without_a_port_all_open_ports_are_listed(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.command("reach prod/api")
        await driven.sees("role=client in default", "its node")
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))
        await driven.command("reach --from default/client")
        await driven.sees("OVN allows from default/client")
        await driven.command("reach web.default")
        await driven.until(lambda: isinstance(driven.app.screen, ReachScreen))
