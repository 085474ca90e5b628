"""An object with two IP families counts once, and a connection stays in its family."""

import pytest

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.commands.ko.diagnose.probes import ProbeTargets, _add_node_ports
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import NotTraceableError
from ko_tui.backend.network.control_plane.leaders import _ready_addresses, leader_endpoints
from ko_tui.backend.network.services.backends import SERVICE_NAME_LABEL, Backend, _Conditions
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.changed_rows import ChangedCluster


@pytest.mark.parametrize("addresses", [["fc00::1"], ["fc00::1", "fc00::2"]])
def test_leaders_are_counted_in_each_family(cluster: ChangedCluster, addresses: list[str]) -> None:
    metadata = {"name": "ovn-nb-v6", "namespace": "kube-system", "labels": {SERVICE_NAME_LABEL: "ovn-nb"}}
    endpoints = [{"addresses": [address]} for address in addresses]
    cluster.add_object("EndpointSlice", {"metadata": metadata, "endpoints": endpoints})
    counts = {each.service: len(each.addresses) for each in leader_endpoints(Model(cluster.session))}
    assert counts["ovn-nb"] == len(addresses)


@pytest.mark.parametrize(
    ("client", "dialled"), [("192.0.2.1", "192.0.2.9:80"), ("2001:db8::1", "[2001:db8::9]:80")]
)
def test_client_outside_stays_in_its_family(cluster: ChangedCluster, client: str, dialled: str) -> None:
    cluster.patch_object("Service", "default/web", spec={"externalIPs": ["192.0.2.9", "2001:db8:0::9"]})
    plan = make_plan(cluster.session, parse_line(f"{client} svc/default/web tcp 80"))
    assert plan.dialled == dialled
    assert (":" in plan.packet.ip_dst) == (":" in client)


def test_node_port_is_open_only_for_its_protocol(cluster: ChangedCluster) -> None:
    cluster.edit_object("Service", "default/web", lambda web: web["spec"]["ports"][0].update(nodePort=30999))
    assert make_plan(cluster.session, parse_line("192.0.2.1 172.18.0.3 tcp 30999")).packet.dst_port == 8080
    with pytest.raises(NotTraceableError):
        make_plan(cluster.session, parse_line("192.0.2.1 172.18.0.3 udp 30999"))


def test_probes_use_the_family_of_their_service() -> None:
    service = Service(KubeObject(spec={"clusterIP": "10.96.0.9", "ports": [{"nodePort": 30999}]}))
    targets = ProbeTargets()
    _add_node_ports(targets, service, [["172.18.0.2", "fc00::2"]])
    assert targets.addresses == ["tcp-172.18.0.2-30999"]
    assert targets.checks[0].facts["nodes"] == 1


def test_two_leaders_in_different_families_are_two() -> None:
    backends = [
        Backend(address, {}, pod, "", _Conditions(), True)
        for address, pod in (("172.18.0.2", "a"), ("fc00::3", "b"))
    ]
    assert _ready_addresses(backends) == ("172.18.0.2", "fc00::3")
