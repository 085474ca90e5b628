"""The state of each endpoint's network: what decides it, and in which words."""

from __future__ import annotations

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.history.past_state import cluster_at
from ko_tui.backend.commands.inventory.network_facts import NetworkFacts
from ko_tui.backend.commands.inventory.port_states import port_states, read_states, with_age
from ko_tui.backend.commands.status.connection_cache import check_connections
from ko_tui.backend.commands.status.model import ChassisHealth, Health
from ko_tui.backend.model.state.port_bindings import port_bindings
from ko_tui.render.endpoint import state_piece
from tests.support.model_session import model

__all__ = ["model"]


def all_traced(model: Cluster, health: Health) -> NetworkFacts:
    """Return the facts after the connections of every endpoint were traced without a finding."""
    traced = {endpoint.key: endpoint.uid for endpoint in model.inventory().endpoints}
    return NetworkFacts(port_bindings(model), health, traced=traced, tracing_done=True, traced_on=[model])


def test_what_cannot_be_read_is_unknown(model: Cluster) -> None:
    ends = model.inventory().endpoints
    assert "default/client" not in port_states(ends, NetworkFacts())
    unread = NetworkFacts(port_bindings(model), Health(0.0, unread={"ports": "timeout"}), complete=True)
    for known in (NetworkFacts(complete=True), unread):
        assert port_states(ends, known)["default/client"].title == "could not be read"


def test_no_tick_until_the_connections_are_judged(model: Cluster) -> None:
    state = port_states(model.inventory().endpoints, NetworkFacts(port_bindings(model), Health(0.0)))[
        "default/client"
    ]
    assert state_piece(state, brief=False) == ("… checking connections", "dim")


def test_an_old_state_has_its_age_in_place_of_the_tick(model: Cluster) -> None:
    states = with_age(read_states(model, only={"default/client", "vpc2/tenant-b"}), "3 min ago")
    assert state_piece(states["default/client"]) == ("· OK 3 min ago", "dim")
    assert states["vpc2/tenant-b"].key == "port.unbound"


def test_a_node_that_a_snapshot_lacks_is_not_recorded(model: Cluster) -> None:
    lacking = ChassisHealth("kube-ovn-worker", True, problem="not in the file", unreached="save it again")
    known = NetworkFacts(port_bindings(model), Health(0.0, chassis=[lacking]), is_saved=True)
    assert port_states(model.inventory().endpoints, known)["default/client"].key == "network.unrecorded"


def test_of_an_earlier_time_only_the_databases_are_judged(model: Cluster) -> None:
    earlier = cluster_at(model, "12h")
    states = read_states(earlier)
    assert states["default/client"].key == "network.unrecorded"
    assert states["default/pending"].key == "network.port.absent"
    assert states["vpc2/tenant-b"].key == "port.unbound"
    assert check_connections(earlier, None).check("dns").cut_off == ["default/web-0"]


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("key", ["prod/api-6b9f7", "default/web-0", "vpc2/tenant-b", "default/client"])
def test_one_endpoint_has_the_state_that_it_has_among_all(model: Cluster, key: str) -> None:
    assert read_states(model, only={key})[key] == read_states(model)[key]
