"""Read facts before the checks need them."""

from __future__ import annotations

import threading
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
from ko_tui.i18n import N_

PARALLEL_LISTS = 8


class SlowRead(NamedTuple):
    """A function that reads a fact, and the ``node`` on which it runs commands, if it does."""

    function: Callable[[], object]
    node: str = ""


def read_in_parallel(cluster: Cluster, reads: Iterable[SlowRead]) -> None:
    """Call the functions, and ignore their errors. Those of one node share their execs."""
    by_node: dict[str, list[Callable[[], object]]] = {}
    for read in reads:
        by_node.setdefault(read.node, []).append(partial(run_check, read.function))
    tasks = by_node.pop("", [])
    tasks += (partial(_read_node, cluster, node, functions) for node, functions in by_node.items())
    list(map_parallel(tasks, _run_task, progress=N_("{done:,} of {count:,} reads done")))


def _run_task(task: Callable[[], object]) -> None:
    yield_to_foreground()
    task()


def _read_node(cluster: Cluster, node: str, functions: Sequence[Callable[[], object]]) -> None:
    # A second thread waits, and then finds the facts in the cache.
    with cluster.cache.get((_read_node, node), threading.Lock, max_age=inf).value:
        cluster.runner.gather(functions)


def list_in_parallel(cluster: Cluster, kinds: Iterable[str]) -> None:
    """List kinds of a live cluster at the same time, and skip names that are not kinds.

    The question keeps the lists, and answers later gets from them. Errors are left to the code that needs the objects.
    """
    resources = [KINDS[kind].resource for kind in kinds if kind in KINDS and cluster.live]
    request = partial(cluster.source.list, cancel=current_cancel())
    list(map_parallel(resources, request, parallel=PARALLEL_LISTS))
