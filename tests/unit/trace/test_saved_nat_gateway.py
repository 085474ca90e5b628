"""Packets through the NAT gateway of a VPC in a saved cluster, by the objects that ask for its rules."""

from collections.abc import Iterator, Sequence
from typing import Any

import msgspec
import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import Resource
from ko_tui.backend.model.names.lookup import NotTraceableError
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.recorded import connection_key
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.effects import Effect
from tests.support.changed_model import changed_model
from tests.support.saved import uncached

EIP = "198.51.100.5"
LABELS = {"ovn.kubernetes.io/vpc-nat-gw": "true", "app": "vpc-nat-gw-gw1"}


def dnat(name: str, address: str, port: int = 80, *, ready: bool = True) -> KubeObject:
    spec = {
        "eip": "eip5",
        "externalPort": str(port),
        "protocol": "tcp",
        "internalIp": address,
        "internalPort": "8080",
    }
    status = {"ready": ready, "v4ip": EIP, "natGwDp": "gw1"}
    return KubeObject(Metadata(name=name), spec={**spec, "type": "share"}, status=status)


@pytest.fixture
def model(monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """The saved model, in which the pod default/server is a NAT gateway with two backends for port 80."""
    session = changed_model(("sb", "Port_Binding", "server.default", {"port_security": ["set", []]}))
    saved: Any = uncached(session)._saved
    more = {
        "iptables-eips": [KubeObject(Metadata(name="eip5"), spec={"natGwDp": "gw1"}, status={"ip": EIP})],
        "iptables-dnat-rules": [
            dnat("one", "10.16.0.12"),
            dnat("two", "10.16.0.13"),
            dnat("lost", "10.16.0.13", 82, ready=False),
        ],
    }

    def changed(resource: Resource, text: str = "") -> tuple[Any, Sequence[KubeObject]]:
        kind, items = saved(resource, text)
        items = [
            msgspec.structs.replace(item, metadata=msgspec.structs.replace(item.metadata, labels=LABELS))
            if item.key == "default/server" and resource.plural == "pods"
            else item
            for item in items
        ]
        return kind, [*items, *more.get(resource.plural, ())]

    monkeypatch.setattr(uncached(session), "_saved", changed)
    yield session
    session.close()


def test_in_from_outside(model: Cluster) -> None:
    result = trace_request(model, parse_line(f"203.0.113.1 {EIP} tcp 80"))
    assert result.plan.source.key == "default/server" and result.plan.packet.ip_dst == "10.16.0.12"
    assert result.plan.reasons[1].why == (
        f"NAT gateway default/server translates {EIP} to one of 2 backends: 10.16.0.12:8080, 10.16.0.13:8080."
    )


def test_an_endpoint_may_be_chosen_without_its_port(model: Cluster) -> None:
    plan = prepare_trace(model, parse_line(f"203.0.113.1 {EIP} tcp 80 backend=10.16.0.13"))
    assert (plan.packet.ip_dst, plan.packet.dst_port, plan.warnings) == ("10.16.0.13", 8080, ())


@pytest.mark.parametrize(
    ("port", "step"),
    [
        (81, "Add an IptablesFIPRule or IptablesDnatRule."),
        (82, "IptablesDnatRule lost covers it"),
    ],
)
def test_a_port_without_a_rule(model: Cluster, port: int, step: str) -> None:
    with pytest.raises(NotTraceableError, match=f"has no DNAT rule for {EIP} and this port") as raised:
        prepare_trace(model, parse_line(f"203.0.113.1 {EIP} tcp {port}"))
    assert raised.value.next_step.startswith(step)


def test_rules_that_were_not_saved_give_no_verdict(model: Cluster) -> None:
    diagnosis = trace_request(model, parse_line(f"203.0.113.1 {EIP} tcp 80")).diagnosis
    assert (diagnosis.verdict, diagnosis.deciding.key) == (Effect.MAY_STOP, "gateway_unread")


def test_a_recording_is_for_the_eip_and_not_for_its_target(model: Cluster) -> None:
    assert connection_key(prepare_trace(model, parse_line(f"203.0.113.1 {EIP} tcp 80"))).target == f"{EIP}:80"
