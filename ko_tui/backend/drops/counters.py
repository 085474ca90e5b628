"""Dropped packets of the whole cluster: the counters of the flows that drop, each with its rule and its object.

A flow's cookie is the beginning of the UUID of the southbound row that it was made from (ovn-architecture(7)): of a
logical flow, whose ``stage-hint`` names the ACL, route or load balancer, or of a port.
"""

from __future__ import annotations

import math
import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from msgspec import Struct, field

from ko_tui.backend.cluster.all_nodes import map_parallel, run_unless_late
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import OVS_LABELS
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.static_routes import why_route_unused
from ko_tui.backend.cluster.switch_ports import switch_ports
from ko_tui.backend.cluster.tool_errors import ToolFailedError, require_success
from ko_tui.backend.flows.logical import DatapathInfo, datapaths, flow_rows
from ko_tui.backend.flows.openflow import dump_flows
from ko_tui.backend.flows.owners import NorthboundRows
from ko_tui.backend.flows.services import services_by_address
from ko_tui.backend.guard.modes import STRICT
from ko_tui.backend.guard.tables import ALL_FLOWS, COMPLETE, DROP_ACTIONS, DROPPING, OWN_FLOWS
from ko_tui.backend.source import Cancel, ForbiddenError, NotInSnapshotError, ProgramStartError
from ko_tui.backend.views import Pod
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.northbound import find_owner
from ko_tui.ovn.explain.objects import ObjectNames, object_json, owner_label, port_object
from ko_tui.ovn.explain.reasons import reason_text
from ko_tui.ovn.explain.to_json import fields_of
from ko_tui.ovn.output.drop_reasons import reason_of
from ko_tui.ovn.output.dump_flows import OpenFlow, logical_keys, parse_line
from ko_tui.ovn.output.trace_model import Outcome, Stage, Verdict
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.util.clock import now, to_record
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

DUMP_SECONDS = 90
SMALL = 10_000  # flows; up to so many, reading all is cheaper than to select
WHOLE_SECONDS = 60.0  # after which all flows are read again
MOST_SELECTED = 60  # words: each starts an ovs-ofctl
NOT_FOUND = 127  # the exit status of a shell that lacks a program
_SELECTOR = regex(r"(table|reg0|ct_mark|cookie)=[0-9a-fx/-]+")
_MARK = regex(r",((?:reg0|ct_mark)=0x[0-9a-f]+/0x[0-9a-f]+),")
_TABLE = regex(r"^  tables? (\d+)(?:\.\.\.(\d+))?:( ditto)?$")
_FIGURES = regex(r"^    active=(\d+), lookup=(\d+), matched=(\d+)$")
_NO_PROGRAM = regex(r"\b(grep|sed|sort): (command )?not found")
_COVERAGE = regex(r"^(\w+) .* total: ([1-9]\d*)$")
# By the flows that drop. In the second a datapath in userspace counts each packet that ovn-controller or a collector
# gets, since Open vSwitch has no more to do with it (EAGAIN of process_upcall in ofproto-dpif-upcall.c).
_COUNTED_ELSEWHERE = frozenset({"drop_action_of_pipeline", "datapath_drop_userspace_action_error"})
_LOST = regex(r"^  lookups: .*\blost:(\d+)")
_PORT = regex(r"^  port \d+: (\S+)(?: \((\w+))?")
_DROPPED = regex(r"^    (RX|TX) .*\bdropped:([1-9]\d*)")
_IDLE = regex(r"\bidle_age=(\d+)")
_DROPS = regex(DROP_ACTIONS)
ROUTINE = frozenset({"loopback", "multicast", "broadcast", "neighbour", "nd_rs", "no_local_port"})
"""Reasons of drops that every network has: copies of a multicast packet that nothing is to receive."""
Key = tuple[int | None, int, str]  # of a flow on its node: table, priority, match


class Reading(Struct, frozen=True):
    """The dropping flows of a node that have counted packets; ``at`` in time.monotonic() seconds.

    ``selection``: words for ovs-ofctl that select all flows that can drop; all flows were read at ``whole_at``.
    ``sizes``: the flows in each table when all of it was read last; ``now``: at this reading.
    """

    at: float
    flows: Mapping[Key, OpenFlow]
    selection: frozenset[str] = frozenset()
    whole_at: float = 0.0
    sizes: Mapping[int, int] = field(default_factory=dict)
    now: Mapping[int, int] = field(default_factory=dict)
    command: str = ""


class RuleDrops(Struct, frozen=True):
    """Packets that one rule dropped on one node.

    ``where``: switch or router, and the stage or port. ``reason``: a key of the catalogue's outcomes. ``new`` packets
    came since the last look, ``per_second`` is their rate; both are None at the first. ``seconds``: the age of the
    counter; ``idle``: seconds since the last packet, None when unknown.
    """

    node: str
    where: str
    stage: str
    rule: str
    reason: str
    owner: ObjectRef | None
    packets: int
    bytes: int
    seconds: float
    idle: int | None
    new: int | None
    per_second: float | None
    flow: OpenFlow
    logical: str = ""  # the match of the logical flow

    @property
    def key(self) -> tuple[str, str, str, str]:
        """What identifies it from look to look."""
        return self.node, self.where, self.flow.cookie, self.flow.match if self.flow.cookie == OWN else ""

    @property
    def routine(self) -> bool:
        """Whether every network has such drops, so that they are no sign of a fault."""
        return self.reason in ROUTINE

    @property
    def object(self) -> str:
        """Return ``NetworkPolicy prod/np1``; "" when none is behind it."""
        return owner_label(self.owner)

    def to_json(self) -> dict[str, Any]:
        return {
            **fields_of(self, "node where stage reason rule"),
            "object": object_json(self.owner),
            "packets": self.packets,
            "bytes": self.bytes,
            "new_packets": self.new,
            "per_second": None if self.per_second is None else round(self.per_second, 2),
            "counted_seconds": round(self.seconds),
            "idle_seconds": self.idle,
            "routine": self.routine,
            "uuid": self.flow.cookie,
            "logical_match": self.logical,
            "openflow": {"table": self.flow.table, "priority": self.flow.priority, "match": self.flow.match},
        }


class DropReport(Struct):
    """One look at the drops of all nodes, the hottest first.

    ``taken_at`` is by ``clock.now``; ``seconds`` since the last look, None at the first. ``failed``: node -> why it
    was not read. ``unnamed``: why the rules are missing, when only the switches could be read.
    """

    taken_at: float
    rows: list[RuleDrops] = field(default_factory=list)
    nodes: int = 0
    failed: dict[str, str] = field(default_factory=dict)
    seconds: float | None = None
    unnamed: str = ""
    readings: dict[str, Reading] = field(default_factory=dict)
    commands: list[str] = field(default_factory=list)

    def to_json(self) -> dict[str, Any]:
        return {
            "taken_at": utc_time(to_record(self.taken_at)),
            "seconds": None if self.seconds is None else round(self.seconds, 1),
            "nodes": self.nodes,
            "not_read": self.failed,
            "without_rules": self.unnamed or None,
            "drops": [drop.to_json() for drop in self.rows],
        }


def read_drop_counters(
    cluster: Cluster,
    before: DropReport | None = None,
    *,
    only: Collection[str] = (),
    cancel: Cancel | None = None,
) -> DropReport:
    """Read the drop counters of every node, or ``only`` of some; with ``before``, the last look, also their growth.

    A node that cannot be read is listed in ``failed``. Raises NotInSnapshotError for a saved cluster without flows,
    and the
    errors of listing the pods.
    """
    nodes = sorted(only or {Pod(pod).node for pod in cluster.app_pods(*OVS_LABELS)} - {""})
    drops = DropReport(now(), nodes=len(nodes), readings=dict(before.readings) if before else {})
    if before is not None:
        drops.seconds = drops.taken_at - before.taken_at
    fresh: dict[str, Reading] = {}
    late = Cancel()  # of nodes that answer nothing while the others have answered
    if cancel is not None:
        cancel.on_cancel(late.cancel)
    read = lambda node: read_node(cluster, node, drops.readings.get(node), late)  # noqa: E731
    for node, answer in map_parallel(nodes, read, cancel=cancel, late=late):
        if isinstance(answer, KoError):
            drops.failed[node] = answer.what
        else:
            fresh[node] = answer
    if not fresh and not cluster.live:
        if cluster.is_past:
            raise NotInSnapshotError(
                tr("Only OVN's databases are recorded for an earlier time."),
                tr("Type :at to return to now."),
                title=tr("Not recorded"),
            )
        raise NotInSnapshotError(
            tr("This snapshot has no OpenFlow flows, so no drop counters."),
            tr(
                "Save it again with a user that may run commands in the Open vSwitch pods: ko-tui snapshot save"
            ),
            title=tr("No drop counters"),
        )
    drops.failed = dict(sorted(drops.failed.items()))
    drops.commands = sorted(reading.command for reading in fresh.values())
    names = Rules(cluster)
    try:
        names.learn(flow for reading in fresh.values() for flow in reading.flows.values())
    except KoError as error:
        drops.unnamed = error.what
    for node, reading in fresh.items():
        drops.rows += _drops_of(node, reading, drops.readings.get(node), names)
    drops.readings |= fresh
    drops.rows.sort(key=lambda drop: (-(drop.per_second or 0.0), drop.routine, -drop.packets, drop.node))
    return drops


def read_node(cluster: Cluster, node: str, before: Reading | None, late: Cancel) -> Reading:
    """Return the flows of a node that have dropped packets."""
    known: _Known = cluster.cache.get(KNOWN, _Known, max_age=math.inf).value
    if cluster.live and not known.no_filter and cluster.options.mode != STRICT:
        selection = _selection(before)
        try:
            argv = (*DROPPING, selection)
            run = run_unless_late(cluster, cluster.ovs(node), argv, timeout=DUMP_SECONDS, late=late)
            if run.exit_code != NOT_FOUND and _NO_PROGRAM.search(run.stderr) is None:
                return _filtered(run, selection, before)
        except (ForbiddenError, ProgramStartError):
            pass  # an admission policy of an older ko-tui, an image without a shell
        known.no_filter = True
    dump = dump_flows(cluster, node, named=False, cancel=late)
    return Reading(time.monotonic(), _by_key(filter(drops_packets, dump.flows)), command=dump.command)


def _selection(before: Reading | None) -> str:
    """Return which flows to read: on a large node those that can drop, and the tables that have changed since."""
    if (
        before is None
        or not before.selection
        or sum(before.now.values()) < SMALL
        or time.monotonic() - before.whole_at > WHOLE_SECONDS
    ):
        return ALL_FLOWS
    changed = {f"table={table}" for table, size in before.now.items() if size != before.sizes.get(table)}
    chosen = before.selection | changed
    return " ".join(sorted(chosen)) if len(chosen) <= MOST_SELECTED else ALL_FLOWS


def _filtered(run: CommandRun, selection: str, before: Reading | None) -> Reading:
    """Return a reading from the output of DROPPING. Raises ToolFailedError when it is not complete."""
    lines = run.stdout.splitlines()
    if not COMPLETE.issubset(lines):
        require_success(run)
        raise ToolFailedError(
            tr("ovs-ofctl in {pod} ended early: {why}", pod=run.pod, why=run.stderr.strip())
        )
    printed = map(parse_line, (line for line in lines if "actions=" in line))
    flows = _by_key(filter(drops_packets, printed))
    selected = frozenset(line for line in lines if _SELECTOR.fullmatch(line))
    selected = selected.union(map(_selector, flows.values()))
    at = time.monotonic()
    sizes = dict[int, int]()
    missed = dict[int, int]()
    for table, active, lookups, matched in parse_tables(run.stdout):
        sizes[table] = active
        if lookups > matched and table < LOG_TO_PHY:
            missed[table] = lookups - matched
    flows |= _by_key(
        OpenFlow("", OWN, table, NO_FLOW, "", "drop", packets=count) for table, count in missed.items()
    )
    flows |= _by_key(
        OpenFlow("", OWN, None, NO_FLOW, name, "drop", packets=n) for name, n in parse_counters(lines)
    )
    command = run.kubectl()
    if selection == ALL_FLOWS or before is None:
        return Reading(at, flows, selected, at, sizes, sizes, command)
    read = {int(each[6:]) for each in selection.split() if each.startswith("table=")}
    last_read = {table: sizes[table] if table in read else before.sizes.get(table, 0) for table in sizes}
    return Reading(at, flows, before.selection | selected, before.whole_at, last_read, sizes, command)


def _selector(flow: OpenFlow) -> str:
    """Return the word for ovs-ofctl that selects a flow and others like it: what OVN marks in packets, or the table."""
    if flow.cookie == OWN:
        return OWN_FLOWS
    mark = _MARK.search(f",{flow.match},")
    return mark[1] if mark else f"table={flow.table}"


def parse_tables(text: str) -> Iterator[tuple[int, int, int, int]]:
    """Yield each table of ``ovs-ofctl dump-tables``: number, flows, lookups, lookups that found a flow."""
    numbers: range = range(0)
    figures = (0, 0, 0)
    for line in text.splitlines():
        if (head := _TABLE.match(line)) is not None:
            numbers = range(int(head[1]), int(head[2] or head[1]) + 1)
            if head[3]:  # as the one before
                yield from ((number, *figures) for number in numbers)
        elif (counts := _FIGURES.match(line)) is not None:
            figures = (int(counts[1]), int(counts[2]), int(counts[3]))
            yield from ((number, *figures) for number in numbers)


def drops_packets(flow: OpenFlow) -> bool:
    """Return whether a flow has dropped packets, or has had a later table drop them.

    From MAC_BINDING on, tables are only looked up: a packet goes on behind a "drop" there, such as those that count how
    often a MAC binding is used. Table 254 is Open vSwitch's own.
    """
    looked_up = (flow.table or 0) >= MAC_BINDING and flow.actions != PORT_SECURITY
    return bool(flow.packets) and not looked_up and _DROPS.match(flow.actions) is not None


def _by_key(flows: Iterable[OpenFlow]) -> dict[Key, OpenFlow]:
    return {flow.key: flow for flow in flows}


def _drops_of(node: str, now: Reading, before: Reading | None, rules: Rules) -> Iterator[RuleDrops]:
    """Yield a drop for each rule: one logical flow may be many flows on a node."""
    together: dict[tuple[str, int | None, int | None], list[OpenFlow]] = {}
    for flow in now.flows.values():
        if not rules.carries_out(flow):
            key = flow.match if flow.cookie == OWN or rules.is_of_port(flow) else flow.cookie
            # Port security looks a packet up in one of several tables.
            table = None if flow.actions == PORT_SECURITY else flow.table
            together.setdefault((key, logical_keys(flow.match).get("metadata"), table), []).append(flow)
    for flows in together.values():
        new = None if before is None else sum(_grown(flow, before) for flow in flows)
        seconds = now.at - before.at if before is not None else 0.0
        hottest = max(flows, key=lambda flow: flow.packets or 0)
        rule = rules.of(hottest, node)
        ages = [int(found[1]) for flow in flows if (found := _IDLE.search(flow.raw))]
        yield RuleDrops(
            node,
            rule.where,
            rule.stage,
            rule.text,
            rule.reason,
            rule.owner,
            sum(flow.packets or 0 for flow in flows),
            sum(flow.bytes or 0 for flow in flows),
            max(flow.duration or 0.0 for flow in flows),
            min(ages, default=None),
            new,
            new / seconds if new is not None and seconds > 0 else None,
            hottest,
            rule.match,
        )


def _grown(flow: OpenFlow, before: Reading) -> int:
    """Return the packets since the last look. A flow that was replaced begins to count from 0."""
    last = before.flows.get(flow.key)
    now = flow.packets or 0
    counted = (last.packets or 0) if last is not None else 0
    return now - counted if now >= counted else now


def parse_counters(lines: Iterable[str]) -> Iterator[tuple[str, int]]:
    """Yield what the datapath and its ports have dropped: ``conntrack_full``, ``rx_dropped eth0``, each with its count.

    Reads ``coverage/show`` and ``dpctl/show -s`` of ovs-appctl. The bridges' own interfaces, often down, are left out.
    """
    port = ""
    in_kernel = False
    for line in lines:
        if (counter := _COVERAGE.match(line)) is not None:
            if counter[1] not in _COUNTED_ELSEWHERE:
                yield counter[1], int(counter[2])
        elif line.startswith(("netdev@", "system@")):
            in_kernel = line.startswith("system@")
        elif (lost := _LOST.match(line)) is not None and in_kernel and int(lost[1]):
            yield "upcalls_lost", int(lost[1])
        elif (named := _PORT.match(line)) is not None:
            port = "" if named[2] in ("tap", "internal") else named[1]
        elif port and (dropped := _DROPPED.match(line)) is not None:
            yield f"{dropped[1].lower()}_dropped {port}", int(dropped[2])


def failure_words(drops: DropReport) -> list[str]:
    """Return a sentence for each node that was not read, and for rules that are missing."""
    words: list[str] = [
        tr("{node} was not read: {why}", node=node, why=why) for node, why in drops.failed.items()
    ]
    if drops.unnamed:
        words.append(tr("Without rules and objects: {why}", why=drops.unnamed))
    return words


ROW_COLUMNS = ("_uuid", "external_ids", "match", "actions", "priority", "table_id", "pipeline")
PORT_COLUMNS = ("_uuid", "logical_port")
KNOWN = "rows of drops"
DENY_ALL = "@ovn.sg.kubeovn_deny_all"  # the port group of all pods with security groups
NO_FLOW = -1  # the priority that stands for a table without a matching flow
OWN = "0" * 8  # the cookie of flows that ovn-controller makes by itself
LOG_TO_PHY = 64  # the tables behind the logical pipelines begin here
MAC_BINDING = (
    66  # the tables that flows only look up begin here, in every release (OFTABLE_* of controller/lflow.h)
)
ADDRESS_MATCH = regex(r"\bip[46]\.dst == ([0-9a-fA-F.:]+)(?![0-9a-fA-F.:/])")
PORT_SECURITY = "load:0x1->NXM_NX_REG10[12]"  # the actions of a flow that refuses the addresses of a packet
CARRIED_OUT = regex(r"ls_(in|out)_(apply_port_sec|acl\w*_action)$")
"""Stages that drop by a verdict that an earlier flow has set: that flow is counted, since it has the rule. The flow for
every packet drops those without a verdict."""


class Rule(Struct, frozen=True):
    where: str
    stage: str
    reason: str
    text: str
    owner: ObjectRef | None = None
    match: str = ""


class _Known(Struct):
    """What has been asked for: the logical flow or the port behind a cookie."""

    flows: dict[str, Row] = field(default_factory=dict)
    ports: dict[str, str] = field(default_factory=dict)
    no_filter: bool = False  # the nodes' flows cannot be filtered in their pods


class Rules:
    """The rules behind flows. What the databases say of a cookie is asked once: a row with that UUID never changes."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._datapaths: dict[int, DatapathInfo] = {}
        self._owners: dict[str, ObjectRef | None] = {}
        known: _Known = cluster.cache.get(KNOWN, _Known, max_age=math.inf).value
        self._flows = known.flows
        self._ports = known.ports

    def learn(self, flows: Iterable[OpenFlow]) -> None:
        """Ask the databases for what is behind these flows. Raises ClusterError kinds."""
        cluster = self._cluster
        cookies = sorted({flow.cookie for flow in flows} - {OWN})
        new = [cookie for cookie in cookies if cookie not in self._flows and cookie not in self._ports]
        self._datapaths = {each.tunnel_key: each for each in datapaths(cluster).value}
        for row in flow_rows(cluster, new, ROW_COLUMNS):
            self._flows[str(row["_uuid"])[:8]] = row
        of_ports = [cookie for cookie in new if cookie not in self._flows]
        for row in flow_rows(cluster, of_ports, PORT_COLUMNS, "Port_Binding"):
            self._ports[str(row["_uuid"])[:8]] = str(row["logical_port"])
        northbound = NorthboundRows(cluster)
        self._owners |= {cookie: self._owner(cookie, northbound) for cookie in cookies}
        # A policy may be newer than the tables that were read last.
        if late := [cookie for cookie in new if self._hint(cookie) and not _is_known(self._owners[cookie])]:
            northbound = NorthboundRows(cluster, max_age=0.0)
            self._owners |= {cookie: self._owner(cookie, northbound) for cookie in late}

    def _hint(self, cookie: str) -> str:
        row = self._flows.get(cookie)
        return str((row["external_ids"] or {}).get("stage-hint", "")) if row else ""

    def _owner(self, cookie: str, northbound: NorthboundRows) -> ObjectRef | None:
        row = self._flows.get(cookie)
        hint = self._hint(cookie)
        if row is None or not hint:
            return None
        return find_owner(hint, northbound, str(row["match"]), int(row["priority"]))

    def has_logical_flow(self, flow: OpenFlow) -> bool:
        """Return whether a logical flow is behind the cookie; learn() has asked for it."""
        return flow.cookie in self._flows

    def carries_out(self, flow: OpenFlow) -> bool:
        """Return whether the flow only drops what an earlier one has decided to drop."""
        row = self._flows.get(flow.cookie)
        return row is not None and row["match"] != "1" and CARRIED_OUT.search(_stage(row)) is not None

    def is_of_port(self, flow: OpenFlow) -> bool:
        """Return whether the port in the match says more than the rule: the default drop of all security groups."""
        row = self._flows.get(flow.cookie)
        return row is not None and DENY_ALL in str(row["match"])

    def _port_owner(self, flow: OpenFlow, datapath: DatapathInfo | None) -> ObjectRef | None:
        """Return the pod whose port a flow is for."""
        keys = logical_keys(flow.match)
        port = keys.get("reg14", keys.get("reg15"))
        if port is None or datapath is None:
            return None
        where = (f"tunnel_key={port}", f"datapath={datapath.uuid}")
        rows = self._cluster.rows("sb", "Port_Binding", ("logical_port",), where=where, max_age=600).value
        return port_object(str(rows[0]["logical_port"])) if rows else None

    def _exact_owner(
        self, flow: OpenFlow, match: str, reason: str, datapath: DatapathInfo | None
    ) -> ObjectRef | None:
        """Return an object that says more than the northbound row's owner; None when there is none."""
        try:
            if reason == "no_backend":
                address = ADDRESS_MATCH.search(match)
                return services_by_address(self._cluster).get(address[1]) if address else None
            return self._port_owner(flow, datapath) if DENY_ALL in match else None
        except KoError:
            return None

    def _of_counter(self, node: str, name: str) -> Rule:
        """Return the cause of a counter outside of the flows; of a port's with the pod behind it."""
        reason, _, interface = name.partition(" ")
        text = section_text("outcomes", reason) or text_for("openflow.counter", name=reason)
        if not interface:
            return Rule("Open vSwitch", "", reason, text, ObjectRef("Node", node))
        port = ""
        with suppress(KoError):
            ports = switch_ports(self._cluster, node).ports
            port = next((port.lsp for port in ports if port.name == interface), "")
        return Rule(interface, "", reason, text, port_object(port) if port else ObjectRef("Node", node))

    def of(self, flow: OpenFlow, node: str) -> Rule:
        """Return the rule of a flow; of an unknown one, what its table is for."""
        if flow.table is None:
            return self._of_counter(node, flow.match)
        datapath = self._datapaths.get(logical_keys(flow.match).get("metadata", -1))
        row = self._flows.get(flow.cookie)
        if row is None:
            return self._of_table(flow, datapath, node)
        name = _stage(row)
        match = str(row["match"])
        stage = Stage(int(row["table_id"]), name, match=match, priority=int(row["priority"]))
        place = datapath.name if datapath else ""
        key = reason_of(name, match, str(row["actions"]))
        outcome = Outcome(Verdict.DROPPED, place, str(row["pipeline"]), reason=key, decided=stage)
        text = reason_text(outcome, (), ObjectNames())
        if key == "no_route":
            with suppress(KoError):  # the addresses are not known: any of them has a default route
                text = why_route_unused(self._cluster, place, "0.0.0.0") or text
        owner = self._exact_owner(flow, match, key, datapath) or self._owners.get(flow.cookie)
        if owner is None or (owner.owner or owner).kind in ("Subnet", "Vpc"):
            # Equal flows of several datapaths are one, with the hint of only one of them.
            owner = _of_datapath(datapath) or owner
        return Rule(f"{place} {name}".strip(), name, key, text, owner, match)

    def _of_table(self, flow: OpenFlow, datapath: DatapathInfo | None, node: str) -> Rule:
        """Return the rule of a flow that is made from a port, or by ovn-controller itself."""
        port = self._ports.get(flow.cookie, "")
        owner = port_object(port, [each.name for each in self._datapaths.values()]) if port else None
        place = " ".join(part for part in (datapath.name if datapath else "", port) if part)
        reason = _own_reason(flow)
        text = section_text("outcomes", reason) or reason
        return Rule(
            place or "br-int",
            tr("table {table}", table=flow.table),
            reason,
            text,
            owner or _of_datapath(datapath) or ObjectRef("Node", node),
        )


def _own_reason(flow: OpenFlow) -> str:
    """Return why a flow drops that ovn-controller makes without a logical flow. Table numbers differ by release."""
    if flow.priority == NO_FLOW:
        return "implicit"
    if flow.actions == PORT_SECURITY:
        return "port_security"
    keys = logical_keys(flow.match)
    if "reg14" in keys and keys["reg14"] == keys.get("reg15"):
        return "loopback"
    if not flow.match and flow.cookie == OWN:
        return (
            "unknown_port"
            if not flow.table
            else "no_interface"
            if flow.table >= LOG_TO_PHY
            else "no_local_port"
        )
    return "explicit"


def _stage(row: Row) -> str:
    return str((row["external_ids"] or {}).get("stage-name", ""))


def _is_known(owner: ObjectRef | None) -> bool:
    """Return whether the northbound row was found, and for an ACL what it belongs to."""
    return owner is not None and (owner.kind != "ACL" or owner.owner is not None)


def _of_datapath(datapath: DatapathInfo | None) -> ObjectRef | None:
    if datapath is None:
        return None
    return ObjectRef("Vpc" if datapath.kind == "router" else "Subnet", datapath.name)
