"""The live migration of the lab's VM, in the steps of KubeVirt and Kube-OVN (pkg/controller/kubevirt.go).

Each virt-launcher pod is a network namespace. The guest is the address, which only one of them has.
"""

import sys
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

from tests.support.lab import workloads
from tests.support.lab.places import NETNS, run, script, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import DEFAULT_VPC, NODES, Pod, pod, subnet

VM = pod("default/virt-launcher-vm1-x7k2p")
ADDRESS = VM.ips[0]
FLOATING_IP = "203.0.113.11"
_SEND_FRAME = """
import socket, sys
socket.socket(socket.AF_PACKET, socket.SOCK_RAW).sendto(bytes.fromhex(sys.argv[1]), ("eth0", 0))
"""


class MigratingVm:
    """A VM with a distributed floating IP. ``guest`` is the pod that runs it: ``source`` or ``target``."""

    def __init__(self, lab: RunningLab) -> None:
        self.lab = lab
        self.guest = self.source = self.target = VM
        self._count = 0
        lab.cluster.nbctl("lr-nat-add", DEFAULT_VPC, "dnat_and_snat", FLOATING_IP, ADDRESS, VM.lsp, VM.mac)
        lab.cluster.nbctl(
            "--wait=hv", "lr-policy-add", DEFAULT_VPC, "29050", f"ip4.src == {ADDRESS}", "allow"
        )

    def start(self, node: str) -> None:
        """Request both nodes, and start the target pod."""
        self._count += 1
        self.source = self.guest
        self.target = replace(VM, name=f"virt-launcher-vm1-{self._count}", node=node)
        self.set_status(migrationState={"startTimestamp": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"})
        self._set_options(f"requested-chassis={self.source.node},{node}", "activation-strategy=rarp")
        self._plug_target()
        item = self.lab.get("Pod", self.source.name, VM.namespace)
        item["metadata"] |= {"name": self.target.name, "uid": self.target.name}
        item["spec"]["nodeName"] = node
        self.lab.server.store.create(self.lab.server.catalogue.of("Pod"), item)
        until(lambda: self.binding("additional_chassis"), "the additional chassis")
        self.lab.cluster.sync()

    def move_guest(self, to: Pod) -> None:
        """Run the guest in a pod, where it sends a RARP as QEMU does."""
        self._run("ip", "addr", "flush", "dev", "eth0")
        self.guest = to
        self._run("ip", "addr", "add", f"{ADDRESS}/16", "dev", "eth0")
        self._run("ip", "route", "add", "default", "via", subnet(VM.subnet).gateways[0])
        mac = VM.mac.replace(":", "")
        rarp = f"ffffffffffff {mac} 8035 0001 0800 06 04 0003 {mac} 00000000 {mac} 00000000"
        self._run(sys.executable, "-Sc", _SEND_FRAME, rarp)
        until(lambda: "additional-chassis-activated" in self.binding("options"), "the activation")
        self.set_status(nodeName=to.node)
        if to is self.source:
            self.set_status(migrationState={"failed": True})
        self.lab.cluster.sync()

    def end_other_pod(self) -> None:
        """Remove the interface of the pod without the guest. The pod stays, as Succeeded."""
        other = self.source if self.guest is self.target else self.target
        self.lab.cluster.node_place(other.node).run(
            "ovs-vsctl", "--if-exists", "del-port", workloads.veth(other)
        )
        self.lab.patch("Pod", other.name, VM.namespace, lambda item: item["status"].update(phase="Succeeded"))
        until(lambda: len(self.binding("chassis,additional_chassis").split()) == 1, "the release of the port")
        self.lab.cluster.sync()

    def finish(self) -> None:
        """Request only the node of the guest, as Kube-OVN does after a success or a failure."""
        self._set_options(f"requested-chassis={self.guest.node}")
        until(lambda: not self.binding("additional_chassis") and self.binding("up") == "true", "one chassis")
        self.lab.cluster.sync()

    def expire_mac_tables(self) -> None:
        """Flush the provider network's bridges, which otherwise keep the floating IP's MAC address at the old node."""
        cluster = self.lab.cluster
        run("ip", "-n", cluster.netns("wire"), "link", "set", "provider", "type", "bridge", "fdb_flush")
        for node in NODES:
            cluster.node_place(node.name).run("ovs-appctl", "fdb/flush")
        cluster.sync()

    def set_status(self, **fields: Any) -> None:
        """Set fields in the status of the VirtualMachineInstance."""
        self.lab.patch(
            "VirtualMachineInstance", VM.vm, VM.namespace, lambda item: item["status"].update(fields)
        )

    def binding(self, columns: str) -> str:
        words = ("--bare", f"--columns={columns}", "find", "Port_Binding", f"logical_port={VM.lsp}")
        return self.lab.cluster.sbctl(*words).strip()

    def _set_options(self, *options: str) -> None:
        self.lab.cluster.nbctl("--wait=hv", "lsp-set-options", VM.lsp, *options)

    def _plug_target(self) -> None:
        cluster, target = self.lab.cluster, self.target
        netns, veth = cluster.netns(target.key), workloads.veth(target)
        pair = workloads.veth_pair(cluster, cluster.netns(target.node), netns, veth, "eth0", VM.mac)
        script("\n".join([f"ip netns add {netns}", *pair]))
        words = workloads.interface_words(target, veth, VM.lsp, VM.ips, f"{NETNS}/{netns}", "ovn")
        cluster.node_place(target.node).run("ovs-vsctl", *words)

    def _run(self, *argv: str) -> None:
        run("ip", "netns", "exec", self.lab.cluster.netns(self.guest.key), *argv)
