"""Run a copy of the OVN databases on this machine."""

from __future__ import annotations

import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.what_if.database_copy import (
    DATABASES,
    NORTHD_SECONDS,
    CopyFailedError,
    DatabaseCopy,
    copy_database,
    raise_if_cancelled,
)
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.growing_log import LogPosition, read_more
from ko_tui.texts.i18n import N_, tr

SCHEMAS = Path("/usr/share/ovn")
_PROGRAMS = ("ovsdb-server", "ovn-northd", "ovn-nbctl")
_START_SECONDS = 20.0
_START_BYTES_PER_SECOND = 500_000  # that ovsdb-server reads on a busy machine
_SUPERVISOR_SCRIPT = """
read -r _ && {
  ovsdb-server nb.db sb.db --remote=punix:db.sock --unixctl="$PWD/db.ctl" --no-chdir -vconsole:off -vsyslog:off &
  read -r _ && {
    ovn-northd --ovnnb-db="unix:$PWD/db.sock" --ovnsb-db="unix:$PWD/db.sock" --unixctl="$PWD/northd.ctl" \
      -vconsole:off -vsyslog:off &
    read -r _
  }
}
rm -rf -- "$PWD"
kill -KILL 0
"""
"""Starts one server for each line that it reads. When its standard input closes, even because ko-tui was killed, it
removes the directory and kills its process group, which contains every program that works on the copy."""


class MissingProgramsError(KoError):
    """OVN's programs are not installed on this machine."""

    title = N_("OVN is not installed here")
    exit_code = 2


class _ReadFile(NamedTuple):
    """The content of the first ``size`` bytes of a file. A compaction or conversion gives the file another inode."""

    inode: int
    size: int
    database: Database
    position: LogPosition


class OvnCopy(DatabaseCopy):
    """A copy in a temporary directory, served by the OVN that is installed on this machine."""

    def __init__(self, cluster: Cluster, *, cancel: Cancel | None = None) -> None:
        super().__init__(cluster, cancel=cancel)
        self._directory = Path()
        self._supervisor: subprocess.Popen[bytes] | None = None
        self._files: dict[DatabaseName, _ReadFile] = {}
        self._environment = {
            name: value for name, value in os.environ.items() if not name.startswith(("OVN_", "OVS_"))
        }
        self._environment["PATH"] = f"{os.environ.get('PATH') or os.defpath}:/usr/sbin:/sbin"

    def database(self, name: DatabaseName) -> Database:
        """Return the current content of a database. It shares its unchanged rows with the previous result."""
        with (self._directory / f"{name}.db").open("rb") as stream:
            inode = os.fstat(stream.fileno()).st_ino
            known = self._files[name]
            if known.inode != inode:
                known = _ReadFile(inode, 0, Database(name, "", {}), LogPosition())
            stream.seek(known.size)
            appended = stream.read()
        database, position = read_more(known.database, known.position, appended, name)
        self._files[name] = _ReadFile(inode, known.size + len(appended), database, position)
        return database

    def _start(self) -> None:
        self._check_programs()
        self._directory = Path(tempfile.mkdtemp(prefix="ko-tui-what-if-"))
        self._environment |= {"OVN_RUNDIR": str(self._directory), "OVS_RUNDIR": str(self._directory)}
        self._supervisor = subprocess.Popen(
            ["sh", "-c", _SUPERVISOR_SCRIPT],
            cwd=self._directory,
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            process_group=0,  # Ctrl-C reaches only ko-tui, which then stops the servers
        )
        for name in DATABASES:
            path = self._directory / f"{name}.db"
            with path.open("w+b") as target:
                database = copy_database(self._cluster, name, target, cancel=self._cancel)
                self._files[name] = _ReadFile(
                    path.stat().st_ino, target.tell(), database, LogPosition(index=2)
                )
            self._upgrade(path, SCHEMAS / f"ovn-{name}.ovsschema")
        self.own_southbound = self._files["sb"].database
        _start_next_server(self._supervisor)
        self._wait_for_server(self._supervisor)
        _start_next_server(self._supervisor)

    def _wait_for_server(self, supervisor: subprocess.Popen[bytes]) -> None:
        size = sum(file.size for file in self._files.values())
        deadline = time.monotonic() + _START_SECONDS + size / _START_BYTES_PER_SECOND
        while not _listens(self._directory / "db.sock"):
            raise_if_cancelled(self._cancel)
            if supervisor.poll() is not None or time.monotonic() > deadline:
                raise CopyFailedError(tr("ovsdb-server cannot serve the copied databases."))
            time.sleep(0.02)

    def _check_programs(self) -> None:
        if missing := [name for name in _PROGRAMS if not shutil.which(name, path=self._environment["PATH"])]:
            raise MissingProgramsError(
                tr("Not found: {missing}.", missing=missing),
                tr("Run apt install ovn-central or dnf install ovn-central."),
            )

    def _upgrade(self, path: Path, schema: Path) -> None:
        """Convert a database with an older schema, which this machine's ovn-northd could not write."""
        if not schema.exists():
            return
        with path.open("rb") as stream:
            stream.readline()
            current = _schema_version(stream.readline())
        if current >= _schema_version(schema.read_bytes()):
            return
        status, stderr = self._run(["ovsdb-tool", "convert", str(path), str(schema)])
        if status:
            raise CopyFailedError(
                tr("{name} cannot be converted: {message}", name=path.name, message=stderr.strip())
            )

    def _stop(self) -> None:
        if self._supervisor is not None:
            assert self._supervisor.stdin is not None
            self._supervisor.stdin.close()
            self._supervisor.wait()
        if self._directory != Path():
            shutil.rmtree(self._directory, ignore_errors=True)

    def _transact(self, parameters: list[Any]) -> list[Any]:
        reply = _request(self._directory / "db.sock", {"method": "transact", "params": parameters, "id": 0})
        if reply.get("error"):
            raise CopyFailedError(
                tr("The northbound database refused the change: {error}", error=reply["error"])
            )
        return reply.get("result") or []

    def _nbctl(self, args: Sequence[str]) -> tuple[int, str]:
        return self._run(
            ["ovn-nbctl", f"--db=unix:{self._directory}/db.sock", f"--timeout={NORTHD_SECONDS}", *args]
        )

    def _run(self, command: Sequence[str]) -> tuple[int, str]:
        """Run a program in the servers' process group. Return its exit status and standard error."""
        assert self._supervisor is not None
        with subprocess.Popen(
            command,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
            process_group=self._supervisor.pid,
        ) as process:
            self._cancel.on_cancel(process.kill)
            try:
                _, stderr = process.communicate()
            finally:
                process.kill()  # after Ctrl-C; it does nothing to a process that has ended
        raise_if_cancelled(self._cancel)
        return process.returncode, stderr


def _schema_version(schema: bytes) -> list[int]:
    return [int(part) for part in json.loads(schema)["version"].split(".")]


def _start_next_server(supervisor: subprocess.Popen[bytes]) -> None:
    assert supervisor.stdin is not None
    supervisor.stdin.write(b"\n")
    supervisor.stdin.flush()


def _listens(path: Path) -> bool:
    """Return whether a server accepts connections. Its socket file exists slightly earlier."""
    with socket.socket(socket.AF_UNIX) as connection:
        return connection.connect_ex(str(path)) == 0


def _request(path: Path, request: dict[str, Any]) -> dict[str, Any]:
    """Send one JSON-RPC request to an ovsdb-server, and return its reply."""
    decoder = json.JSONDecoder()
    received = ""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(NORTHD_SECONDS)
        connection.connect(str(path))
        connection.sendall(json.dumps(request).encode())
        while chunk := connection.recv(1 << 20):
            received += chunk.decode()
            try:
                reply: dict[str, Any] = decoder.raw_decode(received)[0]
            except ValueError:
                continue  # the reply is not complete yet
            return reply
    raise CopyFailedError(tr("ovsdb-server closed the connection."))
