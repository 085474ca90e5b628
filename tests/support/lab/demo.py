"""``python -m tests.support.lab.demo FILE``: record the demo from the lab with the real kube-ovn-controller.

The objects and the changes of one day are in ``tests/fixtures/demo/``. They have three faults; for the fourth, a pod's
interface loses its iface-id, and the fifth is a rule in a node's firewall.
The history is that of the real databases. Only its times are moved, and those of the
objects with them, so that the minutes of the recording spread over the day before.

Run ``make snapshot-demo``, with OVN_PREFIX naming Kube-OVN's patched OVN. Then update these, and run
``make record pictures``:

- the dates in ``tests/unit/outputs/`` and ``tests/thorough/changes/test_history.py``;
- the pod names and the Raft ID in ``tests/support/examples/control_plane.py``;
- the MAC addresses in ``docs/integrations.md``, ``ko_tui/ovn/__init__.py`` and ``tests/thorough/cli/test_options.py``;
- the output that the docs quote.
"""

import gzip
import hashlib
import io
import re
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

import yaml

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.archive import Archive, write_archive
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.snapshot.connections import NamedConnection, tried
from ko_tui.backend.commands.snapshot.save import save_snapshot
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.ovsdb.records import records
from tests.support.folders import FIXTURES
from tests.support.lab import central
from tests.support.lab.kube_ovn.lab import QUIET_AFTER_RETRY, ControllerLab
from tests.support.lab.places import NETNS, LabFailed, until
from tests.support.lab.topology import API_SERVER_PORT, CONTROL, NODES, WORKER, WORKER2

FOLDER = FIXTURES / "demo"
INSTALLED_AT = "02:10:00"
METRICS_PORT = 9100
FIREWALL_RULE = f"-A INPUT ! -s 172.18.0.0/16 -p tcp --dport {METRICS_PORT} -j DROP"
UNBOUND_PORT = "tenant-b.vpc2"


@dataclass
class Clock:
    """Maps the times of the recording to those of the demo. ``shifts`` has a start and an offset, in seconds."""

    shifts: list[tuple[float, float]] = field(default_factory=list)

    def set(self, time_of_day: str = "") -> None:
        """From the next full second on, it is that time yesterday, or else the real time."""
        start = int(time.time()) + 1
        time.sleep(start - time.time())  # objects have whole seconds
        yesterday = datetime.fromtimestamp(self.shifts[0][0] if self.shifts else start, UTC) - timedelta(
            days=1
        )
        shown = datetime.fromisoformat(f"{yesterday:%F}T{time_of_day}Z").timestamp() if time_of_day else start
        self.shifts.append((start, shown - start))

    def shown(self, real: float) -> float:
        """Return the time that the demo shows for a real one."""
        return real + next((offset for start, offset in reversed(self.shifts) if start <= real), 0)


def compact(lab: ControllerLab) -> None:
    """Start the history here, without the thousands of transactions of the installation."""
    for database in central.DATABASES:
        leader = lab.cluster.leader(database)
        for index in sorted(range(len(NODES)), key=leader.__eq__):
            control = f"/var/run/ovn/ovn{database}_db.ctl"
            lab.cluster.central_place(index).run("ovn-appctl", "-t", control, "ovsdb-server/compact")
    lab.settle(QUIET_AFTER_RETRY)


def play_day(lab: ControllerLab, clock: Clock) -> None:
    """Make the changes of day.yaml. Raises LabFailed."""
    for step in yaml.safe_load((FOLDER / "day.yaml").read_text()):
        clock.set(step["at"])
        done = lab.kubectl(*step["kubectl"])
        if done.returncode:
            raise LabFailed(done.stdout)
        lab.settle(QUIET_AFTER_RETRY)
    clock.set()


def unbind_port(lab: ControllerLab) -> None:
    """Remove the iface-id of an interface, and wait until its port has no node."""
    node = lab.cluster.node_place(WORKER2)
    find = ("--bare", "--columns=name", "find", "Interface", f"external_ids:iface-id={UNBOUND_PORT}")
    interface = node.run("ovs-vsctl", *find).stdout.strip()
    node.run("ovs-vsctl", "remove", "Interface", interface, "external_ids", "iface-id")
    chassis = ("--bare", "--columns=chassis", "find", "Port_Binding", f"logical_port={UNBOUND_PORT}")
    until(lambda: not lab.cluster.sbctl(*chassis).strip(), f"{UNBOUND_PORT} on no node")


def set_up_nodes(lab: ControllerLab) -> None:
    """Open the ports of the API server and of host-agent, and allow only nodes to connect to the second."""
    lab.listen(CONTROL, API_SERVER_PORT, address=NODES[0].ip)
    lab.listen(WORKER, METRICS_PORT)
    lab.cluster.shell(WORKER, f"iptables-nft {FIREWALL_RULE}").check_returncode()


def stop_router_solicitations(lab: ControllerLab) -> None:
    """Keep the lab's idle interfaces from adding to the rates of drops."""
    script = "echo 0 | tee /proc/sys/net/ipv6/conf/*/router_solicitations"
    for netns in NETNS.glob(lab.cluster.netns("*")):
        subprocess.run(["nsenter", f"--net={netns}", "sh", "-c", script], check=True, capture_output=True)


@contextmanager
def traffic(lab: ControllerLab) -> Iterator[None]:
    """Let default/server retry its connection to prod/api, so that the drops of the policy have a rate.

    default/client keeps calling svc/web, which works.
    """
    done = threading.Event()

    def retry() -> None:
        while not done.wait(0.1):
            lab.cluster.ask("default/server", "10.16.0.20", 80, seconds=0.2)
            lab.cluster.ask("default/client", "10.96.0.100", 80)

    thread = threading.Thread(target=retry)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def connections(cluster: Cluster) -> Iterator[NamedConnection]:
    """Yield those of connections.yaml, and the ones that the Pods screen traces."""
    lines = yaml.safe_load((FOLDER / "connections.yaml").read_text())
    for line in lines["tried"]:
        yield tried(cluster, make_plan(cluster, parse_line(line)), Cancel(), Frontend())
    for line in (*lines["read"], *_essential_lines(cluster)):
        yield NamedConnection(make_plan(cluster, parse_line(line)))


def _essential_lines(cluster: Cluster) -> Iterator[str]:
    for nic in cluster.inventory().endpoints:
        if nic.kind in ("pod", "attachment") and nic.lsp and not nic.host_network:
            yield f"{nic.key} {nic.gateway.partition(',')[0]} icmp"
            if nic.kind == "pod":
                yield f"{nic.key} svc/kube-system/kube-dns udp 53"
                yield f"{nic.key} svc/default/kubernetes tcp 443"


def send_traffic(lab: ControllerLab) -> None:
    """Check the faults with real packets, which also fill the counters. Raises LabFailed."""
    for source, address, port, protocol, works in (
        ("default/client", "10.16.0.20", 80, "TCP", True),
        ("default/server", "10.16.0.20", 80, "TCP", False),
        ("default/dhcp-pod", "10.96.0.10", 53, "UDP", True),
        ("default/web-0", "10.96.0.10", 53, "UDP", False),
        ("default/server", "10.96.0.101", 80, "TCP", True),
        ("default/server", "10.96.0.102", 80, "TCP", False),
        ("default/client", NODES[1].ip, METRICS_PORT, "TCP", False),
    ):
        replies = [lab.cluster.ask(source, address, port, protocol) for _ in range(3)]
        if any(replies) != works:
            raise LabFailed(f"{source} to {address}:{port} got {replies}")
    lab.cluster.run_in_pod("default/server", "ping", "-qc100", "-i0.01", "-W1", "10.16.0.20", check=False)
    if not lab.cluster.unanswered("vpc2/tenant-a", "10.16.0.11"):
        raise LabFailed("vpc2/tenant-b still replies")


def record(lab: ControllerLab, clock: Clock, file: Path) -> None:
    """Play the day on a lab that has the objects of cluster.yaml, and save it."""
    until(
        lambda: "node." in lab.cluster.nbctl("list", "ACL"),
        "the periodic pass that adds the nodes' ACLs",
        90,
        step=2,
    )
    compact(lab)
    play_day(lab, clock)
    unbind_port(lab)
    set_up_nodes(lab)
    stop_router_solicitations(lab)
    send_traffic(lab)
    lab.settle()
    save(lab, clock, file)


def save(lab: ControllerLab, clock: Clock, file: Path) -> None:
    """Save the lab with its connections. Raises LabFailed if a part is missing."""
    options = SessionOptions(kubeconfig=str(lab.kubeconfig))
    with tempfile.TemporaryDirectory() as folder, closing(open_session(options)) as cluster:
        saved = Path(folder, file.name)
        named = list(connections(cluster))
        with traffic(lab):
            manifest = save_snapshot(cluster, saved, connections=named)
        if manifest.failed:
            raise LabFailed(str(manifest.failed))
        copy_with_times(Archive(saved), file, clock)


def copy_with_times(archive: Archive, file: Path, clock: Clock) -> None:
    """Write a saved cluster again, with the clock's times in its objects and in the logs of its databases."""
    manifest = archive.manifest
    members = {name: archive.read(name) for name in manifest.members}
    for kind in manifest.objects:
        if kind.member:
            members[kind.member] = _moved_objects(members[kind.member], clock)
    sizes = {run.argv[-1]: run.out for run in manifest.runs if run.argv[0] == "stat"}
    for run in manifest.runs:
        if run.argv[:2] == ("nice", "gzip"):
            log = b"".join(_moved_records(gzip.decompress(members[run.out]), clock))
            members[run.out] = gzip.compress(log, mtime=0)
            members[sizes[run.argv[-1]]] = b"%d\n" % len(log)
    file.unlink(missing_ok=True)
    with write_archive(file) as writer:
        for name, content in members.items():
            writer.add(name, content)
        writer.objects, writer.runs, writer.failed = [*manifest.objects], [*manifest.runs], [*manifest.failed]
        writer.finish(manifest)


def _moved_objects(content: bytes, clock: Clock) -> bytes:
    def moved(stamp: re.Match[bytes]) -> bytes:
        shown = clock.shown(datetime.fromisoformat(f"{stamp[0].decode()}Z").timestamp())
        return f"{datetime.fromtimestamp(shown, UTC):%FT%T}".encode()

    return re.sub(rb"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?=(?:\.\d+)?Z)", moved, content)


def _moved_records(log: bytes, clock: Clock) -> Iterator[bytes]:
    def moved(milliseconds: re.Match[bytes]) -> bytes:
        return b"%d" % round(clock.shown(int(milliseconds[0]) / 1000) * 1000)

    for magic, body in records(io.BytesIO(log), "log"):
        content = re.sub(rb'(?<="_date":)\d+', moved, body)
        yield f"OVSDB {magic} {len(content)} {hashlib.sha1(content).hexdigest()}\n".encode() + content


def main(file: str) -> None:
    clock = Clock()
    clock.set(INSTALLED_AT)
    with ControllerLab(base=FOLDER / "cluster.yaml") as lab:
        record(lab, clock, Path(file))


if __name__ == "__main__":
    main(sys.argv[1])
