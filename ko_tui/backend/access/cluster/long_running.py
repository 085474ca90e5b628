"""Run commands that take minutes, without leaving a process behind in the pod.

Closing an exec stream does not always end the process behind it (kubernetes/kubernetes#89031). So a long command is
wrapped in timeout(1) with a limit whose fraction of a second is random. That makes its command line unique, so that
pkill(1) ends only that process.
"""

import os
import time
from collections.abc import Callable, Sequence
from typing import Unpack

from msgspec import Struct

from ko_tui.backend.access.cluster.runner import MAX_FILE_OUTPUT, CommandRun, RunOptions
from ko_tui.backend.access.replicas.cluster_access import ClusterAccess
from ko_tui.backend.access.source import Cancel, ExecCancelledError, ExecError, PodRef, ProgramStartError
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr

RECONNECT_SECONDS = 90.0  # how long to wait for a lost API server
RETRY_SECONDS = 1.0
KILL_SECONDS = 2  # after this, timeout(1) kills a process that ignores its signal


class LongCommand(Struct, frozen=True):
    """A command limited to ``seconds``. ``argv`` includes the wrapper, and ``kill_argv`` ends it early."""

    argv: tuple[str, ...]
    kill_argv: tuple[str, ...]
    seconds: int


def long_command(argv: Sequence[str], seconds: int) -> LongCommand:
    """Return ``argv`` wrapped so that it ends after ``seconds`` at the latest, and can be ended earlier."""
    limit = f"{seconds}.{int.from_bytes(os.urandom(4)) % 900_000 + 100_000}"
    wrapper = ("timeout", "-k", str(KILL_SECONDS), limit)
    pattern = f"^{' '.join(wrapper).replace('.', '[.]')} "
    return LongCommand((*wrapper, *argv), ("pkill", "-TERM", "-f", pattern), seconds)


def run_long(
    cluster: ClusterAccess,
    pod: PodRef,
    command: LongCommand,
    *,
    on_lost: Callable[[str], None] | None = None,
    **options: Unpack[RunOptions],
) -> CommandRun | None:
    """Run a command until it ends, its time is up or it is cancelled. Return None if it was cancelled.

    Raises the errors of the source. If the connection breaks and there is an ``on_lost``, this first waits for the API
    server, so that it can end the command. ``on_lost`` gets a message about that.
    """
    has_ended = False
    is_lost = False
    started = time.monotonic()
    cancel = options.get("cancel") or Cancel()
    options |= {"timeout": command.seconds + 10, "max_output": MAX_FILE_OUTPUT}
    try:
        run = cluster.runner.run(pod, command.argv, **options)
        has_ended = True
        return run
    except ExecCancelledError:
        return None
    except ProgramStartError:
        has_ended = True
        raise
    except ExecError:
        if cancel.cancelled:
            return None
        is_lost = True
        raise
    finally:
        if is_lost and on_lost is not None:
            _end_after_reconnect(cluster, pod, command, cancel, on_lost, started)
        elif not has_ended:
            end_long(cluster, pod, command)


def describe_failure(run: CommandRun | None) -> str:
    """Return why a long command failed; "" if it succeeded, reached its time limit (124, 143) or was cancelled."""
    if run is None or run.exit_code in (0, 124, 143):
        return ""
    ended = tr("{program} exited with status {status}", program=run.tool, status=run.exit_code)
    lines = run.stderr.strip().splitlines()
    return tr("{ended}: {message}", ended=ended, message=lines[-1]) if lines else ended


def _end_after_reconnect(
    cluster: ClusterAccess,
    pod: PodRef,
    command: LongCommand,
    cancel: Cancel,
    on_lost: Callable[[str], None],
    started: float,
) -> None:
    """Try to end the command until that works, its own limit has passed, or the wait is cancelled."""
    if end_long(cluster, pod, command):
        return
    on_lost(tr("connection lost; the remote command ends as soon as the API server responds again."))
    deadline = min(time.monotonic() + RECONNECT_SECONDS, started + command.seconds + KILL_SECONDS)
    while time.monotonic() < deadline and not cancel.wait(RETRY_SECONDS):
        if end_long(cluster, pod, command, cancel):
            return
    on_lost(
        tr(
            "the API server still does not respond; the remote command times out after {seconds} s.",
            seconds=command.seconds,
        )
    )


def end_long(cluster: ClusterAccess, pod: PodRef, command: LongCommand, cancel: Cancel | None = None) -> bool:
    """Signal the command to end. Return whether the signal reached the pod."""
    try:
        cluster.runner.run(pod, command.kill_argv, timeout=8, cancel=cancel or Cancel())
    except KoError:
        return False
    return True
