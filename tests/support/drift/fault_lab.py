"""Make a fault in the lab, and record what real packets do."""

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import msgspec

from ko_tui.ovn.explain.changes.deltas import MERGE_SECONDS
from ko_tui.ovn.ovsdb.database import Database
from tests.support.causes.breaks import Step
from tests.support.drift.cluster import save
from tests.support.drift.faults import Fault, Shell
from tests.support.drift.northd import undoing
from tests.support.lab.kube_ovn.lab import ControllerLab
from tests.support.lab.places import NETNS, LabFailed, run


class Packets(msgspec.Struct, frozen=True):
    """Whether the connection worked before ``start`` and works now, and whether the pod reaches its gateway and DNS."""

    start: float
    worked: bool
    works: bool
    gateway: bool
    dns: bool


@contextmanager
def made(lab: ControllerLab, fault: Fault, snapshot: Path) -> Iterator[Packets]:
    """Make a fault, save the cluster, and repair it on exit. Raises LabFailed if the controller repairs it first."""
    rows = _northbound(lab)
    worked = connects(lab, fault.connection)
    time.sleep(MERGE_SECONDS)  # so that the last repair is a change of its own
    start = time.time()
    try:
        take(lab, fault.change)
        works = connects(lab, fault.connection)
        gateway = _annotation(lab, fault.victim, "gateway")
        packets = Packets(
            start,
            worked,
            works,
            connects(lab, f"{fault.victim} {gateway} icmp"),
            connects(lab, f"{fault.victim} svc/kube-system/kube-dns udp 53"),
        )
        save(lab, snapshot)
        yield packets
        if connects(lab, fault.connection) != works:
            raise LabFailed(f"{fault.name}: the connection changed while the cluster was saved")
    finally:
        if all(isinstance(step, Shell) for step in fault.change):
            lab.cluster.transact(list(undoing(rows, _northbound(lab))))
        take(lab, fault.repair)


def _northbound(lab: ControllerLab) -> Database:
    tables = lab.cluster.northbound_rows()
    rows = ((table, uuid, row) for table in tables for uuid, row in tables[table].items())
    return Database("", "", {}).converted(lab.cluster.northbound_schema()).changed(rows)


def take(lab: ControllerLab, steps: Sequence[Step | Shell]) -> None:
    """Take some steps, and wait until the cluster has settled. Raises LabFailed."""
    for step in steps:
        if isinstance(step, Shell):
            _run_script(lab, step)
        elif isinstance(step, dict):
            lab.apply(step)
        elif (result := lab.kubectl(*step)).returncode:
            raise LabFailed(result.stdout)
    lab.settle()


def _run_script(lab: ControllerLab, shell: Shell) -> None:
    if shell.place == "nb":
        lab.cluster.central_place(lab.cluster.leader("nb")).script(shell.script)
    elif "/" in shell.place:
        _in_pod(lab, shell.place, "sh", "-c", shell.script)
    else:
        lab.cluster.node_place(shell.place).script(shell.script)


def _in_pod(lab: ControllerLab, pod: str, *argv: str) -> int:
    return run("nsenter", f"--net={NETNS / lab.cluster.netns(pod)}", "--", *argv, check=False).returncode


def connects(lab: ControllerLab, connection: str) -> bool:
    """Return whether one of three new connections gets a reply. The source first forgets its neighbours."""
    source, destination, protocol, *port = connection.split()
    address = _address(lab, destination)
    _in_pod(lab, source, "ip", "neigh", "flush", "all")
    lab.cluster.flush_connections()
    if protocol == "icmp":
        return not _in_pod(lab, source, "ping", "-c1", "-w2", "-i0.3", address)
    return any(lab.cluster.ask(source, address, int(port[0]), protocol.upper(), 0.7) for _ in range(3))


def _address(lab: ControllerLab, destination: str) -> str:
    if destination.startswith("svc/"):
        _, namespace, name = destination.split("/")
        return str(lab.client.get("Service", name, namespace)["spec"]["clusterIP"])
    return _annotation(lab, destination, "ip_address") if "/" in destination else destination


def _annotation(lab: ControllerLab, pod: str, name: str) -> str:
    namespace, _, pod_name = pod.partition("/")
    annotations = lab.client.get("Pod", pod_name, namespace)["metadata"]["annotations"]
    return str(annotations[f"ovn.kubernetes.io/{name}"].split(",")[0])
