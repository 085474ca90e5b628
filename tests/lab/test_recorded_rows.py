"""The default lab is a dual-stack cluster of Kube-OVN 1.16, whose rows ``status`` compares."""

import pytest

from tests.lab.sessions import opened_session
from tests.support.differences import all_differences, check_all_rows
from tests.support.lab.kube_ovn.model_rows import model_manifests
from tests.support.lab.recorded import RECORDING
from tests.support.lab.running import RunningLab
from tests.support.recordings import read_records

pytestmark = [pytest.mark.lab, pytest.mark.taped]


def test_the_objects_are_those_of_the_recording() -> None:
    (recording,) = read_records(RECORDING)
    assert model_manifests() == recording["manifests"], "Run python -m tests.support.lab.kube_ovn.model_rows"


def test_all_rows_match_their_objects(running_lab: RunningLab) -> None:
    with opened_session(running_lab) as cluster:
        result = check_all_rows(cluster)
    assert all_differences(result) == [] and not result.unread and not result.crashes
