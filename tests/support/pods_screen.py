"""Drive the pods screen on a live cluster."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from ko_tui.app import KoTuiApp
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.kubeconfig import load_kubeconfig
from ko_tui.backend.access.kube.watch import Backoff
from ko_tui.config import Settings
from ko_tui.screens.pods.screen import PodsScreen
from tests.integration.screens.conftest import Driven
from tests.support.lab.handle import ApiOnlyLab

QUICK = Backoff(initial=0.1, maximum=0.3, reset_after=0.05, read_timeout=10)


@asynccontextmanager
async def pods_screen(
    lab: ApiOnlyLab, kubeconfig: str = "", context: str = "admin"
) -> AsyncIterator[tuple[Driven, LiveSource, PodsScreen]]:
    """The program on the API, when its list has arrived and is followed."""
    target = load_kubeconfig(kubeconfig or str(lab.kubeconfig), {}).target(context, None)
    source = LiveSource(target, backoff=QUICK)
    messages: list[Any] = []
    app = KoTuiApp(
        lambda: Cluster(source, SessionOptions(kube_ovn_namespace="kube-system")),
        settings=Settings(start="pods"),
    )
    async with app.run_test(size=(120, 30), message_hook=messages.append) as pilot:
        driven = Driven(app, pilot, messages)
        await driven.sees("live", "client")
        screen = app.screen
        assert isinstance(screen, PodsScreen)
        yield driven, source, screen


def pod(name: str, ip: str = "10.16.3.3", phase: str = "Running") -> dict[str, Any]:
    notes = {"allocated": "true", "ip_address": ip, "logical_switch": "ovn-default"}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": "default",
            "annotations": {f"ovn.kubernetes.io/{key}": value for key, value in notes.items()},
        },
        "spec": {"containers": [{"name": "c", "image": "i"}], "nodeName": "kube-ovn-worker"},
        "status": {"phase": phase},
    }


async def ask(call: Any, *arguments: Any) -> Any:
    return await asyncio.to_thread(call, *arguments)
