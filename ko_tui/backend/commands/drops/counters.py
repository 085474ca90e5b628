"""Count the dropped packets of the whole cluster, by node and rule.

A counter starts when its OpenFlow flow is installed, and ovn-controller can replace a flow while its rule stays the
same. So ``drops --for`` reads at each interval. A new flow also counts up to half a second of earlier traffic.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import ClassVar

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.all_nodes import NODES_READ, NotStartedError, map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel, ExecCancelledError, NotInSnapshotError, SnapshotError
from ko_tui.backend.commands.drops.faults import (
    CountersReset,
    KernelUnread,
    MissedDrops,
    NodesWaiting,
    NodeUnread,
    RulesUnread,
)
from ko_tui.backend.commands.drops.rules import ROUTINE_REASONS, RuleResolver
from ko_tui.backend.model.facts import kernel_counters
from ko_tui.backend.model.facts.drop_counters import (
    NO_COOKIE,
    PORT_SECURITY_ACTIONS,
    NodeCounters,
    read_node,
)
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.flows.openflow import ovs_nodes
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.nodes.tunnels import device_problem
from ko_tui.errors import KoError
from ko_tui.ovn.explain.objects import object_json, owner_label
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.dump_flows import OpenFlow, logical_keys
from ko_tui.ovn.reason import Reason, SwitchReason
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

MAX_NODES = 32  # of one reading


class RuleDrops(Struct, frozen=True):
    """The packets that one rule has dropped on one node."""

    node: str
    where: str  # the switch or router, and the stage or port
    stage: str
    rule: str
    reason: str  # a key of the catalogue's outcomes
    owner: ObjectRef | None
    packets: int
    bytes: int
    seconds: float  # the age of the counter
    idle: int | None = field(name="idle_seconds")  # since the last packet; None if it is not known
    new: int | None = field(name="new_packets")  # since the previous report; None in the first one
    per_second: float | None  # the rate of the new packets
    flow: OpenFlow  # the rule's OpenFlow flow with the most packets
    logical_match: str = ""
    has_grown: bool = False  # whether it was ``growing`` in any report so far
    all_owners: str | None = None  # their kind and names, if several objects give the flow
    group: Hashable = None  # what its OpenFlow flows have in common
    flows: Sequence[OpenFlow] = ()

    not_in_json: ClassVar = ("owner", "seconds", "flow", "has_grown", "all_owners", "group", "flows")
    also_in_json: ClassVar = ("object", "counted_seconds", "routine", "uuid", "openflow")

    @property
    def key(self) -> Hashable:
        """A value that identifies it from one report to the next."""
        return self.node, self.where, self.group

    @property
    def routine(self) -> bool:
        """Whether every network has such drops, so that they do not indicate a fault."""
        if self.reason in kernel_counters.OCCASIONAL_REASONS:
            return not self.has_grown
        return self.reason in ROUTINE_REASONS or self.reason in kernel_counters.ROUTINE_REASONS

    @property
    def growing(self) -> bool:
        """Whether it has new packets, beyond those that a healthy node drops all the time."""
        routine_rate = kernel_counters.ROUTINE_RATES.get(self.reason)
        return bool(self.new) if routine_rate is None else (self.per_second or 0.0) > routine_rate

    @property
    def is_foreign(self) -> bool:
        """Whether the flow does not come from OVN's database."""
        return self.reason in (SwitchReason.FOREIGN, SwitchReason.NO_ROW)

    @property
    def is_size_check(self) -> bool:
        """Whether it follows ``check_pkt_larger``, where Open vSwitch 3.1 and 3.5 count a packet for both outcomes."""
        return self.reason == Reason.TOO_BIG

    @property
    def in_kernel(self) -> bool:
        """Whether this is a counter of the node's kernel, outside Open vSwitch."""
        return self.reason in kernel_counters.REASONS

    @property
    def owner_label(self) -> str:
        """The object behind the rule, such as ``NetworkPolicy prod/np1``; "" if there is none."""
        return self.all_owners or owner_label(self.owner)

    @property
    def object(self) -> Mapping[str, str] | None:
        """The kind, namespace and name of that object."""
        return object_json(self.owner)

    @property
    def counted_seconds(self) -> int:
        return round(self.seconds)

    @property
    def uuid(self) -> str:
        """The first digits of the UUID of the southbound row."""
        return self.flow.cookie

    @property
    def openflow(self) -> Mapping[str, int | str | None]:
        return {"table": self.flow.table, "priority": self.flow.priority, "match": self.flow.match}


class DropReport(Struct, frozen=True):
    """One reading of the drop counters. ``rows`` has the highest rate first.

    Of the ``nodes``, those that are ``left_out`` were not read this time. They keep their last rows, without a rate.
    """

    taken_at: float  # by clock.now()
    rows: Sequence[RuleDrops] = ()
    nodes: int = 0
    failed: Mapping[str, str] = field(default_factory=dict)  # node -> why it could not be read
    seconds: float | None = None  # since the previous report; None in the first one
    rules_error: str = ""  # why the databases could not be read, so that rules and objects are missing
    node_counters: Mapping[str, NodeCounters] = field(default_factory=dict)  # the latest of each node
    commands: Sequence[str] = ()
    left_out: Sequence[str] = ()
    tried_at: Mapping[str, float] = field(default_factory=dict)  # node -> its last turn, by clock.now()
    faults: Sequence[Finding] = ()  # that lose packets without a counter
    size_checks: Sequence[RuleDrops] = ()  # they also count delivered packets
    reset: Sequence[RuleDrops] = ()  # earlier rows with a flow that has since been removed or replaced

    @property
    def nodes_read(self) -> int:
        return self.nodes - len(self.failed) - len(self.left_out)

    @property
    def dropped(self) -> int:
        """The packets dropped since the previous report, or in total in the first one. Routine drops do not count."""
        faults = [row for row in self.rows if not row.routine]
        return sum(row.packets if self.seconds is None else row.new or 0 for row in faults)

    @property
    def unread(self) -> list[Finding]:
        """A finding for each node that could not be read, and for each other reason why drops may be missing."""
        faults: list[MissedDrops] = [NodeUnread(node, why) for node, why in self.failed.items()]
        if self.left_out:
            faults.append(NodesWaiting(len(self.left_out), self.left_out))
        if rules := sorted({row.owner_label or row.where for row in self.reset}):
            faults.append(CountersReset(rules))
        if self.rules_error:
            faults.append(RulesUnread(self.rules_error))
        if failed := {
            node: tools for node, each in self.node_counters.items() if (tools := each.failed_tools)
        }:
            faults.append(
                KernelUnread(sorted({tool for each in failed.values() for tool in each}), sorted(failed))
            )
        return list(map(Finding.of, faults))

    @property
    def has_only_flows(self) -> bool:
        """Whether the counters of datapath and kernel are missing, as in strict mode and in a snapshot."""
        return any(counters.failed_tools is None for counters in self.node_counters.values())


def read_drop_counters(
    cluster: Cluster,
    previous: DropReport | None = None,
    *,
    only: Collection[str] = (),
    most: int | None = MAX_NODES,
    same_nodes: bool = False,
    cancel: Cancel | None = None,
) -> DropReport:
    """Read the drop counters of the nodes, and their growth since the ``previous`` report.

    These are ``only`` some nodes, however many, or else at ``most`` so many of a live cluster: the ``same_nodes`` as
    in the previous report, or the next in turn. A node that cannot be read is listed in ``failed``. Raises
    NotInSnapshotError for a saved cluster without flows, SnapshotError for damaged ones, and ClusterError if the pods
    cannot be listed.
    """
    nodes = sorted(only or ovs_nodes(cluster))
    taken_at = now()
    before = previous or DropReport(taken_at)
    if same_nodes:
        chosen = [node for node in nodes if node not in before.left_out]
    else:
        chosen = nodes if only or most is None or not cluster.live else _next_nodes(nodes, before, most)
    earlier = before.node_counters
    counters, failed = _read_nodes(cluster, chosen, earlier, cancel)
    left_out = set(nodes) - counters.keys() - failed.keys()
    if not counters and not cluster.live:
        raise _no_counters_error(cluster)
    rules = RuleResolver(cluster)
    rules_error = load_rules(rules, counters)
    rows = [row for node in counters for row in node_drops(node, counters[node], earlier.get(node), rules)]
    drops, size_checks = _split_size_checks(rows)
    return DropReport(
        taken_at,
        sorted(_with_earlier_rows(drops, before, left_out), key=hottest_first),
        size_checks=size_checks,
        reset=list(_reset_rows(before, counters)),
        nodes=len(nodes),
        failed=failed,
        seconds=taken_at - previous.taken_at if previous else None,
        rules_error=rules_error,
        node_counters={**earlier, **counters},
        commands=sorted(reading.command for reading in counters.values()),
        left_out=sorted(left_out),
        tried_at={**before.tried_at, **dict.fromkeys((*counters, *failed), taken_at)},
        faults=[
            *_device_faults(cluster, counters),
            *(fault for fault in before.faults if fault.object in left_out),
        ],
    )


def _reset_rows(before: DropReport, counters: Mapping[str, NodeCounters]) -> Iterator[RuleDrops]:
    """Yield the rows of a report that have lost the counter of an OpenFlow flow since then."""
    for row in before.rows:
        latest = counters.get(row.node)
        if latest is None or row.routine or row.flow.duration is None:
            continue
        seconds = latest.read_at - before.node_counters[row.node].read_at
        if any(
            old.key not in latest.flows or latest.flows[old.key].was_reset(old, seconds) for old in row.flows
        ):
            yield row


def add_reports(total: DropReport, latest: DropReport) -> DropReport:
    """Return the report for two consecutive periods. It keeps the new packets of flows that are gone."""
    if total.seconds is None or not latest.seconds:
        return latest
    seconds = total.seconds + latest.seconds
    new = Counter[Hashable]()
    for row in (*total.rows, *latest.rows):
        new[row.key] += row.new or 0
    last_rows = {row.key: row for row in (*total.rows, *latest.rows)}
    rows = (
        replace(row, new=new[key], per_second=new[key] / seconds, packets=max(row.packets, new[key]))
        for key, row in last_rows.items()
    )
    return replace(
        latest,
        rows=sorted(rows, key=hottest_first),
        seconds=seconds,
        reset=[*total.reset, *latest.reset],
    )


def _split_size_checks(rows: Sequence[RuleDrops]) -> tuple[list[RuleDrops], list[RuleDrops]]:
    return [row for row in rows if not row.is_size_check], [row for row in rows if row.is_size_check]


def _with_earlier_rows(
    rows: Iterable[RuleDrops], before: DropReport, left_out: Collection[str]
) -> list[RuleDrops]:
    """Return the rows, marked if they have ever grown, and the last rows of the nodes that were left out."""
    grown = {row.key for row in before.rows if row.has_grown}
    return [
        *(replace(row, has_grown=row.growing or row.key in grown) for row in rows),
        *(replace(row, new=None, per_second=None) for row in before.rows if row.node in left_out),
    ]


def _device_faults(cluster: Cluster, counters: Mapping[str, NodeCounters]) -> Iterator[Finding]:
    for node in sorted(counters):
        if device := counters[node].broken_device:
            yield finding_of(
                device_problem(NodeSubject.named(node), device, cluster.ovs(node).name), cluster.namespace
            )


def _next_nodes(nodes: Sequence[str], previous: DropReport, most: int) -> list[str]:
    """Return the nodes of one reading: up to half that may be dropping packets, then those that have waited longest."""
    # A node that was read for the first time has totals and no rate yet.
    unrated = (row for row in previous.rows if row.new is None and row.node not in previous.left_out)
    dropping = [row.node for row in (*(row for row in previous.rows if row.new), *unrated) if not row.routine]
    first = [node for node in dict.fromkeys(dropping) if node in nodes][: most // 2]
    waiting = sorted(nodes, key=lambda node: previous.tried_at.get(node, 0.0))
    return list(dict.fromkeys((*first, *waiting)))[:most]


def new_packets(flow: OpenFlow, previous: NodeCounters, seconds: float) -> int:
    """Return the packets of a flow since the reading ``seconds`` ago. A flow that was replaced counts from 0."""
    earlier = previous.flows.get(flow.key)
    if earlier is None:
        return flow.packets or 0
    if flow.match == kernel_counters.CONNTRACK_REFUSED and flow.was_reset(earlier, seconds):
        return 0  # the difference of two counters can fall
    return flow.packets_since(earlier, seconds)


def _read_nodes(
    cluster: Cluster, nodes: Sequence[str], earlier: Mapping[str, NodeCounters], cancel: Cancel | None
) -> tuple[dict[str, NodeCounters], dict[str, str]]:
    """Return the counters of each node that could be read, and the error of each whose command had its turn."""
    late = Cancel()  # gives up on nodes that are much slower than the others
    if cancel is not None:
        cancel.on_cancel(late.cancel)

    def read(node: str) -> NodeCounters:
        return read_node(cluster, node, earlier.get(node), late)

    counters = {}
    failed = {}
    for node, result in map_parallel(nodes, read, cancel=cancel, late=late, progress=NODES_READ):
        if isinstance(result, (NotStartedError, ExecCancelledError)):
            continue
        if isinstance(result, SnapshotError):
            raise result
        if isinstance(result, KoError):
            failed[node] = result.what
        else:
            counters[node] = result
    return counters, dict(sorted(failed.items()))


def _no_counters_error(cluster: Cluster) -> NotInSnapshotError:
    return NotInSnapshotError(
        tr("This snapshot has no OpenFlow flows, so no drop counters."),
        tr(
            "Save it again as a user who can run commands in the Open vSwitch pods: ko-tui snapshot save FILE"
        ),
        title=tr("No drop counters"),
    )


def load_rules(rules: RuleResolver, counters: Mapping[str, NodeCounters]) -> str:
    """Load the rules of all flows. Return why that failed, or "": the counters are useful without rules too."""
    try:
        rules.load(flow for reading in counters.values() for flow in reading.flows.values())
    except KoError as error:
        return error.what
    rules.read_release()  # only now, so that a database that fails is not queried again
    return ""


def node_drops(
    node: str, counters: NodeCounters, previous: NodeCounters | None, rules: RuleResolver
) -> Iterator[RuleDrops]:
    """Yield a row for each rule of a node, with its growth since the ``previous`` reading."""
    for group, flows in _group_by_rule(counters, rules).items():
        hottest = max(flows, key=lambda flow: flow.packets or 0)
        is_tunnel_port = counters.broken_device and hottest.match == kernel_counters.CLOSED_UDP_PORT
        rule = rules.rule_of(
            replace(hottest, match=kernel_counters.CLOSED_TUNNEL_PORT) if is_tunnel_port else hottest, node
        )
        new, per_second = _growth(flows, counters.read_at, counters.saved_before or previous)
        row = RuleDrops(
            node,
            rule.where,
            rule.stage,
            rule.text,
            rule.reason,
            rule.owner,
            packets=sum(flow.packets or 0 for flow in flows),
            bytes=sum(flow.bytes or 0 for flow in flows),
            seconds=max(flow.duration or 0.0 for flow in flows),
            idle=_idle_seconds(flows),
            new=new,
            per_second=per_second,
            flow=hottest,
            logical_match=rule.match,
            all_owners=rule.all_owners,
            group=group,
            flows=flows,
        )
        yield replace(row, has_grown=row.growing)


def _group_by_rule(counters: NodeCounters, rules: RuleResolver) -> dict[Hashable, list[OpenFlow]]:
    """Return the flows of each rule in each datapath: one logical flow may be many OpenFlow flows."""
    groups: dict[Hashable, list[OpenFlow]] = defaultdict(list)
    for flow in counters.flows.values():
        if rules.only_enforces(flow):
            continue
        rule = flow.match if flow.cookie == NO_COOKIE or rules.is_per_port(flow) else rules.origins(flow)
        # Port security uses several tables.
        table = None if flow.actions == PORT_SECURITY_ACTIONS else flow.table
        groups[rule, logical_keys(flow.match).get("metadata"), table].append(flow)
    return groups


def _growth(
    flows: Sequence[OpenFlow], read_at: float, previous: NodeCounters | None
) -> tuple[int | None, float | None]:
    """Return the new packets of these flows, and their rate per second."""
    if previous is None:
        return None, None
    seconds = read_at - previous.read_at
    new = sum(new_packets(flow, previous, seconds) for flow in flows)
    return new, new / seconds if seconds > 0 else None


def _idle_seconds(flows: Sequence[OpenFlow]) -> int | None:
    return min((flow.idle for flow in flows if flow.idle is not None), default=None)


def hottest_first(row: RuleDrops) -> tuple[float, bool, int, str]:
    return -(row.per_second or 0.0), row.routine, -row.packets, row.node
