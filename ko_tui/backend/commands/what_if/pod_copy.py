"""Run a copy of the OVN databases in a temporary pod, for machines that lack OVN or have another release of it."""

from __future__ import annotations

import io
import json
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Unpack

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.cluster.runner import CommandRun, RunOptions
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.replicas.member_file import MAX_BYTES
from ko_tui.backend.access.source import PODS, Cancel, PodRef
from ko_tui.backend.commands.rollout import Waiter
from ko_tui.backend.commands.temporary.manifests import CONTAINER, pod_manifest
from ko_tui.backend.commands.temporary.pods import wait_for_pods
from ko_tui.backend.commands.temporary.run import TemporaryObjects
from ko_tui.backend.commands.what_if.database_copy import (
    DATABASES,
    NORTHD_SECONDS,
    CopyFailedError,
    DatabaseCopy,
    copy_database,
)
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import loads
from ko_tui.texts.i18n import tr

_LIFETIME_SECONDS = 1800  # the pod exits after this time, even if it is not removed
_BASE_MEBIBYTES = 256
_MEMORY_PER_FILE_BYTE = 30  # ovsdb-server and ovn-northd 23.03 took about 20 at 20,000 pods
_READY_SECONDS = 180.0
_EXEC_SECONDS = 300.0
_MAX_TRANSACTION_BYTES = 120_000  # slightly below the limit for one argument of a program (MAX_ARG_STRLEN)
_START_SCRIPT = """
cd "$0" && export OVN_RUNDIR="$0" OVS_RUNDIR="$0" &&
ovsdb-server nb.db sb.db --remote=punix:"$0"/db.sock --unixctl="$0"/db.ctl --pidfile="$0"/db.pid \\
  --log-file="$0"/db.log --detach --no-chdir -vconsole:off -vsyslog:off &&
ovn-northd --ovnnb-db=unix:"$0"/db.sock --ovnsb-db=unix:"$0"/db.sock --unixctl="$0"/northd.ctl \\
  --pidfile="$0"/northd.pid --log-file="$0"/northd.log --detach --no-chdir -vconsole:off -vsyslog:off
"""


class PodCopy(DatabaseCopy):
    """A copy in a pod with Kube-OVN's own image. It needs --allow-write, and the caller must get confirmation."""

    def __init__(
        self, cluster: Cluster, *, image: str = "", on_text: OnText = quiet, cancel: Cancel | None = None
    ) -> None:
        super().__init__(cluster, cancel=cancel)
        self._objects = TemporaryObjects(cluster, "what-if", seconds=_LIFETIME_SECONDS, on_text=on_text)
        self._image = image or ovn_image(cluster)
        self._directory = f"/tmp/{self._objects.name('what-if')}"
        self._socket = f"unix:{self._directory}/db.sock"
        self._pod: PodRef | None = None

    @property
    def leftovers(self) -> Sequence[str]:
        return self._objects.left

    def database(self, name: DatabaseName) -> Database:
        content = bytearray()
        command = ("ovsdb-client", "-t", "120", "backup", self._socket, SCHEMA[name])
        require_success(self._run(*command, on_stdout=content.extend, max_output=MAX_BYTES))
        return loads(bytes(content), tr("the copy of {database}", database=SCHEMA[name]))

    def _start(self) -> None:
        resources = _resources(
            sum(self._cluster.replica(name, cancel=self._cancel).value.size for name in DATABASES)
        )
        self._objects.__enter__()
        name = self._objects.name("what-if")
        command = ("sleep", str(_LIFETIME_SECONDS))
        manifest = pod_manifest(
            name, self._image, command, _LIFETIME_SECONDS, container={"resources": resources}
        )
        self._objects.create(PODS, manifest)
        wait_for_pods(Waiter(self._cluster, _READY_SECONDS, self._cancel), [name])
        self._pod = PodRef(self._cluster.namespace, name, CONTAINER)
        require_success(self._run("mkdir", "-m", "700", self._directory))
        for database in DATABASES:
            self._upload(database)
        require_success(self._run("sh", "-c", _START_SCRIPT, self._directory))

    def _upload(self, database: DatabaseName) -> None:
        content = io.BytesIO()
        copy_database(self._cluster, database, content, cancel=self._cancel)
        options = ("bs=64K", f"count={content.tell()}", "iflag=count_bytes,fullblock", "status=none")
        require_success(
            self._run("dd", f"of={self._directory}/{database}.db", *options, stdin=content.getvalue())
        )

    def _stop(self) -> None:
        if self._pod is not None:
            with suppress(KoError):  # best effort: the pod is deleted next
                self._run("rm", "-rf", self._directory, cancel=None)
        self._objects.__exit__(None, None, None)

    def _nbctl(self, args: Sequence[str]) -> tuple[int, str]:
        run = self._run("ovn-nbctl", f"--db={self._socket}", f"--timeout={NORTHD_SECONDS}", *args)
        return run.exit_code or 0, run.stderr

    def _transact(self, parameters: list[Any]) -> list[Any]:
        request = json.dumps(parameters).encode()
        if len(request) > _MAX_TRANSACTION_BYTES:
            raise CopyFailedError(
                tr("The change is too large for the pod."), tr("Install OVN on this machine.")
            )
        # Exec cannot signal the end of the input, so the script gets its size.
        script = 'exec ovsdb-client transact unix:"$0"/db.sock "$(head -c "$1")"'
        run = require_success(
            self._run("sh", "-c", script, self._directory, str(len(request)), stdin=request)
        )
        results: list[Any] = json.loads(run.stdout)
        return results

    def _run(self, *argv: str, **options: Unpack[RunOptions]) -> CommandRun:
        assert self._pod is not None
        defaults = RunOptions(timeout=_EXEC_SECONDS, cancel=self._cancel, writes=True)
        return self._cluster.runner.run(self._pod, argv, **(defaults | options))


def _resources(file_bytes: int) -> dict[str, dict[str, str]]:
    """Return requests and limits with which the pod gets a node that has room, and cannot starve it."""
    memory = f"{_BASE_MEBIBYTES + (_MEMORY_PER_FILE_BYTE * file_bytes >> 20)}Mi"
    return {"requests": {"cpu": "100m", "memory": memory}, "limits": {"cpu": "2", "memory": memory}}


def ovn_image(cluster: Cluster) -> str:
    """Return the image of ovn-central, which contains ovn-northd. Raises CopyFailedError if there is none."""
    for pod in cluster.app_pods(CENTRAL):
        if images := Pod(pod).images:
            return images[0]
    raise CopyFailedError(
        tr("No ovn-central pod was found to determine the ovn-northd image."),
        tr("Install OVN on this machine."),
    )
