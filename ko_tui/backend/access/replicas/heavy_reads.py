"""Prevent a read that has overloaded one database server from overloading the next.

ovsdb-server has one thread, so it sends no Raft heartbeat while it serves a read. A long read can cause an election,
and the same read on the new leader another one.
"""

from collections.abc import Callable, Hashable
from typing import Protocol, Unpack

from ko_tui.backend.access.cluster.background import is_background_work
from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.access.cluster.pods import ComponentNotFoundError
from ko_tui.backend.access.cluster.responsiveness import Responsiveness
from ko_tui.backend.access.cluster.runner import CommandRun, RunOptions
from ko_tui.backend.access.source import (
    ExecInterruptedError,
    ExecTimeoutError,
    PodRef,
    PodUnreachableError,
    program_name,
)
from ko_tui.errors import ClusterError
from ko_tui.ovn.output.daemon_errors import tool_timed_out
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

HEAVY_SECONDS = 3.0  # with Kube-OVN's election timer of 5 s, a shorter read cannot cause an election
PAUSE_SECONDS = 60.0  # before background work may repeat a heavy read that failed
SEARCH_PAUSE_SECONDS = 25.0  # less than a screen's pause after a timeout, so each refresh searches once


class ReadPausedError(ClusterError):
    """The same read timed out a moment ago."""


class CachingRunner(Protocol):
    """The part of a Cluster that runs commands and caches results."""

    cache: TtlCache

    def run(self, pod: PodRef, argv: tuple[str, ...], **options: Unpack[RunOptions]) -> CommandRun: ...


def is_heavy(run: CommandRun) -> bool:
    """Return whether a command timed out, or ran long enough to cause an election."""
    return run.duration_ms >= HEAVY_SECONDS * 1000 or tool_timed_out(run.stderr)


def timed_out(cluster: CachingRunner, argv: tuple[str, ...]) -> bool:
    """Return whether the last run of a read was heavy and failed, within PAUSE_SECONDS and since the last refresh."""
    return cluster.cache.recent(("timed out", argv), PAUSE_SECONDS) is not None


def unless_just_failed[T](
    cache: TtlCache, servers: Responsiveness, key: Hashable, search: Callable[[], T]
) -> T:
    """Return the result of a search for a server. If all hang, background work gets that error for a while.

    Otherwise each of its readers would query all servers again, and wait for their time limits.
    """
    if is_background_work() and (failure := cache.recent(key, SEARCH_PAUSE_SECONDS)):
        raise failure.value.detached()
    started = now()
    try:
        return search()
    except (ComponentNotFoundError, PodUnreachableError) as error:
        if servers.paused_for or now() - started >= HEAVY_SECONDS:
            cache.put(key, error.detached(), max_age=SEARCH_PAUSE_SECONDS)
        raise


def run_read(
    cluster: CachingRunner, pod: PodRef, argv: tuple[str, ...], **options: Unpack[RunOptions]
) -> CommandRun:
    """Run a command on a database server, and record a failure for :func:`timed_out` unless it ``writes``.

    Raises ReadPausedError if background work would repeat such a read, and the errors of the command.
    """
    if options.get("writes"):
        return cluster.run(pod, argv, **options)
    if is_background_work() and timed_out(cluster, argv):
        raise ReadPausedError(
            tr(
                "A read by {tool} timed out. It is paused for {seconds:g} s to protect the database.",
                tool=program_name(argv),
                seconds=PAUSE_SECONDS,
            ),
            tr("Check the load of ovn-central, then refresh."),
            title=tr("Read paused"),
        )
    key = ("timed out", argv)
    cluster.cache.forget(key)
    started = now()
    try:
        run = cluster.run(pod, argv, **options)
    except (ExecTimeoutError, ExecInterruptedError) as error:
        if error.begun and now() - started >= HEAVY_SECONDS:
            cluster.cache.put(key, True)
        raise
    if run.exit_code != 0 and is_heavy(run):
        cluster.cache.put(key, True)
    return run
