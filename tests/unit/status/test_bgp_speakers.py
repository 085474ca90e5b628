"""The sessions of BGP speakers. The outputs are those of gobgp 3.10 with a real peer."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane.workloads import all_components
from ko_tui.backend.source import PodRef, ProgramStartError
from ko_tui.backend.status.bgp_speakers import add_speaker_faults, parse_neighbors
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.object_rules import check_faults
from ko_tui.backend.status.schedule import NodeChoice
from tests.recorded_objects import ObjectSource, cluster_of, stuck_objects

OUTPUTS = Path(__file__).parents[2] / "fixtures" / "bgp"


class Speaker:
    """A cluster with one speaker on the node n1. ``queried`` has the pod of each exec."""

    def __init__(
        self,
        output: str,
        container: str = "kube-ovn-speaker",
        namespace: str = "kube-system",
        ready: bool = True,
    ) -> None:
        pod = {
            "kind": "Pod",
            "metadata": {"name": "speaker-1", "namespace": namespace},
            "spec": {"nodeName": "n1", "containers": [{"name": container}]},
            "status": {"phase": "Running", "containerStatuses": [{"name": container, "ready": ready}]},
        }
        self.output = output
        self.queried: list[PodRef] = []
        self.cluster = cluster_of(ObjectSource([*stuck_objects()["ip-reserved"].after.objects.values(), pod]))
        self.cluster.run = self.run  # type: ignore[method-assign]

    def run(self, pod: PodRef, *_: Any, **__: Any) -> Any:
        self.queried.append(pod)
        if not self.output:
            raise ProgramStartError("gobgp: not found")
        return SimpleNamespace(stdout=(OUTPUTS / f"{self.output}.txt").read_text(), stderr="")

    def findings(self, node: str = "n1") -> list[Finding]:
        health = Health(0.0)
        add_speaker_faults(self.cluster, health, NodeChoice([node]), None)
        return list(check_faults(health))


def test_the_table_of_peers() -> None:
    assert parse_neighbors((OUTPUTS / "lost.txt").read_text().replace("00:00:04", "3d 00:00:04")) == [
        ("10.32.32.1", "65030", "3d 00:00:04", "Idle"),
        ("fd00:32::1", "65030", "never", "Active"),
    ]


@pytest.mark.parametrize(
    ("output", "expected"),
    [
        ("established", []),
        ("lost", [("bgp.session", "", Severity.WARNING)]),
        ("one-of-two", [("bgp.session", "some", Severity.WARNING)]),
        ("refused", [("bgp.unchecked", "", Severity.UNKNOWN)]),
        ("", [("bgp.unchecked", "", Severity.UNKNOWN)]),
    ],
)
def test_sessions(output: str, expected: list[tuple[str, str, Severity]]) -> None:
    speaker = Speaker(output)
    assert [(item.key, item.facts["case"], item.severity) for item in speaker.findings()] == expected
    assert speaker.queried == [PodRef("kube-system", "speaker-1", "kube-ovn-speaker")]


def test_only_speakers_of_kube_ovn_on_the_chosen_nodes_are_queried() -> None:
    elsewhere, foreign = Speaker("lost"), Speaker("lost", namespace="shop")
    assert not elsewhere.findings("n2") and not foreign.findings()
    assert not elsewhere.queried and not foreign.queried


def test_the_stopped_speaker_of_a_nat_gateway() -> None:
    speaker = Speaker("lost", "vpc-nat-gw-speaker", ready=False)
    assert [finding.key for finding in speaker.findings()] == ["bgp.stopped"] and not speaker.queried


@pytest.mark.parametrize("label", ["app", "app.kubernetes.io/name"])
def test_a_speaker_that_is_down_is_a_component_without_pods(label: str) -> None:
    name = "kube-ovn-speaker"
    crashed = {"name": name, "ready": False, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    pod = {
        "kind": "Pod",
        "metadata": {"name": "speaker-1", "namespace": "kube-system", "labels": {label: name}},
        "status": {"phase": "Running", "containerStatuses": [crashed]},
    }
    daemon_set = {
        "kind": "DaemonSet",
        "metadata": {"name": name, "namespace": "kube-system"},
        "status": {"desiredNumberScheduled": 2, "numberAvailable": 1},
    }
    objects = [*stuck_objects()["ip-reserved"].after.objects.values(), pod, daemon_set]
    speaker = all_components(Model(cluster_of(ObjectSource(objects))))[-1]
    assert speaker.name == name and speaker.lacks_pods and speaker.down and speaker.down[0] == "speaker-1"
