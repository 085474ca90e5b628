"""What screens and the command line may ask of a cluster: one method for each question."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.options import SessionOptions as SessionOptions
from ko_tui.backend.source import Cancel, Source

if TYPE_CHECKING:
    from ko_tui.backend.flows.logical import DatapathInfo
    from ko_tui.backend.reach.connectivity import ConnectivityResult
    from ko_tui.backend.trace.model import ReturnPath, TracePlan, TraceResult
    from ko_tui.backend.trace.ofproto_model import DatapathTrace
    from ko_tui.backend.trace.request import OutputForm, TraceRequest
    from ko_tui.ovn.explain.model import ObjectRef
    from ko_tui.ovn.output.lflow_list import FlowStore
    from ko_tui.ovn.simulate.packet_state import Tracker


class Session(Cluster):
    """A connection to a cluster, and every question that people have about it.

    What answers a question is imported when it is asked for the first time: the first screen does not wait for it.
    """

    other: Session | None = None  # the cluster behind a transit switch (--continue-in)

    def close(self) -> None:
        """End what still runs in pods, and the connections to the API servers."""
        super().close()
        for other in filter(None, (self.other, *self.earlier_snapshots)):
            other.close()

    def places(self, result: TraceResult) -> list[tuple[Session, TraceResult]]:
        """Return the parts of a trace, each with its cluster."""
        return [((part.cluster and self.other) or self, part) for part in result.parts]

    def plan(self, request: TraceRequest) -> TracePlan:
        """Resolve a request to a packet and commands, with reasons. Raises UsageError or ClusterError kinds."""
        from ko_tui.backend.trace.plan import make_plan

        return make_plan(self, request)

    @background_work()
    def preview(self, request: TraceRequest) -> TracePlan:
        """Return :meth:`plan` without sending an ARP request. Raises ProbeNotAllowedError where it would take one."""
        return self.plan(request)

    def trace(
        self, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
    ) -> TraceResult:
        """Run a plan and explain the trace. A reply meets the ``connections`` of its request.

        Raises ClusterError kinds; a dropped packet is a result.
        """
        from ko_tui.backend.trace.whole import trace_whole_path

        return trace_whole_path(self, self.other, plan, cancel=cancel, connections=connections)

    def datapath(self, result: TraceResult, *, cancel: Cancel | None = None) -> DatapathTrace:
        """Trace the same packet through the OpenFlow of its nodes, and compare it with the logical trace.

        Raises ClusterError kinds: on a saved cluster, or when the source has no port on its node.
        """
        from ko_tui.backend.trace.ofproto import trace_datapath

        return trace_datapath(self, result, cancel=cancel)

    def trace_reply(
        self, result: TraceResult, *, views: tuple[OutputForm, ...] = (), cancel: Cancel | None = None
    ) -> TraceResult:
        """Trace the reply of a delivered packet. Raises UsageError when there is none."""
        from ko_tui.backend.trace.whole import trace_whole_reply

        return trace_whole_reply(self, result, views=views, cancel=cancel)

    def return_path(self, result: TraceResult, *, cancel: Cancel | None = None) -> ReturnPath | None:
        """Trace the reply of a delivered packet; return None where it cannot be judged."""
        from ko_tui.backend.trace.whole import check_return_path

        return check_return_path(self, result, cancel=cancel)

    def objects(self, uuids: Sequence[str], *, cancel: Cancel | None = None) -> dict[str, ObjectRef]:
        """Return the object behind each logical flow that has one, by the flow's UUID (first eight digits)."""
        from ko_tui.backend.flows.owners import flow_objects

        return flow_objects(self, uuids, cancel=cancel)

    def datapaths(self, *, refresh: bool = False) -> Cached[list[DatapathInfo]]:
        """Return every logical switch and router."""
        from ko_tui.backend.flows.logical import datapaths

        return datapaths(self, 0.0 if refresh else 60.0)

    def flows(
        self,
        datapath: str,
        *,
        refresh: bool = False,
        cancel: Cancel | None = None,
        on_progress: Callable[[int], None] = lambda _: None,
    ) -> Cached[FlowStore]:
        """Return the logical flows of one datapath (name or UUID), of all for ."""
        from ko_tui.backend.flows.logical import load_flows

        ask = lambda: load_flows(self, datapath, cancel=cancel, on_progress=on_progress)  # noqa: E731
        return self.cache.get(("flows", datapath), ask, max_age=0.0 if refresh else 300.0)

    def network_tests(self, path: str, *, cancel: Cancel | None = None) -> list[ConnectivityResult]:
        """Return the results of a file of connectivity tests, simulated again only when something has changed.

        Raises UsageError when the file is wrong, and ClusterError kinds.
        """
        from ko_tui.backend.reach.connectivity import WatchedTests

        watched = self.cache.get(("network tests", path), lambda: WatchedTests(path), max_age=math.inf).value
        return watched.results(self, cancel=cancel)


def open_session(options: SessionOptions) -> Session:
    """Open a live or saved cluster with the policy and the audit log that the options ask for.

    Raises UsageError for a bad kubeconfig, context or file; the network is not used yet.
    """
    session = _open_one(options)
    session.earlier_snapshots = [_open_one(SessionOptions(snapshot=file)) for file in options.history]
    if options.continue_in:
        session.other = _open_one(_options_of_other(options))
    return session


def in_context(options: SessionOptions, context: str) -> SessionOptions:
    """Return the options for another context. From the cluster of ``continue_in``, traces go on in the first one."""
    back = ""
    if context == options.continue_in:
        from ko_tui.backend.kube.kubeconfig import load_kubeconfig

        back = options.context or load_kubeconfig(options.kubeconfig or None).current
    return replace(options, context=context, continue_in=back or options.continue_in)


def _options_of_other(options: SessionOptions) -> SessionOptions:
    """Return the options of the cluster that ``continue_in`` names: a file, else a context."""
    name = options.continue_in
    saved = Path(name).is_file()
    return replace(
        options,
        context="" if saved else name,
        snapshot=name if saved else "",
        central_context="",
        continue_in="",
        demo=False,
        kube_ovn_namespace="",
        mode="strict" if options.mode == "strict" else "read-only",
    )


def _open_one(options: SessionOptions) -> Session:
    from ko_tui.backend.cluster.audit import AuditLog

    if options.snapshot or options.demo:
        from ko_tui.backend.snapshot.source import demo_path, open_snapshot

        return Session(open_snapshot(options.snapshot or demo_path()), options)
    from ko_tui.backend.kube.client import open_live
    from ko_tui.backend.kube.kubeconfig import Impersonation

    impersonate = (
        Impersonation(options.as_user, options.as_groups, options.as_uid)
        if options.as_user or options.as_groups or options.as_uid
        else None
    )
    source: Source = open_live(options.kubeconfig or None, options.context or None, impersonate)
    if central := options.central_context or _configured_central(source.info.label, options.config):
        from ko_tui.backend.cluster.remote_central import RemoteCentralSource

        options = replace(options, central_context=central)
        remote = open_live(options.kubeconfig or None, central, impersonate)
        source = cast("Source", RemoteCentralSource(source, remote))
    return Session(source, options, audit=AuditLog(source.info))


def _configured_central(context: str, file: str) -> str:
    """Return the context of ovn-central that a configuration file names for a context; "" for none."""
    from ko_tui.config import ConfigError, config_path, load

    path = Path(file) if file else config_path()
    try:
        return load(path).central_contexts.get(context, "") if path.exists() else ""
    except ConfigError:  # the screen reports it; a command needs no other setting
        return ""
