"""What findings/bfd-*.sh and findings/health-check-from-gateway-address.sh show, put into the saved real cluster."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any
from uuid import uuid4

import pytest

from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.kinds.subnets import Subnet
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectAudit
from ko_tui.backend.network.services.health_check_sources import GatewayInHealthCheck
from ko_tui.backend.session import Session, open_session
from ko_tui.backend.source import ExecResult
from ko_tui.backend.status.bfd import bfd_faults, stale_sessions
from ko_tui.backend.status.schedule import NodeChoice
from tests.changed_rows import REAL_FILE
from tests.saved import uncached
from tests.startup_records import RECORDS


@pytest.fixture
def session() -> Iterator[Session]:
    opened = open_session(SessionOptions(snapshot=REAL_FILE))
    yield opened
    opened.close()


def insert(session: Session, table: str, **columns: Any) -> None:
    source = uncached(session)
    source._databases["sb"] = source.database("sb").changed([(table, str(uuid4()), columns)])
    session.cache.forget()


def add_session(session: Session, networks: str, hop: str, status: str) -> str:
    """Add a gateway router's port with a BFD session, and return its node."""
    chassis, node = min(node_names(session).items())
    mac = f"02:00:00:00:00:01 {networks}"
    insert(
        session, "Port_Binding", logical_port="gw-net", type="l3gateway", mac=mac, chassis=["uuid", chassis]
    )
    insert(session, "BFD", logical_port="gw-net", dst_ip=hop, status=status, min_rx=1000, detect_mult=5)
    return node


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
    session: Session, hop: str, status: str, sources: list[str]
) -> None:
    add_session(session, "10.0.10.1/24 10.0.2.1/24", hop, status)
    assert [
        fault.facts["source"] for fault in bfd_faults(session) if fault.facts["port"] == "gw-net"
    ] == sources


@pytest.mark.parametrize("release", ["23.03", "26.09"])
@pytest.mark.parametrize(("flows", "keys"), [("working", []), ("stale", ["bfd.stale"])])
def test_a_session_that_is_up_without_packets(
    session: Session, release: str, flows: str, keys: list[str]
) -> None:
    node = add_session(session, "10.0.2.1/24", "10.0.2.2", "up")
    commands = []

    def run(_: object, argv: tuple[str, ...], **__: Any) -> ExecResult:
        commands.append(argv)
        return ExecResult(RECORDS[f"bfd-{flows}-{release}"].encode(), b"", 0, 0.0)

    uncached(session).exec = run
    assert not list(stale_sessions(session, NodeChoice(["another"])))
    assert [fault.key for fault in stale_sessions(session, NodeChoice([node]))] == keys
    assert len(commands) == 1


@pytest.mark.parametrize(
    ("address", "has_router_mac", "count"),
    [("10.16.0.1", False, 1), ("10.16.0.1", True, 0), ("10.16.0.250", False, 0), ("100.64.0.1", False, 0)],
)
def test_a_health_check_from_the_gateway(
    session: Session, address: str, has_router_mac: bool, count: int
) -> None:
    ports = port_bindings(session).ports
    gateway = ports["ovn-cluster-ovn-default"]
    switch = ports[gateway.peer].datapath
    backend = next(port for port in ports.values() if port.datapath == switch and port.bound)
    mac = gateway.mac if has_router_mac else "56:45:71:b3:b8:bf"
    for port in (80, 443):
        insert(session, "Service_Monitor", logical_port=backend.name, port=port, src_ip=address, src_mac=mac)
    result = check_subjects(Model(session), [ObjectAudit.named(Subnet, "ovn-default")])
    assert sum(isinstance(problem, GatewayInHealthCheck) for problem in result.problems) == count
