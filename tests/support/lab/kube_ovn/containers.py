"""What runs in the pods: kube-ovn-controller itself, the daemons of OVN, and servers on the container ports."""

import contextlib
import socket
import subprocess
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.lab import central, made_pods
from tests.support.lab.api.pod_requests import container_environment
from tests.support.lab.api.runtime import Sandbox
from tests.support.lab.api.store import Object, at, now
from tests.support.lab.central_pods import PARTS, ClusterRuntime
from tests.support.lab.kube_ovn import cni
from tests.support.lab.kube_ovn.control_plane import ControlPlane
from tests.support.lab.kube_ovn.ovn import EmptyOvn
from tests.support.lab.kube_ovn.programs import Programs
from tests.support.lab.places import NETNS, environment
from tests.support.lab.sockets import Servers, inside
from tests.support.lab.topology import NAMESPACE, NODES, Listener

CONTROLLER = "kube-ovn-controller"
_RESTART_DELAY = 2.0
_WITHOUT_DELAYS = ("--endpoint-slice-min-sync-period=0",)  # a controller that waits silently looks settled


@dataclass
class RunningPod:
    """A pod whose sandbox exists. ``pod`` is the object at its start, with its addresses in the status."""

    pod: Object
    interfaces: Sequence[cni.Interface]
    log: Path
    started: str = field(default_factory=now)
    process: subprocess.Popen[bytes] | None = None
    restarts: int = 0
    ended_at: float = 0.0

    @property
    def app(self) -> str:
        """Which part of Kube-OVN this is, or ""."""
        return part_of(self.pod)

    @property
    def node(self) -> str:
        return self.pod["spec"]["nodeName"]

    @property
    def sandbox(self) -> Sandbox:
        return Sandbox(NAMESPACE, self.pod["metadata"]["name"], self.app, self.node, True)


def part_of(pod: Object) -> str:
    """Return the label ``app`` of one of Kube-OVN's own pods, and "" for other pods."""
    app = (at(pod, "metadata.labels") or {}).get("app", "")
    return app if app in PARTS else ""


class Containers:
    """Starts and stops pods. The daemons of OVN run before their first pods, and restart with later ones."""

    def __init__(self, ovn: EmptyOvn, control_plane: ControlPlane, programs: Programs) -> None:
        self._ovn, self._control_plane, self._controller = ovn, control_plane, programs.controller
        self._flags = [flag for flag in _WITHOUT_DELAYS if programs.has_flag(flag.partition("=")[0])]
        self.daemons = ClusterRuntime(ovn)
        self.servers = Servers(ovn, ())
        self.servers.start()
        self._stopped: set[tuple[str, str]] = set()
        self._relays: dict[str, _Relay] = {}
        self._logs = ovn.directory / "pod-logs"
        self._logs.mkdir(exist_ok=True)

    def start(self, pod: Object, interfaces: Sequence[cni.Interface]) -> RunningPod:
        running = RunningPod(pod, interfaces, self._logs / f"{pod['metadata']['uid']}.log")
        running.log.touch()
        if self._has_netns(running):
            cni.plug(self._ovn, pod, interfaces)
        if running.app == CONTROLLER:
            self.start_controller(running)
        elif (running.app, running.node) in self._stopped:
            self.daemons.start_pod(running.sandbox)
        elif self._ovn.has_datapath and not running.app:
            self._start_workload(running)
        return running

    def stop(self, running: RunningPod) -> None:
        self.end_process(running)
        if self._has_netns(running):
            self.servers.remove(cni.pod_key(running.pod))
            cni.unplug(self._ovn, running.pod, running.interfaces)
        if self._ovn.has_datapath and running.app in ("ovn-central", "ovs"):
            self.daemons.stop_pod(running.sandbox)
            self._stopped.add((running.app, running.node))

    def close(self) -> None:
        self.servers.stop()
        for relay in self._relays.values():
            relay.close()

    def end_process(self, running: RunningPod) -> None:
        """End a pod's process. The controller gets time to release its lease."""
        process, running.process = running.process, None
        if process is not None:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(2)
            process.kill()
            process.wait()

    def restart_if_ended(self, running: RunningPod) -> None:
        """Start a controller again that has ended by itself, after a delay."""
        if running.app != CONTROLLER or running.process is None or running.process.poll() is None:
            return
        running.ended_at = running.ended_at or time.monotonic()
        if time.monotonic() > running.ended_at + _RESTART_DELAY:
            running.restarts += 1
            self.start_controller(running)

    def start_controller(self, running: RunningPod) -> None:
        """Start the controller with the arguments and the environment of its pod, as start-controller.sh does."""
        pod, place = running.pod, self._ovn.node_place(running.node)
        if place.netns not in self._relays:
            self._relays[place.netns] = _Relay(NETNS / place.netns, self._control_plane.port)
        kubeconfig = "/tmp/controller.kubeconfig"
        self._control_plane.write_account_kubeconfig(
            place.path(kubeconfig),
            _Relay.URL,
            pod["metadata"]["namespace"],
            pod["spec"]["serviceAccountName"],
        )
        container = pod["spec"]["containers"][0]
        flags = [word for word in container.get("args", ()) if word.startswith("-")] + self._flags
        for database, (port, _) in central.PORTS.items():
            flags.append(
                f"--ovn-{database}-addr=" + ",".join(f"tcp:[{n.ip}]:{port}" for n in self._ovn.members)
            )
        variables = container_environment(pod, container["name"]) | {"KUBECONFIG": kubeconfig}
        program = f"/proc/{threading.get_native_id()}/root{self._controller}"  # a place has its own /tmp
        running.ended_at = 0.0
        self._spawn(running, [*place.prefix(), program, f"--kubeconfig={kubeconfig}", *flags], variables)

    def exec_prefix(self, running: RunningPod) -> list[str]:
        """Return the words that run a command in a pod."""
        netns = self._ovn.netns(cni.pod_key(running.pod)) if self._has_netns(running) else ""
        if running.app == "ovn-central":
            return self._ovn.central_place([node.name for node in NODES].index(running.node)).prefix()
        if running.app or not netns:
            return self._ovn.node_place(running.node).prefix(netns)
        return ["nsenter", f"--net={NETNS / netns}", "--wd=/", "--"]

    def log_file(self, running: RunningPod) -> Path:
        is_daemon = running.app in ("ovn-central", "ovs")
        return (self.daemons.log_file(running.sandbox, "") if is_daemon else None) or running.log

    def _has_netns(self, running: RunningPod) -> bool:
        return self._ovn.has_datapath and not at(running.pod, "spec.hostNetwork")

    def _start_workload(self, running: RunningPod) -> None:
        """Run the first container's command from this machine's programs, or else serve the container ports."""
        containers = running.pod["spec"]["containers"]
        if command := containers[0].get("command"):
            words = made_pods.local_command((*command, *containers[0].get("args", ())))
            self._spawn(running, [*self.exec_prefix(running), *words], environment())
        elif self._has_netns(running):
            ports = {(p["protocol"], p["containerPort"]) for c in containers for p in c.get("ports", ())}
            for protocol, port in ports:
                if protocol != "SCTP":
                    self.servers.add(Listener(cni.pod_key(running.pod), protocol, port))

    def _spawn(self, running: RunningPod, argv: Sequence[str], variables: dict[str, str]) -> None:
        with running.log.open("ab") as log:
            running.process = subprocess.Popen(
                argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=variables, start_new_session=True
            )


class _Relay:
    """Forwards connections from a node's network namespace to the API server."""

    URL = "https://127.0.0.1:6443"

    def __init__(self, netns: Path, port: int) -> None:
        self._port = port
        self._listener = inside(netns, lambda: socket.create_server(("127.0.0.1", 6443)))
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, far = self._listener.accept()[0], socket.create_connection(("127.0.0.1", self._port))
                for source, target in ((near, far), (far, near)):
                    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=_copy, args=(source, target), daemon=True).start()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with source, contextlib.suppress(OSError):
        while piece := source.recv(1 << 16):
            target.sendall(piece)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
