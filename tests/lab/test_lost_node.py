"""The API server does not get through to one node: what does not need that node goes on."""

import copy
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.lab.command_line import CommandLine
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NAMESPACE

pytestmark = pytest.mark.lab


def ready(status: str) -> Callable[[dict[str, Any]], None]:
    def change(item: dict[str, Any]) -> None:
        item["status"] = copy.deepcopy(item["status"])
        next(c for c in item["status"]["conditions"] if c["type"] == "Ready")["status"] = status

    return change


@pytest.mark.taped
def test_one_sender_that_cannot_be_resolved_does_not_end_the_others(
    running_lab: RunningLab, line: CommandLine
) -> None:
    """The MAC address of an underlay's gateway is asked for on the sender's node."""
    pods = running_lab.server.store.all(running_lab.server.controllers.pods, NAMESPACE)[0]
    node = running_lab.get("Pod", "underlay", "default")["spec"]["nodeName"]
    there = "|".join(p.name for p in pods if p.fields["spec.nodeName"] == node and "central" not in p.name)
    said = "error dialing backend: dial tcp: no route to host"
    with running_lab.faults.active("http_status", path=f"/({there})/exec", code=500, message=said) as fault:
        done = line(running_lab, "why", "default/server", "icmp", "--json")
    found = {one["source"]: one for one in json.loads(done.out)["sources"]}
    assert (
        fault.hits
        and found["default/underlay"]["reached"] is None
        and said in found["default/underlay"]["why"]
    )
    assert found["default/client"]["reached"]
    assert found["default/multi-peer"]["reason"] == "path_unread"  # on the same node


def test_a_snapshot_says_that_a_node_is_not_in_it(
    running_lab: RunningLab, line: CommandLine, tmp_path: Path
) -> None:
    pods = running_lab.server.store.all(running_lab.server.controllers.pods, NAMESPACE)[0]
    pod = next(p for p in pods if p.labels.get("app") == "ovs")

    running_lab.patch("Pod", pod.name, NAMESPACE, ready("False"))
    try:
        done = line(running_lab, "snapshot", "save", str(tmp_path / "part.kosnap"))
    finally:
        running_lab.patch("Pod", pod.name, NAMESPACE, ready("True"))
    assert done.status == 3 and f"Open vSwitch of {pod.fields['spec.nodeName']}" in done.err + done.out
