"""A problem that lets a connection pass is not blamed for the fault beside it. ``bystanders.py`` runs many states."""

import time
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from ko_tui.util.escaping import utc_time
from tests.support.generated_faults.bystanders import BYSTANDERS, STOPPED_CONTROLLER, judge
from tests.support.generated_faults.databases import northbound
from tests.support.generated_faults.network import ConnectedLab
from tests.support.generated_faults.objects import edited
from tests.support.generated_faults.states import run_json

pytestmark = [pytest.mark.lab, pytest.mark.taped]
SEED = 1


@pytest.fixture(scope="module")
def lab() -> Iterator[ConnectedLab]:
    with ConnectedLab() as running:
        yield running


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("number", range(2 * len(BYSTANDERS)))
def test_the_bystander_is_not_blamed(lab: ConnectedLab, number: int) -> None:
    state, misses = judge(lab, SEED, number)
    assert not misses, state


def test_a_write_by_hand_has_its_own_time_and_no_other_cause(lab: ConnectedLab) -> None:
    write = {"manager": "editor", "operation": "Update", "time": utc_time(time.time() + 3600)}
    with ExitStack() as undo:
        northbound("lrp-set-enabled ovn-cluster-dhcp-net disabled").apply(lab, undo)
        edit = edited("Subnet", "dhcp-net", "", lambda item: item["metadata"].update(managedFields=[write]))
        edit.apply(lab, undo)
        STOPPED_CONTROLLER.apply(lab, undo)
        findings = run_json(lab, "status").document["findings"]
    (facts,) = (finding["facts"] for finding in findings if finding["key"] == "drift.subnet")
    assert "caused_by" not in facts
    assert facts["new_since"] == facts["since"] < write["time"]
