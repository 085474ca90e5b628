"""Running commands on many nodes at once, so that nodes which never respond delay nobody else."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Generator, Iterable, Sequence
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from contextvars import copy_context
from typing import TypeVar

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.source import Cancel, ExecCancelledError, ExecTimeoutError, PodRef, program_name
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, tr

T = TypeVar("T")
K = TypeVar("K")
Ask = Callable[[PodRef, Sequence[str]], CommandRun]
PARALLEL = 16
SECONDS = 15.0  # for one command
NODE_SECONDS = 40.0  # for all commands of a check on one node; nobody else waits for it
SLOW_SECONDS = (
    15.0  # for which a slow node is waited for after the others, where the rest is useful without it
)


class NodeUnresponsiveError(ClusterError):
    """The node began no command before, and gets no more of them."""

    title = N_("The node does not respond")


def map_parallel(
    places: Iterable[K],
    ask: Callable[[K], T],
    *,
    parallel: int = PARALLEL,
    cancel: Cancel | None = None,
    late: Cancel | None = None,
) -> Generator[tuple[K, T | KoError], None, None]:
    """Call ``ask`` for every place at once and yield the answers as they come; a KoError is an answer too.

    ``ask`` must limit its own time. Once most places have answered without an error, ``late`` is cancelled when the
    next answer takes SLOW_SECONDS, or half as long as all before: see run_or_late. Never pass ``late`` where a
    missing answer would be judged as a fault.
    """
    pool = ThreadPoolExecutor(parallel, thread_name_prefix="ko-fanout")
    try:
        flights = {pool.submit(copy_context().run, _caught, ask, place): place for place in places}
        waiting = set(flights)
        began = time.monotonic()
        answered = 0
        while waiting:
            # A refusal comes at once, and says nothing of how long an answer takes.
            most = 2 * answered > len(flights)
            left = max(SLOW_SECONDS, (time.monotonic() - began) / 2) if most and late is not None else None
            done, waiting = wait(waiting, left, FIRST_COMPLETED)
            if not done and late is not None:
                late.cancel()
                late = None
            for flight in done:
                answer = flight.result()
                answered += not isinstance(answer, KoError)
                yield flights[flight], answer
                if cancel is not None and cancel.cancelled:
                    return
    finally:
        pool.shutdown(wait=False, cancel_futures=True)


def _caught(ask: Callable[[K], T], place: K) -> T | KoError:
    try:
        return ask(place)
    except KoError as error:
        return error


def run_unless_late(
    cluster: Cluster, pod: PodRef, argv: Sequence[str], *, timeout: float, late: Cancel | None
) -> CommandRun:
    """Run a command of OVN or Open vSwitch until ``late`` ends it. Raises ExecTimeoutError then.

    That proves nothing about the daemon: its tool was not given the time to say that there is no answer.
    """
    try:
        return cluster.run(pod, argv, timeout=timeout, cancel=late)
    except ExecCancelledError as cancelled:
        slow = ExecTimeoutError(
            tr(
                "{pod} is slow: {tool} was still running long after the other nodes had responded.",
                pod=pod,
                tool=program_name(argv),
            ),
            tr("See the log of that pod, and the load of its node."),
        )
        slow.begun = cancelled.begun
        raise slow from None


def node_runner(cluster: Cluster, node: str, cancel: Cancel | None = None) -> Ask:
    """Return a function that runs commands on one node: each in SECONDS, and all in NODE_SECONDS from now on.

    It raises ExecTimeoutError when the time is over, and the errors of the source.
    """
    deadline = time.monotonic() + NODE_SECONDS

    def over() -> ExecTimeoutError:
        return ExecTimeoutError(
            tr("{node} took more than {total:g} s to respond.", node=node, total=NODE_SECONDS),
            tr("See the load of that node."),
        )

    def ask(pod: PodRef, argv: Sequence[str]) -> CommandRun:
        left = deadline - time.monotonic()
        if left <= 0:
            raise over()
        try:
            return cluster.run(pod, argv, timeout=min(SECONDS, left), cancel=cancel)
        except ExecTimeoutError:
            if left >= SECONDS:
                raise
        raise over()

    return ask


class UnresponsiveNodes:
    """The nodes that began no command during one operation. Safe from several threads."""

    def __init__(self) -> None:
        self._why: dict[str, str] = {}
        self._lock = threading.Lock()

    def add(self, node: str, why: str) -> None:
        """Ask a node nothing more."""
        with self._lock:
            self._why[node] = why

    def ask(self, node: str, question: Callable[[], T]) -> T:
        """Return the answer of ``question``.

        Raises NodeUnresponsiveError at once when an earlier command did not begin there.
        """
        with self._lock:
            why = self._why.get(node)
        if why is not None:
            raise NodeUnresponsiveError(
                tr("skipped after an earlier failure: {why}", why=why),
                tr("See kubectl get node, and the kubelet of that node."),
            )
        try:
            return question()
        except ExecTimeoutError as error:
            if not error.begun:
                self.add(node, error.what)
            raise
