"""Which counters and tables of a node are a problem."""

from unittest.mock import Mock

import pytest

from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.facts.overload import read_load
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.nodes import overload
from ko_tui.backend.network.nodes.vlans import EditedVlan
from ko_tui.ovn.effects import Effect
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.nodes import NODE, change_vlan_id, lost_upcalls, set_load
from tests.support.folders import FIXTURES
from tests.unit.network.questions import FROM_POD, problem_types, traced


def coverage(name: str, rate: float) -> str:
    return f"{name}  {rate:.1f}/sec  294.133/sec  7.2017/sec  total: 27611\n"


@pytest.mark.parametrize(
    ("output", "expected"),
    [
        ("90.00 80.00\n" + (FIXTURES / "kernel_state/drops-healthy.txt").read_text(), []),
        ("zone=kernel,limit=2000,count=1800\nzone=7,limit=0,count=90\nzone=userspace,limit=,count=\n", []),
        (lost_upcalls(500, 500), []),
        (lost_upcalls(500, 503), []),
        (coverage("conntrack_full", 0), []),
        (coverage("datapath_drop_lock_error", 90) + coverage("drop_action_of_pipeline", 90), []),
        (coverage("conntrack_full", 90), [overload.Dropping]),
        (coverage("drop_action_too_many_resubmit", 90), [overload.DroppingSome]),
        ("zone=kernel,limit=2000,count=1950\n", [overload.ConntrackFull]),
    ],
)
def test_only_current_faults_count(cluster: ChangedCluster, output: str, expected: list[type]) -> None:
    set_load(output)(cluster)
    assert problem_types(cluster) == expected


def test_a_full_table_of_the_kernel_is_no_loss_for_a_userspace_datapath(cluster: ChangedCluster) -> None:
    set_load("90.00 80.00\ncpu=0 \tdrop=329\nzone=kernel,limit=2000,count=2000\n")(cluster)
    assert traced(cluster, FROM_POD) == (Effect.MAY_STOP, "node.conntrack_full")


def test_a_session_sees_a_burst_between_two_readings() -> None:
    cluster = Mock(cache=TtlCache())

    def new_packets(*totals: int, start: float) -> int:
        cluster.run.return_value = CommandRun(
            (), PodRef("", ""), lost_upcalls(*totals, start=start), exit_code=0
        )
        return read_load(cluster, NODE).counters["upcalls_lost"].new

    assert new_packets(500, 500, start=100) == 0
    assert new_packets(900, 900, start=140) == 400
    assert new_packets(900, 900, start=180) == 0
    assert new_packets(990, 990, start=900) == 0  # too long ago
    assert new_packets(999, 999, start=5) == 0  # the node has restarted


def test_frames_that_a_trunk_has_always_carried_are_not_blamed_on_a_new_id(cluster: ChangedCluster) -> None:
    change_vlan_id(cluster, dropped=1700)
    assert not check_all(Model(cluster.session), EditedVlan).problems
