"""The error for a packet from outside that finds no way into the cluster."""

from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.whois.owners import read_index
from ko_tui.backend.model.names.lookup import NotTraceableError
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import KoError
from tests.support.folders import FIXTURES


def saved(name: str) -> closing[Cluster]:
    return closing(open_session(SessionOptions(snapshot=str(FIXTURES / f"{name}.kosnap"))))


def refusal(cluster: Cluster, destination: str) -> str:
    client = "2001:db8:9::1" if ":" in destination else "192.0.2.77"
    try:
        prepare_trace(cluster, parse_line(f"{client} {destination} icmp"))
    except KoError as error:
        return f"{error.what} {error.next_step}" if type(error) is NotTraceableError else ""
    return ""


@pytest.mark.parametrize("destination", ["203.0.113.21", "tenant-c/c1"])
def test_a_router_without_external_port_is_named(destination: str) -> None:
    with saved("features/no-external-port") as cluster:
        assert "why vpc/ten-c" in refusal(cluster, destination)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "name",
    ["features/no-external-port", "features/features", "clusters/dual-stack-gateways", "real/real-v1.16.2"],
)
def test_no_address_of_whois_is_denied(name: str) -> None:
    with saved(name) as cluster:
        owners = read_index(cluster).owners
        external = [owner for owner in owners if owner.role in ("eip", "load_balancer", "node")]
        errors = [(owner, refusal(cluster, address)) for owner in external for address in owner.addresses]
    assert not [text for _, text in errors if "external address" in text]
    assert not [text for owner, text in errors if text and owner.role == "eip" and owner.name not in text]
