"""Changes the order in which ko-tui's threads run, to find requests that depend on it."""

import random
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextlib import AbstractContextManager
from typing import Any
from unittest import mock

from ko_tui.backend.access.cluster.context_pool import ContextPool

_HEAD_START = 0.03  # seconds; a replayed request takes about a millisecond


def shuffled_threads(seed: str) -> AbstractContextManager[Any]:
    """Give a head start to each task of a pool, or to the thread that submits it, or to neither."""
    choose, submit = random.Random(seed).choice, ContextPool.submit

    def shuffled(
        pool: ContextPool, function: Callable[..., Any], /, *args: Any, **kwargs: Any
    ) -> Future[Any]:
        first = choose(("task", "caller", ""))

        def run() -> Any:
            threading.Event().wait(_HEAD_START if first == "caller" else 0)
            return function(*args, **kwargs)

        future = submit(pool, run)
        wait([future], _HEAD_START if first == "task" else 0)
        return future

    return mock.patch.object(ContextPool, "submit", shuffled)
