"""Open a live or saved cluster."""

from __future__ import annotations

import math
from collections.abc import Sequence
from copy import copy
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from ko_tui.backend.cluster.audit import AuditLog
from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.cache import Cached
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.cluster.remote_central import RemoteCentralSource
from ko_tui.backend.flows.logical import DatapathInfo, datapaths, load_flows
from ko_tui.backend.kube.kubeconfig import Impersonation, load_kubeconfig
from ko_tui.backend.source import Cancel, Source
from ko_tui.config import ConfigError, config_path, load

if TYPE_CHECKING:
    from ko_tui.backend.reach.connectivity import ConnectivityResult
    from ko_tui.backend.trace.model import ReturnPath, TracePlan, TraceResult
    from ko_tui.backend.trace.request import TraceRequest
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.ovn.output.lflow_list import FlowStore
    from ko_tui.ovn.simulate.conntrack import Tracker


class Session(Cluster):
    """An open cluster, with the steps that the screens combine in their own ways. Commands are queries instead.

    A step imports its modules at its first use, so that the first screen does not wait for the simulator.
    """

    other: Session | None = None  # the cluster behind a transit switch (--continue-in)

    def close(self) -> None:
        """End what still runs in pods, and the connections to the API servers."""
        super().close()
        for other in filter(None, (self.other, *self.earlier_snapshots)):
            other.close()

    def places(self, result: TraceResult) -> list[tuple[Session, TraceResult]]:
        """Return the parts of a trace, each with its cluster."""
        return [(self.other if part.cluster and self.other else self, part) for part in result.parts]

    def plan(self, request: TraceRequest, *, cancel: Cancel | None = None) -> TracePlan:
        """Resolve a request to a packet and commands, with reasons. Raises UsageError or ClusterError kinds."""
        from ko_tui.backend.trace.plan import prepare_trace

        return prepare_trace(self, request, cancel)

    @background_work()
    def preview(self, request: TraceRequest) -> TracePlan:
        """Return :meth:`plan` without a download. Raises ProbeNotAllowedError where it would send an ARP request."""
        from ko_tui.backend.trace.plan import make_plan

        return make_plan(self, request)

    def trace(
        self, plan: TracePlan, *, cancel: Cancel | None = None, connections: Tracker | None = None
    ) -> TraceResult:
        """Run a plan and explain the trace. A reply meets the ``connections`` of its request.

        Raises ClusterError kinds; a dropped packet is a result.
        """
        from ko_tui.backend.trace.whole import trace_whole_path

        return trace_whole_path(self, self.other, plan, cancel=cancel, connections=connections)

    def return_path(self, result: TraceResult, *, cancel: Cancel | None = None) -> ReturnPath | None:
        """Trace the reply of a delivered packet; return None where it cannot be judged."""
        from ko_tui.backend.trace.whole import check_return_path

        return check_return_path(self, result, cancel=cancel)

    def with_return_path(self, result: TraceResult, *, cancel: Cancel | None = None) -> TraceResult:
        """Return a trace with its :meth:`return_path`, or with an unknown verdict if that fails."""
        from ko_tui.backend.trace.whole import with_return_path

        return with_return_path(self, result, cancel=cancel)

    def flow_objects(self, uuids: Sequence[str], *, cancel: Cancel | None = None) -> dict[str, ObjectRef]:
        """Return the object behind each logical flow that has one, by the flow's UUID (first eight digits)."""
        from ko_tui.backend.flows.owners import flow_objects

        return flow_objects(self, uuids, cancel=cancel)

    def datapaths(self, *, refresh: bool = False) -> Cached[list[DatapathInfo]]:
        """Return every logical switch and router."""
        return datapaths(self, 0.0 if refresh else 60.0)

    def flows(
        self,
        datapath: str,
        *,
        refresh: bool = False,
        cancel: Cancel | None = None,
    ) -> Cached[FlowStore]:
        """Return the logical flows of one datapath (name or UUID), or of all if it is ""."""
        read = partial(load_flows, self, datapath, cancel=cancel)
        return self.cache.get(("flows", datapath), read, max_age=0.0 if refresh else 300.0)

    def network_tests(self, path: str, *, cancel: Cancel | None = None) -> list[ConnectivityResult]:
        """Return the results of a file of connectivity tests, simulated again only when something has changed.

        Raises UsageError when the file is wrong, and ClusterError kinds.
        """
        from ko_tui.backend.reach.connectivity import WatchedTests

        watched = self.cache.get(("network tests", path), lambda: WatchedTests(path), max_age=math.inf).value
        return watched.results(self, cancel=cancel)


def open_session(options: SessionOptions) -> Session:
    """Open a live or saved cluster with the guard and the audit log that the options select.

    Raises UsageError for a bad kubeconfig, context or file; the network is not used yet.
    """
    session = _open_one(options)
    session.earlier_snapshots = [_open_one(SessionOptions(snapshot=file)) for file in options.history]
    if options.continue_in:
        session.other = _open_one(_options_of_other(options))
    return session


def read_only_view(cluster: Cluster, namespace: str = "") -> Cluster:
    """Return an open cluster for one query: with the same connections and cache, but without write access.

    ``namespace`` replaces that of ``-n``. What the query sets on the view, such as contents that were read ahead, does
    not stay on the cluster. The view is not closed.
    """
    options = cluster.options
    mode = "read-only" if options.mode == "allow-write" else options.mode
    view = copy(cluster)
    view.pool = cluster.pool
    view.options = replace(options, mode=mode, namespace=namespace or options.namespace, is_long_lived=False)
    view.runner = cluster.runner.read_only()
    return view


def in_context(options: SessionOptions, context: str) -> SessionOptions:
    """Return the options for another context. From the cluster of ``continue_in``, traces continue in the first one."""
    previous = ""
    if context == options.continue_in:
        previous = options.context or load_kubeconfig(options.kubeconfig or None).current
    return replace(options, context=context, continue_in=previous or options.continue_in)


def _options_of_other(options: SessionOptions) -> SessionOptions:
    """Return the options of the cluster that ``continue_in`` names: a file, else a context."""
    name = options.continue_in
    saved = Path(name).is_file()
    return replace(
        options,
        context="" if saved else name,
        snapshot=name if saved else "",
        central_context="",
        central_namespace="",
        continue_in="",
        demo=False,
        kube_ovn_namespace="",
        mode="strict" if options.mode == "strict" else "read-only",
    )


def _open_one(options: SessionOptions) -> Session:
    if options.snapshot or options.demo:
        from ko_tui.backend.snapshot.source import demo_path, open_snapshot  # a live cluster does without it

        return Session(open_snapshot(options.snapshot or demo_path()), options)
    source = _open_context(options, options.context)
    if central := options.central_context or _configured_central(source.info.label, options.config):
        options = replace(options, central_context=central)
        source = cast(
            "Source", RemoteCentralSource(source, _open_context(options, central), options.central_namespace)
        )
    return Session(source, options, audit=AuditLog(source.info))


def _open_context(options: SessionOptions, context: str) -> Source:
    from ko_tui.backend.kube.client import open_live  # a saved cluster does without HTTP and TLS

    impersonation = None
    if options.as_user or options.as_groups or options.as_uid:
        impersonation = Impersonation(options.as_user, options.as_groups, options.as_uid)
    return open_live(options.kubeconfig or None, context or None, impersonation)


def _configured_central(context: str, file: str) -> str:
    """Return the context of ovn-central that a configuration file names for a context; "" for none."""
    path = Path(file) if file else config_path()
    try:
        return load(path).central_contexts.get(context, "") if path.exists() else ""
    except ConfigError:  # the screen reports it; a command needs no other setting
        return ""
