"""Routes from other zones that are no problem."""

import pytest

from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.routes import LogicalRouter
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.gateways import learn_route


@pytest.mark.parametrize(
    ("prefix", "origin"),
    [
        ("10.0.0.1/8", "connected"),
        ("10.17.0.0/16", "static"),
        ("10.17.9.1/24", "connected"),
        ("fd99::1/64", "connected"),
    ],
)
def test_route_that_takes_no_local_packets(cluster: ChangedCluster, prefix: str, origin: str) -> None:
    learn_route(cluster, prefix, origin)
    assert not check_subjects(Model(cluster.session), [LogicalRouter("ovn-cluster", "")]).problems
