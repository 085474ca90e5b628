"""The query ``reach``: which pods, VMs and nodes can connect to a destination, or to each Service."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Annotated, Literal

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port
from ko_tui.backend.access.cluster.label_selectors import parse_label_selector
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import SERVICES, Cancel
from ko_tui.backend.commands.ping_note import note_ping
from ko_tui.backend.commands.query import Frontend, Query, Result, all_ok, connection_argument, option
from ko_tui.backend.commands.query_fields import query_words
from ko_tui.backend.commands.workloads import with_chosen_pods
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import inventory_findings
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.names.selection import check_filter, endpoint_filter, pod_filter
from ko_tui.backend.model.node_limit import MAX_NODES, NodeLimit
from ko_tui.backend.paths.reach.grid import (
    GridColumn,
    Grouping,
    ServiceSummary,
    grid_targets,
    reach_grid,
    summarize_grid,
)
from ko_tui.backend.paths.reach.later_packets import rules_for_later_packets, unread_meters
from ko_tui.backend.paths.reach.openings import OpenPorts
from ko_tui.backend.paths.reach.peer_names import workload_key
from ko_tui.backend.paths.reach.policy_rows import failed_comparison, policy_findings
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.reach.result import Reach, ReachState
from ko_tui.backend.paths.reach.virtual_ips import unchecked_virtual_ips
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest, check_request, parse_words
from ko_tui.errors import UsageError
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.arguments import OUTPUT

_GRID = N_("table of all Services")

_SOURCES = N_("sources")


class ReachResult(Result, frozen=True):
    """The ``sources`` for one destination or, without a destination, the ``columns`` of the grid.

    For one destination, ``ok`` is whether all sources can connect, and there is a finding for each reason why some
    cannot. For the grid, ``ok`` is True if every cell is known, and the nodes of all endpoints were queried.
    For all ports, the result is in ``open``, and ``ok`` is True if all of it is known.
    """

    not_in_json = ("columns", "grouping")
    also_in_json = ("services",)

    sources: Sequence[Reach] = ()
    columns: Sequence[GridColumn] = ()
    grouping: Grouping = "namespace"
    open: OpenPorts | None = None

    @property
    def services(self) -> list[ServiceSummary]:
        return summarize_grid(self.columns, self.grouping)


class ReachQuery(Query[ReachResult], frozen=True):
    """Trace the same packet from every pod, VM and node, and show which sources cannot connect, and why. For a
    Service every endpoint is tried. Exit status 0: all sources can connect; 1: some cannot; 3: some are unknown.
    Sources marked n/a, such as those in a separate VPC, count only if there are no others. For a pod, VM or node
    without a protocol and port: all open ports, and their allowed sources. With only --from, for one pod or workload:
    every destination that it can reach; add --by pod for the table of Services. Without a destination: a table of all
    Services and how many pods of each namespace can connect. These exit with 0 unless something is unknown.
    """

    cluster_options = ("--namespace", "--at")

    words: Annotated[tuple[str, ...], connection_argument("[DESTINATION [PROTOCOL [PORT]]]")] = ()
    sources: Annotated[
        str,
        option(
            "only sources that match: text, ~regex, !text or a workload",
            "--from",
            metavar="FILTER",
            group=_SOURCES,
        ),
    ] = ""
    selector: Annotated[
        str, option("only sources with these labels, such as app=web", "-l", group=_SOURCES)
    ] = ""
    all: Annotated[bool, option("list every source and reason", group=OUTPUT)] = False
    all_nodes: Annotated[bool, option("query Open vSwitch on every node, not only on 5", group=_SOURCES)] = (
        False
    )
    to: Annotated[str, option("only Services that match", metavar="FILTER", group=_GRID)] = ""
    by: Annotated[
        Literal["", "namespace", "subnet", "node", "pod"],
        option("rows of the table (default: namespace; with --from: pod)", group=_GRID),
    ] = ""
    csv: Annotated[bool, option("print CSV", group=_GRID)] = False
    request: TraceRequest | None = None  # in place of the words
    namespace: str | None = None  # in place of -n
    faults_only: bool = False  # results that are by design count only if there are no others

    def validate(self, options: SessionOptions) -> None:
        check_filter("--from", self.sources)
        parse_label_selector(self.selector)
        if self.words and (self.to or self.by or self.csv):
            flag = next(f"--{name}" for name in ("to", "by", "csv") if getattr(self, name))
            raise UsageError(
                tr("{option} is for the table of all Services. Omit the destination.", option=flag)
            )
        if self.words:
            self.typed_request()
        else:
            check_filter("--to", self.to)

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> ReachResult:
        nodes = NodeLimit(cluster, None if self.all_nodes else MAX_NODES)
        nodes.command = cluster.options.command_line("reach", *query_words(self), "--all-nodes")
        trace = self._to_destination if self.words or self.request else self._to_services
        if subject := self.subject(cluster, frontend):
            result = self._on_all_ports(cluster, subject, frontend)
        else:
            with frontend.interruptible(tr("stopping; results so far:")):
                result = trace(cluster, nodes, cancel, frontend)
        notes = (
            [] if cancel.cancelled else [*failed_comparison(cluster), *unread_meters(current_model(cluster))]
        )
        unlisted = inventory_findings(cluster.inventory()) if cluster.live else []
        later = [] if cancel.cancelled else rules_for_later_packets(current_model(cluster), self._protocol)
        unchecked = [*unlisted, *later]
        for note in (*nodes.notes, *(finding.title for finding in (*notes, *unchecked))):
            frontend.note(note)
        findings = [*result.findings, *nodes.findings, *notes, *unchecked]
        return replace(result, ok=None if result.ok and unchecked else result.ok, findings=findings)

    def subject(self, cluster: Cluster, frontend: Frontend) -> Endpoint | None:
        """Return the endpoint whose open ports are requested; None for any other question. Raises KoError."""
        if not (self.words or self.request):
            is_table = self.to or self.by or self.csv or not self.sources
            return None if is_table else self._only_source(cluster, frontend)
        request = self.request or replace(self.typed_request(), namespace=cluster.default_namespace)
        if not request.is_for_all_ports:
            return None
        request = with_chosen_pods(cluster, request, frontend)
        destination = find_destination(cluster, request.destination, request.namespace)
        has_address = destination.ip(request.family) if request.family else destination.ips
        return destination if has_own_port(destination) and has_address else None

    def _only_source(self, cluster: Cluster, frontend: Frontend) -> Endpoint | None:
        is_source = pod_filter(cluster, self.sources, self._namespace(cluster), self.selector)
        nics = [
            nic
            for nic in filter(is_source, cluster.inventory().endpoints)
            if has_own_port(nic) and nic.kind != "node"
        ]
        pods = [nic for nic in nics if self.sources in (nic.key, nic.display_key)] or nics
        if len(set(map(workload_key, pods))) != 1:
            return None
        if (count := len({pod.name for pod in pods})) > 1:
            frontend.note(
                tr("{name} has {count} pods; using {pod}.", name=self.sources, count=count, pod=pods[0].key)
            )
        return pods[0]

    def _on_all_ports(self, cluster: Cluster, subject: Endpoint, frontend: Frontend) -> ReachResult:
        from ko_tui.backend.paths.reach.open_ports import open_from, open_to  # loads the engine

        findings = policy_findings(cluster, subject)
        if self.words or self.request:
            is_source = (
                pod_filter(cluster, self.sources, "", self.selector)
                if self.sources or self.selector
                else None
            )
            ports = open_to(cluster, subject, is_source, (self.request or self.typed_request()).family)
        else:
            ports = open_from(cluster, subject)
        findings = [
            *findings,
            *unchecked_virtual_ips(cluster, subject.lsp if ports.direction == "ingress" else ""),
        ]
        for finding in findings:
            frontend.note(finding.title)
        if subject.attached:
            frontend.note(
                tr(
                    "its other NICs are not included: {names}",
                    names=[nic.display_key for nic in subject.attached],
                )
            )
        return ReachResult(
            open=ports, ok=True if ports.is_known and not findings else None, findings=findings
        )

    def _namespace(self, cluster: Cluster) -> str:
        return cluster.options.namespace if self.namespace is None else self.namespace

    def typed_request(self) -> TraceRequest:
        """Return the request of the words. Raises UsageError."""
        return check_request(parse_words([EVERY_SOURCE, *self.words]))

    def _to_destination(
        self, cluster: Cluster, nodes: NodeLimit, cancel: Cancel, frontend: Frontend
    ) -> ReachResult:
        request = self.request or replace(self.typed_request(), namespace=cluster.default_namespace)
        request = with_chosen_pods(cluster, request, frontend)
        destination = find_destination(cluster, request.destination, request.namespace)
        if cluster.live:  # the note then reads the copies, and needs no queries of its own
            cluster.prefetch_database("sb", cancel=cancel)
            cluster.prefetch_database("nb", cancel=cancel)
        note_ping(cluster, request, destination, frontend)
        namespace = self._namespace(cluster)
        if namespace not in ("", destination.namespace) and not self.sources:
            frontend.note(
                tr("-n does not limit the sources. For that, use reach --from '~^{name}/'.", name=namespace)
            )
        is_source = pod_filter(cluster, self.sources, "", self.selector)
        with step(N_("{done:,} of {count:,} traced")) as counter:
            results = reach(
                cluster, request, is_source=is_source, cancel=cancel, on_progress=counter.update, nodes=nodes
            )
        total = counter.count
        if len(results) < total:
            frontend.note(
                tr("stopped after {count:,} of {total:,} sources.", count=len(results), total=total)
            )
        # Sources that do not apply decide only if there are no others.
        judged = (result for result in results if not (self.faults_only and result.is_by_design))
        answers = _verdicts(judged) or [result.reached for result in results]
        if not results or len(results) < total:
            answers.append(None)
        return ReachResult(sources=results, ok=all_ok(answers), findings=list(_findings(results)))

    def _to_services(
        self, cluster: Cluster, nodes: NodeLimit, cancel: Cancel, frontend: Frontend
    ) -> ReachResult:
        # -n limits the sources if --from is given, and otherwise the Services.
        namespace = self._namespace(cluster)
        is_source = pod_filter(cluster, self.sources, namespace if self.sources else "", self.selector)
        is_target = endpoint_filter(self.to, "" if self.sources else namespace)
        targets = grid_targets(cluster, is_target=is_target, cancel=cancel)
        if not targets:
            cluster.objects(SERVICES)  # raises the reason if they cannot be read
            raise UsageError(tr("No Service matches."), tr("Omit --to and -n for all Services."))
        if not any(map(is_source, filter(has_own_port, cluster.inventory().endpoints))):
            raise UsageError(tr("No source matches."), tr("Choose other sources, or omit them to use all."))
        columns = list(reach_grid(cluster, targets, is_source=is_source, cancel=cancel, nodes=nodes))
        if len(columns) < len(targets):
            frontend.note(
                tr("stopped after {count:,} of {total:,} Services.", count=len(columns), total=len(targets))
            )
        is_complete = len(columns) == len(targets) and all(map(_is_known, columns))
        return ReachResult(
            columns=columns,
            grouping=self._grouping,
            ok=True if is_complete and not nodes.misses_receivers else None,
        )

    @property
    def _protocol(self) -> Protocol | None:
        request = self.request or (self.typed_request() if self.words else None)
        return request.protocol if request and not request.any_protocol else None

    @property
    def _grouping(self) -> Grouping:
        return self.by or ("pod" if self.sources else "namespace")


def _verdicts(results: Iterable[Reach]) -> list[bool | None]:
    return [result.reached for result in results if result.state is not ReachState.NOT_APPLICABLE]


def _is_known(column: GridColumn) -> bool:
    return not column.problem and None not in _verdicts(result for _, result in column.results.by_state)


def _findings(results: Sequence[Reach]) -> Iterator[Finding]:
    """Yield each distinct finding once, with its first source as the object, and the number of its sources."""
    counts = Counter((result.key, result.why) for result in results)
    for result in results:
        if result.finding is not None and (count := counts.pop((result.key, result.why), 0)):
            yield replace(result.finding, object=result.source.key, facts={"sources": count})
