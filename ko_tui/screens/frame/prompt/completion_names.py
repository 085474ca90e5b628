"""Names for completion, read once per session: endpoints, nodes, namespaces, switches and routers, contexts."""

from functools import partial

from ko_tui.backend.access.kube.kubeconfig import load_kubeconfig
from ko_tui.widgets.prompt import PromptLine
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.model.flows.logical import datapaths
lazy from ko_tui.screens.frame.worker import WorkerScreen

_KINDS = ("endpoint", "node", "datapath", "context", "namespace")


def read_names(kind: str, session: Cluster, cancel: Cancel) -> list[str]:
    """Return the names of a kind, as they are typed. Raises KoError."""
    if kind == "datapath":
        return [datapath.name for datapath in datapaths(session).value]
    if kind == "context":
        return list(load_kubeconfig(session.options.kubeconfig or None).contexts)
    endpoints = session.inventory(cancel=cancel).endpoints
    if kind == "node":
        return [endpoint.name for endpoint in endpoints if endpoint.kind == "node"]
    if kind == "namespace":
        return sorted({endpoint.namespace for endpoint in endpoints} - {""})
    return [endpoint.key for endpoint in endpoints]


def request_names(screen: WorkerScreen, kind: str) -> None:
    """Read the names of a kind in the background, once per session. A failed read is not repeated."""
    state = screen.ko
    kind = "endpoint" if kind == "trace" else kind
    if kind not in _KINDS or kind in state.completion_names or kind in state.requested_names:
        return
    if kind == "context" and state.reopen is None:  # there is no kubeconfig
        return
    state.requested_names.add(kind)

    def store(names: list[str]) -> None:
        state.completion_names[kind] = names
        screen.query_one(PromptLine).offer_again()

    screen.run_task(f"names-{kind}", partial(read_names, kind), store)
