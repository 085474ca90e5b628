"""The pods, Services and policies of the cluster test, in a temporary namespace."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ko_tui.util.files import fill_manifests
from tests.cluster.context import Context

FOLDER = Path(__file__).parent
PEER = ("python3", "-c", (FOLDER / "peer.py").read_text(encoding="utf-8"))
HOST_PORTS = range(20000, 30000)  # below the default ranges of NodePorts and of ephemeral ports
# The node (0 or 1) and role of each pod. Those with the role "node" connect from their node's own network.
PODS = {
    "client": (0, "client"),
    "confined": (0, "client"),
    "near": (0, "server"),
    "far": (1, "server"),
    "guarded": (1, "guarded"),
    "here": (0, "node"),
    "there": (1, "node"),
}


@contextmanager
def temporary_namespace(context: Context) -> Iterator[None]:
    """Create the namespace of a context, and delete it at the end."""
    labels = {"pod-security.kubernetes.io/enforce": "privileged"}  # for hostNetwork and hostPort
    metadata = {"name": context.namespace, "labels": labels}
    context.create({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    try:
        yield
    finally:
        context.kubectl("delete", "namespace", context.namespace, "--timeout=180s")


def kube_ovn_images(context: Context) -> dict[str, str]:
    """Return Kube-OVN's image by node, for the nodes that run kube-ovn-cni and are not cordoned."""
    nodes = context.get("nodes", "--field-selector=spec.unschedulable=false")
    pods = context.get("pods", "-A", "-l", "app=kube-ovn-cni", "--field-selector=status.phase=Running")
    specs = [pod["spec"] for pod in pods.values() if pod["spec"]["nodeName"] in nodes]
    return {spec["nodeName"]: spec["containers"][0]["image"] for spec in specs}


class Workloads:
    """The workloads on two nodes. A connection is "SOURCE HOST PROTOCOL PORT", with the fields of ``values``."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self.images = kube_ovn_images(context)
        self.nodes = sorted(self.images)[-2:]
        assert len(self.nodes) == 2, f"The test needs two nodes with kube-ovn-cni. Found: {self.nodes}"
        self.values: dict[str, object] = {"ns": context.namespace, "host_port": random.choice(HOST_PORTS)}

    def start(self) -> None:
        """Create the objects, wait for the pods, and read the addresses and ports that they got."""
        self.context.create(*fill_manifests(FOLDER / "objects.yaml"))
        self.context.create(*map(self._pod_manifest, PODS))
        self.context.kubectl("wait", "pods", "--all", "--for=condition=Ready", "--timeout=180s")
        for name, pod in self.context.get("pods").items():
            self.values[name] = pod["status"]["podIP"]
        for name, service in self.context.get("services").items():
            self.values[f"svc_{name}"] = service["spec"]["clusterIP"]
            for port in service["spec"]["ports"]:
                self.values[f"{name}_{port['protocol'].lower()}"] = port.get("nodePort")
        resolver = self.context.kubectl("exec", "client", "--", "grep", "^nameserver", "/etc/resolv.conf")
        self.values["dns"] = resolver.split()[1]

    def _pod_manifest(self, name: str) -> object:
        index, role = PODS[name]
        return fill_manifests(
            FOLDER / "pod.yaml",
            name=name,
            role=role,
            node=self.nodes[index],
            image=self.images[self.nodes[index]],
            host_network=role == "node",
            command=["sleep", "infinity"] if role == "node" else [*PEER, "serve", "$(POD_IP)"],
            ports=[{"containerPort": 8080, "hostPort": self.values["host_port"]}] if name == "far" else [],
        )[0]

    def connect(self, connection: str) -> str:
        """Try a real connection. Return "ok", or the error of the client's socket."""
        pod, *target = connection.format_map(self.values).split()
        return self.context.kubectl("exec", pod, "--", *PEER, "connect", *target)

    def trace_words(self, connection: str) -> list[str]:
        """Return the arguments of ko-tui that trace a connection."""
        pod, *target = connection.format_map(self.values).split()
        index, role = PODS[pod]
        source = f"node/{self.nodes[index]}" if role == "node" else f"{self.context.namespace}/{pod}"
        return ["trace", source, *target]
