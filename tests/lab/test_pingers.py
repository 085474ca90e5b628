"""How soon a repeated status names a broken node, and what it makes of lost pings."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from ko_tui.backend.commands.status import schedule
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.finding import Finding
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.lab.pingers import Pingers
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER
from tests.support.moved_clock import MovedClock
from tests.support.tapes.handles import on_tape

pytestmark = [pytest.mark.lab, pytest.mark.taped]
Refresh = Callable[[], dict[str, Finding]]
PING = ("default/server", "default/web-1", "icmp")
SET = "ovs-vsctl set Open_vSwitch . external_ids:"
PAUSE = "ovn-appctl -t ovn-controller debug/pause", "ovn-appctl -t ovn-controller debug/resume"


@pytest.fixture(scope="module")
def pingers(changed_lab: RunningLab) -> Pingers:
    return on_tape(Pingers)(changed_lab)


@pytest.fixture
def refresh(changed_lab: RunningLab, pingers: Pingers, monkeypatch: pytest.MonkeyPatch) -> Iterator[Refresh]:
    """Return the findings about the worker at the next refresh of a screen. No node gets its regular turn."""
    until(lambda: not pingers.run_round(), "all pings to pass")
    monkeypatch.setattr(schedule._Turns, "take", lambda *_: [])
    clock = MovedClock(monkeypatch)
    with opened_session(changed_lab, log_seconds=0) as session:

        def findings() -> dict[str, Finding]:
            clock.advance(10)
            health = collect_health(session, StatusScope(is_watched=True))
            return {finding.key: finding for finding in health.findings if finding.object == WORKER}

        assert not findings()
        yield findings


@contextmanager
def fault(lab: RunningLab, command: str, undo: str, place: str = WORKER) -> Iterator[None]:
    lab.cluster.shell(place, command).check_returncode()
    try:
        yield
    finally:
        lab.cluster.shell(place, undo).check_returncode()


def test_event_makes_its_node_due(changed_lab: RunningLab, refresh: Refresh) -> None:
    event = {
        "metadata": {"name": "oom", "namespace": "default"},
        "involvedObject": {"kind": "Node", "name": WORKER},
        "type": "Warning",
        "reason": "SystemOOM",
    }
    with fault(changed_lab, *PAUSE):
        assert not refresh()
        changed_lab.server.store.create(changed_lab.server.catalogue.of("Event"), event)
        assert "chassis.paused" in refresh()
    assert not refresh()


def test_lost_pings_are_traced_to_their_cause(
    changed_lab: RunningLab, pingers: Pingers, refresh: Refresh, line: CommandLine
) -> None:
    flow = "br-int priority=500,icmp"
    with fault(
        changed_lab, f"ovs-ofctl add-flow {flow},actions=drop", f"ovs-ofctl --strict del-flows {flow}"
    ):
        pingers.run_round()
        cause = refresh()["pinger.isolated"].facts["traced"]
        trace = line(changed_lab, "trace", *PING, "--json")
    assert trace.status == 1
    assert cause in [finding["key"] for finding in json.loads(trace.out)["findings"]]


def test_loss_between_the_nodes_is_not_delivered(
    changed_lab: RunningLab, pingers: Pingers, refresh: Refresh, line: CommandLine
) -> None:
    isolate = "for port in $(bridge link | awk -F'[ :@]+' '{print $2}'); do bridge link set dev $port isolated %s; done"
    with fault(changed_lab, isolate % "on", isolate % "off", "wire"):
        assert pingers.run_round()

    def findings() -> set[str]:
        trace = line(changed_lab, "trace", *PING, "--json")
        assert trace.status == 3
        return {finding["key"] for finding in json.loads(trace.out)["findings"]}

    changed_lab.wait_for_raft()  # the fault has also cut off the databases
    assert findings() >= {"pinger.isolated", "between_nodes"}
    until(lambda: not pingers.run_round(), "all pings to pass")
    assert line(changed_lab, "trace", *PING).status == 0


def test_changed_row_makes_its_node_due(changed_lab: RunningLab, pingers: Pingers, refresh: Refresh) -> None:
    with fault(changed_lab, f"{SET}ovn-encap-ip=172.18.0.99", f"{SET}ovn-encap-ip=172.18.0.3"):
        until(lambda: "172.18.0.99" in changed_lab.cluster.sbctl("list", "Encap"), "the new row")
        assert "chassis.address" in refresh()
        pingers.run_round()
        assert refresh()["pinger.isolated"].facts["caused_by"] == "chassis.address"
