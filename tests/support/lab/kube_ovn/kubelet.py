"""One loop that stands in for the scheduler, the kubelets and kube-ovn-cni of all nodes.

Two annotations of a pod say what its containers do: ``lab/ready: "false"`` and ``lab/phase: Succeeded`` or ``Failed``.
"""

import contextlib
import sys
import threading
import time
from collections.abc import Callable, Iterator

import urllib3

from tests.support.lab.api.status import ApiError
from tests.support.lab.api.store import Object, at
from tests.support.lab.kube_ovn import cni, pod_status
from tests.support.lab.kube_ovn.client import Client, ObjectCache
from tests.support.lab.kube_ovn.containers import CONTROLLER, Containers, RunningPod
from tests.support.lab.kube_ovn.ovn import EmptyOvn
from tests.support.lab.kube_ovn.scheduler import choose_node
from tests.support.lab.leaders import ROLES
from tests.support.lab.places import LabFailed
from tests.support.lab.topology import NODES

_NODE_IPS = {node.name: node.ip for node in NODES}
_ADDRESS_TIMEOUT = 20.0  # seconds that kube-ovn-cni waits for the controller
_PERIOD = 1.0


class Kubelet:
    """``running`` has the pods with a sandbox by UID. Hold ``lock`` to keep the loop from acting."""

    def __init__(self, client: Client, ovn: EmptyOvn, containers: Containers) -> None:
        self._client, self._ovn, self._containers = client, ovn, containers
        self._wake, self._is_stopped = threading.Event(), False
        self.cache = ObjectCache(client, self._wake.set)
        self.lock = threading.Lock()
        self.running: dict[str, RunningPod] = {}
        self._reported: dict[str, object] = {}  # by UID: what the status was last written for
        self._waiting_since: dict[str, float] = {}
        self._bound: dict[str, Object] = {}  # by UID: the cache may lack their nodes yet
        self._node_scripts: dict[str, str] = {}
        self._leaders_checked = 0.0
        self._foreign_addresses = 1
        self._thread = threading.Thread(target=self._loop, name="lab-kubelet", daemon=True)

    def start(self) -> None:
        self.cache.watch("Node", "Pod", "Subnet", "ProviderNetwork")
        self._thread.start()

    def stop(self) -> None:
        self._is_stopped = True
        self._wake.set()
        self.cache.close()
        if self._thread.is_alive():
            self._thread.join()
        for running in self.running.values():
            if running.process is not None:
                running.process.kill()
                running.process.wait()

    @property
    def is_busy(self) -> bool:
        return self._wake.is_set() or self.lock.locked()

    @property
    def controllers(self) -> list[RunningPod]:
        return [running for running in list(self.running.values()) if running.app == CONTROLLER]

    def report_waiting_pods(self, seconds: float = 0.0) -> bool:
        """Send the event for each pod that has waited that long for an address. Return whether there was one."""
        late = [
            pod
            for pod in self.cache.of_kind("Pod")
            if time.monotonic() - self._waiting_since.get(pod["metadata"]["uid"], float("inf")) >= seconds
        ]
        for pod in late:
            self._waiting_since[pod["metadata"]["uid"]] = float("inf")
            with contextlib.suppress(ApiError):  # its namespace is being deleted
                self._client.create(pod_status.sandbox_event(pod))
        return bool(late)

    def _loop(self) -> None:
        while not self._is_stopped:
            self._wake.wait(_PERIOD)
            with self.lock:
                self._wake.clear()
                for step, argument in self._steps():
                    try:
                        step(argument)
                    except (ApiError, LabFailed, OSError, urllib3.exceptions.HTTPError) as error:
                        if getattr(error, "code", 0) not in (404, 409):  # the cache was behind
                            print(f"lab: {error}", file=sys.stderr)

    def _steps(self) -> Iterator[tuple[Callable[..., object], object]]:
        pods = self.cache.of_kind("Pod")
        for uid in self.running.keys() - {pod["metadata"]["uid"] for pod in pods}:
            yield self._stop_pod, uid
        for node in self.cache.of_kind("Node"):
            yield self._sync_node, node
        for pod in pods:
            if not self._is_stopped:
                yield self._sync_pod, pod
        yield self.report_waiting_pods, _ADDRESS_TIMEOUT
        if time.monotonic() > self._leaders_checked + _PERIOD:
            self._leaders_checked = time.monotonic()
            yield self._label_leaders, pods

    def _sync_node(self, node: Object) -> None:
        name, networks = node["metadata"]["name"], self.cache.of_kind("ProviderNetwork")
        if name not in _NODE_IPS:
            return
        if labels := cni.provider_labels(node, networks):
            self._client.patch(node, {"metadata": {"labels": labels}})
        if self._ovn.has_datapath:
            script = cni.node_script(node, self.cache.of_kind("Subnet"), networks)
            if script != self._node_scripts.get(name, ""):
                self._node_scripts[name] = script
                self._ovn.node_place(name).script(script)

    def _sync_pod(self, pod: Object) -> None:
        uid, node = pod["metadata"]["uid"], at(pod, "spec.nodeName")
        if at(pod, "metadata.deletionTimestamp"):
            self._stop_pod(uid)
            if at(pod, "metadata.deletionGracePeriodSeconds"):
                self._client.delete(pod, gracePeriodSeconds=0, preconditions={"uid": uid})
        elif not node:
            self._schedule(pod)
        elif node in _NODE_IPS:
            if uid not in self.running:
                self._start_pod(pod)
            if uid in self.running:
                self._report_running(pod, self.running[uid])

    def _schedule(self, pod: Object) -> None:
        nodes = self.cache.of_kind("Node")
        if pod["metadata"]["uid"] in self._bound:
            return
        pods = [self._bound.get(other["metadata"]["uid"], other) for other in self.cache.of_kind("Pod")]
        node = choose_node(pod, nodes, pods)
        if not node:
            self._report(pod, "unschedulable", lambda: pod_status.unschedulable(len(nodes)))
            return
        binding = {"metadata": {"name": pod["metadata"]["name"]}, "target": {"kind": "Node", "name": node}}
        self._client.request("POST", f"{self._client.path_of(pod)}/binding", binding)
        self._bound[pod["metadata"]["uid"]] = pod | {"spec": {"nodeName": node}}

    def _start_pod(self, pod: Object) -> None:
        uid, host_ip = pod["metadata"]["uid"], _NODE_IPS[pod["spec"]["nodeName"]]
        interfaces = [] if at(pod, "spec.hostNetwork") else cni.interfaces_of(pod)
        ips = [host_ip] if at(pod, "spec.hostNetwork") else self._primary_ips(pod, interfaces)
        if not ips:
            self._waiting_since.setdefault(uid, time.monotonic())
            self._report(pod, "waiting", lambda: pod_status.waiting(pod, host_ip))
            return
        self._waiting_since.pop(uid, None)
        status = {"hostIP": host_ip, **pod_status.addresses(ips)}
        self.running[uid] = self._containers.start({**pod, "status": status}, interfaces)

    def _primary_ips(self, pod: Object, interfaces: list[cni.Interface]) -> list[str]:
        """Return the addresses of eth0. Where Kube-OVN is the second CNI, that is an address without an interface."""
        if interfaces and interfaces[0].name == "eth0":
            return interfaces[0].ips
        arguments = [
            word for running in self.controllers for word in running.pod["spec"]["containers"][0]["args"]
        ]
        has_attachments = "k8s.v1.cni.cncf.io/networks" in (at(pod, "metadata.annotations") or {})
        if "--non-primary-cni-mode=true" not in arguments or (has_attachments and not interfaces):
            return []
        self._foreign_addresses += 1
        return ["10.244.{}.{}".format(*divmod(self._foreign_addresses, 256))]

    def _report_running(self, pod: Object, running: RunningPod) -> None:
        self._containers.restart_if_ended(running)
        annotations = at(pod, "metadata.annotations") or {}
        phase = annotations.get("lab/phase", "Running")
        is_ready = phase == "Running" and annotations.get("lab/ready") != "false" and not running.ended_at
        status = running.pod["status"]
        ips = [entry["ip"] for entry in status["podIPs"]]
        facts = (phase, is_ready, running.restarts)
        self._report(
            pod, facts, lambda: pod_status.started(pod, status["hostIP"], ips, running.started, *facts)
        )

    def _report(self, pod: Object, facts: object, status: Callable[[], Object]) -> None:
        """Write a pod's status when the facts behind it have changed."""
        uid = pod["metadata"]["uid"]
        if self._reported.get(uid) != facts:
            self._client.patch(pod, {"metadata": {"uid": uid}, "status": status()}, "status")
            self._reported[uid] = facts

    def _stop_pod(self, uid: str) -> None:
        self._waiting_since.pop(uid, None)
        if running := self.running.pop(uid, None):
            self._containers.stop(running)

    def _label_leaders(self, pods: list[Object]) -> None:
        for pod in pods:
            running = self.running.get(pod["metadata"]["uid"])
            if running is None or running.app != "ovn-central":
                continue
            has_raft = self._ovn.has_datapath
            roles = self._containers.daemons.leads(running.node) if has_raft else dict.fromkeys(ROLES, True)
            labels = {f"ovn-{role}-leader": str(leads).lower() for role, leads in roles.items()}
            if not labels.items() <= pod["metadata"]["labels"].items():
                self._client.patch(pod, {"metadata": {"labels": labels}})
