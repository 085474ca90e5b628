"""An ovn-central pod that responds later than the others is slow, not a fault."""

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.render.status.health import health_lines
from tests.integration.source_lab import opened
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab


def test_a_slow_leader(running_lab: RunningLab) -> None:
    with opened(running_lab) as source:
        session = Cluster(source)
        pod = session.leader("sb").pod.name
        session.forget_leader("sb")
        with running_lab.faults.active("latency", path=f"/{pod}/exec", seconds=2.5):
            health = collect_health(session, StatusScope(queried="none"))
        leader = session.leader("sb")
        session.close()
    assert leader.certain
    assert health.findings == []
    assert health.exit_code == 0
    assert pod in {member.pod for member in health.plane.members["sb"] if member.slow}
    assert any("slow" in text for line in health_lines(health, 80) for text, _ in line)
