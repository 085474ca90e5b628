"""The port of a VM may be on another node than its pod only because of a migration."""

from copy import deepcopy
from typing import Any

import pytest

from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.ports.binding import Misplaced
from ko_tui.backend.network.ports.subject import Nic
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.ports import NODE, OTHER, _bind_elsewhere, _make_vm

MIGRATING = {"nodeName": NODE, "migrationState": {}}


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("status", "other_pod", "is_misplaced"),
    [
        ({"nodeName": NODE}, "Running", True),
        ({"nodeName": OTHER}, "Running", False),
        (MIGRATING, "Running", False),
        (MIGRATING, "", True),
        ({}, "Running", False),
        ({}, "Succeeded", True),
        ({}, "", True),
    ],
)
def test_port_on_another_node(
    cluster: ChangedCluster, status: dict[str, Any], other_pod: str, is_misplaced: bool
) -> None:
    _make_vm(cluster, "web-1", **status)
    _bind_elsewhere(cluster, "web-1.default")
    if other_pod:
        pod: dict[str, Any] = {}
        cluster.edit_object("Pod", "default/web-1", lambda first: pod.update(deepcopy(first)))
        pod["metadata"] |= {"name": "target", "uid": "target"}
        pod["spec"]["nodeName"] = OTHER
        pod["status"]["phase"] = other_pod
        cluster.add_object("Pod", pod)
    model = Model(cluster.session)
    result = check_subjects(model, [nic for nic in Nic.all(model) if nic.name == "default/web-1"])
    assert not result.crashes
    assert (Misplaced.key in [problem.key for problem in result.problems]) is is_misplaced
