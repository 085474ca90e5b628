"""Read facts before the checks need them."""

import threading
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from math import inf
from typing import NamedTuple

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.priority import yield_to_foreground
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.model.crashes import run_check
from ko_tui.texts.i18n import N_

PARALLEL_LISTS = 8


class SlowRead(NamedTuple):
    """A function that reads a fact, and the ``node`` on which it runs commands, if it does."""

    function: Callable[[], object]
    node: str = ""


def read_in_parallel(cluster: Cluster, reads: Iterable[SlowRead]) -> None:
    """Call the functions, and ignore their errors. Those of one node share their execs."""
    by_node = _by_node(reads)
    tasks = by_node.pop("", [])
    tasks += (partial(_read_node, cluster, node, functions) for node, functions in by_node.items())
    list(map_parallel(tasks, _run_task, progress=N_("{done:,} of {count:,} reads done")))


def _run_task(task: Callable[[], object]) -> None:
    yield_to_foreground()
    task()


def start_reading(cluster: Cluster, reads: Iterable[SlowRead]) -> None:
    """Begin reads without waiting. If another thread reads one of their nodes first, they share its execs."""
    by_node = _by_node(reads)
    for function in by_node.pop("", []):
        cluster.pool.submit(function)
    for node, functions in by_node.items():
        _queue_of(cluster, node).waiting.append(functions)
        cluster.pool.submit(_read_node, cluster, node, ())


def _by_node(reads: Iterable[SlowRead]) -> dict[str, list[Callable[[], object]]]:
    by_node: dict[str, list[Callable[[], object]]] = {}
    for read in reads:
        by_node.setdefault(read.node, []).append(partial(run_check, read.function))
    return by_node


class _NodeQueue:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.waiting = deque[Sequence[Callable[[], object]]]()


def _queue_of(cluster: Cluster, node: str) -> _NodeQueue:
    return cluster.cache.get((_NodeQueue, node), _NodeQueue, max_age=inf).value


def _read_node(cluster: Cluster, node: str, functions: Sequence[Callable[[], object]]) -> None:
    queue = _queue_of(cluster, node)
    with queue.lock:  # a second thread waits, and then finds the facts in the cache
        while queue.waiting:
            functions = [*functions, *queue.waiting.popleft()]
        cluster.runner.gather(functions)


def list_in_parallel(cluster: Cluster, kinds: Iterable[str]) -> None:
    """List kinds of a live cluster at the same time, and skip names that are not kinds.

    The question keeps the lists, and answers later gets from them. Errors are left to the code that needs the objects.
    """
    resources = [KINDS[kind].resource for kind in kinds if kind in KINDS and cluster.live]
    request = partial(cluster.source.list, cancel=current_cancel())
    list(map_parallel(resources, request, parallel=PARALLEL_LISTS))
