"""``python -m tests.support.lab.saved_model FILE``: save a fresh lab, with two more faults, for
``tests/support/saved.py``.

The lab has a NetworkPolicy and a route that stop packets already. Here a pod's port loses its node, and the databases
get a day of history, in which a Service lost its endpoints by hand. ``--history FILE`` gives a saved cluster only that.
"""

from __future__ import annotations

import gzip
import hashlib
import io
import re
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from pathlib import Path

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.replicas.databases import SCHEMA, database_path
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.archive import Archive, SavedRun, write_archive
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.model.database_log.files import members_with_longest_log
from ko_tui.ovn.ovsdb.records import records
from ko_tui.ovn.ovsdb.rows import Row
from tests.support.lab.cluster import Lab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import PODS
from tests.support.lab.vips import EMPTY_VIP, LOAD_BALANCER, vip_without_backends

PORT, NODE = "tenant-b.vpc2", "kube-ovn-worker2"


def write_cni_logs(lab: Lab) -> None:
    """Write what kube-ovn-cni, which the lab does not run, would have logged for the pods of each node."""
    now = time.strftime("%m%d %H:%M:%S", time.gmtime())
    for node in {pod.node for pod in PODS if pod.real}:
        file = lab.node_place(node).path("/var/log/kube-ovn/kube-ovn-cni.log")
        file.parent.mkdir(parents=True, exist_ok=True)
        pods = [pod for pod in PODS if pod.node == node and pod.real]
        lines = (f"I{now}.000000       7 handler.go] add port request for pod {pod.key}\n" for pod in pods)
        file.write_text("".join(lines))


POD, KEY = "report-1.default", "default/report-1"
STORY = (
    (
        "09:12:40",
        ("lsp-add", "ovn-default", POD, "--", "set", "Logical_Switch_Port", POD, f"external_ids:pod={KEY}"),
    ),
    ("09:31:05", ("lsp-del", POD)),
    ("11:40:18", ("lr-route-add", "ovn-cluster", "10.99.0.0/16", "100.64.0.2")),
    ("11:52:51", ("lr-route-del", "ovn-cluster", "10.99.0.0/16")),
    ("14:03:22", ("set", "Load_Balancer", LOAD_BALANCER, f'vips:"{EMPTY_VIP}"=""')),
)
"""What was done on the day before the snapshot, in UTC: times, and commands of ovn-nbctl."""


def add_history(file: Path) -> None:
    """Put logs of the databases into a saved cluster that end with what it holds."""
    session = open_session(SessionOptions(snapshot=str(file)))
    day = datetime.fromisoformat(session.info.taken_at) - timedelta(days=1)
    began: list[tuple[float, float]] = []  # when a step was made, and when it is said to have been
    with OvnCopy(session) as copy:
        copy.nbctl(
            ("set", "Load_Balancer", LOAD_BALANCER, f'vips:"{EMPTY_VIP}"="10.16.0.12:8080,10.16.0.13:8080"')
        )
        for schema in SCHEMA.values():
            control = ("ovn-appctl", "-t", f"{copy._directory}/db.ctl", "ovsdb-server/compact", schema)
            subprocess.run(control, check=True)
        for at, words in (("02:10:00", ()), *STORY):
            hour, minute, second = map(int, at.split(":"))
            said = day.replace(hour=hour, minute=minute, second=second, microsecond=123000)
            began.append((time.time() if words else 0.0, said.timestamp()))
            copy.nbctl(words or ("sync",))
        logs = {name: (copy._directory / f"{name}.db").read_bytes() for name in ("nb", "sb")}
        made = copy.databases()["sb"].table("Logical_Flow")
    # ovn-northd made some flows anew: in the logs they have the UUIDs of the saved ones.
    saved = session.source.database("sb").table("Logical_Flow")  # type: ignore[attr-defined]
    gone = {_content(row): row["_uuid"] for row in saved.rows() if row["_uuid"] not in made}
    names = {row["_uuid"]: gone[_content(row)] for row in made.rows() if row["_uuid"] not in saved}
    pod = members_with_longest_log(session, "nb")[0]
    archive = Archive(file)
    members = {name: archive.read(name) for name in archive.manifest.members}
    runs = [run for run in archive.manifest.runs if run.argv[0] not in ("stat", "nice")]
    session.close()
    file.unlink()
    with write_archive(file) as writer:
        for name, content in members.items():
            writer.add(name, content)
        for number, (name, log) in enumerate(logs.items()):
            dated = b"".join(_dated(log, began, names))
            for kind, argv, out in (
                ("1", ("stat", "-c", "%s"), b"%d\n" % len(dated)),
                ("2", ("nice", "gzip", "-c"), gzip.compress(dated, 9, mtime=0)),
            ):
                member = writer.add(f"exec/9{number}{kind}.out", out)
                whole = (*argv, database_path(name))  # type: ignore[arg-type]
                runs.append(SavedRun(pod.namespace, pod.name, pod.container, whole, 0, member))
        writer.objects, writer.runs, writer.failed = (
            [*archive.manifest.objects],
            runs,
            [*archive.manifest.failed],
        )
        writer.finish(archive.manifest)


def _content(row: Row) -> str:
    return str(
        [row[name] for name in ("pipeline", "table_id", "priority", "match", "actions", "logical_datapath")]
    )


def _dated(log: bytes, began: Sequence[tuple[float, float]], names: Mapping[str, str]) -> Iterator[bytes]:
    """Yield the records of a log with the times of the story, and with other UUIDs of rows."""
    for magic, body in records(io.BytesIO(log), "log"):
        text = re.sub("|".join(names) or "$^", lambda uuid: names[uuid[0]], body.decode())
        text = re.sub("(ovn-nbctl: ovn-nbctl) .*? -- ", r"\1 ", text)
        if found := re.search(r'"_date":(\d+)', text):
            at = int(found[1]) / 1000
            real, said = max(step for step in began if step[0] <= at)
            moved = round((said + (at - real if real else 0)) * 1000)
            text = text.replace(found[0], f'"_date":{moved}')
        content = text.encode()
        yield f"OVSDB {magic} {len(content)} {hashlib.sha1(content).hexdigest()}\n".encode() + content


def main(file: str) -> int:
    with RunningLab() as lab, vip_without_backends(lab.cluster):
        switch, cluster = lab.cluster.node_place(NODE), lab.cluster
        find = ("ovs-vsctl", "--bare", "--columns=name", "find", "Interface", f"external_ids:iface-id={PORT}")
        switch.run(
            "ovs-vsctl", "remove", "Interface", switch.run(*find).stdout.strip(), "external_ids", "iface-id"
        )
        write_cni_logs(cluster)
        chassis = ("--bare", "--columns=chassis", "find", "Port_Binding", f"logical_port={PORT}")
        until(lambda: not cluster.sbctl(*chassis).strip(), f"{PORT} on no node")
        command = [sys.executable, "-m", "ko_tui", "snapshot", "save", file, "--force"]
        status = subprocess.run(command, env=lab.environment()).returncode
    add_history(Path(file))
    return status


if __name__ == "__main__":
    if sys.argv[1] == "--history":
        add_history(Path(sys.argv[2]))
    else:
        sys.exit(main(sys.argv[1]))
