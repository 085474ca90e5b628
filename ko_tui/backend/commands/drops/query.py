"""The command ``drops``."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, ClassVar, Self

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import NODES, Cancel
from ko_tui.backend.commands.drops.counters import (
    MAX_NODES,
    DropReport,
    RuleDrops,
    add_reports,
    read_drop_counters,
)
from ko_tui.backend.commands.drops.faults import DropsFound
from ko_tui.backend.commands.query import Frontend, Live, Need, Query, Result, option
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.name_suggestions import require_node
from ko_tui.backend.model.names.printed_names import whole_name
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now, to_record
from ko_tui.util.durations import parse_duration
from ko_tui.util.escaping import utc_time

_DAY = 86400
_MIN_INTERVAL = 1.0

_LOAD = N_("load on the cluster")


class DropsResult(Result, frozen=True):
    """``ok`` is False if packets were dropped, and None if none were but something could not be read."""

    taken_at: str | None  # in RFC 3339 form
    seconds: float | None  # since the previous reading
    nodes: int
    not_read: Mapping[str, str]  # node -> reason
    without_rules: str | None  # why rules and objects are missing
    drops: Sequence[RuleDrops]
    report: DropReport

    not_in_json: ClassVar = ("report",)

    @classmethod
    def of(cls, report: DropReport) -> DropsResult:
        """Return the result for one reading of the counters."""
        found = [Finding.of(DropsFound(report.dropped))] if report.dropped else []
        return cls(
            taken_at=utc_time(to_record(report.taken_at)),
            seconds=None if report.seconds is None else round(report.seconds, 1),
            nodes=report.nodes,
            not_read={
                **dict.fromkeys(report.left_out, tr("skipped because of the node limit")),
                **report.failed,
            },
            without_rules=report.rules_error or None,
            drops=report.rows,
            report=report,
            ok=_no_drops(has_drops=bool(report.dropped or report.faults), is_incomplete=bool(report.unread)),
            findings=[*report.faults, *found, *report.unread],
        )


class Drops(Query[DropsResult], frozen=True):
    """Count dropped packets on the nodes, with the rule that drops them and its owner. The kernel's drops in
    conntrack, devices and qdiscs are included. Routine drops, such as copies of multicast packets, are not. It prints
    the totals of up to 32 nodes once; --for and --watch add rates. Exit status 0: no drops; 1: drops; 3: a node could
    not be read.
    """

    watch: Annotated[bool, option("refresh every --interval seconds until Ctrl-C", "-w")] = False
    duration: Annotated[
        str, option("count the drops for this duration: 30s, 5m", "--for", metavar="TIME")
    ] = ""
    interval: Annotated[float, option("seconds between refreshes (default 5)", group=_LOAD)] = 5.0
    all: Annotated[bool, option("list routine drops too")] = False
    node: Annotated[tuple[str, ...], option("read only this node; may be repeated", metavar="NODE")] = ()
    all_nodes: Annotated[bool, option("read every node each time", group=_LOAD)] = False
    previous: DropReport | None = None  # the reading from which rates are measured
    max_nodes: int = MAX_NODES

    conflicts: ClassVar = {"--watch": ("--for",), "--node": ("--all-nodes",)}
    requires: ClassVar = {"--interval": ("--watch", "--for")}

    @property
    def streams(self) -> bool:
        return self.watch

    def needs(self) -> Iterator[Need]:
        if self.duration and parse_duration(self.duration, "--for"):
            yield Live("drops --for")
        if self.watch:
            yield Live("drops --watch")

    def validate(self, options: SessionOptions) -> None:
        if not _MIN_INTERVAL <= self.interval <= _DAY:
            raise UsageError(
                tr("Invalid interval: {seconds:g} s.", seconds=self.interval),
                tr("Use a number of seconds from 1 to 86400."),
            )

    def with_whole_names(self, cluster: Cluster) -> Self:
        return replace(self, node=tuple(whole_name(cluster, NODES, node) for node in self.node))

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> DropsResult:
        for node in self.node:
            require_node(cluster, node)
        with frontend.interruptible(tr("stopping")):
            report = self._read(cluster, self.previous, cancel)
            if self.duration:
                report = self._count(cluster, report, cancel)
            elif self.watch:
                report = self._refresh(cluster, report, cancel, frontend)
        result = DropsResult.of(report)
        return result if cluster.live else replace(result, taken_at=utc_time(cluster_now(cluster)))

    def _read(self, cluster: Cluster, previous: DropReport | None, cancel: Cancel) -> DropReport:
        most = None if self.all_nodes else self.max_nodes
        return read_drop_counters(cluster, previous, only=self.node, most=most, cancel=cancel)

    def _count(self, cluster: Cluster, first: DropReport, cancel: Cancel) -> DropReport:
        """Return the drops of the duration. It reads at each interval, since a counter ends with its flow."""
        end = first.taken_at + parse_duration(self.duration, "--for")
        total = latest = first
        is_last = False
        while not is_last:
            left = end - now()
            pause = max(self.interval, cluster.busy_for)
            is_last = cancel.wait(min(left, pause)) or left <= pause  # Ctrl-C only ends the wait
            with cluster.question():
                latest = read_drop_counters(cluster, latest, only=self.node, same_nodes=True)
            total = add_reports(total, latest)
        return total

    def _refresh(
        self, cluster: Cluster, report: DropReport, cancel: Cancel, frontend: Frontend
    ) -> DropReport:
        """Show a report, and a new one after each interval until cancelled. Return the last one."""
        frontend.update(DropsResult.of(report))
        cluster.source.keep_current()
        while not cancel.wait(max(self.interval, cluster.busy_for)):
            with cluster.question():
                newer = self._read(cluster, report, cancel)
            if not cancel.cancelled:
                report = newer
                frontend.update(DropsResult.of(report))
        return report


def _no_drops(*, has_drops: bool, is_incomplete: bool) -> bool | None:
    if has_drops:
        return False
    return None if is_incomplete else True
