"""One short journey to each screen of the demo, by keys at 80x24, and its picture.

Queries finish before the call that starts them returns, so no thread decides what is shown.
"""

from collections.abc import Callable
from typing import NamedTuple

import pytest
import time_machine
from syrupy.assertion import SnapshotAssertion

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from ko_tui.widgets.commands import SCREEN_MODES
from tests.integration.screens.conftest import TIMING, Driven, Running, open_demo, own_files, running
from tests.integration.screens.pictures import Pictures
from tests.unit.outputs.recording import NOW

__all__ = ["own_files", "running"]


class Journey(NamedTuple):
    """``steps``: keys, or lines that begin with a colon. ``screen``: the class of the screen that they lead to."""

    steps: tuple[str, ...]
    screen: str


DROPPED = ":trace default/server prod/api-6b9f7 tcp 80"
JOURNEYS = {
    "status": Journey(("1", "down"), "StatusScreen"),
    "status-tables": Journey(("1", ":status -o wide"), "OutputScreen"),
    "stage-menu": Journey((DROPPED, "enter"), "TraceScreen"),
    "step": Journey((DROPPED, "d", "tab"), "TraceScreen"),
    "pods": Journey(("2", "down"), "PodsScreen"),
    "trace": Journey(("3",), "BuilderScreen"),
    "trace-dropped": Journey((DROPPED,), "TraceScreen"),
    "flows": Journey(("4", "down"), "PipelineScreen"),
    "pipeline-tables": Journey((":lflow ovn-default",), "FlowsScreen"),
    "why-port": Journey((":why prod/api-6b9f7 tcp 80",), "ObjectScreen"),
    "changes": Journey(("1", ":changes", "down"), "ChangesScreen"),
    "drops": Journey(("1", ":drops", "down"), "DropsScreen"),
    "openflow": Journey((":openflow",), "OpenFlowScreen"),
    "node-flows": Journey((":openflow kube-ovn-worker",), "NodeFlowsScreen"),
    "console": Journey((":nbctl show",), "ConsoleScreen"),
    "tcpdump": Journey((":capture",), "TcpdumpScreen"),
    "netpol": Journey((":netpol",), "PoliciesScreen"),
    "sg": Journey((":sg",), "GroupsScreen"),
    "help": Journey(("question_mark",), "PipelineScreen"),
}
SECOND_VISITS = {
    "node-pods": Journey((":nodes worker2", "enter"), "PodsScreen"),
    "pod-groups": Journey((":group node",), "PodsScreen"),
    "trace-result": Journey((":trace default/client svc/kube-system/kube-dns udp 53",), "TraceScreen"),
    "verdict-menu": Journey((DROPPED, "g", "enter"), "TraceScreen"),
    "why-not": Journey((DROPPED, "w"), "TraceScreen"),
    "fork": Journey((DROPPED, "w", "enter"), "TraceScreen"),
    "pipeline-flows": Journey((":lflow ovn-default ls_in_lb",), "FlowsScreen"),
}


def run_now(work: Callable[[], None], _name: str) -> None:
    work()


async def take_step(driven: Driven, step: str) -> None:
    """Press a key or give a line, and wait until the screen that follows has loaded."""
    if step.startswith(":"):
        await driven.command(step[1:])
    else:
        await driven.press(step)
    await driven.until(lambda: getattr(driven.app.screen, "load_started", True), f"the screen after {step}")
    await driven.settled()


async def travel(running: Running, snapshot: SnapshotAssertion, name: str, journey: Journey) -> None:
    """Take the steps of a journey, and compare the picture at its end."""
    timing = TIMING._replace(start_task=run_now)
    start = "pods" if name.startswith("pod") else "flows"  # Pods checks the whole cluster
    with time_machine.travel(NOW):
        async with running(open_session=open_demo, timing=timing, settings=Settings(start=start)) as driven:
            for step in journey.steps:
                await take_step(driven, step)
            await driven.until(lambda: type(driven.app.screen).__name__ == journey.screen, journey.screen)
            pictures = Pictures(driven, snapshot)
            await pictures.take(name)
    assert not pictures.differ, "Look at the picture; if it is right, run make record."


@pytest.mark.parametrize("name", JOURNEYS)
async def test_journey(running: Running, snapshot: SnapshotAssertion, name: str) -> None:
    await travel(running, snapshot, name, JOURNEYS[name])


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", SECOND_VISITS)
async def test_second_visit(running: Running, snapshot: SnapshotAssertion, name: str) -> None:
    await travel(running, snapshot, name, SECOND_VISITS[name])


def test_every_place_has_a_journey() -> None:
    assert {place.mode for place in SCREEN_MODES} <= JOURNEYS.keys()


async def test_pods_opens_on_the_namespace_of_n(running: Running) -> None:
    session = open_session(SessionOptions(demo=True, namespace="prod"))
    async with running(open_session=lambda: session, timing=TIMING._replace(start_task=run_now)) as driven:
        assert {end.namespace for end in driven.app.screen.table.shown()} == {"prod"}


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "steps",
    [
        (":flows /no-such-word",),
        (":flows /no-such-word", "2", "4"),
        (":flows ovn-default /no-such-word",),
        (":flows /10.96.0.10", "2", "4"),
    ],
)
async def test_escape_clears_the_filter_before_it_leaves(running: Running, steps: tuple[str, ...]) -> None:
    async with running(open_session=open_demo, timing=TIMING._replace(start_task=run_now)) as driven:
        for step in steps:
            await take_step(driven, step)
        screen = driven.app.screen
        assert screen.filter_text()
        await take_step(driven, "escape")
        assert driven.app.screen is screen
        assert not screen.filter_text()
