"""States that have the symptom of one cause, and another cause. Those that need ovn-northd are in the lab tests."""

from typing import Any

import pytest

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.subnet_gateways import (
    ActiveGatewayDown,
    SubnetGateway,
    UnknownGatewayNode,
)
from ko_tui.backend.network.invalid_matches import InvalidMatch
from ko_tui.backend.network.services.selected_pods import (
    NoPodOfFamily,
    NoReadyAddress,
    why_empty,
)
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.language.validity import is_invalid_match
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import patched
from tests.support.saved import DIGIT_FILE, PEERING_FILE


def test_policy_that_overrides_a_peering_is_named_in_both_directions() -> None:
    session = ChangedCluster(PEERING_FILE).session
    request = TraceQuery(("default/client", "tenant-b/b1", "icmp")).run(session).trace.diagnosis.deciding
    assert (request.key, request.facts["priority"]) == ("diverted", 29000)
    assert request.facts["match"] == "ip4.dst == 10.60.0.0/24"
    reply = TraceQuery(("tenant-b/b1", "default/client", "icmp")).run(session).trace.diagnosis.deciding
    assert reply.facts["reason"] == request.title


def test_subnet_name_with_a_digit_is_one_problem_in_all_commands() -> None:
    session = ChangedCluster(DIGIT_FILE).session
    for query in (TraceQuery(("shop/saver", "198.51.100.7", "icmp")), Why("shop/saver"), Status()):
        findings = query.run(session).findings
        assert [item.facts["name"] for item in findings if item.key == InvalidMatch.key] == ["10-7-backup"]
        assert "missing_address_set" not in {item.key for item in findings}


@pytest.mark.parametrize(
    ("match", "is_invalid"),
    [
        ("ip4.src == $a.7", False),
        ("ip4.src == $7.a", True),
        ("ip4.dst == ^vip", False),
        ("tcp && ip4 || udp", True),
    ],
)
def test_validity_of_a_match(match: str, is_invalid: bool) -> None:
    assert is_invalid_match(match) is is_invalid


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"clusterIP": "fd00::a", "clusterIPs": ["fd00::a"]}, NoPodOfFamily),
        ({"selector": None}, NoReadyAddress),
    ],
)
def test_empty_service_whose_pods_are_ready(spec: dict[str, Any], expected: type) -> None:
    cluster = ChangedCluster(PEERING_FILE)
    cluster.patch_object("Service", "kube-system/kube-dns", spec=spec)
    model = Model(cluster.session)
    assert type(why_empty(model, model.object(Service, "kube-system/kube-dns"))) is expected


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"gatewayNode": "gone"}, [UnknownGatewayNode]),
        ({"gatewayNode": "gone,kube-ovn-worker"}, [ActiveGatewayDown]),
        ({"gatewayNode": "gone,kube-ovn-worker", "enableEcmp": True}, []),
    ],
)
def test_subnet_whose_active_gateway_is_gone(spec: dict[str, Any], expected: list[type]) -> None:
    cluster = ChangedCluster(PEERING_FILE)
    patched(
        "Subnet",
        "ovn-default",
        spec={"gatewayType": "centralized", **spec},
        status={"activateGateway": "gone"},
    )(cluster)
    result = check_subjects(Model(cluster.session), [SubnetGateway.named(Subnet, "ovn-default")])
    assert list(map(type, result.problems)) == expected


def test_address_of_a_rule_inside_the_subnet_needs_a_vip() -> None:
    session = ChangedCluster(DIGIT_FILE).session
    with pytest.raises(NoDestinationMacError) as error:
        prepare_trace(session, parse_line("tenant-b/b1 10.60.0.201 tcp 80"))
    assert "outside of the subnet" in error.value.next_step
