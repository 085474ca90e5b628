"""An ovs-vswitchd that runs and answers nobody: told as that, not as the signal that ended the tool."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.tool_errors import ToolFailedError, require_success
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status.collect import collect_health
from tests.support.lab.running import RunningLab

NODE = "kube-ovn-worker"


@pytest.fixture
def session(running_lab: RunningLab) -> Iterator[Cluster]:
    """A session on the lab while the switch of a node is frozen."""
    pid = running_lab.cluster.node_place(NODE).daemon("ovs-vswitchd")
    opened = open_session(SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin"))
    running_lab.cluster.freeze(pid)
    try:
        yield opened
    finally:
        running_lab.cluster.thaw(pid)
        opened.close()
        running_lab.wait_for_raft()


def test_it_is_told_as_one_that_is_stuck(session: Cluster) -> None:
    run = session.run(session.ovs(NODE), ("ovs-ofctl", "--timeout=1", "dump-flows", "br-int"), timeout=30)
    with pytest.raises(ToolFailedError) as caught:
        require_success(run)
    assert caught.value.title == "No response in time"
    assert caught.value.what.startswith("ovs-vswitchd did not respond to ovs-ofctl in kube-system/ovs-ovn-")
    assert "stuck" in caught.value.what and run.kubectl() in caught.value.next_step
    silent = [f for f in collect_health(session).findings if f.key == "chassis.silent"]
    assert [f.title for f in silent] == [f"ovs-vswitchd on {NODE} does not respond"]
    assert "stuck" in silent[0].evidence and "New ones may fail" in silent[0].effect
