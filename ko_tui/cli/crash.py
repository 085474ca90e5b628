"""Report an unexpected exception: two lines on standard error, and the traceback in ``crash.log``."""

import os
import traceback

from ko_tui.cli.messages import detail, note, report
from ko_tui.errors import KoError, UsageError
from ko_tui.texts.i18n import tr
from ko_tui.util.crash_log import append_traceback, crash_log_path


def report_crash(error: Exception) -> int:
    """Report a defect of ko-tui, a lack of memory, or too deep an input, and return the exit status."""
    path = crash_log_path()
    try:
        append_traceback(path, error)
    except OSError:
        traceback.print_exception(error)
    if isinstance(error, RecursionError):
        report(UsageError(tr("The input is nested too deeply."), tr("Details: {path}", path=path)))
        return 2
    if isinstance(error, MemoryError):
        report(
            KoError(tr("ko-tui ran out of memory."), tr("Raise its memory limit, or use a larger machine."))
        )
        return KoError.exit_code
    note(f"a defect of ko-tui itself: {type(error).__name__}: {error}")
    detail(f"  Please report it with {path}.")
    return os.EX_SOFTWARE
