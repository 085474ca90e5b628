"""Trace a packet through the OpenFlow of the nodes with ``ofproto/trace`` (ovs-vswitchd(8)).

It starts on the source's node, with the same packet as the logical trace. ofproto/trace stops at a tunnel, and is then
run on the other node with the tunnel's header. It also stops where a hash chooses the bucket of a group, and is then
run again with the choice of the logical trace.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.facts.chassis import node_of_tunnel, tunnel_address
from ko_tui.backend.model.facts.northd import ovn_version
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.switch_ports import BRIDGE, SwitchPort, SwitchPorts, switch_ports
from ko_tui.backend.model.flows.openflow import flows_by_cookie
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.bindings import nodes_passed
from ko_tui.backend.paths.diagnosis.doubts import EqualPriority
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.ofproto_choice import hash_of_next_hop, packet_to_backend
from ko_tui.backend.paths.trace.ofproto_comparison import compare_with_logical
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, NodePass, TableLookup
from ko_tui.backend.paths.trace.ofproto_passes import (
    describe_actions,
    describe_culprit,
    describe_drop,
    describe_end,
    end_of,
    name_lookups,
    output_ports,
    read_lookups,
    tunnelled_copies,
)
from ko_tui.errors import ClusterError
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.output.daemon_errors import STUCK, tool_timed_out
from ko_tui.ovn.output.ofproto_trace import OfTrace, parse
from ko_tui.ovn.output.sent_packets import SentPacket, sent_packets
from ko_tui.ovn.ovs_flow import connection_fields
from ko_tui.ovn.packet import Packet, with_port
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.ovn.versions import nearest
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now

SECONDS = 30
NEIGHBOUR_ATTEMPTS = 6  # to repeat a trace while a userspace switch resolves the tunnel's next hop
NEIGHBOUR_SECONDS = 0.25  # between them
_CT_STATES = 8  # conntrack lookups for which a state is given
_MAX_PASSES = 6  # ends the trace of a packet that loops between nodes


class NoDatapathTrace(ClusterError):
    """The OpenFlow of a node cannot be traced."""

    title = N_("No OpenFlow trace")


def trace_datapath(
    cluster: Cluster,
    result: Leg,
    *,
    cancel: Cancel | None = None,
    seconds: int = SECONDS,
    retries: int = NEIGHBOUR_ATTEMPTS,
) -> DatapathTrace:
    """Trace the packet of a logical trace through the nodes' OpenFlow, and compare both traces.

    ``seconds`` is the timeout for each node. Raises ClusterError.
    """
    source = result.plan.source
    node = source.name if source.kind == "node" else source.node
    if not node:
        raise NoDatapathTrace(
            tr("{key} is not on any node.", key=source.key), tr("Trace from a running pod.")
        )
    tracer = _Tracer(cluster, result, cancel, seconds, retries)
    ports = tracer.ports_of(node)
    source_port = ports.of(source)
    trace = tracer.run(ports, source_port)
    trace = replace(trace, passes=_with_names(cluster, trace.passes, result.flows))
    if result.has_migrating_end and trace.passes[-1].end != "delivered":
        note = tr("A VM is migrating: its port is on two nodes, and only one of them has to pass the packet.")
        return replace(trace, summary=tr("Not compared with the logical trace."), notes=[note, *trace.notes])
    if may_take_equal_flow(result, trace):
        return replace(
            trace, summary=tr("Not compared: the nodes may take another of the flows with equal priority.")
        )
    return _compare(trace, result)


def may_take_equal_flow(result: Leg, trace: DatapathTrace) -> bool:
    """Return whether flows of equal priority can explain another end than that of the logical trace."""
    return result.traced.has_undefined_path and not describe_culprit(trace.passes[-1].lookups)


class _Tracer:
    """Runs ofproto/trace pass by pass."""

    def __init__(
        self, cluster: Cluster, result: Leg, cancel: Cancel | None, seconds: int, retries: int
    ) -> None:
        self._cluster = cluster
        self._result = result
        self._cancel = cancel
        self._seconds = seconds
        self._retries = retries
        self._passes: list[NodePass] = []
        self._commands: list[CommandRun] = []
        self._tunnelled: dict[str, SentPacket] = {}  # by the last pass
        self._ct_lookups = 0  # in all passes so far

    def run(self, ports: SwitchPorts, source_port: SwitchPort) -> DatapathTrace:
        """Return all passes from the source's port on, neither named nor compared."""
        self._passes.append(self._trace(ports, source_port, self._result.plan.packet))
        obstacle = ""
        while (
            not obstacle and len(self._passes) < _MAX_PASSES and self._passes[-1].end in ("tunnel", "chosen")
        ):
            obstacle = self._follow_tunnel() if self._passes[-1].end == "tunnel" else self._follow_choice()
        obstacle = obstacle or self._follow_physical_network()
        notes = [obstacle] if obstacle else []
        return DatapathTrace(self._passes, notes=notes, commands=self._commands, ended_at=now())

    def ports_of(self, node: str) -> SwitchPorts:
        """Return the ports of a node's br-int, and record the command that listed them."""
        ports = switch_ports(self._cluster, node, cancel=self._cancel)
        if ports.run not in self._commands:
            self._commands.append(ports.run)
        return ports

    def _follow_tunnel(self) -> str:
        """Add the pass at the other end of the tunnel. Return why that is impossible, or ""."""
        if len(self._tunnelled) != 1:
            return tr(
                "It is sent to {count} nodes; their OpenFlow was not traced.", count=len(self._tunnelled)
            )
        [(address, copy)] = self._tunnelled.items()
        assert copy.tunnel is not None
        source = copy.tunnel.src or tunnel_address(self._cluster, self._passes[-1].node)
        node = node_of_tunnel(self._cluster, address)
        if not node:
            return tr(
                "The tunnel ends at {address}, which is not a chassis of this cluster.", address=address
            )
        try:
            ports = self.ports_of(node)
            port = ports.tunnel_from(source)
            if port is None:
                return tr(
                    "Node {node} has no tunnel port for packets from {source}.", node=node, source=source
                )
            packet = replace(copy, tunnel=replace(copy.tunnel, src=source))
            node_pass = self._trace(ports, port, packet)
        except ClusterError as error:
            return tr("Node {node} could not be queried: {problem}", node=node, problem=error.what)
        self._passes.append(
            replace(node_pass, continuation=tr("It arrives through the tunnel from {source}.", source=source))
        )
        return ""

    def _follow_physical_network(self) -> str:
        """Add the pass on the receiver's node, if an underlay subnet leads there. Return why that fails, or ""."""
        last = self._passes[-1]
        trace = self._result.traced
        bindings = known_bindings(self._result.model)
        receivers = trace.outputs or [trace.egress_port]
        localnet = bindings.ports.get(bindings.localnet_of(receivers[0])) if len(receivers) == 1 else None
        node = next(reversed(nodes_passed(trace, self._result.model)), last.node)
        is_sent_out = last.end == "delivered" and any(port.kind == "patch" for port in last.outputs)
        if not is_sent_out or localnet is None or last.sent is None or node == last.node:
            return ""
        vlan = {"dl_vlan": str(localnet.tag)} if localnet.tag else {}
        packet = replace(last.sent, fields={**last.sent.fields, **vlan})
        try:
            ports = self.ports_of(node)
            patch = ports.of(Endpoint("address", localnet.name, lsp=localnet.name))
            node_pass = self._trace(ports, patch, packet)
        except ClusterError as error:
            return tr("Node {node} could not be queried: {problem}", node=node, problem=error.what)
        self._passes.append(replace(node_pass, continuation=tr("It arrives from the physical network.")))
        return ""

    def _follow_choice(self) -> str:
        """Add a pass with the backend that the logical trace chose. Return why that is impossible, or ""."""
        first = self._passes[0]
        choosing = next((lookup for lookup in reversed(first.lookups) if lookup.uses_group), None)
        packet = None
        if choosing is not None and len(self._passes) == 1:
            packet = packet_to_backend(self._result, choosing.uuid)
        if choosing is None or packet is None:
            return tr("The bucket of the group depends on a hash of real packets: not followed.")
        # The pass starts again at the source's port, and lacks the conntrack lookup that does the DNAT.
        states = self._ct_states(0)
        del states[self._ct_lookups : self._ct_lookups + 1]
        self._ct_lookups = 1
        ports = self.ports_of(first.node)
        node_pass = self._trace(ports, ports.by_number[first.in_port], packet, states)
        backend = with_port(packet.ip_dst, packet.dst_port or None)
        why = tr("The switch chooses by hash; continuing with the logical trace's choice, {to}.", to=backend)
        lookups = _after_choice(node_pass.lookups, first.lookups, choosing.rule.table)
        self._passes.append(replace(node_pass, continuation=why, assumed=True, lookups=lookups))
        return ""

    def _vlan_field(self, port: SwitchPort) -> str:
        """Return the VLAN of a packet that starts on the physical network, as a further field; otherwise ""."""
        if port.kind != "patch":
            return ""
        sender = known_bindings(self._result.model).ports.get(self._result.plan.packet.inport)
        return f",dl_vlan={sender.tag}" if sender and sender.tag else ""

    def _trace(
        self,
        ports: SwitchPorts,
        port: SwitchPort,
        packet: Packet | SentPacket,
        ct_states: Sequence[str] | None = None,
    ) -> NodePass:
        flow = packet.openflow(port.number)
        if isinstance(packet, Packet):
            flow += _connection_fields(packet, self._result.flows) + self._vlan_field(port)
        # Beyond the given states ovn-trace assumes "est" (ovn-trace(8), --ct), and ofproto/trace "new".
        states = [
            *(self._ct_states(self._ct_lookups) if ct_states is None else ct_states),
            *["trk,est"] * _CT_STATES,
        ][:_CT_STATES]
        options = [word for state in states for word in ("--ct-next", state)]
        argv = ("ovs-appctl", f"--timeout={self._seconds}", "ofproto/trace", *options, BRIDGE, flow)
        traced, run = self._run_through_ecmp(ports.node, argv)
        for _attempt in range(self._retries):  # a trace makes the switch send an ARP request
            if not traced.no_neighbour or (self._cancel or Cancel()).wait(NEIGHBOUR_SECONDS):
                break
            traced, run = self._run_through_ecmp(ports.node, argv)
        self._commands.append(run)
        self._ct_lookups += sum("conntrack" in block.resumed_because for block in traced.blocks)
        self._tunnelled = tunnelled_copies(traced)
        tunnel_nodes = {address: node_of_tunnel(self._cluster, address) for address in self._tunnelled}
        lookups = read_lookups(traced)
        copies = [*self._tunnelled.values()] or [
            copy for block in traced.blocks for copy in sent_packets(block)
        ]
        return NodePass(
            ports.node,
            port.number,
            port.label,
            flow,
            run.stdout,
            lookups=lookups,
            actions=describe_actions(traced, lookups, ports, tunnel_nodes),
            end=end_of(traced),
            end_text=describe_end(traced, lookups, ports, tunnel_nodes),
            slow_path=traced.slow_path,
            no_neighbour=traced.no_neighbour,
            outputs=output_ports(lookups, ports),
            sent=next(reversed(copies), None),
        )

    def _run_through_ecmp(self, node: str, argv: tuple[str, ...]) -> tuple[OfTrace, CommandRun]:
        """Run ofproto/trace. If it stops at a choice of next hops, repeat it for that of the logical trace."""
        traced, run = self._run(node, argv)
        groups = (
            [lookup.uuid for lookup in read_lookups(traced) if lookup.uses_group]
            if end_of(traced) == "chosen"
            else []
        )
        if groups and (choice := hash_of_next_hop(self._result, groups[-1])):
            value, member_flow = choice
            repeated = read_or(None, self._run, node, (*argv[:-1], f"{argv[-1]},dp_hash={value}"))
            if repeated and any(lookup.uuid == member_flow for lookup in read_lookups(repeated[0])):
                return repeated
        return traced, run

    def _run(self, node: str, argv: tuple[str, ...]) -> tuple[OfTrace, CommandRun]:
        """Run and parse ofproto/trace. Raises NoDatapathTrace if it fails or has no lookups."""
        run = self._cluster.run(self._cluster.ovs(node), argv, timeout=self._seconds + 5, cancel=self._cancel)
        traced = parse(run.stdout)
        if run.exit_code == 0:
            if any(block.rules for block in traced.blocks):
                return traced, run
            problem = traced.problem or tr("no table was looked up")
        elif tool_timed_out(run.stderr):
            problem = tr(
                "ovs-vswitchd did not respond within {seconds} s: {stuck}.",
                seconds=self._seconds,
                stuck=tr(STUCK),
            )
        else:
            problem = " ".join((run.stderr or run.stdout).split())
        raise NoDatapathTrace(
            tr("ofproto/trace on node {node}: {problem}", node=node, problem=problem),
            tr("Try it manually: {run}", run=run.kubectl()),
        )

    def _ct_states(self, used: int) -> list[str]:
        """Return the given states for the conntrack lookups after the first ``used`` ones."""
        return [
            state if "trk" in state.split(",") else f"trk,{state}"
            for state in self._result.plan.packet.ct[used:]
        ]


def _connection_fields(packet: Packet, logical: ExplainedTrace) -> str:
    """Return the fields of a new connection, if a load balancer takes its protocol and port from conntrack.

    It does since OVN 26.03. ofproto/trace leaves them 0 after a lookup, but keeps those of its flow for the first one.
    """
    extracts = any(step.stage.name == "ls_in_ct_extract" and step.stage.priority for step in logical.stages)
    fields = connection_fields(packet.protocol, packet.dst_port)
    return f",{fields}" if extracts and fields else ""


def _after_choice(
    lookups: Sequence[TableLookup], earlier: Sequence[TableLookup], table: int
) -> Sequence[TableLookup]:
    """Return ``lookups`` without those that repeat the ``earlier`` pass, up to its last lookup in ``table``."""
    visits = sum(lookup.rule.table == table for lookup in earlier)
    indexes = [index for index, lookup in enumerate(lookups) if lookup.rule.table == table]
    return lookups[indexes[visits - 1] + 1 :] if len(indexes) >= visits else lookups


def _with_names(cluster: Cluster, passes: Sequence[NodePass], logical: ExplainedTrace) -> list[NodePass]:
    """Name the logical flow of each lookup: from the logical trace, or else from the southbound database."""
    flows = {
        stage.stage.uuid: (stage.stage.name, stage.stage.match)
        for stage in logical.stages
        if stage.stage.uuid
    }
    cookies = {lookup.uuid for node_pass in passes for lookup in node_pass.lookups if lookup.bridge == BRIDGE}
    flows |= flows_by_cookie(cluster, sorted(cookies - flows.keys() - {""}))
    named = name_lookups(passes, flows, ovn_version(cluster, nearest(logical.version)))
    return [
        replace(node_pass, end_text=node_pass.end_text or describe_drop(node_pass)) for node_pass in named
    ]


def _compare(trace: DatapathTrace, result: Leg) -> DatapathTrace:
    logical = result.flows
    tied = {note.fault.stage for note in result.observed.notes if isinstance(note.fault, EqualPriority)}
    reasons = {outcome.reason for outcome in logical.outcomes}
    # A misrouted packet is lost, but the switch does send it out: to the node's port.
    verdict = Verdict.DELIVERED if Reason.MISROUTED in reasons or logical.arrives else logical.verdict
    return compare_with_logical(
        trace,
        logical.stages,
        verdict,
        unbound=not reasons.isdisjoint((Reason.UNBOUND, Reason.UNCONNECTED)),
        tied_stages=tied,
    )
