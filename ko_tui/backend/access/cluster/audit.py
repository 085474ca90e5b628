"""The audit log: one line of JSON for every command that was run or refused, and two for every write.

The files are in the state directory of this machine, have mode 0600, and are rotated by size. The reads of background
work have a file of their own: an open screen would push everything else out of the log within hours.
"""

import errno
import json
import os
import threading
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import ClassVar

from msgspec import Struct, field

from ko_tui.backend.access.cluster.background import is_background_work
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.ipsec_keys import hide_typed_key
from ko_tui.backend.access.source import SourceInfo
from ko_tui.texts.i18n import tr
from ko_tui.util.files import locked, state_path

AUDIT_FILE = "audit.jsonl"
AUTOMATIC_FILE = "audit-automatic.jsonl"
MAX_BYTES = 5 * 1024 * 1024
KEPT = 4  # rotated files


def audit_path() -> Path:
    """Return the path of the log, such as ``~/.local/state/ko-tui/audit.jsonl``."""
    return state_path() / AUDIT_FILE


class AuditLog(Struct, eq=False):
    """An AuditSink that appends to a file, which several processes can share.

    A failure to write raises no error. ``problem`` then has the reason, for a screen to show, and
    ``on_problem``, which the command line sets, gets it once.
    """

    on_problem: ClassVar[Callable[[str], None]] = staticmethod(lambda _: None)

    info: SourceInfo
    path: Path = field(default_factory=audit_path)
    max_bytes: int = MAX_BYTES
    kept: int = KEPT
    clock: Callable[[], datetime] = lambda: datetime.now(UTC)
    problem: str = ""
    _problems: dict[Path, str] = {}
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def __call__(self, run: CommandRun, allowed: bool, reason: str) -> None:
        """Append the line for a run. ``reason`` is why it was refused."""
        line = self._format(run, allowed, reason)
        is_automatic = allowed and is_background_work() and not run.write_id
        path = self.path.with_name(AUTOMATIC_FILE) if is_automatic else self.path
        with self._lock:
            previous_problem = self.problem
            self._problems[path] = self._append(path, line, is_lasting=run.is_unsent)
            problem = self.problem = next(filter(None, self._problems.values()), "")
        if problem and not previous_problem:
            AuditLog.on_problem(problem)

    def _format(self, run: CommandRun, allowed: bool, reason: str) -> bytes:
        entry = {
            "time": self.clock().isoformat(timespec="milliseconds"),
            "context": self.info.label,
            "server": self.info.server,
            "user": self.info.user,
            "namespace": run.pod.namespace,
            "pod": run.pod.name,
            "container": run.pod.container,
            "argv": list(map(hide_typed_key, run.argv)),
            "exit_code": run.exit_code,
            "duration_ms": round(run.duration_ms, 1),
            "decision": "allowed" if allowed else "refused",
        }
        if run.is_unsent:
            entry["decision"] = "sending"
        if run.write_id:
            entry["write"] = run.write_id
        if reason:
            entry["reason"] = hide_typed_key(reason)
        elif run.error:
            entry["error"] = hide_typed_key(run.error)
        # Only ASCII, so that a hostile name appears as escapes when the log is read in a terminal.
        return (json.dumps(entry, ensure_ascii=True) + "\n").encode()

    def _append(self, path: Path, line: bytes, *, is_lasting: bool) -> str:
        """Append a line, which with ``is_lasting`` survives a power failure. Return why that failed, or ""."""
        try:
            with locked(path, wait=True) as has_lock:
                # Without the lock, another process may be rotating the file.
                if has_lock and path.exists() and path.stat().st_size + len(line) > self.max_bytes:
                    self._rotate(path)
                self._write(path, line, is_lasting=is_lasting)
        except OSError as error:
            return tr(
                "The audit log {path} cannot be written: {reason}. Set XDG_STATE_HOME to store it elsewhere.",
                path=path,
                reason=error.strerror,
            )
        return ""

    def _rotate(self, path: Path) -> None:
        """Rename the log to ``.1``, ``.1`` to ``.2``, and so on."""
        paths = [path, *(Path(f"{path}.{number}") for number in range(1, self.kept + 1))]
        for index in reversed(range(self.kept)):
            if paths[index].exists():
                paths[index].replace(paths[index + 1])

    def _write(self, path: Path, line: bytes, *, is_lasting: bool) -> None:
        descriptor = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        try:
            os.fchmod(descriptor, 0o600)
            written = os.write(descriptor, line)
            if written < len(line):
                # Remove the partial line, which would also corrupt the next one.
                os.ftruncate(descriptor, os.fstat(descriptor).st_size - written)
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            if is_lasting:
                os.fsync(descriptor)
        finally:
            os.close(descriptor)
