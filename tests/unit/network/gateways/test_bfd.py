"""What tests/findings/bfd-*.sh show, put into the demo."""

import pytest

from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.bfd import BfdSession
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.gateways import add_bfd_session


@pytest.mark.parametrize(
    ("hop", "status", "sources"),
    [
        ("10.0.2.2", "down", ["10.0.10.1/24"]),
        ("10.0.10.2", "down", [""]),
        ("10.0.2.2", "up", []),  # a next hop that ignores the sender's address
        ("no address", "down", [""]),
    ],
)
def test_a_next_hop_outside_the_first_network(
    cluster: ChangedCluster, hop: str, status: str, sources: list[str]
) -> None:
    add_bfd_session(cluster, status, hop, "10.0.10.1/24 10.0.2.1/24")
    problems = check_all(Model(cluster.session, budget=Budget()), BfdSession).problems
    assert [problem.facts()["source"] for problem in problems] == sources


@pytest.mark.parametrize("release", ["23.03", "26.09"])
@pytest.mark.parametrize(("flows", "keys"), [("working", []), ("stale", ["bfd.stale"])])
def test_a_session_that_is_up_without_packets(
    cluster: ChangedCluster, release: str, flows: str, keys: list[str]
) -> None:
    add_bfd_session(cluster, "up", flows=f"{flows}-{release}")
    assert not check_all(Model(cluster.session, budget=Budget()), BfdSession).problems
    assert [problem.key for problem in check_all(Model(cluster.session), BfdSession).problems] == keys
