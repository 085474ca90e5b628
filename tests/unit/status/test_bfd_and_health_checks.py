"""What tests/findings/health-check-from-gateway-address.sh shows, put into the saved real cluster."""

from collections.abc import Iterator
from typing import Any
from uuid import uuid4

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.services.health_check_sources import GatewayInHealthCheck
from ko_tui.backend.network.services.health_checks import HealthChecks
from tests.support.changed_rows import REAL_FILE
from tests.support.saved import uncached


@pytest.fixture
def session() -> Iterator[Cluster]:
    opened = open_session(SessionOptions(snapshot=REAL_FILE))
    yield opened
    opened.close()


def insert(session: Cluster, table: str, **columns: Any) -> None:
    source = uncached(session)
    source._databases["sb"] = source.database("sb").changed([(table, str(uuid4()), columns)])
    session.cache.forget()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("address", "has_router_mac", "count"),
    [("10.16.0.1", False, 1), ("10.16.0.1", True, 0), ("10.16.0.250", False, 0), ("100.64.0.1", False, 0)],
)
def test_a_health_check_from_the_gateway(
    session: Cluster, address: str, has_router_mac: bool, count: int
) -> None:
    ports = port_bindings(session).ports
    gateway = ports["ovn-cluster-ovn-default"]
    switch = ports[gateway.peer].datapath
    backend = next(port for port in ports.values() if port.datapath == switch and port.bound)
    mac = gateway.mac if has_router_mac else "56:45:71:b3:b8:bf"
    for port in (80, 443):
        insert(session, "Service_Monitor", logical_port=backend.name, port=port, src_ip=address, src_mac=mac)
    result = check_subjects(Model(session), [HealthChecks.named(Subnet, "ovn-default")])
    assert sum(isinstance(problem, GatewayInHealthCheck) for problem in result.problems) == count
