"""``ko-tui why``: pods whose network stops at one step each, as in Kube-OVN's issues, and the step that is named."""

import json
from collections.abc import Callable, Iterator

import pytest

from tests.lab.command_line import CommandLine
from tests.support.broken_pods import (
    STATES,
    BrokenPod,
    lost_node,
    missing_volume,
    no_route,
)
from tests.support.lab.pingers import UNKNOWN_WITHOUT_PINGERS
from tests.support.lab.running import RunningLab

pytestmark = [pytest.mark.lab, pytest.mark.taped]


@pytest.fixture
def pod(running_lab: RunningLab) -> Iterator[BrokenPod]:
    made = BrokenPod(running_lab, "waiting")
    made.start()
    yield made
    made.stop()


@pytest.mark.sample(cases=6)
@pytest.mark.parametrize("undo", STATES, ids=lambda undo: undo.__name__)
def test_the_first_missing_step_is_named(
    pod: BrokenPod, line: CommandLine, undo: Callable[[BrokenPod], None]
) -> None:
    key, title = STATES[undo]
    done = line(pod.lab, "why", pod.key, "--json")
    findings = json.loads(done.out)["findings"]
    assert {item["key"] for item in findings if item["severity"] != "info"} == UNKNOWN_WITHOUT_PINGERS
    undo(pod)
    done = line(pod.lab, "why", pod.key, "--json")
    steps = json.loads(done.out)["checks"]
    failed = [step for step in steps if step["severity"] != "ok" and step["key"] != "pod.step"]
    assert done.status == 1 and failed[0]["next_step"]
    components = {"stopped_controller": "kube-ovn-controller", "stopped_cni": "kube-ovn-cni"}
    if component := components.get(undo.__name__):
        assert failed.pop(0)["title"] == f"{component} is not ready"
    if undo.__name__ == "stopped_switch":
        assert failed.pop(0)["key"] == "chassis.silent"
    assert failed[0]["key"] == key and title in failed[0]["title"]
    if pod.logged:
        assert any(
            pod.logged.split("] ", 1)[1] in line
            for each in json.loads(done.out)["view"]["messages"]
            for line in each["lines"]
        )


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("undo", "state"),
    [(missing_volume, "pod.not_started"), (lost_node, "node.not_ready"), (no_route, "pod.written")],
)
def test_pods_shows_the_cause_that_why_has(
    pod: BrokenPod,
    line: CommandLine,
    undo: Callable[[BrokenPod], None],
    state: str,
) -> None:
    undo(pod)
    (row,) = json.loads(line(pod.lab, "pods", f"~^{pod.key}$", "--json").out)["pods"]
    assert row["check"] == state


def test_a_policy_is_shown_as_in_pods(running_lab: RunningLab, line: CommandLine) -> None:
    why = json.loads(line(running_lab, "why", "prod/api-6b9f7", "--json").out)
    pods = json.loads(line(running_lab, "pods", "~^prod/api-6b9f7$", "--json").out)
    findings = [finding for finding in why["findings"] if finding["key"] not in UNKNOWN_WITHOUT_PINGERS]
    # The nodes of this lab have no default route.
    assert [finding["key"] for finding in findings] == ["connection.blocked", "connection.outside"]
    assert findings[0]["facts"] == pods["findings"][0]["facts"]
