"""Audit."""

from __future__ import annotations

import errno
import json
import os
import threading
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import ClassVar

from msgspec import Struct, field

from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.source import SourceInfo
from ko_tui.i18n import tr
from ko_tui.util.files import locked, state_path

# -- The audit log: one JSON line for every command that was asked for, run or refused --
# The file is for its owner alone (0600) and stays in the state directory of this machine. It rotates by size.

AUDIT_FILE = "audit.jsonl"
MAX_BYTES = 5 * 1024 * 1024
KEPT = 4


def audit_path() -> Path:
    """Return the log's path, such as ``~/.local/state/ko-tui/audit.jsonl``."""
    return state_path() / AUDIT_FILE


class AuditLog(Struct, eq=False):
    """Appends to the log; it fits ``Runner``. Several programs may write to one file.

    A log that cannot be written does not stop the work: ``problem`` then says why, for the screen to show, and
    ``told`` is called with it, once, on the command line.
    """

    on_problem: ClassVar[Callable[[str], None]] = staticmethod(lambda _: None)

    info: SourceInfo
    path: Path = field(default_factory=audit_path)
    max_bytes: int = MAX_BYTES
    kept: int = KEPT
    clock: Callable[[], datetime] = lambda: datetime.now(UTC)
    problem: str = ""
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def __call__(self, run: CommandRun, allowed: bool, reason: str) -> None:
        """One line for ``run``; ``reason`` says why it was refused."""
        entry = {
            "time": self.clock().isoformat(timespec="milliseconds"),
            "context": self.info.label,
            "server": self.info.server,
            "user": self.info.user,
            "namespace": run.pod.namespace,
            "pod": run.pod.name,
            "container": run.pod.container,
            "argv": list(run.argv),
            "exit_code": run.exit_code,
            "duration_ms": round(run.duration_ms, 1),
            "decision": "allowed" if allowed else "refused",
        }
        if reason:
            entry["reason"] = reason
        elif run.error:
            entry["error"] = run.error
        # ASCII only: a hostile name stays visible as escapes when the log is read in a terminal.
        line = (json.dumps(entry, ensure_ascii=True) + "\n").encode()
        with self._lock:
            try:
                self._append(line)
                self.problem = ""
                return
            except OSError as error:
                new = tr(
                    "The audit log {path} cannot be written: {strerror}. XDG_STATE_HOME names another place "
                    "for it.",
                    path=self.path,
                    strerror=error.strerror,
                )
            told = self.problem
            self.problem = new
        if new != told:
            AuditLog.on_problem(new)

    def _append(self, line: bytes) -> None:
        with locked(self.path, wait=True) as free:
            if free:  # else another process may be rotating it
                self._rotate(len(line))
            self._write(line)

    def _write(self, line: bytes) -> None:
        descriptor = os.open(self.path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        try:
            os.fchmod(descriptor, 0o600)
            written = os.write(descriptor, line)
            if written < len(line):
                # Half a line would swallow the next one too, once there is room again.
                os.ftruncate(descriptor, os.fstat(descriptor).st_size - written)
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        finally:
            os.close(descriptor)

    def _rotate(self, coming: int) -> None:
        if self.path.exists() and self.path.stat().st_size + coming > self.max_bytes:
            from logging.handlers import RotatingFileHandler  # seldom needed

            RotatingFileHandler(self.path, backupCount=self.kept, delay=True).doRollover()
