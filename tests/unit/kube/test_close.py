"""Closing the client while other threads use it, as happens when the app quits."""

import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from ko_tui.backend.access.kube.api_client import ApiClient
from ko_tui.backend.access.kube.credentials import Credentials
from ko_tui.backend.access.kube.kubeconfig import ContextConfig
from ko_tui.backend.access.kube.kubeconfig_fields import ClusterEntry, UserEntry


@pytest.fixture
def frequent_thread_switches() -> Iterator[None]:
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    yield
    sys.setswitchinterval(interval)


@pytest.mark.usefixtures("frequent_thread_switches")
def test_calls_that_start_during_close_are_aborted() -> None:
    config = ContextConfig(
        "lab", "lab", "admin", "default", ClusterEntry("https://127.0.0.1:6443"), UserEntry()
    )
    client = ApiClient(config, Credentials(config=config))

    def call() -> bool:
        with client.new_abort() as abort:
            return abort.wait(30)

    with ExitStack() as stack, ThreadPoolExecutor(4) as pool:
        in_progress = [stack.enter_context(client.new_abort()) for _ in range(100)]
        starting = [pool.submit(call) for _ in range(1000)]
        while not starting[-1].done():
            client.close()

        assert all(abort.triggered for abort in in_progress)
        assert all(future.result() for future in starting)
