"""The lab with the real kube-ovn-controller."""

import contextlib
import json
import os
import subprocess
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Literal

import yaml

from tests.support.lab.api.store import Object, at, now
from tests.support.lab.cluster import clean_stale
from tests.support.lab.kube_ovn.containers import CONTROLLER, Containers
from tests.support.lab.kube_ovn.control_plane import ControlPlane
from tests.support.lab.kube_ovn.kubelet import Kubelet
from tests.support.lab.kube_ovn.kubelet_server import KubeletServer
from tests.support.lab.kube_ovn.ovn import DatabasesOnly, EmptyOvn
from tests.support.lab.kube_ovn.programs import Programs
from tests.support.lab.kube_ovn.settling import LogReader, is_runnable, wait_for_quiet
from tests.support.lab.objects import access
from tests.support.lab.objects.made import Made
from tests.support.lab.places import LabFailed, until
from tests.support.lab.topology import CONTROL, NODES, Listener, Node
from tests.support.recordings import FOLDER, object_key

BASE = FOLDER / "base.yaml"
QUIET = 0.3
QUIET_AFTER_RETRY = 1.2  # the controller retries most custom kinds after 1 s
_CRD = "CustomResourceDefinition"
_LAST_START_STEP = b"start to gc ips"  # the last step of its garbage collection that every release logs
_WATCHED_KINDS = [
    "Namespace",
    "Service",
    "ServiceCIDR",
    "Endpoints",
    "EndpointSlice",
    "NetworkPolicy",
    "Deployment",
    "ReplicaSet",
    "StatefulSet",
    "DaemonSet",
    "ConfigMap",
    "Event",
]


def load_manifests(file: Path) -> list[Object]:
    """Return the objects of a YAML file."""
    return [item for item in yaml.load_all(file.read_text(), yaml.CSafeLoader) if item]


def as_applied(item: Object) -> Object:
    """Return an object with the annotation that ``kubectl apply`` creates it with."""
    metadata = {"annotations": {}, **item["metadata"]}
    text = json.dumps(item | {"metadata": metadata}, separators=(",", ":"), sort_keys=True) + "\n"
    applied = {"kubectl.kubernetes.io/last-applied-configuration": text}
    return item | {"metadata": metadata | {"annotations": metadata["annotations"] | applied}}


class ControllerLab:
    """``with ControllerLab() as lab:`` installs the chart on three nodes, and creates the objects in ``base``.

    ``values`` are chart values as for ``helm --set``. ``edit_chart`` may change the rendered objects.
    Without ``datapath`` there are only the databases: no ovn-northd, no switches and no packets.
    ``lab.cluster`` is OVN (``ping``, ``ask``, ``nbctl``, faults), ``lab.client`` the API, ``lab.objects`` its objects.
    Raises LabUnavailable or LabFailed.
    """

    def __init__(
        self,
        directory: Path | None = None,
        *,
        base: Path | None = BASE,
        values: Mapping[str, str] | None = None,
        edit_chart: Callable[[list[Object]], list[Object]] = list,
        datapath: bool = True,
        port: int = 0,
    ) -> None:
        self.programs = Programs.from_environment()
        self.cluster = (EmptyOvn if datapath else DatabasesOnly)(directory)
        self.directory = self.cluster.directory
        self._base, self._values, self._edit_chart, self._port = base, values or {}, edit_chart, port
        self._cleanup = contextlib.ExitStack()
        self.log = LogReader(lambda: [running.log for running in self.kubelet.controllers])

    def __enter__(self) -> ControllerLab:
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        clean_stale()
        self._cleanup.enter_context(self.cluster)
        masters = ",".join(node.ip for node in self.cluster.members)
        chart = self._edit_chart(self.programs.render({"MASTER_NODES": masters, **self._values}))
        self._start_control_plane([item for item in chart if item["kind"] == _CRD])
        self._start_kubelet()
        for item in [*_lab_objects(), *(item for item in chart if item["kind"] != _CRD)]:
            self.client.create(item)
        for node in NODES:
            self._add_node(node)
        self._wait(self._is_installed, "the pods of the chart")
        self.create(load_manifests(self._base) if self._base else ())
        self.settle(QUIET_AFTER_RETRY)

    def stop(self) -> None:
        self._cleanup.close()

    def environment(self, **more: str) -> dict[str, str]:
        """Return the environment for kubectl and ko-tui as child processes."""
        kept = {k: v for k, v in os.environ.items() if not k.upper().startswith(("KUBE", "HTTP", "NO_PROXY"))}
        return {
            **kept,
            "KUBECONFIG": str(self.kubeconfig),
            "KUBECACHEDIR": str(self.directory / "cache"),
            **more,
        }

    def kubectl(self, *words: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run kubectl. ``stdout`` has its errors too."""
        return subprocess.run(
            [self.programs.tool("kubectl"), *words], input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, env=self.environment(GOGC="off"), timeout=120,
        )  # fmt: skip

    def send(
        self, verb: Literal["apply", "delete"], manifests: Sequence[Object]
    ) -> subprocess.CompletedProcess[str]:
        """Run ``kubectl apply`` or ``kubectl delete`` on objects, without waiting for the result."""
        text = "\n---\n".join(json.dumps(item) for item in manifests)
        done = self.kubectl(verb, "--wait=false", "-f", "-", stdin="---\n" + text)
        if verb == "apply" and not done.returncode:
            for item in manifests:
                self._assign_address(item)
        return done

    def create_object(self, item: Object) -> Object:
        """Create an object as ``kubectl apply`` would, and return it. Raises ApiError."""
        created = self.client.create(as_applied(item))
        self._assign_address(item)
        return created

    def _assign_address(self, item: Object) -> None:
        """Stand in for the provider of LoadBalancers: give a Service the status that its manifest has."""
        if item["kind"] == "Service" and "status" in item:
            self.client.patch(item, {"status": item["status"]}, "status")

    def apply(self, *manifests: Object) -> None:
        """Apply objects and wait until the cluster has settled. Raises LabFailed if the API server refuses one."""
        self._change("apply", manifests)

    def delete(self, *manifests: Object) -> None:
        """Delete objects and wait until the cluster has settled. Raises LabFailed if one does not exist."""
        self._change("delete", manifests)

    def create(self, manifests: Iterable[Object]) -> None:
        """Create objects as ``kubectl apply`` would, each after the one before it has got its addresses."""
        for item in manifests:
            key = object_key(self.create_object(item))
            self._wait(lambda key=key: _is_ready(self.objects.get(key), key), key)

    def listen(
        self, pod: str, port: int, protocol: Literal["TCP", "UDP"] = "TCP", address: str = "::"
    ) -> None:
        """Serve a port in a pod (``namespace/name``) or on a node, as is done for container ports."""
        self._containers.servers.add(Listener(pod, protocol, port, address))

    def settle(self, quiet: float = QUIET, limit: float = 60) -> bool:
        """Wait until rows, objects and log are quiet, and the nodes have their flows. Return False after ``limit``.

        Pods that have no address by then get the kubelet's event.
        """
        retries = self.log.retries

        def needed() -> float:
            return max(quiet, QUIET_AFTER_RETRY if self.log.retries > retries else 0)

        is_quiet = wait_for_quiet(self._progress, self._is_busy, needed, limit)
        if self.kubelet.report_waiting_pods():
            wait_for_quiet(self._progress, self._is_busy, lambda: QUIET, limit)
        self.cluster.sync()
        return is_quiet

    def restart_controller(self) -> None:
        """Restart the controller's processes in their pods, and wait until its first periodic passes are done."""
        starts = self._completed_starts()
        self._restart_processes()
        self.wait_for_controller(starts)

    def wait_for_controller(self, earlier_starts: int = 0) -> None:
        """Wait until a controller of the current pods has started, and has written all rows again.

        Its pod is ready long before. ``settle`` is not enough either: the start has a silent pause of 3 s.
        """
        self._wait(lambda: self._completed_starts() > earlier_starts, "the controller to start")
        self.settle(QUIET_AFTER_RETRY)

    def _restart_processes(self) -> None:
        with self.kubelet.lock:
            for running in self.kubelet.controllers:
                self._containers.end_process(running)
            for running in self.kubelet.controllers:
                self._containers.start_controller(running)

    def _change(self, verb: Literal["apply", "delete"], manifests: Sequence[Object]) -> None:
        done = self.send(verb, manifests)
        if done.returncode:
            raise LabFailed(done.stdout)
        self.settle()

    def _start_control_plane(self, crds: Sequence[Object]) -> None:
        self.control_plane = ControlPlane(self.directory / "api", self.programs, self._port)
        self._cleanup.callback(self.control_plane.stop)
        self.client, self.kubeconfig = self.control_plane.client, self.control_plane.kubeconfig
        self.url = self.control_plane.url
        self.control_plane.start()
        for crd in crds:
            self.client.create(crd)
        self._custom_kinds = {crd["spec"]["names"]["kind"] for crd in crds}
        until(
            lambda: self.client.discover() or self._custom_kinds <= self.client.kinds.keys(),
            "the CRDs",
            step=0.3,
        )
        self.control_plane.start_controllers()

    def _start_kubelet(self) -> None:
        self._containers = Containers(self.cluster, self.control_plane, self.programs)
        self._cleanup.callback(self._containers.close)
        self.kubelet = Kubelet(self.client, self.cluster, self._containers)
        self._cleanup.callback(self.kubelet.stop)
        self.objects = self.kubelet.cache
        self.objects.watch(*_WATCHED_KINDS, *sorted(self._custom_kinds))
        self.kubelet.start()
        self._kubelet_server = KubeletServer(self.kubelet, self._containers, self.control_plane.authority)
        self._cleanup.callback(self._kubelet_server.stop)
        self._kubelet_server.start()
        self.faults = self._kubelet_server.faults

    def _add_node(self, node: Node) -> None:
        """Register a node, and wait for its address: in this order, each gets the one that the topology has."""
        version = self.client.request("GET", "/version")["gitVersion"]
        item = _node_object(node, node in self.cluster.members, self._kubelet_server.port, version)
        key = object_key(self.client.create(item))
        retries = self.log.retries

        def has_address() -> bool:
            nonlocal retries
            self.log.read()
            # At its first start, v1.16.2 at times waits forever for the default Vpc. A restart sets its status.
            if self.log.retries > retries + 16 and not at(
                self.objects.get("Vpc//ovn-cluster"), "status.standby"
            ):
                self._restart_processes()
                retries = self.log.retries
            return "ovn.kubernetes.io/allocated" in (at(self.objects.get(key), "metadata.annotations") or ())

        self._wait(has_address, key)

    def _is_installed(self) -> bool:
        daemon_sets = self.objects.of_kind("DaemonSet")
        is_current = all(
            at(item, "status.numberReady") == at(item, "status.desiredNumberScheduled")
            for item in daemon_sets
        )
        return is_current and self._completed_starts() > 0

    def _completed_starts(self) -> int:
        """Return how often a controller has come to the end of its garbage collection, the last step of its start."""
        return sum(running.log.read_bytes().count(_LAST_START_STEP) for running in self.kubelet.controllers)

    def _wait(self, condition: Callable[[], object], what: str) -> None:
        """Wait for the controller to do something. Raises LabFailed with its log if it does not, or keeps ending."""

        def is_done() -> object:
            if any(running.restarts > 1 for running in self.kubelet.controllers):
                raise LabFailed(f"{CONTROLLER} keeps ending")
            return condition()

        try:
            until(is_done, what, 120)
        except LabFailed as error:
            lines = [
                line for pod in self.kubelet.controllers for line in pod.log.read_text().splitlines()[-8:]
            ]
            raise LabFailed("\n".join([f"{error}. The controller's log ends with:", *lines])) from None

    def _progress(self) -> object:
        return self.cluster.northbound_size(), self.objects.changes, self.log.read()

    def _is_busy(self) -> bool:
        controllers = [running.process for running in self.kubelet.controllers if running.process]
        pids = [process.pid for process in (*controllers, *self.control_plane.processes)]
        database = self.cluster.central_place(0).path("/var/run/ovn/ovnnb_db.pid")
        with contextlib.suppress(OSError, ValueError):
            pids.append(int(database.read_text()))
        return self.kubelet.is_busy or any(map(is_runnable, pids))


def _is_ready(item: Object | None, key: str) -> bool:
    """Return whether an object of the base has what later ones depend on."""
    match key.partition("/")[0]:
        case "Pod":
            return bool(at(item, "status.podIP"))
        case "Deployment" | "StatefulSet":
            return item is not None and at(item, "status.readyReplicas") == item["spec"]["replicas"]
        case "Vpc":
            return bool(at(item, "status.standby"))
        case "Subnet":
            conditions = at(item, "status.conditions") or ()
            return any(c["type"] == "Ready" or c["status"] == "False" for c in conditions)
    return True


def _lab_objects() -> list[Object]:
    """Return the roles of the users reader and noexec, and the endpoints of the Service ``kubernetes``."""
    made = Made()
    access.add(made)
    roles = [item for item in made.items if item["metadata"]["name"].startswith("lab-")]
    subset = {"addresses": [{"ip": NODES[0].ip}], "ports": [{"name": "https", "port": 6443}]}
    endpoints = {
        "apiVersion": "v1",
        "kind": "Endpoints",
        "metadata": {"name": "kubernetes"},
        "subsets": [subset],
    }
    return [*roles, endpoints]


def _node_object(node: Node, is_master: bool, kubelet_port: int, version: str) -> Object:
    labels = {"kubernetes.io/hostname": node.name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    if is_master:
        labels["kube-ovn/role"] = "master"
    if node.name == CONTROL:
        labels["node-role.kubernetes.io/control-plane"] = ""
    addresses = {"InternalIP": node.ip, "Hostname": node.name, "InternalDNS": "127.0.0.1"}
    ready = {"type": "Ready", "status": "True", "reason": "KubeletReady", "lastTransitionTime": now()}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {
            "name": node.name,
            "labels": labels,
            "annotations": {"ovn.kubernetes.io/chassis": node.chassis},
        },
        "status": {
            "addresses": [{"type": kind, "address": address} for kind, address in addresses.items()],
            "conditions": [ready],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": kubelet_port}},
            "nodeInfo": {"kubeletVersion": version, "operatingSystem": "linux", "architecture": "amd64"},
        },
    }
