"""Report an unexpected exception: two lines on standard error, and the traceback in ``crash.log``."""

from __future__ import annotations

import os
import traceback
from pathlib import Path

from ko_tui.cli.messages import detail, note, report
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.files import private_folder, state_path

MAX_LOG_BYTES = 1 << 20
"""A larger ``crash.log`` replaces ``crash.log.1``."""


def report_crash(error: Exception) -> int:
    """Report a defect of ko-tui, or input that is nested too deeply, and return the exit status."""
    path = state_path() / "crash.log"
    try:
        _append_traceback(path, error)
    except OSError:
        traceback.print_exception(error)
    if isinstance(error, RecursionError):
        report(UsageError(tr("The input is nested too deeply."), tr("Details: {path}", path=path)))
        return 2
    note(f"a defect of ko-tui itself: {type(error).__name__}: {error}")
    detail(f"  Please report it with {path}.")
    return os.EX_SOFTWARE


def _append_traceback(path: Path, error: Exception) -> None:
    private_folder(path.parent)
    if path.exists() and path.stat().st_size > MAX_LOG_BYTES:
        path.replace(path.with_suffix(".log.1"))
    with os.fdopen(os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600), "a") as log:
        traceback.print_exception(error, file=log)
