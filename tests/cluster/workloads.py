"""The pods, Services and policies of the cluster test, in a temporary namespace."""

import json
import random
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from ipaddress import ip_address
from pathlib import Path

from ko_tui.util.files import fill_manifests
from tests.cluster.context import Context
from tests.cluster.discovery import kube_ovn_images, nat_gateway, special_subnets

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


class Workloads:
    """The workloads on two nodes. ``outside`` is the prefix that runs a command outside the cluster, if any."""

    def __init__(self, context: Context, outside: Sequence[str] = ()) -> None:
        self.context = context
        self.outside = outside
        self.images = kube_ovn_images(context)
        self.nodes = sorted(self.images)[-2:]
        assert len(self.nodes) == 2, f"The test needs two nodes with kube-ovn-cni. Found: {self.nodes}"
        self.subnets = special_subnets(context)
        self.pods = PODS | {f"{role}{index}": (index, role) for role in self.subnets for index in (0, 1)}
        self.values: dict[str, object] = {"ns": context.namespace, "host_port": random.choice(HOST_PORTS)}
        self.addresses: dict[int, dict[str, str]] = {4: {}, 6: {}}  # by IP version and field

    def start_pods(self) -> None:
        """Create the pods, wait for them, and read their addresses."""
        self.context.create(*(self._pod_manifest(name, *place) for name, place in self.pods.items()))
        self.context.kubectl("wait", "pods", "--all", "--for=condition=Ready", "--timeout=300s")
        for name, pod in self.context.get("pods").items():
            self._add(name, *(entry["ip"] for entry in pod["status"]["podIPs"]))
        resolver = self.context.kubectl("exec", "client", "--", "grep", "^nameserver", "/etc/resolv.conf")
        self._add("dns", resolver.split()[1])
        for address in self.context.get("services", "-n", "default")["kubernetes"]["spec"]["clusterIPs"]:
            self.addresses[ip_address(address).version]["api"] = "kubernetes.default"

    def start_services(self) -> None:
        """Create the Services and policies, and read the addresses and ports that they got."""
        self.context.create(*fill_manifests(FOLDER / "objects.yaml"))
        for name, service in self.context.get("services").items():
            self._add(f"svc_{name}", *set(service["spec"].get("clusterIPs", ())) - {"None"})
            for port in service["spec"].get("ports", ()):
                self.values[f"{name}_{port['protocol'].lower()}"] = port.get("nodePort")

    def start_outside(self, cleanup: ExitStack) -> None:
        """Start a server outside the cluster, on the addresses with which that machine reaches the nodes."""
        nodes = [fields["here"] for fields in self.addresses.values() if "here" in fields]
        addresses = [address for node in nodes if (address := self._peer("outside", "source", node))]
        assert addresses, f"The machine outside has no route to {nodes}"
        self._add("outside", *addresses)
        argv = [*self.outside, *PEER, "serve_outside", *addresses]
        cleanup.enter_context(subprocess.Popen(argv, stdin=subprocess.PIPE))

    def start_nat(self, cleanup: ExitStack) -> None:
        """Add addresses and rules to the NAT gateway, if there is one. They belong to no namespace."""
        pods = self.addresses[4]
        if "vpc0" not in pods:
            return
        gateway = nat_gateway(self.context)
        names = {use: f"{self.context.namespace}-{use}" for use in ("shared", "floating")}
        for manifest in fill_manifests(
            FOLDER / "nat.yaml",
            gateway=gateway["metadata"]["name"],
            external=next(iter(gateway["spec"].get("externalSubnets") or ()), ""),
            client=f"{pods['vpc0']}/32",
            server=pods["vpc1"],
            **names,
        ):
            self.context.create(manifest)
            kubectl = partial(self.context.kubectl, stdin=json.dumps(manifest))
            cleanup.callback(kubectl, "delete", "-f-", "--timeout=120s")
            kubectl("wait", "-f-", "--for=jsonpath={.status.ready}=true", "--timeout=120s")
        for use, name in names.items():
            self._add(f"eip_{use}", self.context.get("iptables-eips.kubeovn.io")[name]["status"]["ip"])

    def replace_pods(self, generation: int) -> None:
        """Start a pod on each node, and delete those of the last call, even if they are not ready."""
        self.context.create(*(self._pod_manifest(f"churn-{generation}-{i}", i, "churn") for i in (0, 1)))
        previous = (f"churn-{generation - 1}-{i}" for i in (0, 1))
        self.context.kubectl("delete", "pods", *previous, "--ignore-not-found", "--timeout=180s")

    def _add(self, field: str, *addresses: str) -> None:
        for address in addresses:
            self.addresses[ip_address(address).version][field] = address

    def _pod_manifest(self, name: str, index: int, role: str) -> object:
        subnet = self.subnets.get(role)
        return fill_manifests(
            FOLDER / "pod.yaml",
            name=name,
            role=role,
            annotations={"ovn.kubernetes.io/logical_switch": subnet} if subnet else {},
            node=self.nodes[index],
            image=self.images[self.nodes[index]],
            host_network=role == "node",
            command=["sleep", "infinity"] if role == "node" else [*PEER, "serve", "$(POD_IPS)"],
            ports=[{"containerPort": 8080, "hostPort": self.values["host_port"]}] if name == "far" else [],
        )[0]

    def _peer(self, source: str, *words: str) -> str:
        if source == "outside":
            return subprocess.check_output([*self.outside, *PEER, *words], input="", text=True)
        return self.context.kubectl("exec", source, "--", *PEER, *words)

    def resolve(self, connection: str, version: int) -> list[str]:
        """Return the words of a connection with its fields filled, or [] if the cluster lacks a part of it."""
        try:
            words = connection.format_map(self.values | self.addresses[version]).split()
        except KeyError:
            return []
        return words if words[0] in self.addresses[version] else []

    def connect(self, connection: str, version: int) -> str:
        """Try a real connection. Return "ok", or the error of the client's socket."""
        source, *target = self.resolve(connection, version)
        return self._peer(source, "connect", str(version), *target)

    def trace_line(self, connection: str, version: int) -> str:
        """Return the arguments of ``trace`` for a connection."""
        source, host, *rest = self.resolve(connection, version)
        if source == "outside":
            source = self._peer(source, "source", host) or self.addresses[version][source]
        else:
            index, role = self.pods[source]
            source = f"node/{self.nodes[index]}" if role == "node" else f"{self.context.namespace}/{source}"
        if host.endswith(".svc") and all("client" in fields for fields in self.addresses.values()):
            rest.append(f"family={version}")
        return " ".join([source, host, *rest])
