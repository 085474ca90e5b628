"""Who has an address, on the saved model with some more objects."""

from contextlib import closing
from typing import Any
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import Cancel, ForbiddenError, Resource
from ko_tui.backend.commands.whois.owners import build_index, read_index
from ko_tui.backend.commands.whois.query import Whois, whois
from ko_tui.cli.entry import main
from ko_tui.render.lines import plain
from ko_tui.render.whois import whois_lines
from tests.support.changed_model import changed_model
from tests.support.saved import ON_MODEL, open_model


def made(name: str, spec: dict[str, Any], namespace: str = "", **status: Any) -> KubeObject:
    return KubeObject(metadata=Metadata(name=name, namespace=namespace), spec=spec, status=status)


MORE = {
    "vips": [made("vip1", {"subnet": "ovn-default"}, v4ip="10.16.0.77", mac="00:00:00:AA:BB:CC")],
    "services": [
        made(
            "shop",
            {"clusterIP": "10.96.9.9", "externalIPs": ["198.51.100.9"]},
            "prod",
            loadBalancer={"ingress": [{"ip": "198.51.100.8"}]},
        )
    ],
    "ips": [made("db-9.prod", {"ipAddress": "10.16.9.9", "subnet": "ovn-default"})],
    "iptables-eips": [made("out", {"natGwDp": "gw"}, ip="198.51.100.7")],
    "iptables-dnat-rules": [made("web", {"eip": "out", "internalIp": "10.16.0.12"}, v4ip="198.51.100.7")],
    "subnets": [
        made(
            "again", {"vpc": "vpc3", "cidrBlock": "10.99.0.0/24", "excludeIps": ["x", "10.99.0.1..10.99.0.9"]}
        )
    ],
}


@pytest.fixture(scope="module")
def session() -> Cluster:
    session = changed_model()
    listed = session.source.list

    def with_more(resource: Resource, **options: Any) -> Any:
        found = listed(resource, **options)
        return replace(found, items=[*found.items, *MORE.get(resource.plural, ())])

    session.source.list = with_more  # type: ignore[method-assign]
    return session


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("address", "owners"),
    [
        ("10.16.0.12", "pod default/web-0, dnat web, floating_ip fip1"),
        ("fd00:10:16:0::c", "pod default/web-0"),
        ("00:00:00:E6:EF:C8", "pod default/web-0"),
        ("10.20.0.5", "attachment default/multi@net1.default.ovn"),
        ("10.16.0.30", "vm default/vm1"),
        ("172.18.0.2", "node kube-ovn-control-plane"),  # not the pods in the node's network
        ("100.64.0.2", "join kube-ovn-control-plane"),
        ("10.96.0.10", "service kube-system/kube-dns"),
        ("198.51.100.8", "load_balancer prod/shop"),
        ("198.51.100.9", "load_balancer prod/shop"),
        ("203.0.113.10", "eip eip1, floating_ip fip1"),
        ("198.51.100.7", "eip out, dnat web"),
        ("10.20.0.1", "gateway attach-net, router_port ovn-cluster-attach-net"),
        ("0:0:0:aa:bb:cc", "vip vip1"),
        ("10.16.9.9", "reserved db-9.prod"),
        ("10.96.0.10:53", "service kube-system/kube-dns"),
        ("[fd00:10:16::c]:8080", "pod default/web-0"),
        ("00-00-00-E6-EF-C8", "pod default/web-0"),
        ("10.20.0.0/16", "gateway attach-net"),
        ("10.16.0.50", ""),  # its pod has ended
        ("np1", " prod/np1"),
        ("shop networkpol", ""),
    ],
)
def test_the_owners_of_an_address(session: Cluster, address: str, owners: str) -> None:
    assert ", ".join(f"{one.role} {one.name}" for one in whois(session, address).owners) == owners


@pytest.mark.parametrize(
    ("address", "state", "told"),
    [
        ("10.16.0.99", "free", "in subnet ovn-default (VPC ovn-cluster)"),
        ("10.99.0.5", "excluded", "excluded by subnet again (VPC vpc3)"),
        ("10.99.0.0", "excluded", "excluded by subnet again"),
        ("10.99.0.255", "excluded", "excluded by subnet again"),
        ("8.8.8.8", "outside", "VPC ovn-cluster: packets leave via the node of the sender"),
        ("0:0:0:0:0:1", "no_match", "No object matches"),
        ("nosuch", "no_match", "No object matches 'nosuch'."),
    ],
)
def test_an_address_without_an_owner(session: Cluster, address: str, state: str, told: str) -> None:
    found = whois(session, address)
    assert found.state == state
    assert told in "\n".join(map(plain, whois_lines(found)))


def test_objects_that_cannot_be_read_may_have_it() -> None:
    session = changed_model()
    listed = session.source.list

    def refused(resource: Resource, **options: Any) -> Any:
        if resource.plural == "vips":
            raise ForbiddenError("vips is forbidden")
        return listed(resource, **options)

    session.source.list = refused  # type: ignore[method-assign]
    assert whois(session, "10.16.0.99").state == "unknown"
    assert read_index(session).problems == ["Vip: vips is forbidden"]


def test_an_invalid_address_is_a_usage_error(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "whois", "10.16.0.300"]) == 2
    assert "Invalid IPv4 address: 10.16.0.300" in capsys.readouterr().err


def test_a_floating_ip_names_its_pod(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "whois", "203.0.113.10"]) == 0
    assert "floating IP fip1  203.0.113.10\n  for default/web-0 (10.16.0.12)" in capsys.readouterr().out


def test_the_index_of_all_objects_can_be_cancelled() -> None:
    cancel = Cancel()
    with (
        closing(open_model()) as cluster,
        patch(f"{build_index.__module__}.build_index", wraps=build_index) as build,
    ):
        Whois("client").run(cluster, cancel)
    assert cancel in build.call_args.args
