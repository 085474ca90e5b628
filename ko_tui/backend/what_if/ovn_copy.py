"""A copy of a cluster's OVN databases, with an ovn-northd of its own: changes stay in the copy.

It is on this machine; or in a pod of Kube-OVN's own image, for machines without OVN, or with another release.
"""

from __future__ import annotations

import io
import json
import os
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Any, Unpack

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.pods import CENTRAL
from ko_tui.backend.cluster.runner import CommandRun, RunOptions
from ko_tui.backend.cluster.southbound import MAX_BYTES, back_up
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.operations.rollout import Waiter
from ko_tui.backend.operations.temporary.manifests import CONTAINER, pod_manifest
from ko_tui.backend.operations.temporary.pods import wait_for_pods
from ko_tui.backend.operations.temporary.run import TemporaryObjects
from ko_tui.backend.source import PODS, Cancel, PodRef
from ko_tui.backend.what_if.northbound import NorthboundTransaction
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.ovsdb.file import Database as Contents
from ko_tui.ovn.ovsdb.file import loads, read_log

DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")
SCHEMAS = Path("/usr/share/ovn")
PROGRAMS = ("ovsdb-server", "ovn-northd", "ovn-nbctl")
NORTHD_SECONDS = 120
START_SECONDS = 20.0
STANDALONE = b"OVSDB JSON "  # ovsdb(5); "OVSDB CLUSTER " begins the file of a cluster member
_SERVERS = """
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
"""Starts a server for each line that it reads. When its standard input closes, also because ko-tui was killed, it
removes the directory and ends its process group, which has all programs that work on the copy."""


LIFE_SECONDS = 1800  # after which the pod ends, if nobody removes it
READY_SECONDS = 180.0
UPLOAD_SECONDS = 300.0
MAX_CHANGE = 120_000  # bytes that one argument of a program may have, less a little (MAX_ARG_STRLEN)
_START = """
cd "$0" && export OVN_RUNDIR="$0" OVS_RUNDIR="$0" &&
ovsdb-server nb.db sb.db --remote=punix:"$0"/db.sock --unixctl="$0"/db.ctl --pidfile="$0"/db.pid \\
  --log-file="$0"/db.log --detach --no-chdir -vconsole:off -vsyslog:off &&
ovn-northd --ovnnb-db=unix:"$0"/db.sock --ovnsb-db=unix:"$0"/db.sock --unixctl="$0"/northd.ctl \\
  --pidfile="$0"/northd.pid --log-file="$0"/northd.log --detach --no-chdir -vconsole:off -vsyslog:off
"""


class MissingProgramsError(KoError):
    """OVN's own programs are not on this machine."""

    title = N_("OVN is not installed here")

    exit_code = 2


class CopyFailedError(KoError):
    """A program that works on the copy failed."""

    title = N_("The change cannot be simulated")


class OvnCopy:
    """Use it with ``with``; everything ends and is removed at its end."""

    def __init__(self, cluster: Cluster, *, cancel: Cancel | None = None) -> None:
        self._cluster = cluster
        self._cancel = cancel
        self._directory = Path()
        self._known: dict[tuple[str, int], tuple[Contents, int]] = {}  # each after so many transactions
        self._servers: subprocess.Popen[bytes] | None = None
        self._environment = {
            name: value for name, value in os.environ.items() if not name.startswith(("OVN_", "OVS_"))
        }
        self._environment["PATH"] = f"{os.environ.get('PATH') or os.defpath}:/usr/sbin:/sbin"

    def __enter__(self) -> OvnCopy:
        """Start the servers. Raises MissingPrograms, CopyFailed and ClusterError kinds."""
        self._known.clear()
        try:
            self._begin()
            self.settle()
        except BaseException:
            self._end()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._end()

    def databases(self) -> dict[str, Contents]:
        """Return what the northbound (``nb``) and the southbound (``sb``) database hold now."""
        return {name: self.database(name) for name in DATABASES}

    def database(self, name: DatabaseName) -> Contents:
        """Return a database of the copy; it shares with the one read before what did not change."""
        with (self._directory / f"{name}.db").open("rb") as stream:
            empty, entries = read_log(stream, name)
        begin = name, len(entries[0].data) if entries else 0  # differs once the server has compacted the file
        known, count = self._known.get(begin, (empty, 0))
        self._known[begin] = known.after(entry.data for entry in entries[count:]), len(entries)
        return self._known[begin][0]

    def nbctl(self, words: Sequence[str]) -> None:
        """Run commands of ovn-nbctl(8) on the copy, and wait for the flows. Raises UsageError when it fails."""
        # Behind "--" come commands alone, so no option can name another database.
        status, message = self._nbctl(("--wait=sb", "--", *words))
        if status:
            message = message.strip().removeprefix("ovn-nbctl: ")
            raise UsageError(tr("ovn-nbctl: {message}", message=message), tr("See ovn-nbctl(8)."))

    def settle(self) -> None:
        """Wait until ovn-northd has written the flows. Raises CopyFailed."""
        status, message = self._nbctl(("--wait=sb", "sync"))
        if status:
            raise CopyFailedError(
                tr("ovn-northd did not finish: {message}", message=message.strip() or tr("no message"))
            )

    def transact(self, operations: Iterable[dict[str, Any]]) -> None:
        """Carry out operations on the northbound database in one transaction (RFC 7047, section 4.1.3)."""
        results = self._transact([SCHEMA["nb"], *operations])
        if failed := next((result for result in results if result and result.get("error")), None):
            raise CopyFailedError(
                tr("The northbound database refused the change: {error}", error=json.dumps(failed))
            )

    def restore(self, database: Contents) -> None:
        """Undo all changes of the northbound database since it had these contents."""
        transaction = NorthboundTransaction(self.database("nb"), (0, 0))
        transaction.restore(database)
        self.transact(transaction.operations)

    def _begin(self) -> None:
        missing = [name for name in PROGRAMS if not shutil.which(name, path=self._environment["PATH"])]
        if missing:
            raise MissingProgramsError(
                tr("Not found: {missing}.", missing=", ".join(missing)),
                tr(
                    "Run apt install ovn-central or dnf install ovn-central, or use ko-tui --allow-write "
                    "what-if --pod."
                ),
            )
        self._directory = Path(tempfile.mkdtemp(prefix="ko-tui-what-if-"))
        self._environment |= {f"{name}_RUNDIR": str(self._directory) for name in ("OVN", "OVS")}
        self._servers = subprocess.Popen(
            ["sh", "-c", _SERVERS],
            cwd=self._directory,
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            process_group=0,  # Ctrl-C ends ko-tui, which then ends them
        )
        for name in DATABASES:
            with (self._directory / f"{name}.db").open("w+b") as target:
                copy_database(self._cluster, name, target, cancel=self._cancel)
            self._upgrade(self._directory / f"{name}.db", SCHEMAS / f"ovn-{name}.ovsschema")
        self._start_next(self._servers)
        deadline = time.monotonic() + START_SECONDS
        while not _listens(self._directory / "db.sock"):
            if self._servers.poll() is not None or time.monotonic() > deadline:
                raise CopyFailedError(tr("ovsdb-server cannot serve the copied databases."))
            time.sleep(0.02)
        self._start_next(self._servers)

    @staticmethod
    def _start_next(servers: subprocess.Popen[bytes]) -> None:
        assert servers.stdin is not None
        servers.stdin.write(b"\n")
        servers.stdin.flush()

    def _upgrade(self, path: Path, schema: Path) -> None:
        """Convert a database that is older than this machine's ovn-northd, which cannot write it otherwise."""
        if not schema.exists():
            return
        with path.open("rb") as stream:
            stream.readline()
            own = json.loads(stream.readline())["version"]
        newest = json.loads(schema.read_bytes())["version"]
        if [*map(int, own.split("."))] >= [*map(int, newest.split("."))]:
            return
        command = ["ovsdb-tool", "convert", str(path), str(schema)]
        run = self._program(command)
        if run.returncode:
            raise CopyFailedError(
                tr("{name} cannot be converted: {message}", name=path.name, message=run.stderr.strip())
            )

    def _transact(self, parameters: list[Any]) -> list[Any]:
        reply = _ask(self._directory / "db.sock", {"method": "transact", "params": parameters, "id": 0})
        if reply.get("error"):
            raise CopyFailedError(
                tr("The northbound database refused the change: {error}", error=reply["error"])
            )
        return reply.get("result") or []

    def _nbctl(self, words: Sequence[str]) -> tuple[int, str]:
        """Run ovn-nbctl; return its exit status and its messages."""
        command = ["ovn-nbctl", f"--db=unix:{self._directory}/db.sock", f"--timeout={NORTHD_SECONDS}", *words]
        run = self._program(command)
        return run.returncode, run.stderr

    def _program(self, command: Sequence[str]) -> subprocess.CompletedProcess[str]:
        """Run a program that ends with the servers."""
        assert self._servers is not None
        return subprocess.run(
            command,
            capture_output=True,
            text=True,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            process_group=self._servers.pid,
        )

    def _end(self) -> None:
        if self._servers is not None:
            assert self._servers.stdin is not None
            self._servers.stdin.close()
            self._servers.wait()
        if self._directory != Path():
            shutil.rmtree(self._directory, ignore_errors=True)


def copy_database(
    cluster: Cluster, name: DatabaseName, target: IO[bytes], *, cancel: Cancel | None = None
) -> None:
    """Write a database of a live or saved cluster as a standalone file. Raises ClusterError kinds, and CopyFailed for
    the file of a cluster member: its server would listen on the address in it, and connect to the others."""
    if cluster.live:
        back_up(cluster, name, target, cancel=cancel)
    else:
        cluster.source.copy_database(name, target)  # type: ignore[attr-defined]  # only saved clusters have it
    target.seek(0)
    if target.read(len(STANDALONE)) != STANDALONE:
        raise CopyFailedError(
            tr("The copy of {database} is the file of a cluster member.", database=SCHEMA[name]),
            tr("Save the cluster with ko-tui snapshot save."),
            exit_code=2,
        )
    target.seek(0, os.SEEK_END)


def _listens(path: Path) -> bool:
    """Return whether a server takes connections: its socket is there a little before."""
    with socket.socket(socket.AF_UNIX) as connection:
        return connection.connect_ex(str(path)) == 0


def _ask(path: Path, request: dict[str, Any]) -> dict[str, Any]:
    """Send one request to an ovsdb-server and return its reply."""
    decoder = json.JSONDecoder()
    received = ""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(NORTHD_SECONDS)
        connection.connect(str(path))
        connection.sendall(json.dumps(request).encode())
        while True:
            part = connection.recv(1 << 20)
            if not part:
                raise CopyFailedError(tr("ovsdb-server closed the connection."))
            received += part.decode()
            try:
                reply: dict[str, Any] = decoder.raw_decode(received)[0]
            except ValueError:
                continue
            return reply


class PodCopy(OvnCopy):
    """As OvnCopy, in a pod that is always removed. ``left`` says, at the end, what could not be.

    Needs --allow-write; a person has agreed.
    """

    def __init__(self, cluster: Cluster, *, image: str = "", on_text: OnText = quiet) -> None:
        super().__init__(cluster)
        self._objects = TemporaryObjects(cluster, "what-if", seconds=LIFE_SECONDS, on_text=on_text)
        self._image = image or ovn_image(cluster)
        self._place = f"/tmp/{self._objects.name('what-if')}"
        self._pod: PodRef | None = None

    @property
    def left(self) -> Sequence[str]:
        """Return the objects that could not be removed, with the reason."""
        return self._objects.left

    def _begin(self) -> None:
        self._objects.__enter__()
        name = self._objects.name("what-if")
        command = ("sleep", str(LIFE_SECONDS))
        self._objects.create(PODS, pod_manifest(name, self._image, command, LIFE_SECONDS))
        wait_for_pods(Waiter(self._cluster, READY_SECONDS, self._cancel or Cancel()), [name])
        self._pod = PodRef(self._cluster.namespace, name, CONTAINER)
        require_success(self._run("mkdir", "-m", "700", self._place))
        for database in DATABASES:
            content = io.BytesIO()
            copy_database(self._cluster, database, content, cancel=self._cancel)
            size = f"count={content.tell()}"
            how = ("bs=64K", size, "iflag=count_bytes,fullblock", "status=none")
            require_success(
                self._run("dd", f"of={self._place}/{database}.db", *how, stdin=content.getvalue())
            )
        require_success(self._run("sh", "-c", _START, self._place))

    def _end(self) -> None:
        if self._pod is not None:
            with suppress(KoError):
                self._run("rm", "-rf", self._place)
        self._objects.__exit__(None, None, None)

    def _run(self, *argv: str, **options: Unpack[RunOptions]) -> CommandRun:
        assert self._pod is not None
        usual = RunOptions(timeout=UPLOAD_SECONDS, cancel=self._cancel, writes=True)
        return self._cluster.runner.run(self._pod, argv, **(usual | options))

    def _nbctl(self, words: Sequence[str]) -> tuple[int, str]:
        where = f"--db=unix:{self._place}/db.sock"
        run = self._run("ovn-nbctl", where, f"--timeout={NORTHD_SECONDS}", *words)
        return run.exit_code or 0, run.stderr

    def _transact(self, parameters: list[Any]) -> list[Any]:
        text = json.dumps(parameters).encode()
        if len(text) > MAX_CHANGE:
            raise CopyFailedError(
                tr("The change is too large for the pod."), tr("Install OVN on this machine.")
            )
        # The size is given because before Kubernetes 1.30 the end of the input cannot be told.
        script = 'exec ovsdb-client transact unix:"$0"/db.sock "$(head -c "$1")"'
        results: list[Any] = json.loads(
            require_success(self._run("sh", "-c", script, self._place, str(len(text)), stdin=text)).stdout
        )
        return results

    def database(self, name: DatabaseName) -> Contents:
        """Return what a database of the copy holds now."""
        received = bytearray()
        where = f"unix:{self._place}/db.sock"
        words = ("ovsdb-client", "-t", "120", "backup", where, SCHEMA[name])
        require_success(self._run(*words, on_stdout=received.extend, max_output=MAX_BYTES))
        return loads(bytes(received), tr("the copy of {database}", database=SCHEMA[name]))


def ovn_image(cluster: Cluster) -> str:
    """Return the image of ovn-central, which has ovn-northd. Raises CopyFailed when no such pod is there."""
    for pod in cluster.app_pods(CENTRAL):
        for container in pod.spec.get("containers") or []:
            if container.get("image"):
                return str(container["image"])
    raise CopyFailedError(
        tr("No ovn-central pod shows which image has ovn-northd."), tr("Install OVN on this machine.")
    )
