"""Ways to leave a pod of the lab without a network."""

import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from ko_tui.backend.commands.pod_states.pod_network import GRACE_SECONDS
from ko_tui.util.escaping import utc_time
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import WORKER, WORKER2
from tests.support.tapes.handles import on_tape

NOTES = "ovn.kubernetes.io/"
Object = dict[str, Any]


@on_tape
def _write_log(file: Path, error: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    now = time.strftime("%m%d %H:%M:%S.000000")
    file.write_text(
        f"E{now}       7 {error}\nI{now}       7 handler.go:82] add port request of default/other\n"
    )


class BrokenPod:
    """A pod that the lab's kubelet has started, whose steps can be undone."""

    def __init__(self, lab: RunningLab, name: str) -> None:
        self.lab, self.name, self.key, self.port = lab, name, f"default/{name}", f"{name}.default"
        self.node = lab.cluster.node_place(WORKER)
        self.logged = ""
        self._before: list[tuple[str, str, str, Object]] = []
        self._logs: list[Path] = []

    def start(self) -> None:
        spec = {"containers": [{"name": "c", "image": "i"}], "nodeName": WORKER}
        meta = {"name": self.name, "namespace": "default"}
        self._create("Pod", "v1", meta, spec=spec, status={"phase": "Pending"})
        until(lambda: self.lab.get("Pod", self.name, "default")["status"]["phase"] == "Running", self.key)
        address = self.lab.get("Pod", self.name, "default")["metadata"]["annotations"][f"{NOTES}ip_address"]
        spec = {"podName": self.name, "namespace": "default", "subnet": "ovn-default", "ipAddress": address}
        self._create("IP", "kubeovn.io/v1", {"name": self.port}, spec=spec)

    def _create(self, kind: str, version: str, meta: Object, **parts: Object) -> None:
        item = {"apiVersion": version, "kind": kind, "metadata": meta, **parts}
        self.lab.server.store.create(self.lab.server.catalogue.of(kind), item)

    def stop(self) -> None:
        """Remove it, and undo its changes of other objects."""
        for kind, namespace, name, before in self._before:
            self.lab.patch(kind, name, namespace, partial(_restore, before))
        for file in self._logs:
            file.unlink()
        self._delete("Event", "default", self.name)
        self._delete("IP", "", self.port)
        self._delete("Pod", "default", self.name)

    def _delete(self, kind: str, namespace: str, name: str) -> None:
        of = self.lab.server.catalogue.of(kind)
        if entry := self.lab.server.store.find(of, namespace, name):
            self.lab.server.controllers.delete(of, entry, None)
            until(lambda: not self.lab.server.store.find(of, namespace, name), f"{name} to go")

    def fail(self, component: str, node: str = "") -> None:
        """Let the component's pods fail, on all nodes when none is named."""
        pods, _ = self.lab.server.store.all(self.lab.server.catalogue.of("Pod"), "kube-system")
        of = [pod.object for pod in pods if pod.object["metadata"]["name"].startswith(f"{component}-")]
        names = [pod["metadata"]["name"] for pod in of if node in ("", pod["spec"]["nodeName"])]
        assert names, component
        for name in names:
            self.change("Pod", name, lambda item: item["status"].update(phase="Failed"), "kube-system")

    def change(self, kind: str, name: str, change: Callable[[Object], object], namespace: str = "") -> None:
        """Change another object until the end of the test."""
        self._before.append((kind, namespace, name, self.lab.get(kind, name, namespace)))
        self.lab.patch(kind, name, namespace, lambda item: change(item) and None)

    def waits(self, *lost: str, **notes: str) -> None:
        """Its containers are created still; of its annotations those ``lost`` are missing, all when none is named."""

        def change(pod: Object) -> None:
            own = pod["metadata"]["annotations"]
            for key in [f"{NOTES}{key}" for key in lost] or list(own):
                own.pop(key, None)
            own.update({f"{NOTES}{key}": value for key, value in notes.items()})
            since = {"lastTransitionTime": utc_time(time.time() - GRACE_SECONDS - 1)}
            conditions = [condition | since for condition in pod["status"]["conditions"]]
            pod["status"] = {"phase": "Pending", "conditions": conditions}

        self.lab.patch("Pod", self.name, "default", change)

    def event(self, reason: str, message: str) -> None:
        """Let the kubelet report a warning about the pod."""
        meta = {"name": self.name, "namespace": "default"}
        about = {"kind": "Pod", **meta}
        self._create(
            "Event", "v1", meta, involvedObject=about, type="Warning", reason=reason, message=message
        )  # type: ignore[arg-type]

    def no_port(self) -> None:
        self.lab.cluster.nbctl("--wait=sb", "lsp-del", self.port)
        self._delete("IP", "", self.port)

    @property
    def interface(self) -> str:
        find = ("--bare", "--columns=name", "find", "Interface", f"external_ids:iface-id={self.port}")
        return self.node.run("ovs-vsctl", *find).stdout.strip()

    def log(self, component: str, line: str) -> None:
        """Let a component on the pod's node log an error, and then something else."""
        file = self.node.path(f"/var/log/kube-ovn/{component}.log")
        self.logged = line
        _write_log(file, line)
        self._logs.append(file)


def _restore(before: Object, item: Object) -> None:
    del before["metadata"]["resourceVersion"]
    item.clear()
    item.update(before)


def no_subnet_in_namespace(pod: BrokenPod) -> None:
    pod.waits()
    pod.no_port()
    pod.change("Namespace", "default", lambda item: item["metadata"].pop("annotations"))


def unknown_subnet(pod: BrokenPod) -> None:
    pod.waits(logical_switch="ovn-defualt")
    pod.no_port()


def full_subnet(pod: BrokenPod) -> None:
    """#4775"""
    pod.waits()
    pod.no_port()
    counts = {"v4availableIPs": 0, "v4usingIPs": 12, "v6usingIPs": 12}  # as many as it has IP objects
    pod.change("Subnet", "ovn-default", lambda item: item["status"].update(counts))
    pod.log("kube-ovn-controller", f"pod.go:425] error syncing '{pod.key}': NoAvailableAddress, requeuing")


def unready_subnet(pod: BrokenPod) -> None:
    """An error of its VPC: the subnet has no logical switch."""
    pod.waits()
    pod.no_port()
    failed = {
        "type": "Ready",
        "status": "False",
        "reason": "ValidateLogicalSwitchFailed",
        "message": "invalid next hop",
    }
    pod.change("Subnet", "ovn-default", lambda item: item["status"].update(conditions=[failed]))


def taken_address(pod: BrokenPod) -> None:
    """#2258, #1990"""
    pod.waits(ip_address="10.16.0.10", logical_switch="ovn-default")
    pod.no_port()
    pod.log("kube-ovn-controller", f"pod.go:327] error syncing '{pod.key}': AddressConflict, requeuing")


def stopped_controller(pod: BrokenPod) -> None:
    """#1583, #3893"""
    pod.waits()
    pod.no_port()
    pod.fail("kube-ovn-controller")


def failing_patch(pod: BrokenPod) -> None:
    """#2186"""
    pod.waits()
    pod.log(
        "kube-ovn-controller",
        f"pod.go:331] error syncing '{pod.key}': map: map[] does not contain declared merge key",
    )


def no_route(pod: BrokenPod) -> None:
    """#1405"""
    pod.waits("routed")


def no_interface(pod: BrokenPod) -> None:
    """The gateway did not respond, so kube-ovn-cni has removed the interface."""
    pod.waits("none")
    pod.node.run("ovs-vsctl", "del-port", pod.interface)
    pod.log(
        "kube-ovn-cni",
        f"handler.go:301] configure nic eth0 for pod {pod.key} failed: network not ready after 200 ping",
    )


def stopped_cni(pod: BrokenPod) -> None:
    pod.waits("none")
    pod.node.run("ovs-vsctl", "del-port", pod.interface)
    pod.fail("kube-ovn-cni", WORKER)


def stopped_switch(pod: BrokenPod) -> None:
    pod.waits("none")
    pod.fail("ovs-ovn", WORKER)


def lost_device(pod: BrokenPod) -> None:
    """As after a restart of the node: its Open vSwitch has the port, the kernel not the device."""
    name, iface = pod.interface, f"external_ids:iface-id={pod.port}"
    pod.waits("none")
    pod.node.run("ovs-vsctl", "del-port", name)
    pod.node.run("ip", "link", "del", name)
    pod.node.run("ovs-vsctl", "add-port", "br-int", name, "--", "set", "Interface", name, iface, check=False)


def interface_down(pod: BrokenPod) -> None:
    pod.node.run("ip", "link", "set", pod.interface, "down")


def requested_elsewhere(pod: BrokenPod) -> None:
    pod.waits("none")
    option = f"options:requested-chassis={WORKER2}"
    pod.lab.cluster.nbctl("--wait=hv", "set", "Logical_Switch_Port", pod.port, option)


def failing_sandbox(pod: BrokenPod) -> None:
    pod.waits("none")
    pod.log("kube-ovn-cni", f"handler.go:320] failed to add egress configuration of {pod.key}")


def missing_volume(pod: BrokenPod) -> None:
    pod.waits("none")
    pod.node.run("ovs-vsctl", "del-port", pod.interface)
    pod.event("FailedMount", 'MountVolume.SetUp failed for volume "config" : configmap "app" not found')


def lost_node(pod: BrokenPod) -> None:
    pod.waits("none")
    status = {"type": "Ready", "status": "Unknown", "message": "Kubelet stopped posting node status."}
    pod.change("Node", WORKER, lambda item: item["status"].update(conditions=[status]))


STATES: dict[Callable[[BrokenPod], None], tuple[str, str]] = {
    lost_node: ("node.not_ready", f"Node {WORKER} is not ready"),
    missing_volume: ("pod.not_started", "FailedMount"),
    no_subnet_in_namespace: ("pod.subnet", "Namespace default has no subnet"),
    unknown_subnet: ("pod.subnet", "Subnet ovn-defualt does not exist"),
    full_subnet: ("subnet.full", "Subnet ovn-default has no free IPv4 addresses"),
    unready_subnet: ("pod.parent", "Subnet ovn-default is not ready"),
    taken_address: ("pod.address", "Address 10.16.0.10 is assigned to default/client"),
    stopped_controller: ("port.missing", "has no logical port in OVN"),
    failing_patch: ("pod.refused", "cannot set up the pod: map: map[] does not contain declared merge key"),
    no_route: ("pod.written", "kube-ovn-controller has not written ovn.kubernetes.io/routed"),
    no_interface: ("pod.plugin", "cannot connect the pod"),
    stopped_cni: ("port.unbound", f"no working interface on {WORKER}"),
    stopped_switch: ("pod.part", f"No Open vSwitch pod is ready on node {WORKER}"),
    lost_device: ("port.unbound", "no working interface"),
    interface_down: ("port.down", f"is down on {WORKER}"),
    requested_elsewhere: ("port.reserved", "is reserved for"),
    failing_sandbox: ("pod.plugin", "cannot connect the pod"),
}
