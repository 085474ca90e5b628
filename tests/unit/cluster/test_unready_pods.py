"""A container that runs is read, ready or not."""

from typing import Any

import pytest

from ko_tui.backend.access.cluster.pods import ComponentNotFoundError
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.access.source import PodRef
from tests.support.changed_rows import ChangedCluster

NODE = "kube-ovn-worker2"


def set_unready(cluster: ChangedCluster, pod: PodRef, **container: Any) -> None:
    status = {
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [{"name": pod.container, **container}],
    }
    cluster.patch_object("Pod", pod.key, status=status)


@pytest.mark.parametrize("choose", ["ovs", "cni", "node_container"])
def test_only_a_running_container_is_chosen(choose: str) -> None:
    cluster = ChangedCluster(str(demo_path()))
    chosen = getattr(cluster.session, choose)
    pod = chosen(NODE)
    running = {"running": {"startedAt": "2020-01-01T00:00:00Z"}}
    set_unready(cluster, pod, ready=False, state=running)
    assert chosen(NODE) == pod
    crashed = {"ready": False, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    on_lost_node = {"ready": True, "state": running}
    for container in (crashed, on_lost_node):
        set_unready(cluster, pod, **container)
        with pytest.raises(ComponentNotFoundError):
            chosen(NODE)
