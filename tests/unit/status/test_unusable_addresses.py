"""Causes in the objects that look like a fault of a component: a wrong address, pool or Vpc."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.source import SnapshotSource
from ko_tui.backend.access.source import PODS, Resource
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import PASSED
from ko_tui.backend.network.subnets.refusals.check import find_refusal
from ko_tui.backend.network.subnets.refusals.pools import ForeignPool
from ko_tui.backend.network.subnets.refusals.subject import PendingPod
from tests.support.causes.files import SNAPSHOT


@pytest.fixture(scope="module")
def session() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(snapshot=str(SNAPSHOT)))) as opened:
        yield opened


def annotate_pods(monkeypatch: pytest.MonkeyPatch, **values: str) -> None:
    saved = SnapshotSource.get
    annotations = {f"ovn.kubernetes.io/{name}": value for name, value in values.items()}

    def get(self: SnapshotSource, resource: Resource, *args: Any, **options: Any) -> KubeObject:
        item = saved(self, resource, *args, **options)
        if resource != PODS:
            return item
        return replace(item, metadata=replace(item.metadata, annotations={**item.annotations, **annotations}))

    monkeypatch.setattr(SnapshotSource, "get", get)


def steps(session: Cluster, pod: str) -> list[Finding]:
    nic = pod_endpoints(session.source.get(PODS, *pod.split("/")))[0]
    return pod_network(session, nic).checks


def test_a_pod_with_the_address_of_its_gateway(session: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    annotate_pods(monkeypatch, ip_address="10.17.0.1")
    (cause,) = (step for step in steps(session, "priv/fills") if step.severity not in PASSED)
    assert (cause.key, cause.facts["address"], cause.facts["subnet"]) == (
        "address.gateway",
        "10.17.0.1",
        "priv-net",
    )
    assert "kube-ovn-cni" not in cause.next_step


def test_an_address_from_a_pool_of_another_subnet(session: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    annotate_pods(monkeypatch, logical_switch="ovn-default")
    cause = steps(session, "priv/fills")[-1]
    assert cause.key == "pod.pool"
    assert [cause.facts[name] for name in ("name", "owner", "subnet")] == [
        "single",
        "priv-net",
        "ovn-default",
    ]


def test_a_full_pool_of_another_subnet(session: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    annotate_pods(monkeypatch, logical_switch="ovn-default")
    pod = Pod(session.source.get(PODS, "default", "pool-full"))
    subject = PendingPod.of(pod)
    cause = find_refusal(Model(session), subject, pod, "NoAvailableAddress")
    assert cause == ForeignPool(subject, "single", "priv-net", "ovn-default")


@pytest.mark.parametrize(
    ("pod", "keys"),
    [
        ("default/no-vpc", ["pod.node", "pod.parent"]),
        ("default/bad-gateway", ["pod.node", "pod.parent"]),
        ("default/pool-full", ["pod.node", "pod.subnet", "pod.pool"]),
    ],
)
def test_a_subnet_that_is_the_cause_is_not_ok(session: Cluster, pod: str, keys: list[str]) -> None:
    assert [step.key for step in steps(session, pod)][: len(keys)] == keys
