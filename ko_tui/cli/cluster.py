"""Open the cluster of a command, with notes on what is missing from it."""

import gc
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import cache
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.inventory import describe_incomplete
from ko_tui.backend.access.cluster.options import session_options
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.query import Frontend
from ko_tui.cli.messages import confirm_large_read, lend_terminal
from ko_tui.cli.signals import cancel_requests_on_signal
from ko_tui.util.garbage import gc_paused
from ko_tui.util.lazy_imports import preload
from ko_tui.util.login import LoginTerminal, using_terminal
from ko_tui.util.memory import limit_heap


@contextmanager
def noting_gaps(cluster: Cluster, frontend: Frontend) -> Iterator[None]:
    """Note the warnings of a database file before the block, and an incomplete inventory after it."""
    for warning in cluster.info.warnings:
        frontend.note(warning.text)
    yield
    inventory = cluster.known_inventory() if cluster.live else None
    if inventory is not None and inventory.value.problems:
        frontend.note(describe_incomplete(inventory.value))


@contextmanager
def open_for_command(args: Any, frontend: Frontend) -> Iterator[Cluster]:
    """Yield the cluster that the parsed options select. Signals end its requests."""
    limit_heap()
    options = session_options(args)
    if not (options.snapshot or options.demo):
        _import_client()
    with (
        using_terminal(LoginTerminal(lend_terminal)),
        closing(open_session(options)) as cluster,
        noting_gaps(cluster, frontend),
        cancel_requests_on_signal(cluster),
    ):
        cluster.confirm_large_read = (
            (lambda *_: True) if getattr(args, "large", False) else confirm_large_read
        )
        yield cluster


@cache
def _import_client() -> None:
    """Import the package kubernetes. Its many objects are never garbage, so collections need not visit them."""
    with gc_paused():
        preload("ko_tui.backend.access.kube.client")
        gc.freeze()
