"""Typed views of Kubernetes objects."""

from __future__ import annotations

import pytest

from ko_tui.backend.containers import ContainerExit
from ko_tui.backend.objects import KubeObject, Metadata
from ko_tui.backend.views import Node, ObjectView, Pod, Service, ServicePort, Subnet, Vpc


class AllNull(dict[str, object]):
    """A spec or status in which every field is null."""

    def __missing__(self, _name: str) -> None:
        return None


@pytest.mark.parametrize("view", [Pod, Node, Service, Subnet, Vpc])
def test_null_fields_read_as_missing_fields(view: type[ObjectView]) -> None:
    missing = view(KubeObject())
    null = view(KubeObject(spec=AllNull(), status=AllNull(conditions=[None])))
    for name in dir(view):
        if isinstance(getattr(view, name), property):
            assert getattr(null, name) == getattr(missing, name)


@pytest.mark.parametrize(
    ("status", "deleted", "ready"),
    [
        ({"phase": "Running"}, None, True),
        ({"phase": "Running"}, "2026-01-01T00:00:00Z", False),
        ({"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]}, None, False),
        ({"phase": "Pending"}, None, False),
    ],
)
def test_pod_readiness(status: dict[str, object], deleted: str | None, ready: bool) -> None:
    assert Pod(KubeObject(Metadata(deletion_timestamp=deleted), status=status)).is_ready is ready


def test_container_status() -> None:
    entry = {
        "restartCount": 3,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}},
    }
    (status,) = Pod(KubeObject(status={"containerStatuses": [entry]})).container_statuses
    assert (status.state, status.reason, status.restarts) == ("waiting", "CrashLoopBackOff", 3)
    assert status.last_exit == ContainerExit("OOMKilled", 137)


def test_headless_service() -> None:
    service = Service(KubeObject(spec={"clusterIP": "None", "ports": [{"port": 80, "targetPort": "http"}]}))
    assert service.cluster_ips == []
    assert service.ports == [ServicePort("", 80, "TCP", "http", 0)]


def test_subnet() -> None:
    spec = {"gatewayNode": "a:172.18.0.2, b", "vlan": "v1"}
    subnet = Subnet(KubeObject(spec=spec, status={"v4availableIPs": "7"}))
    assert subnet.gateway_nodes == ["a", "b"]
    assert subnet.vpc == "ovn-cluster"
    assert not subnet.is_routed
    assert (subnet.available_ips(4), subnet.available_ips(6)) == (7, None)
