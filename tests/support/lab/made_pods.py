"""Pods that were made through the API, as the kubelet, the CNI plugin and Kube-OVN's controller make them: a network
namespace plugged into its node's switch, a logical port with an address of its subnet, and the container's command.

There are no container images here: a command is a program of this machine. Kube-OVN's pinger, which no package has,
is stood in for by a small server on the ports that it would serve.
"""

import contextlib
import ipaddress
import os
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path

from tests.support.lab import recorded, workloads
from tests.support.lab.api.runtime import Sandbox
from tests.support.lab.places import NETNS, LabFailed, end, environment, processes, run, until
from tests.support.lab.row_loader import load_rows
from tests.support.lab.topology import Pod, node, subnet
lazy from tests.support.lab.cluster import Lab

PINGER = "/kube-ovn/kube-ovn-pinger"
_STAND_IN = """
import socket, sys, threading
tcp, udp = (int(word) for word in sys.argv[1:])
said = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
said.bind(("", udp))
def echo():
    while True:
        data, sender = said.recvfrom(2048)
        said.sendto(data, sender)
threading.Thread(target=echo, daemon=True).start()
with socket.create_server(("", tcp)) as server:
    while True:
        server.accept()[0].close()
"""


class MadePods:
    """Methods may be called from several threads, each for a pod of its own."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self._lock = threading.Lock()
        self._count = 0
        self.pods: dict[str, Pod] = {}
        self._processes: dict[str, subprocess.Popen[bytes]] = {}

    def has(self, sandbox: Sandbox) -> bool:
        return self._key(sandbox) in self.pods

    def prefix(self, sandbox: Sandbox) -> list[str]:
        pod = self.pods[self._key(sandbox)]
        if sandbox.host_network:
            return self.lab.node_place(pod.node).prefix()
        network = ["nsenter", f"--net={NETNS / self.lab.netns(pod.key)}", "--wd=/", "--"]
        mount = '/bin/mount --bind "$0" /etc/resolv.conf && exec "$@"'  # the PATH is that of the image
        return [
            *network,
            "/usr/bin/unshare",
            "--mount",
            "/bin/sh",
            "-c",
            mount,
            str(self.resolv_conf(sandbox)),
        ]

    def resolv_conf(self, sandbox: Sandbox) -> Path:
        return self.lab.directory / f"resolv.{sandbox.name}.{sandbox.namespace}.conf"

    def start(self, sandbox: Sandbox) -> dict[str, str]:
        """Gives the annotations that Kube-OVN would write; returns when the readiness probe's port is open."""
        net = sandbox.subnet or "ovn-default"
        ips = () if sandbox.host_network else (self._address(net),)
        pod = Pod(sandbox.name, sandbox.namespace, sandbox.node, net, ips, "host" if not ips else "normal")
        notes: dict[str, str] = {}
        if ips:
            search = f"{pod.namespace}.svc.cluster.local svc.cluster.local cluster.local"
            self.resolv_conf(sandbox).write_text(f"search {search}\nnameserver 10.96.0.10\noptions ndots:5\n")
            run("ip", "netns", "add", self.lab.netns(pod.key))
            workloads.plug_pods(self.lab, node(pod.node), (pod,))
            load_rows(self.lab, recorded.pod_rows(pod))
            self.lab.sync()
            notes = {
                f"ovn.kubernetes.io/{key}": value
                for key, value in {
                    "allocated": "true", "routed": "true", "ip_address": ips[0], "mac_address": pod.mac,
                    "logical_switch": net, "logical_router": subnet(net).vpc, "cidr": subnet(net).cidrs[0],
                    "gateway": subnet(net).gateways[0], "pod_nic_type": "veth-pair",
                }.items()
            }  # fmt: skip
        with self._lock:
            self.pods[pod.key] = pod
        if sandbox.command:
            process = subprocess.Popen(
                [*self.prefix(sandbox), *local_command(sandbox.command)],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env=environment(),
                start_new_session=True,
            )
            with self._lock:
                self._processes[pod.key] = process
        if sandbox.port:
            listening = [*self.prefix(sandbox), "ss", "-Hltn", f"sport = :{sandbox.port}"]
            until(lambda: run(*listening, check=False).stdout, f"{pod.key} to serve {sandbox.port}", 10)
        return notes

    def stop(self, sandbox: Sandbox) -> None:
        with self._lock:
            pod = self.pods.pop(self._key(sandbox), None)
            process = self._processes.pop(self._key(sandbox), None)
        if process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        if pod is None or not pod.ips:
            return
        name = self.lab.netns(pod.key)
        end(processes("net", [NETNS / name]))
        with contextlib.suppress(LabFailed):
            self.lab.node_place(pod.node).run("ovs-vsctl", "--if-exists", "del-port", workloads.veth(pod))
            run("ip", "netns", "del", name)
            self.lab.nbctl("--if-exists", "lsp-del", pod.lsp)

    def _address(self, net: str) -> str:
        """Behind those that the topology gives away."""
        with self._lock:
            self._count += 1
            return str(ipaddress.ip_network(subnet(net).cidrs[0])[200 + self._count])

    @staticmethod
    def _key(sandbox: Sandbox) -> str:
        return f"{sandbox.namespace}/{sandbox.name}"


def local_command(words: tuple[str, ...]) -> tuple[str, ...]:
    """Return the command that runs on this machine for that of a container."""
    if words[0] != PINGER:
        return words
    found = dict(re.findall(r"--(tcp|udp)-conn-check-port=(\d+)", " ".join(words)))
    return (sys.executable, "-c", _STAND_IN, found.get("tcp", "8100"), found.get("udp", "8101"))
