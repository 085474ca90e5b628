"""``ko-tui log``: the logs of every node in one archive."""

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, ClassVar

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions, optional_seconds
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.log.archive import (
    CollectedLogs,
    LogLimits,
    LogPart,
    collect_logs,
    group_by_reason,
)
from ko_tui.backend.commands.query import Frontend, Live, Need, Probe, Query, Result, argument, option
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.files import check_free, output_path, writable

_LIMITS = N_("limits")
_MAX_CONCURRENCY = 64


class LogResult(Result, frozen=True):
    """The archive. ``ok`` is None if it is incomplete or empty."""

    archive: CollectedLogs


class Log(Query[LogResult], frozen=True):
    """Collect the logs and the state of every node into one archive, and list what could not be collected."""

    what: Annotated[LogPart, argument("")]
    output: Annotated[
        str, option("file or directory; default: kubectl-ko-log-TIME.tar.gz", "-o", metavar="FILE")
    ] = ""
    force: Annotated[bool, option("replace an existing file")] = False
    output_dir: Annotated[str, option("directory for the archive; created if missing", metavar="DIR")] = ""
    concurrency: Annotated[
        int, option("reads at the same time (default: 8)", metavar="COUNT", group=_LIMITS)
    ] = 8
    item_timeout: Annotated[
        str, option("for each log directory (default: 5m) and command (20s)", metavar="TIME", group=_LIMITS)
    ] = ""
    max_bytes: Annotated[
        int, option("for each log directory and command", metavar="BYTES", group=_LIMITS)
    ] = 0

    conflicts: ClassVar = {"--output": ("--output-dir",)}
    output_formats: ClassVar = ()

    judges_network: ClassVar = False

    def needs(self) -> Iterator[Need]:
        yield Live("log")
        yield Probe(tr("log runs tar and ps on each node"))

    def validate(self, options: SessionOptions) -> None:
        self._limits()
        if not self.output_dir:
            check_free(self._path(), force=self.force)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> LogResult:
        if self.output_dir:
            with writable(Path(self.output_dir)):
                Path(self.output_dir).mkdir(0o700, parents=True, exist_ok=True, parent_mode=0o700)
            check_free(self._path(), force=self.force)
        with frontend.interruptible(tr("stopping")):
            archive = collect_logs(
                cluster, self.what, self._path(), limits=self._limits(), on_text=frontend.note, cancel=cancel
            )
        for problem in group_by_reason(archive.failed):
            frontend.note(tr("not collected: {problem}", problem=problem))
        if not archive.files:
            frontend.note(tr("The log directories are empty on all nodes."))
        return LogResult(archive, ok=None if archive.failed or not archive.files else True)

    def _limits(self) -> LogLimits:
        if not 1 <= self.concurrency <= _MAX_CONCURRENCY or self.max_bytes < 0:
            raise UsageError(
                tr("Use --concurrency 1 to {most}, and a positive --max-bytes.", most=_MAX_CONCURRENCY)
            )
        return LogLimits(
            self.concurrency, optional_seconds(self.item_timeout, "--item-timeout"), self.max_bytes
        )

    def _path(self) -> Path:
        return output_path(
            self.output or self.output_dir, f"kubectl-ko-log-{time.strftime('%Y%m%d-%H%M%S')}.tar.gz"
        )
