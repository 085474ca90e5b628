"""The sessions of BGP speakers. The outputs are those of gobgp 3.10 with a real peer."""

import pytest

from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane.workloads import all_components
from ko_tui.backend.network.gateways.bgp import BGP_SPEAKERS, BgpSpeaker, FewerBgpSessions, parse_neighbors
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.gateways import add_speaker
from tests.support.folders import FIXTURES
from tests.support.recorded_objects import ObjectSource, cluster_of, stuck_objects

OUTPUTS = FIXTURES / "bgp"


def test_the_table_of_peers() -> None:
    assert parse_neighbors((OUTPUTS / "lost.txt").read_text().replace("00:00:04", "3d 00:00:04")) == [
        ("10.32.32.1", "65030", "3d 00:00:04", "Idle"),
        ("fd00:32::1", "65030", "never", "Active"),
    ]


@pytest.mark.parametrize(
    ("output", "problems", "is_unknown"),
    [
        ("established", [], False),
        ("one-of-two", [FewerBgpSessions], False),
        ("refused", [], True),
        ("", [], True),
    ],
)
def test_sessions(cluster: ChangedCluster, output: str, problems: list[type], is_unknown: bool) -> None:
    add_speaker(cluster, output)
    result = check_all(Model(cluster.session), BgpSpeaker)
    assert list(map(type, result.problems)) == problems
    assert any(error.source == BGP_SPEAKERS for error in result.errors) is is_unknown


@pytest.mark.parametrize(("namespace", "budget"), [("kube-system", Budget()), ("shop", None)])
def test_only_speakers_of_kube_ovn_on_the_chosen_nodes_are_queried(
    cluster: ChangedCluster, namespace: str, budget: Budget | None
) -> None:
    add_speaker(cluster, namespace=namespace)
    assert not check_all(Model(cluster.session, budget=budget), BgpSpeaker).problems


@pytest.mark.sample(cases=1)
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
