"""``ofproto/trace`` (ovs-vswitchd(8)) of a traced packet on its source node, and on from there to where it goes.

The flow is made from the same packet as the logical trace. ofproto/trace stops at two places: at a tunnel, where it
is asked again on the other node with the tunnel's header; and where a group is chosen by a hash, where it is asked
again with the choice of the logical trace.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Connection, check
from ko_tui.backend.cluster.port_bindings import (
    BRIDGE,
    SwitchPort,
    SwitchPorts,
    node_of_tunnel,
    port_bindings,
    switch_ports,
    tunnel_address,
)
from ko_tui.backend.cluster.routes import inside, route_to
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.diagnosis.endpoints import conclude
from ko_tui.backend.flows.openflow import flows_by_cookie
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.model import DatapathTrace, NodeDifference, NodePass, Step, TraceResult
from ko_tui.backend.trace.request import is_address
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.model import Diagnosis, ExplainedStage
from ko_tui.ovn.explain.openflow import describe_action, openflow_table, release_of_stages
from ko_tui.ovn.output.cluster_status import STUCK, gave_up
from ko_tui.ovn.output.dump_flows import parse_dump
from ko_tui.ovn.output.ofproto_trace import OfBlock, OfTrace, OfVerdict, Sent, parse, sent
from ko_tui.ovn.output.trace_model import MISROUTED, UNBOUND, UNCONNECTED, Verdict
from ko_tui.ovn.packet import IP_PROTOCOLS, PORT_PROTOCOLS, Packet, split_port
from ko_tui.ovn.versions import DEFAULT, KNOWN
from ko_tui.util.clock import now
from ko_tui.util.regex import regex

SECONDS = 30
CT_PASSES = 8  # passes through conntrack whose state is given
NEIGHBOUR_ATTEMPTS = 6  # how often the switch's own ARP is waited for,
NEIGHBOUR_SECONDS = 0.25  # and for how long
MAX_PASSES = 6  # a packet that goes back and forth between nodes is followed no longer
_BRIDGE = regex(r'^bridge\("(.*)"\)$')
_STATE = regex(r"\bct_state=([a-z|]+)")


class NoDatapathTrace(ClusterError):
    """The OpenFlow of a node cannot be traced."""

    title = N_("No OpenFlow trace")


class NoTraceInTime(NoDatapathTrace):
    """The ovs-vswitchd of a node does not respond."""


def trace_datapath(
    cluster: Connection, result: TraceResult, *, cancel: Cancel | None = None, seconds: int = SECONDS
) -> DatapathTrace:
    """Trace the same packet through the OpenFlow of the nodes, and compare it with the logical trace.

    ``seconds``: for which each node is waited for. Raises NoTraceInTime when the first does not respond,
    NoDatapathTrace on a saved cluster, ClusterError kinds.
    """
    if not cluster.live:
        raise NoDatapathTrace(
            tr("ofproto/trace needs a live cluster, and this is a snapshot."), tr("Open the live cluster.")
        )
    return _Tracer(cluster, result, cancel, seconds).run()


class _Tracer:
    def __init__(self, cluster: Connection, result: TraceResult, cancel: Cancel | None, seconds: int) -> None:
        self.cluster = cluster
        self.result = result
        self.cancel = cancel
        self.seconds = seconds
        self.trace = DatapathTrace([])
        self.traces: list[OfTrace] = []
        self.ct_passes = 0  # passes through conntrack so far

    def run(self) -> DatapathTrace:
        source = self.result.plan.source
        node = source.name if source.kind == "node" else source.node
        if not node:
            raise NoDatapathTrace(
                tr("{key} is not on any node.", key=source.key), tr("Trace from a running pod.")
            )
        ports = self._ports(node)
        self._pass(ports, ports.of(source), self.result.plan.packet)
        ways = {"tunnel": self._follow_tunnel, "chosen": self._follow_choice}
        while len(self.traces) < MAX_PASSES and (go_on := ways.get(self.trace.passes[-1].end)):
            if note := go_on():
                self.trace.notes.append(note)
                break
        self._name_steps()
        explained = self.result.explained
        reasons = {end.reason for end in explained.outcomes}
        to_node = MISROUTED in reasons
        verdict = Verdict.DELIVERED if to_node or explained.arrives else explained.verdict
        unbound = not reasons.isdisjoint((UNBOUND, UNCONNECTED))
        compare(self.trace, explained.stages, verdict, unbound=unbound)
        advice = tr("check the OpenFlow path (--ovs), ")  # that has been done now
        explained.next_steps = [step.replace(advice, "") for step in explained.next_steps]
        if (fault := self._in_pod(ports.of(source))) is not None:
            conclude(explained, fault)
            explained.next_steps = [fault.next_step()]
        return self.trace

    def _in_pod(self, port: SwitchPort) -> Diagnosis | None:
        """Return why the kernel of the sending pod does not send the packet: no route, or another MAC address."""
        plan = self.result.plan
        links = ("ip", "link", "show")
        if plan.source.kind != "pod" or not port.netns or plan.packet.protocol not in IP_PROTOCOLS:
            return None
        facts = {"end": plan.source.key, "target": plan.packet.ip_dst, "mac": plan.source.mac}
        with suppress(KoError):
            cni = self.cluster.cni(plan.source.node)
            found = self.cluster.run(cni, inside(port.netns, *links), timeout=15).stdout
            if found and plan.source.mac not in found:
                return Diagnosis("pod_mac", facts, Verdict.DROPPED)
            if not route_to(self.cluster, cni, plan.packet.ip_dst, netns=port.netns).hop:
                return Diagnosis("pod_route", facts, Verdict.DROPPED)
        return None

    # -- one pass -----------------------------------------------------------------------------------------------

    def _ports(self, node: str) -> SwitchPorts:
        ports = switch_ports(self.cluster, node, cancel=self.cancel)
        if ports.run not in self.trace.commands:
            self.trace.commands.append(ports.run)
        return ports

    def _pass(
        self,
        ports: SwitchPorts,
        port: SwitchPort,
        packet: Packet | Sent,
        why: str = "",
        states: tuple[str, ...] | None = None,
    ) -> NodePass:
        states = self._states() if states is None else states
        flow = packet.openflow(port.number)
        options = [word for state in states for word in ("--ct-next", state)]
        argv = ("ovs-appctl", f"--timeout={self.seconds}", "ofproto/trace", *options, BRIDGE, flow)
        traced, run = self._run(ports, argv)
        for _attempt in range(NEIGHBOUR_ATTEMPTS):
            if not traced.no_neighbour or (self.cancel or Cancel()).wait(NEIGHBOUR_SECONDS):
                break
            traced, run = self._run(ports, argv)  # the switch has sent an ARP request meanwhile
        self.trace.commands.append(run)
        node_pass = NodePass(ports.node, port.number, port.label, flow, run.stdout, why, read_steps(traced))
        node_pass.slow_path = traced.slow_path
        node_pass.no_neighbour = traced.no_neighbour
        node_pass.end = "delivered" if traced.verdict is OfVerdict.OUTPUT else str(traced.verdict)
        if traced.verdict is OfVerdict.UNFINISHED and "hash(" in traced.blocks[-1].datapath_actions:
            node_pass.end = "chosen"
        for number, block in enumerate(traced.blocks):
            names = _port_names(node_pass.steps, number, block, ports)
            node_pass.actions += describe_action(block.datapath_actions, self._tunnel_nodes(traced), names)
        node_pass.ends = self._end_words(node_pass, traced, ports)
        self.ct_passes += sum(1 for block in traced.blocks if "conntrack" in block.resumed_because)
        self.trace.passes.append(node_pass)
        self.traces.append(traced)
        return node_pass

    def _run(self, ports: SwitchPorts, argv: tuple[str, ...]) -> tuple[OfTrace, CommandRun]:
        run = self.cluster.run(
            self.cluster.ovs(ports.node), argv, timeout=self.seconds + 5, cancel=self.cancel
        )
        traced = parse(run.stdout)
        kind = NoDatapathTrace
        problem: str | None = None
        if run.exit_code != 0 and gave_up(run.stderr):
            silent = tr("ovs-vswitchd did not respond within {seconds} s: {stuck}.")
            kind = NoTraceInTime
            problem = tr(silent, seconds=self.seconds, stuck=STUCK)
        elif run.exit_code != 0:
            problem = " ".join((run.stderr or run.stdout).split())
        elif not any(block.rules for block in traced.blocks):
            problem = traced.problem or tr("no table was looked up")
        if problem is not None:
            raise kind(
                tr("ofproto/trace on node {node}: {problem}"),
                tr("Try it by hand: {run}"),
                node=ports.node,
                problem=problem,
                run=run.kubectl(),
            )
        return traced, run

    def _states(self) -> tuple[str, ...]:
        """Return the conntrack states of the passes to come.

        Behind the given ones ovn-trace takes established (ovn-trace(8), --ct), ofproto/trace would take new.
        """
        given = (*self.result.plan.packet.ct, *("est",) * CT_PASSES)[:CT_PASSES]
        left = given[self.ct_passes :] or given[-1:]
        return tuple(state if "trk" in state.split(",") else f"trk,{state}" for state in left)

    def _tunnel_nodes(self, traced: OfTrace) -> dict[str, str]:
        """Return address -> node of every tunnel that the packet takes; "" for an unknown node."""
        addresses = {sent.tunnel.dst for sent in _copies(traced) if sent.tunnel is not None}
        return {address: node_of_tunnel(self.cluster, address) for address in addresses}

    def _end_words(self, node_pass: NodePass, traced: OfTrace, ports: SwitchPorts) -> str:
        last = node_pass.steps[-1] if node_pass.steps else None
        if node_pass.end == "delivered":
            names = _outputs(node_pass.steps, ports)
            return tr("sent out of {names}", names=", ".join(names[:4])) if names else tr("sent out")
        if node_pass.end == "tunnel":
            to = [
                f"{a} ({n or tr('no node of this cluster')})" for a, n in self._tunnel_nodes(traced).items()
            ]
            return tr("sent through the tunnel to {to}", to=", ".join(to[:4]))
        if node_pass.end == "chosen":
            return tr("a hash chooses the bucket of a group")
        if node_pass.end == "controller":
            return tr("handed to ovn-controller")
        if node_pass.no_neighbour:
            return tr(
                "dropped: no MAC address is known for the tunnel's next hop {no_neighbour}",
                no_neighbour=node_pass.no_neighbour,
            )
        if node_pass.end == "dropped" and last is not None:
            return traced.problem or tr("dropped in table {table}", table=last.rule.table)
        return traced.problem or tr("it goes on in a pass that was not traced")

    # -- going on -------------------------------------------------------------------------------------------------

    def _follow_tunnel(self) -> str:
        """Go on at the other end of the tunnel; return why that is impossible."""
        copies = {copy.tunnel.dst: copy for copy in _copies(self.traces[-1]) if copy.tunnel is not None}
        if len(copies) != 1:
            return tr("It is sent to {count} nodes; their OpenFlow was not traced.", count=len(copies))
        ((address, copy),) = copies.items()
        assert copy.tunnel is not None
        source = copy.tunnel.src or tunnel_address(self.cluster, self.trace.passes[-1].node)
        node = node_of_tunnel(self.cluster, address)
        if not node:
            return tr(
                "The tunnel ends at {address}, which is not a chassis of this cluster.", address=address
            )
        try:
            ports = self._ports(node)
            arrives = ports.tunnel_from(source)
            if arrives is None:
                return tr(
                    "Node {node} has no tunnel port for packets from {source}.", node=node, source=source
                )
            copy = replace(copy, tunnel=replace(copy.tunnel, src=source))
            why = tr("It arrives through the tunnel from {source}.", source=source)
            self._pass(ports, arrives, copy, why)
        except ClusterError as error:
            self.trace.unread[node] = error
            return tr("Node {node} could not be queried: {problem}", node=node, problem=error.what)
        return ""

    def _follow_choice(self) -> str:
        """Go on with the backend that the logical trace chose; return why that is impossible."""
        last = self.trace.passes[-1]
        choosing = next((s for s in reversed(last.steps) if any("group:" in a for a in s.rule.actions)), None)
        after = self._chosen_packet(choosing) if choosing is not None else None
        if choosing is None or after is None or last.assumed or len(self.traces) > 1:
            return tr("The bucket of the group depends on a hash of real packets: not followed.")
        to = f"{after.ip_dst}:{after.dst_port}" if after.dst_port else after.ip_dst
        why = tr("The switch chooses by a hash; followed on with the logical trace's choice, {to}.", to=to)
        ports = self._ports(last.node)
        passed = self.ct_passes
        self.ct_passes = 0
        states = self._states()  # the pass in which the packet is rewritten for the choice is not made
        states = states[:passed] + states[passed + 1 :]
        node_pass = self._pass(ports, ports.by_number[last.in_port], after, why, states)
        node_pass.assumed = True
        # The lookups up to the one that made the choice came before.
        times = [step.rule.table for step in last.steps].count(choosing.rule.table)
        again = [at for at, step in enumerate(node_pass.steps, 1) if step.rule.table == choosing.rule.table]
        node_pass.steps = node_pass.steps[again[times - 1] if len(again) >= times else 0 :]
        self.ct_passes += 1
        return ""

    def _chosen_packet(self, choosing: Step) -> Packet | None:
        packet = self.result.plan.packet
        if packet.protocol not in IP_PROTOCOLS:
            return None
        if self.result.plan.lb_dst:
            to, port = split_port(self.result.plan.lb_dst)
            moved = int(port) if port.isdigit() and packet.dst_port else packet.dst_port
            return replace(packet, ip_dst=to, dst_port=moved) if is_address(to) else None
        for number, stage in enumerate(self.result.explained.stages):
            if stage.stage.uuid != choosing.uuid or "ct_lb" not in " ".join(stage.stage.actions):
                continue
            later = self.result.explained.stages[number : number + 2]
            seen = [s.packet.get(f"ip{packet.family}.dst", "") for s in later]
            moved_to = [address for address in seen if is_address(address) and address != packet.ip_dst]
            outcomes = self.result.explained.outcomes
            ends = (end.port for end in outcomes if end.verdict is Verdict.DELIVERED and end.port)
            binding = port_bindings(self.cluster).ports.get(next(ends, ""))
            if binding is not None:  # the port where the logical trace delivers
                own = (one.partition("/")[0] for one in binding.addresses)
                moved_to += [one for one in own if (":" in one) == (packet.family == 6)]
            to = next(iter(moved_to), "")
            port = later[-1].packet.get(f"{packet.protocol}.dst", "")
            if not to or to == packet.ip_src:  # a hairpin goes another way than a packet to oneself
                return None
            moved = int(port) if packet.protocol in PORT_PROTOCOLS and port.isdigit() else packet.dst_port
            return replace(packet, ip_dst=to, dst_port=moved)
        return None

    # -- names --------------------------------------------------------------------------------------------------

    def _name_steps(self) -> None:
        """Name every lookup's logical flow: from the logical trace, the others from the southbound database."""
        explained = self.result.explained
        known = {s.stage.uuid: (s.stage.name, s.stage.match) for s in explained.stages if s.stage.uuid}
        steps = [step for part in self.trace.passes for step in part.steps]
        unknown = {s.uuid for s in steps if s.bridge == BRIDGE and s.uuid and s.uuid not in known}
        if unknown:
            known |= flows_by_cookie(self.cluster, sorted(unknown))
        name_steps(steps, known, explained.version)
        for part in self.trace.passes:
            if part.end == "dropped" and part.steps and part.ends.startswith("dropped in table"):
                last = part.steps[-1]
                part.ends = tr("dropped in {stage}", stage=last.stage or part.ends[11:])


def delivered_to(node_pass: NodePass, ports: SwitchPorts) -> list[SwitchPort]:
    """Return the br-int ports to which a pass sent the packet, each once, in order."""
    return [port for n in _output_numbers(node_pass.steps) if (port := ports.by_number.get(n)) is not None]


def _outputs(steps: Sequence[Step], ports: SwitchPorts) -> list[str]:
    """Return the labels of the br-int ports that lookups send to, each once, in order."""
    return [p.label if (p := ports.by_number.get(n)) is not None else f"{n}" for n in _output_numbers(steps)]


def _output_numbers(steps: Sequence[Step]) -> Iterable[int]:
    return dict.fromkeys(
        int(action[7:])
        for step in steps
        if step.bridge == BRIDGE
        for action in step.rule.actions
        if action.startswith("output:") and action[7:].isdigit()
    )


def _port_names(steps: Sequence[Step], number: int, block: OfBlock, ports: SwitchPorts) -> dict[str, str]:
    """Return datapath port -> name, if the lookups of a pass name as many ports as the datapath uses."""
    names = _outputs([step for step in steps if step.block == number], ports)
    used = list(dict.fromkeys(s.port for s in sent(block) if s.tunnel is None))
    return dict(zip(used, names, strict=True)) if len(used) == len(names) else {}


def _copies(traced: OfTrace) -> list[Sent]:
    """Return every copy of the packet that the switch sends."""
    return [copy for block in traced.blocks for copy in sent(block)]


def read_steps(traced: OfTrace) -> list[Step]:
    """Return every lookup in printed order. Deeper ones after an output are another bridge's."""
    steps = []
    for number, block in enumerate(traced.blocks):
        state = _STATE.search(block.flow)
        tracking = frozenset(state[1].split("|")) if state is not None else frozenset()
        within: list[tuple[int, str]] = []  # bridges entered, with the depth of the lookup that led there
        for rule in block.rules:
            while within and rule.depth <= within[-1][0]:
                within.pop()
            bridge = within[-1][1] if within else block.bridge or BRIDGE
            steps.append(Step(rule, bridge, number, rule.depth, tracking=tracking))
            if any(action.startswith(("ct(", "ct_clear")) for action in rule.actions):
                tracking = frozenset()  # a switch forgets the state when it sends the packet to conntrack
            for line in rule.lines:
                entered = _BRIDGE.match(line)
                if entered is not None:
                    within.append((rule.depth, entered[1]))
    return steps


def name_steps(steps: Sequence[Step], known: Mapping[str, tuple[str, str]], version: str) -> None:
    """Set stage, title and match of each step; ``known`` is cookie -> (stage, logical match)."""
    logical = (step for step in steps if step.bridge == BRIDGE and step.uuid in known)
    default = version if version in KNOWN else DEFAULT
    release = release_of_stages(((step.rule.table, known[step.uuid][0]) for step in logical), default)
    for step in steps:
        if step.bridge != BRIDGE:
            continue
        row = known.get(step.uuid) if step.uuid else None
        if row is not None:
            step.stage, step.match = row
            step.logical = True
            text = meaning_of("stages", step.stage)
            step.title = text.title if text else ""
            continue
        table = openflow_table(step.rule.table, release)
        step.stage = table.key or " / ".join(table.stages)
        step.title = table.title


# -- Compared with the logical trace, stage by stage --
#
# Both come from the same rows: an OpenFlow cookie is the beginning of a Logical_Flow's UUID. Some differences are no
# fault: ovn-trace keeps the conntrack state after a commit, the switch does not.

_STATES = frozenset({"trk", "new", "est", "rel", "rpl", "inv"})
_DIFFERS = tr("The node's OpenFlow differs from the SB database")
_STALE = tr(
    "Check in Status whether ovn-controller is connected and up to date there, and read its "
    "log. The exact flows: kubectl ko ofctl {node} dump-flows br-int table={table}"
)


def compare(
    trace: DatapathTrace, stages: Sequence[ExplainedStage], verdict: Verdict, *, unbound: bool = False
) -> None:
    """Set ``fit`` of every step, and ``compared``, ``findings``, ``agrees`` and ``summary`` of the trace.

    ``unbound``: the packet is for a port that no node hosts, so the nodes have no flows for its last stages.
    """
    # A lookup is in a logical table, whatever flow it found there.
    lookups = [
        (part, step)
        for part in trace.passes
        for step in part.steps
        if step.logical or step.stage[:3] in ("ls_", "lr_")
    ]
    # The copies of a flooded packet come in any order.
    flood = next((n for n, s in enumerate(stages, 1) if "_MC_" in " ".join(s.stage.actions)), len(stages))
    copies = (n for n, s in enumerate(stages) if s.block is not None and s.block.kind == "multicast")
    trace.stages = len(stages)
    tables = {s.stage.uuid: s.stage.table for s in stages if s.stage.uuid}
    # The OpenFlow table of logical table 0, for ``in`` and ``out``, by the rows that both traces have.
    first = {
        _direction(step.stage): step.rule.table - tables[step.uuid]
        for _, step in lookups
        if step.uuid in tables
    }
    walk = _Walk(trace, stages[: min(flood, next(copies, flood))], first)
    for part, step in lookups:
        if not walk.take(part, step):
            break
    trace.compared = walk.at
    walk.judge(verdict, flooded=len(walk.stages) < len(stages), unbound=unbound)


class _Walk:
    """Goes along the lookups of the nodes and the stages of the logical trace; ``at`` is the next of these."""

    def __init__(
        self, trace: DatapathTrace, stages: Sequence[ExplainedStage], first: Mapping[str, int]
    ) -> None:
        self.trace = trace
        self.stages = stages
        self.at = 0
        self._first = first
        self._parted = self._beyond = self._lost = False
        self._assumed: NodePass | None = None
        self._choice: object = None  # the pipeline pass in which the logical trace's choice is followed
        self._excused: object = None  # the pipeline pass in which flows may differ since conntrack did

    def take(self, part: NodePass, step: Step) -> bool:
        """Compare one lookup; False when there is nothing more to compare."""
        # A flow that only goes on to the next table is not printed by ovn-trace.
        quiet = step.rule.actions == [f"resubmit(,{step.rule.table + 1})"]
        if self.at >= len(self.stages):
            self._beyond = not quiet
            return quiet
        expected = self.stages[self.at]
        own = expected.stage
        here = step.logical and step.stage == expected.stage.name
        if part.assumed and self._assumed is not part:
            self._assumed = part
            self._choice = _pipeline_pass(expected)
            self._excused = self._choice
        if (step.logical and step.uuid == own.uuid) or (step.rule.no_match and own.no_match):
            step.fit = "same"
        elif here:
            self._other_flow(part, step, expected)
        elif quiet:
            step.fit = "quiet"
            return True
        elif step.logical and any("group:" in action for action in step.rule.actions):
            step.fit = "follows"
            step.why = tr("The logical trace was given this choice.")
            return True
        elif step.logical and self._is_before(step, expected):
            self._other_flow(part, step, expected, printed=False)
            return True
        else:
            self._part(part, step, expected)
            return False
        step.at = self.at
        self.at += 1
        return True

    def _is_before(self, step: Step, expected: ExplainedStage) -> bool:
        """Return whether the lookup is in a stage before the expected one, which ovn-trace passed without printing."""
        first = self._first.get(_direction(step.stage))
        same = step.stage[:6] == expected.stage.name[:6]
        return same and first is not None and step.rule.table < first + expected.stage.table

    def _differ(self, what: str, node: str, table: int) -> None:
        at = min(self.at, len(self.stages) - 1)
        self.trace.findings.append(NodeDifference(_DIFFERS, what, tr(_STALE, node=node, table=table), at))

    def _other_flow(
        self, part: NodePass, step: Step, expected: ExplainedStage, *, printed: bool = True
    ) -> None:
        block = _pipeline_pass(expected)
        logical = expected.stage
        state = self.stages[self.at - 1].packet.get("ct_state", "") if self.at else ""
        tracked = step.tracking != frozenset(state.replace(",", "|").split("|")) & _STATES
        if tracked or self._excused == block:
            step.fit = "follows" if self._excused == block else "other-flow"
            self._excused = block
            step.why = tr("It follows from the conntrack state before.")
            if tracked:
                step.why = tr(
                    "The conntrack state differs: the switch forgets it with a commit, ovn-trace keeps it."
                )
            elif block == self._choice:
                step.why = tr("The switch's choice of a backend was not followed, but the logical trace's.")
            return
        step.fit = "other-flow"
        takes = tr("one that only goes on")
        if printed:
            flow = {"uuid": logical.uuid, "match": logical.match, "priority": logical.priority}
            takes = tr("{uuid} ({match}, priority {priority})", **flow)
        step.why = tr("The logical trace takes the flow {takes}.", takes=takes)
        what = tr(
            "In {stage} node {node} takes the flow {uuid} ({match}, priority {priority}), the "
            "logical trace {takes}.",
            stage=step.stage,
            node=part.node,
            uuid=step.uuid or tr("of no row"),
            match=step.rule.match,
            priority=step.rule.priority,
            takes=takes,
        )
        self._differ(what, part.node, step.rule.table)

    def _part(self, part: NodePass, step: Step, expected: ExplainedStage) -> None:
        self._parted = True
        if step.logical and _pipeline_pass(expected) == self._choice:
            self._lost = True  # the switch takes another way here than a packet to the backend itself
            return
        step.fit = "parts"
        step.at = self.at
        where = step.stage or tr("table {table}", table=step.rule.table)
        if step.rule.no_match:
            here = tr("finds no flow in {where}", where=where)
        elif step.logical:
            here = tr("is in {where} (flow {uuid})", where=where, uuid=step.uuid)
        else:
            match = step.rule.match or tr("any packet")
            flow = tr("{match}, priority {priority}", match=match, priority=step.rule.priority)
            gone: str = tr("that OVN did not make")
            if step.uuid:
                gone = tr("whose row {uuid} is not in the southbound database", uuid=step.uuid)
            here = tr("takes a flow of {where} {gone} ({flow})", where=where, gone=gone, flow=flow)
        step.why = tr("The logical trace is in {name} here.", name=expected.stage.name)
        what = tr(
            "Paths diverge after {matched} stages: node {node} {here} where the logical trace is in "
            "{name} of {datapath} (flow {uuid}).",
            matched=self.at,
            node=part.node,
            here=here,
            name=expected.stage.name,
            datapath=expected.datapath,
            uuid=expected.stage.uuid or tr("none"),
        )
        self._differ(what, part.node, step.rule.table)

    def judge(self, verdict: Verdict, *, flooded: bool, unbound: bool) -> None:
        """Compare how both traces end, and sum up."""
        trace = self.trace
        last = self.trace.passes[-1]
        left = self.stages[self.at :]
        what = ""
        drops = last.end == "dropped"
        sends = last.end == "delivered"
        if self._parted:
            pass
        elif self._beyond and not flooded:
            what = tr("the logical trace ends, node {node} goes on", node=last.node)
        elif last.no_neighbour:  # of a userspace switch
            silent = tr(
                "Node {node} has no MAC address for the tunnel's next hop {no_neighbour}: its ARP "
                "requests are unanswered.",
                node=last.node,
                no_neighbour=last.no_neighbour,
            )
            step = tr(
                "Check the other node and the network between the nodes. On the node: ovs-appctl "
                "tnl/neigh/show, and ping the address."
            )
            at = min(self.at, len(self.stages) - 1)
            trace.findings.append(
                NodeDifference(tr("The tunnel's next hop does not respond"), silent, step, at)
            )
        elif unbound and drops:
            pass
        elif (
            left
            and (drops or sends)
            and last.steps
            and (rule := last.steps[-1].rule).table == 0
            and rule.match
        ):
            # Behind table 0 the flows of OVN begin: none of them ends there.
            flow = {"match": rule.match, "actions": ",".join(rule.actions)}
            what = tr(
                "node {node} has a flow that OVN did not make: {match} actions={actions}",
                node=last.node,
                **flow,
            )
        elif left and (drops or sends):
            how = tr("drops it") if drops else tr("sends it out")
            there = left[0]
            on = tr(
                "the logical trace goes on in {name} of {datapath}",
                name=there.stage.name,
                datapath=there.datapath,
            )
            what = tr("node {node} {how}, {on}", node=last.node, how=how, on=on)
        elif not left and drops and verdict in (Verdict.DELIVERED, Verdict.REPLIED):
            what = tr(
                "the logical trace delivers it, node {node} drops it: {ends}", node=last.node, ends=last.ends
            )
        elif not left and sends and verdict is Verdict.DROPPED:
            what = tr(
                "the logical trace drops it, node {node} sends it out: {ends}", node=last.node, ends=last.ends
            )
        if what:
            what = tr("After {matched} stages {problem}.", matched=self.at, problem=what)
            self._differ(what, last.node, last.steps[-1].rule.table if last.steps else 0)
        if self._lost:
            trace.notes.append(tr("Behind the choice of a backend the switch's way could not be followed."))
        trace.agrees = not trace.findings if trace.compared else None
        trace.summary = self._summary(last, flooded=flooded)

    def _summary(self, last: NodePass, *, flooded: bool) -> str:
        trace = self.trace
        nodes = list(dict.fromkeys(part.node for part in self.trace.passes))
        if trace.findings:
            first = trace.findings[0]
            return tr("{heading}: {problem}", heading=first.title, problem=first.what)
        if not trace.compared:
            return tr("No stages could be compared.")
        summary = tr(
            "OpenFlow of {who} agrees: {compared} of {stages} stages met",
            who=tr("nodes {nodes}", nodes=join(" and ", nodes))
            if nodes[1:]
            else tr("node {node}", node=nodes[0]),
            compared=trace.compared,
            stages=trace.stages,
        )
        if flooded:
            summary = tr("{summary}, up to where it is flooded", summary=summary)
            trace.notes.append(tr("It is flooded: the copies come in any order and are not compared."))
        if self.at < len(self.stages):
            why = {
                "controller": tr("then ovn-controller answers"),
                "tunnel": tr("then it is in the tunnel"),
                "chosen": tr("then a bucket of a group is chosen"),
            }.get(last.end, tr("the rest could not be followed"))
            summary = tr("{summary}, {why}", summary=summary, why=why)
        return tr("{summary}.", summary=summary)


def _direction(stage: str) -> str:
    return stage[3:].partition("_")[0]  # ls_in_acl -> in


def _pipeline_pass(stage: ExplainedStage) -> object:
    """Return a value that identifies one pass through a pipeline of a datapath."""
    return stage.datapath, stage.pipeline, id(stage.block)


# -- How many packets the flows on a traced packet's way have counted, on the nodes where it goes --
#
# A flow is found in a node's dump as ofproto/trace named it: by table, priority and match. If it was replaced since,
# the flows with the same cookie are counted instead.

DUMP_SECONDS = 90
MOST_RATES = 8


class Count(Struct, frozen=True):
    """Packets of one lookup's flow; ``grown`` by how many since the last look, None at the first.

    ``rates``: packets a second between the last looks, MOST_RATES at most.
    """

    packets: int
    grown: int | None = None
    rates: tuple[float, ...] = ()


class LiveCounts(Struct):
    """``stages``: stage of the logical trace -> count; ``steps``: (pass, lookup) -> count. ``taken_at`` is
    by ``clock.now``."""

    taken_at: float
    stages: dict[int, Count] = field(default_factory=dict)
    steps: dict[tuple[int, int], Count] = field(default_factory=dict)
    nodes: tuple[str, ...] = ()
    runs: tuple[CommandRun, ...] = ()
    seconds: float | None = None  # since the last look

    @property
    def grown(self) -> bool:
        """Whether any packet was counted since the last look."""
        return any(count.grown for count in self.steps.values())


def live_counts(
    cluster: Connection,
    trace: DatapathTrace,
    before: LiveCounts | None = None,
    *,
    cancel: Cancel | None = None,
) -> LiveCounts:
    """Return the packet counts of every flow of a trace; ``before`` is the last look at the same trace.

    Raises ClusterError kinds.
    """
    nodes = tuple(dict.fromkeys(part.node for part in trace.passes))
    runs = []
    for node in nodes:
        argv = ("ovs-ofctl", "--timeout=60", "--no-names", "dump-flows", "br-int")
        runs.append(check(cluster.run(cluster.ovs(node), argv, timeout=DUMP_SECONDS, cancel=cancel)))
    counts = LiveCounts(now(), nodes=nodes, runs=tuple(runs))
    if before is not None:
        counts.seconds = counts.taken_at - before.taken_at
    for node, run in zip(nodes, runs, strict=True):
        flows = tuple(parse_dump(run.stdout))
        by_match = {(flow.table, flow.priority, _plain(flow.match)): flow.packets or 0 for flow in flows}
        by_cookie: Counter[tuple[int | None, str]] = Counter()
        for flow in flows:
            by_cookie[flow.table, flow.cookie] += flow.packets or 0
        for number, part in enumerate(trace.passes):
            for at, step in enumerate(part.steps if part.node == node else ()):
                rule = step.rule
                if step.bridge != "br-int" or rule.no_match or rule.priority is None:
                    continue
                packets = by_match.get((rule.table, rule.priority, _plain(rule.match)))
                if packets is None and step.uuid:
                    packets = by_cookie.get((rule.table, rule.cookie))
                if packets is None:
                    continue
                last = before.steps.get((number, at)) if before is not None else None
                counts.steps[number, at] = _count(packets, last, counts.seconds)
                if step.at >= 0:
                    counts.stages[step.at] = counts.steps[number, at]
    return counts


def _count(packets: int, last: Count | None, seconds: float | None) -> Count:
    if last is None:
        return Count(packets)
    grown = max(0, packets - last.packets)  # a flow that was replaced begins to count from 0
    return Count(packets, grown, (*last.rates, grown / (seconds or 1.0))[-MOST_RATES:])


def _plain(match: str) -> str:
    return match.strip(" ,")
