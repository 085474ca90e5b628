"""The map of the network, on the bundled cluster with some of its objects changed."""

from __future__ import annotations

import json
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import ForbiddenError, Resource
from ko_tui.backend.commands.map.entry import MapEntry, all_problems
from ko_tui.backend.commands.map.query import NetworkMap, network_map
from ko_tui.backend.network.ports.binding import GatewayUnbound
from ko_tui.backend.network.subnets.vpcs import OneWayPeering, SubnetsOverlap
from ko_tui.cli.entry import main
from ko_tui.render.lines import plain
from ko_tui.render.map import map_lines
from ko_tui.texts.i18n import set_language
from tests.support.changed_model import NO_NODE, changed_model
from tests.support.saved import ON_MODEL


def made(name: str, spec: dict[str, Any], **status: Any) -> KubeObject:
    return KubeObject(metadata=Metadata(name=name), spec=spec, status=status)


@pytest.fixture(scope="module")
def model() -> list[MapEntry]:
    return network_map(changed_model())


@pytest.fixture(scope="module")
def broken() -> list[MapEntry]:
    """Another VPC that wants to be a peer, a subnet that overlaps, and a gateway that no node hosts."""
    more = {
        "vpcs": [made("vpc3", {"vpcPeerings": [{"remoteVpc": "vpc2", "localConnectIP": "169.254.0.1/30"}]})],
        "subnets": [
            made("again", {"vpc": "vpc2", "cidrBlock": "10.16.128.0/24"}),
            made("central", {"vpc": "vpc3", "cidrBlock": "10.99.0.0/24", "gatewayType": "centralized"}),
        ],
        "vpc-nat-gateways": [made("gw", {"vpc": "vpc3", "lanIp": "10.99.0.9"})],
        "iptables-eips": [made("out", {"natGwDp": "gw"}, ip="198.51.100.7", ready=True)],
        "iptables-dnat-rules": [
            made(
                "web", {"eip": "out", "externalPort": "80", "internalPort": "8080", "internalIp": "10.99.0.3"}
            )
        ],
    }
    session = changed_model(("sb", "Port_Binding", "cr-ovn-cluster-ovn-external", NO_NODE))
    listed = session.source.list

    def with_more(resource: Resource, **options: Any) -> Any:
        found = listed(resource, **options)
        return replace(found, items=[*found.items, *more.get(resource.plural, ())])

    session.source.list = with_more  # type: ignore[method-assign]
    return network_map(session)


def text(entries: list[MapEntry], width: int = 80) -> str:
    return "\n".join(plain(line) for line in map_lines(entries, width))


def test_the_whole_network_in_80_columns(model: list[MapEntry]) -> None:
    shown = text(model)
    assert max(map(len, shown.splitlines())) <= 80 and len(shown.splitlines()) <= 24
    assert "gateway ovn-external  203.0.113.254, active on kube-ovn-worker2" in shown
    assert "203.0.113.10  floating IP of default/web-0 (10.16.0.12)" in shown
    assert shown.splitlines()[0].startswith("No problems found")


def test_in_chinese(model: list[MapEntry]) -> None:
    set_language("zh")
    try:
        shown = text(model)
    finally:
        set_language("en")
    assert "网关 ovn-external" in shown and "{" not in shown


def test_what_is_wrong_has_a_sentence(broken: list[MapEntry]) -> None:
    shown = text(broken)
    assert "not active on any node" in shown
    keys = {problem.key for problem in all_problems(broken)}
    assert {GatewayUnbound.key, SubnetsOverlap.key, OneWayPeering.key} <= keys
    assert "Subnet central has no ready gateway node" in shown
    assert "198.51.100.7  DNAT TCP 80 to 10.99.0.3 port 8080" in shown
    assert "IptablesDnatRule is not ready" in shown


def test_the_command_line(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "map", "--json"]) == 0
    first = json.loads(capsys.readouterr().out)["entries"][0]
    assert first["name"] == "ovn-cluster" and first["entries"][0]["address"] == "10.20.0.0/16"


def test_what_could_not_be_checked_makes_the_map_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise ForbiddenError("not allowed")

    monkeypatch.setattr("ko_tui.backend.model.facts.ports.port_bindings", refuse)
    monkeypatch.setattr("ko_tui.backend.network.gateways.routes.unused_routes", refuse)
    result = NetworkMap().run(changed_model())
    assert result.ok is None
    assert [finding.key for finding in result.findings].count("unread") == 2
