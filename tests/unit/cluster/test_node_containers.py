"""The container for a command on a node depends on the rights in the listed pods."""

import json
from typing import Any

import pytest

from ko_tui.backend.access.cluster.node_containers import NODE_AGENT, NoRootContainerError, node_containers
from ko_tui.backend.access.cluster.pods import CNI, ComponentNotFoundError
from ko_tui.backend.access.kube.decoding import object_decoder
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import PODS

ADMIN = {"add": ["NET_ADMIN", "SYS_ADMIN"]}


def pod(app: str, names: str, *, user: int = 0, phase: str = "Running", **rights: Any) -> KubeObject:
    containers = [{"name": name, "securityContext": rights} for name in names.split()]
    spec = {
        "nodeName": "a",
        "hostNetwork": True,
        "securityContext": {"runAsUser": user},
        "containers": containers,
    }
    item = {"metadata": {"name": app, "labels": {"app": app}}, "spec": spec, "status": {"phase": phase}}
    return object_decoder(PODS).decode(json.dumps(item))


OLD = pod(CNI, "cni-server", capabilities=ADMIN)
NEW = pod(CNI, "cni-server ipsec", user=65534, capabilities={"add": ["NET_ADMIN"]})
AGENT = pod(NODE_AGENT, "agent", privileged=True)


def chosen(pods: list[KubeObject], command: str) -> list[str]:
    containers = node_containers(
        lambda app: [item for item in pods if item.name == app], "a", command.split()
    )
    return [container.container for container in containers]


@pytest.mark.parametrize(
    ("pods", "command", "containers"),
    [
        ([OLD], "nsenter", "cni-server"),
        ([pod(CNI, "cni-server", privileged=True)], "nsenter", "cni-server"),
        ([OLD, AGENT], "nft", "cni-server agent"),
        ([NEW, AGENT], "ip addr show", "agent"),
        ([AGENT], "nsenter", "agent"),
        ([NEW], "ip addr show", "cni-server"),
        ([NEW], "iptables-nft-save -c -t nat", "cni-server"),
        ([NEW, AGENT], "ipsec statusall", "ipsec agent"),
    ],
)
def test_the_containers_with_the_rights(pods: list[KubeObject], command: str, containers: str) -> None:
    assert chosen(pods, command) == containers.split()


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize("command", ["", "nsenter", "ip xfrm policy", "iptables-legacy-save", "python3"])
@pytest.mark.parametrize(
    "pods",
    [
        [NEW],
        [pod(CNI, "cni-server", capabilities={"add": ["NET_ADMIN"]})],
        [pod(CNI, "cni-server", user=65534, capabilities=ADMIN)],
        [NEW, pod(NODE_AGENT, "agent", phase="Pending", privileged=True)],
        [NEW, pod(NODE_AGENT, "agent")],
    ],
)
def test_no_container_has_the_rights(pods: list[KubeObject], command: str) -> None:
    with pytest.raises(NoRootContainerError):
        chosen(pods, command)


def test_a_missing_cni_pod_is_a_fault_of_the_cluster() -> None:
    with pytest.raises(ComponentNotFoundError):
        chosen([], "nsenter")
