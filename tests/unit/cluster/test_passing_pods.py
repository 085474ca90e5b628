"""Memory stays level while pods come and go."""

import gc
import sys
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

from tests.support.passing_pods import PassingPods

SMALL = 4096  # entries of a cache that is full after a few hundred pods, and then holds about 1 MB


def live_objects() -> int:
    """Return the number of objects outside of the small caches."""
    for name, module in tuple(sys.modules.items()):
        for function in vars(module).values() if name.startswith(("ko_tui.ovn", "ko_tui.util")) else ():
            if hasattr(function, "cache_info") and 0 < (function.cache_info().maxsize or 0) <= SMALL:
                function.cache_clear()
    gc.collect()
    return sys.getallocatedblocks()


def objects_left_per_pod() -> float:
    pods = PassingPods()
    for _ in range(3):
        pods.replace(30)
    before, passed = live_objects(), pods.passed
    for _ in range(6):
        pods.replace(30)
    return (live_objects() - before) / (pods.passed - passed)


def test_a_pod_that_has_passed_leaves_no_objects() -> None:
    """The count is of the whole process, so a new one keeps out the threads of earlier tests."""
    with ProcessPoolExecutor(1, get_context("spawn")) as process:
        assert process.submit(objects_left_per_pod).result() < 3
