"""The command ``drops``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Annotated, ClassVar

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.counters import MAX_NODES, DropReport, RuleDrops, read_drop_counters
from ko_tui.backend.commands.drops.packets import DroppedPacket
from ko_tui.backend.commands.drops.sampling import MAX_SECONDS, SamplingSummary, sample_dropped_packets
from ko_tui.backend.commands.operations.leftover_notes import note_left
from ko_tui.backend.commands.operations.temporary.drop_sampling import plan_sampling
from ko_tui.backend.commands.query import Frontend, Live, Need, Query, Result, Write, option
from ko_tui.backend.model.finding import Finding, Severity, unread
from ko_tui.backend.model.names.name_suggestions import require_node
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr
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
            findings=[*report.faults, *_drop_findings(report.dropped), *report.unread],
        )


class PacketRow(Struct, frozen=True):
    """One line of ``drops --packets``. Lines are printed at once, so the columns must fit all ``endpoints``."""

    packet: DroppedPacket
    endpoints: Sequence[Endpoint]
    is_first: bool


class Drops(Query[DropsResult | Result], frozen=True):
    """Count dropped packets on the nodes, with the rule and the object that drop them. The kernel's drops in
    conntrack, devices and qdiscs are included. Routine drops, such as copies of multicast packets, are not. It prints
    the totals of up to 32 nodes once; --for and --watch add rates. --packets changes the
    configuration of OVN while it runs; drops that OVN does not sample are counted at the end. Exit status 0: no
    drops; 1: drops; 3: a node could not be read."""

    watch: Annotated[bool, option("refresh every --interval seconds until Ctrl-C", "-w")] = False
    duration: Annotated[
        str, option("count the drops for this duration: 30s, 5m", "--for", metavar="TIME")
    ] = ""
    interval: Annotated[float, option("seconds between refreshes (default 5)", group=_LOAD)] = 5.0
    all: Annotated[bool, option("list routine drops too")] = False
    packets: Annotated[bool, option("list each dropped packet (OVN 22.12 or later, --allow-write)")] = False
    node: Annotated[tuple[str, ...], option("read only this node; may be repeated", metavar="NODE")] = ()
    all_nodes: Annotated[bool, option("read every node each time", group=_LOAD)] = False
    previous: DropReport | None = None  # the reading from which rates are measured
    max_nodes: int = MAX_NODES

    @property
    def streams(self) -> bool:
        return self.packets or self.watch

    def needs(self) -> Iterator[Need]:
        if self.packets:
            yield Live("drops --packets")
            yield Write(tr("drops --packets changes the OVN configuration"), confirms=True)
        elif self.duration and parse_duration(self.duration, "--for"):
            yield Live("drops --for")

    def validate(self, options: SessionOptions) -> None:
        if self.packets:
            if self.duration and parse_duration(self.duration, "--for") > MAX_SECONDS:
                raise UsageError(tr("--packets lasts an hour at most."), tr("Use --for 1h or less."))
        elif self.watch and self.duration:
            raise UsageError(
                tr("Use either --watch or --for, not both."), tr("--for counts the drops over a period.")
            )
        elif not _MIN_INTERVAL <= self.interval <= _DAY:
            raise UsageError(
                tr("Invalid interval: {seconds:g} s.", seconds=self.interval),
                tr("Use a number of seconds from 1 to 86400."),
            )

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> Result:
        for node in self.node:
            require_node(cluster, node)
        if self.packets:
            return self._list_packets(cluster, cancel, frontend)
        with frontend.interruptible(tr("stopping")):
            report = self._read(cluster, self.previous, cancel)
            if self.duration:
                cancel.wait(report.taken_at + parse_duration(self.duration, "--for") - now())
                # Also after Ctrl-C, which only ends the wait.
                report = read_drop_counters(cluster, report, only=self.node, same_nodes=True)
            elif self.watch:
                report = self._refresh(cluster, report, cancel, frontend)
        return DropsResult.of(report)

    def _read(self, cluster: Cluster, previous: DropReport | None, cancel: Cancel) -> DropReport:
        most = None if self.all_nodes else self.max_nodes
        return read_drop_counters(cluster, previous, only=self.node, most=most, cancel=cancel)

    def _refresh(
        self, cluster: Cluster, report: DropReport, cancel: Cancel, frontend: Frontend
    ) -> DropReport:
        """Show a report, and a new one after each interval until cancelled. Return the last one."""
        if not cluster.live:  # its counters never change
            frontend.emit(DropsResult.of(report))
            return report
        frontend.update(DropsResult.of(report))
        cluster.source.keep_current()
        while not cancel.wait(max(self.interval, cluster.busy_for)):
            with cluster.question():
                newer = self._read(cluster, report, cancel)
            if not cancel.cancelled:
                report = newer
                frontend.update(DropsResult.of(report))
        return report

    def _list_packets(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> Result:
        plan = plan_sampling(cluster, self.node)
        frontend.confirm(plan.effect, target=plan.target)
        endpoints = cluster.inventory().endpoints
        seconds = int(parse_duration(self.duration, "--for")) if self.duration else MAX_SECONDS
        listed = 0

        def show(packets: Iterable[DroppedPacket]) -> None:
            nonlocal listed
            for packet in packets:
                if self.all or not packet.routine:
                    frontend.emit(packet if self.json else PacketRow(packet, endpoints, is_first=not listed))
                    listed += 1

        with frontend.interruptible(tr("stopping; the configuration is being restored")):
            summary = sample_dropped_packets(
                cluster, plan, cancel=cancel, on_packets=show, on_text=frontend.note, seconds=max(seconds, 1)
            )
        _note_problems(summary, frontend)
        return Result(
            ok=_no_drops(
                has_drops=bool(listed or summary.unsampled),
                is_incomplete=bool(summary.failed or summary.left),
            ),
            findings=[
                *_drop_findings(listed + sum(row.new or 0 for row in summary.unsampled)),
                *(unread(node, reason, about=node) for node, reason in summary.failed.items()),
            ],
        )


def _drop_findings(count: int) -> list[Finding]:
    title = tr("Dropped packets: {count:,}", count=count)
    return [Finding(Severity.WARNING, "drops.found", title, facts={"count": count})] if count else []


def _no_drops(*, has_drops: bool, is_incomplete: bool) -> bool | None:
    if has_drops:
        return False
    return None if is_incomplete else True


def _note_problems(summary: SamplingSummary, frontend: Frontend) -> None:
    for node, reason in summary.failed.items():
        frontend.note(tr("{node}: no packets: {why}", node=node, why=reason))
    if summary.lost:
        frontend.note(
            tr("{lost:,} packets are missing: their records were lost on a node", lost=summary.lost)
        )
    note_left(summary.left, frontend)
