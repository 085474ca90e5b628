"""``crash.log``, the file with the tracebacks of unexpected exceptions."""

import os
import traceback
from pathlib import Path

from ko_tui.util.files import state_path

MAX_LOG_BYTES = 1 << 20
"""A larger ``crash.log`` replaces ``crash.log.1``."""


def crash_log_path() -> Path:
    """Return the path of the file, which need not exist."""
    return state_path() / "crash.log"


def append_traceback(path: Path, error: Exception) -> None:
    """Append a traceback to a file that only the user can read. Raises OSError."""
    path.parent.mkdir(0o700, parents=True, exist_ok=True, parent_mode=0o700)
    if path.exists() and path.stat().st_size > MAX_LOG_BYTES:
        path.replace(path.with_suffix(".log.1"))
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600), "a") as log:
        traceback.print_exception(error, file=log)
