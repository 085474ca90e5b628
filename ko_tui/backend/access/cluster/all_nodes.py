"""Run commands on many nodes in parallel, so that an unresponsive node does not delay the others."""

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from contextlib import nullcontext
from contextvars import copy_context

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun, RunInPod
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel, ExecCancelledError, ExecTimeoutError, PodRef, program_name
from ko_tui.errors import ClusterError, KoError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now, time_limit

PARALLEL = 16
SECONDS = 15.0  # for one command
NODE_SECONDS = 40.0  # for all commands of one check on one node
LEAST_SECONDS = 2.0  # for the last of them; with less, a slow node would look like a silent API server
SLOW_SECONDS = 15.0  # how long to wait for a slow node after the others have responded
NODES_READ = N_("{done:,} of {count:,} nodes read")


class NodeUnresponsiveError(ClusterError):
    """An earlier command did not start on the node, so the node is skipped."""

    title = N_("The node does not respond")


class NotStartedError(ExecTimeoutError):
    """A command was given up before it started. It may only have waited for its turn, so its node is not to blame."""


def map_parallel[K, T](
    items: Iterable[K],
    function: Callable[[K], T],
    *,
    parallel: int = PARALLEL,
    cancel: Cancel | None = None,
    late: Cancel | None = None,
    progress: str = "",
) -> Generator[tuple[K, T | KoError]]:
    """Call ``function`` for all items in threads, and yield each item with its result or KoError as it completes.

    ``function`` must limit its own time. Once most calls have succeeded, ``late`` is cancelled if the next one takes
    both SLOW_SECONDS and half of the time so far; see :func:`run_unless_late`. Do not pass ``late`` if a missing
    result would be reported as a fault. ``progress`` is the template of a step that counts the items.
    """
    items = list(items)
    with step(progress, len(items)) if progress else nullcontext() as counter:
        for outcome in _outcomes(items, function, parallel, late):
            if counter is not None:
                counter.done += 1
            yield outcome
            if cancel is not None and cancel.cancelled:
                return


def _outcomes[K, T](
    items: Iterable[K], function: Callable[[K], T], parallel: int, late: Cancel | None
) -> Iterator[tuple[K, T | KoError]]:
    pool = ThreadPoolExecutor(parallel, thread_name_prefix="ko-fanout")
    try:
        item_of = {pool.submit(copy_context().run, _result_or_error, function, item): item for item in items}
        pending = set(item_of)
        started = now()
        succeeded = 0  # errors do not count: they can be instant, unlike results
        while pending:
            timeout = None
            if late is not None and 2 * succeeded > len(item_of):
                timeout = time_limit(max(SLOW_SECONDS, (now() - started) / 2))
            done, pending = wait(pending, timeout, FIRST_COMPLETED)
            if not done and late is not None:
                late.cancel()
                late = None
            for future in done:
                result = future.result()
                succeeded += not isinstance(result, KoError)
                yield item_of[future], result
    finally:
        pool.shutdown(wait=False, cancel_futures=True)


def _result_or_error[K, T](function: Callable[[K], T], item: K) -> T | KoError:
    try:
        return function(item)
    except KoError as error:
        return error


def run_unless_late(
    cluster: Cluster, pod: PodRef, argv: Sequence[str], *, timeout: float, late: Cancel | None
) -> CommandRun:
    """Run a command of OVN or Open vSwitch. Raises ExecTimeoutError if ``late`` is cancelled first.

    That error does not prove that the daemon hangs, because its tool was stopped before its own time limit. A command
    that had not started by then raises NotStartedError.
    """
    try:
        return cluster.run(pod, argv, timeout=timeout, cancel=late)
    except ExecCancelledError as cancelled:
        if not cancelled.begun:
            problem = tr("The command in {pod} had not started when the other nodes were done.", pod=pod)
            raise NotStartedError(problem, begun=False) from None
        raise ExecTimeoutError(
            tr(
                "{pod} is slow: {tool} was still running long after the other nodes had responded.",
                pod=pod,
                tool=program_name(argv),
            ),
            tr("Check the pod's log and the load on its node."),
            begun=True,
        ) from None


def node_runner(cluster: Cluster, node: str, cancel: Cancel | None = None) -> RunInPod:
    """Return a function that runs commands on one node: each within SECONDS, and all within NODE_SECONDS.

    Both grow with ``--request-timeout``.
    The time for which a command waits for its turn does not count. That function raises ExecTimeoutError when the time
    is up, and the errors of the source.
    """
    total = remaining = NODE_SECONDS * max(1.0, cluster.options.request_timeout / SECONDS)

    def run(pod: PodRef, argv: Sequence[str]) -> CommandRun:
        nonlocal remaining
        timeout = min(SECONDS, max(remaining, LEAST_SECONDS))
        if remaining > 0:
            try:
                result = cluster.run(pod, argv, timeout=timeout, cancel=cancel)
            except ExecTimeoutError:
                remaining -= timeout
                if timeout == SECONDS:  # the limit of the command expired, not that of the node
                    raise
            else:
                remaining -= result.duration_ms / 1000
                return result
        raise ExecTimeoutError(
            tr("{node} took more than {total:g} s to respond.", node=node, total=round(total, 1)),
            tr("Check the load on that node. To wait longer, use --request-timeout."),
        )

    return run


class UnresponsiveNodes:
    """The nodes on which a command did not start during one operation. Thread-safe."""

    def __init__(self) -> None:
        self._reasons: dict[str, str] = {}

    def add(self, node: str, reason: str) -> None:
        """Skip a node from now on."""
        self._reasons[node] = reason

    def call[T](self, node: str, function: Callable[[], T]) -> T:
        """Return the result of a function that runs commands on a node. Raises NodeUnresponsiveError to skip it."""
        if node in self._reasons:
            raise NodeUnresponsiveError(
                tr("skipped after an earlier failure: {reason}", reason=self._reasons[node]),
                tr("See kubectl get node, and the kubelet of that node."),
            )
        try:
            return function()
        except ExecTimeoutError as error:
            if not error.begun:
                self.add(node, error.what)
            raise
