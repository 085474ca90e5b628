"""``ofproto/trace`` (ovs-vswitchd(8)) of a traced packet on its source node, and on from there to where it goes.

The flow is made from the same packet as the logical trace. ofproto/trace stops at two places: at a tunnel, where it
is asked again on the other node with the tunnel's header; and where a group is chosen by a hash, where it is asked
again with the choice of the logical trace.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from msgspec.structs import replace

from ko_tui.backend.cluster.chassis import node_of_tunnel, tunnel_address
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.packet_findings import packet_finding
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.cluster.routes import in_netns, route_to
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.switch_ports import BRIDGE, SwitchPort, SwitchPorts, switch_ports
from ko_tui.backend.finding import Finding
from ko_tui.backend.flows.openflow import flows_by_cookie
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.model import TraceResult
from ko_tui.backend.trace.ofproto_comparison import (
    compare,
)
from ko_tui.backend.trace.ofproto_model import DatapathTrace, NodePass, TableLookup
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.datapath_actions import describe_datapath_actions
from ko_tui.ovn.explain.openflow_release import release_of_stages
from ko_tui.ovn.explain.openflow_tables import openflow_table
from ko_tui.ovn.output.daemon_errors import STUCK, gave_up
from ko_tui.ovn.output.ofproto_trace import OfBlock, OfTrace, OfVerdict, parse
from ko_tui.ovn.output.sent_packets import SentPacket, sent_packets
from ko_tui.ovn.output.trace_model import MISROUTED, UNBOUND, UNCONNECTED, Verdict
from ko_tui.ovn.packet import IP_PROTOCOLS, PORT_PROTOCOLS, Packet, is_address, split_port
from ko_tui.ovn.versions import DEFAULT, KNOWN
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
    cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None, seconds: int = SECONDS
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
    def __init__(self, cluster: Cluster, result: TraceResult, cancel: Cancel | None, seconds: int) -> None:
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
        self.trace.sender_fault = self._in_pod(ports.of(source))
        return self.trace

    def _in_pod(self, port: SwitchPort) -> Finding | None:
        """Return why the kernel of the sending pod does not send the packet: no route, or another MAC address."""
        plan = self.result.plan
        links = ("ip", "link", "show")
        if plan.source.kind != "pod" or not port.netns or plan.packet.protocol not in IP_PROTOCOLS:
            return None
        facts = {"end": plan.source.key, "target": plan.packet.ip_dst, "mac": plan.source.mac}
        with suppress(KoError):
            cni = self.cluster.cni(plan.source.node)
            found = self.cluster.run(cni, in_netns(port.netns, *links), timeout=15).stdout
            if found and plan.source.mac not in found:
                return packet_finding("pod_mac", Verdict.DROPPED, **facts)
            if not route_to(self.cluster, cni, plan.packet.ip_dst, netns=port.netns).hop:
                return packet_finding("pod_route", Verdict.DROPPED, **facts)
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
        packet: Packet | SentPacket,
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
            node_pass.actions += describe_datapath_actions(
                block.datapath_actions, self._tunnel_nodes(traced), names
            )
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

    def _chosen_packet(self, choosing: TableLookup) -> Packet | None:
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


def _outputs(steps: Sequence[TableLookup], ports: SwitchPorts) -> list[str]:
    """Return the labels of the br-int ports that lookups send to, each once, in order."""
    return [p.label if (p := ports.by_number.get(n)) is not None else f"{n}" for n in _output_numbers(steps)]


def _output_numbers(steps: Sequence[TableLookup]) -> Iterable[int]:
    return dict.fromkeys(
        int(action[7:])
        for step in steps
        if step.bridge == BRIDGE
        for action in step.rule.actions
        if action.startswith("output:") and action[7:].isdigit()
    )


def _port_names(
    steps: Sequence[TableLookup], number: int, block: OfBlock, ports: SwitchPorts
) -> dict[str, str]:
    """Return datapath port -> name, if the lookups of a pass name as many ports as the datapath uses."""
    names = _outputs([step for step in steps if step.block == number], ports)
    used = list(dict.fromkeys(s.port for s in sent_packets(block) if s.tunnel is None))
    return dict(zip(used, names, strict=True)) if len(used) == len(names) else {}


def _copies(traced: OfTrace) -> list[SentPacket]:
    """Return every copy of the packet that the switch sends."""
    return [copy for block in traced.blocks for copy in sent_packets(block)]


def read_steps(traced: OfTrace) -> list[TableLookup]:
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
            steps.append(TableLookup(rule, bridge, number, rule.depth, tracking=tracking))
            if any(action.startswith(("ct(", "ct_clear")) for action in rule.actions):
                tracking = frozenset()  # a switch forgets the state when it sends the packet to conntrack
            for line in rule.lines:
                entered = _BRIDGE.match(line)
                if entered is not None:
                    within.append((rule.depth, entered[1]))
    return steps


def name_steps(steps: Sequence[TableLookup], known: Mapping[str, tuple[str, str]], version: str) -> None:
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
