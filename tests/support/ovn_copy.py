"""A copy of a cluster's OVN databases, served by this machine's ovsdb-server and ovn-northd."""

import json
import os
import socket
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Self

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.growing_log import LogPosition, read_more
from ko_tui.ovn.ovsdb.writer import standalone_file
from tests.support.lab.places import until
from tests.support.route_ranking import has_stock_ranking, with_kube_ovn_ranking

DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")
_SCHEMAS = Path("/usr/share/ovn")
_NORTHD_SECONDS = 120
_SUPERVISOR = """
ovsdb-server nb.db sb.db --remote=punix:db.sock --unixctl="$PWD/db.ctl" --no-chdir -vconsole:off -vsyslog:off &
read -r _ && {
  ovn-northd --ovnnb-db="unix:$PWD/db.sock" --ovnsb-db="unix:$PWD/db.sock" --unixctl="$PWD/northd.ctl" \
    -vconsole:off -vsyslog:off &
  read -r _
}
rm -rf -- "$PWD"
kill -KILL 0
"""
"""Starts ovn-northd after one line of input. At the end of its input, it removes the folder and kills both servers."""


class OvnCopy:
    """A context manager that starts the servers in ``folder``, and removes everything at its end."""

    def __init__(self, cluster: Cluster) -> None:
        self._originals = {name: cluster.database(name) for name in DATABASES}
        self._files: dict[DatabaseName, tuple[int, int, Database, LogPosition]] = {}

    def __enter__(self) -> Self:
        self.folder = Path(tempfile.mkdtemp(prefix="ko-tui-copy-"))
        own = {name: value for name, value in os.environ.items() if not name.startswith(("OVN_", "OVS_"))}
        self._environment = own | dict.fromkeys(("OVN_RUNDIR", "OVS_RUNDIR"), str(self.folder))
        self._environment["PATH"] += ":/usr/sbin:/sbin"
        for name in DATABASES:
            self._write(name)
        self._supervisor = subprocess.Popen(
            ["sh", "-c", _SUPERVISOR],
            cwd=self.folder,
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            bufsize=0,
            process_group=0,
        )
        try:
            until(lambda: listens(self.folder / "db.sock"), "ovsdb-server", step=0.02)
            self._supervisor.stdin.write(b"\n")
            self.nbctl(["sync"])
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._supervisor.stdin.close()
        self._supervisor.wait()

    def _write(self, name: DatabaseName) -> None:
        """Write a database. One with an older schema is converted, so that this ovn-northd can write it."""
        path, schema = self.folder / f"{name}.db", _SCHEMAS / f"ovn-{name}.ovsschema"
        original = self._originals[name]
        path.write_bytes(b"".join(standalone_file(original)))
        self._files[name] = path.stat().st_ino, path.stat().st_size, original, LogPosition(index=2)
        if schema.exists() and _numbers(original.version) < _numbers(
            json.loads(schema.read_text())["version"]
        ):
            self._run("ovsdb-tool", "convert", str(path), str(schema))

    def database(self, name: DatabaseName) -> Database:
        """Return the current content of a database. It shares its unchanged rows with the previous result."""
        inode, size, database, position = self._files[name]
        with (self.folder / f"{name}.db").open("rb") as stream:
            if (current := os.fstat(stream.fileno()).st_ino) != inode:  # it was compacted or converted
                size, database, position = 0, Database(name, "", {}), LogPosition()
            stream.seek(size)
            appended = stream.read()
        database, position = read_more(database, position, appended, name)
        self._files[name] = current, size + len(appended), database, position
        return database

    def databases(self) -> dict[str, Database]:
        """Return both databases. Source routes are ranked as by Kube-OVN's ovn-northd, if they were in the cluster."""
        northbound, southbound = map(self.database, DATABASES)
        has_source_routes = any(northbound.table("Logical_Router_Static_Route").containing("src-ip"))
        if has_source_routes and not has_stock_ranking(self._originals["sb"]):
            southbound = with_kube_ovn_ranking(southbound)
        return {"nb": northbound, "sb": southbound}

    def nbctl(self, args: Sequence[str]) -> None:
        """Run commands of ovn-nbctl, and wait for the flows."""
        options = (f"--db=unix:{self.folder}/db.sock", f"--timeout={_NORTHD_SECONDS}", "--wait=sb")
        self._run("ovn-nbctl", *options, "--", *args)

    def sbctl(self, args: Sequence[str]) -> None:
        """Run commands of ovn-sbctl."""
        self._run("ovn-sbctl", f"--db=unix:{self.folder}/db.sock", *args)

    def request(self, socket_name: str, method: str, *parameters: Any) -> Any:
        """Send a JSON-RPC request to ``db.sock`` or ``northd.ctl``, and return its result."""
        received = ""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(_NORTHD_SECONDS)
            connection.connect(str(self.folder / socket_name))
            connection.sendall(json.dumps({"method": method, "params": parameters, "id": 0}).encode())
            while chunk := connection.recv(1 << 20):
                received += chunk.decode()
                try:
                    reply = json.JSONDecoder().raw_decode(received)[0]
                except ValueError:
                    continue  # the reply is not complete yet
                assert not reply.get("error"), reply
                return reply["result"]
        raise ConnectionError(f"{socket_name} was closed before its reply")

    def _run(self, *command: str) -> None:
        done = subprocess.run(command, env=self._environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr


def listens(path: Path) -> bool:
    """Return whether a server accepts connections. Its socket file exists slightly earlier."""
    with socket.socket(socket.AF_UNIX) as connection:
        return connection.connect_ex(str(path)) == 0


def _numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]
