"""The simulator: traces packets through the logical flows of a southbound database, as ovn-trace does."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.output.outcomes import judge
from ko_tui.ovn.output.ovn_trace import Builder
from ko_tui.ovn.output.trace_model import Trace, TraceLine, Verdict, states_for_answer
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.packet import TCP_SYN
from ko_tui.ovn.simulate.clauses import fields_of, next_hop_of
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.flow_index import FlowIndex, Step
from ko_tui.ovn.simulate.matching import UNMATCHED, Scope
from ko_tui.ovn.simulate.microflow import MicroflowError, find_datapath, initial_state, parse_microflow
from ko_tui.ovn.simulate.network import NetworkWalker
from ko_tui.ovn.simulate.options import SimulationOptions, choices, ct_state
from ko_tui.ovn.simulate.output_tree import OutputNode, format_detailed, layout
from ko_tui.ovn.simulate.packet_format import flow_text
from ko_tui.ovn.simulate.packet_state import Ct, Proto, State
from ko_tui.ovn.simulate.southbound import TRACED_TABLES, Datapath, Southbound
from ko_tui.ovn.simulate.walker import PacketLoopError, Walker


class Simulation(Struct):
    """A simulated trace: the tables visited, what was assumed, and the same as ovn-trace prints it.

    ``message`` is ovn-trace's own where the request itself was wrong. ``asked`` is what was traced.
    ``corrections`` are keys of what the network does otherwise than ovn-trace, and ``tracker``
    has the connections that the packet left. ``alternatives`` is how many equal choices there were wherever ovn-trace
    throws dice (see SimulationOptions.picks). ``without_set`` are matches on the way that name an unknown address set.
    """

    message: str = ""
    asked: tuple[Datapath, State, SimulationOptions] | None = None
    flow: str = ""
    root: OutputNode = field(default_factory=OutputNode)
    steps: list[Step] = field(default_factory=list)
    assumptions: list[str] = field(default_factory=list)
    alternatives: tuple[int, ...] = ()
    corrections: tuple[str, ...] = ()
    tracker: Tracker | None = None
    without_set: tuple[str, ...] = ()
    _trace: Trace | None = None

    @property
    def failed(self) -> bool:
        """Return whether there is no trace, because the request was wrong."""
        return bool(self.message)

    @property
    def text(self) -> str:
        """Return what ovn-trace prints."""
        trace = self.tree()
        trace.text = trace.text or self.message or f"# {self.flow}\n{format_detailed(self.root)}"
        return trace.text

    def stages(self) -> list[ExplainedStage]:
        """Return the tables visited without words: the packet as it came where a way ended, else its next hop."""
        trace = self.tree()
        stages = []
        ends = {id(end.stage) for end in trace.outcomes} | {id(step.visited) for step in self.steps[-1:]}
        for (block, stage), step in zip(trace.stages(), self.steps, strict=True):
            place = step.datapath
            packet = next_hop_of(step.state) if step.datapath.kind == "router" else {}
            if id(stage) in ends:
                packet |= fields_of(step.state)
            made = ExplainedStage(stage, block, 0, place.friendly, step.pipeline, "", "", known=True)
            made.packet = packet
            stages.append(made)
        return stages

    def trace(self) -> Trace:
        """Return the trace as the parser of ovn-trace's output does: the same one each time."""
        trace = self.tree()
        trace.text = self.text
        return trace

    def tree(self) -> Trace:
        """Return the trace, whose text is left out unless it was asked for."""
        if self._trace is None:
            self._trace = trace = Trace("", flow=self.flow)
            builder = Builder(trace)
            for column, node in layout(self.root):
                if not isinstance(node, OutputNode):
                    builder.add(builder.line(node) if isinstance(node, str) else node)
                elif node.stage is not None:
                    builder.place(column, node.stage)
                elif node.text.startswith("LOG:"):
                    builder.add(TraceLine("log", node.text))
                else:
                    builder.begin(column, node.text)
            judge(trace)
            trace.assumptions = list(self.assumptions)
        return self._trace


class Simulator:
    """A southbound database ready for traces. Safe to use from one thread at a time."""

    def __init__(self, database: Database, *, version: str = "") -> None:
        self.southbound = Southbound(database, version=version)
        self.index = FlowIndex(self.southbound)

    def updated(self, database: Database, changed: Iterable[tuple[str, str]]) -> Simulator:
        """Return the simulator of ``database``, which differs in these rows (table and UUID). It replaces this one.

        Most of what is written are logical flows: only the stages that they belong to are read again.
        """
        rows = set(changed)
        flows = {uuid for table, uuid in rows if table == "Logical_Flow"}
        southbound = self.southbound
        if any(table in TRACED_TABLES and table != "Logical_Flow" for table, _ in rows):
            southbound = Southbound(database)
        else:
            southbound.database = database
        simulator = object.__new__(Simulator)
        simulator.southbound = southbound
        simulator.index = self.index.updated(southbound, flows)
        return simulator

    def run(
        self, datapath: str | None, microflow: str, options: SimulationOptions | None = None
    ) -> Simulation:
        """Trace ``microflow`` from ``datapath`` (name or UUID; None: its inport's).

        Raises UsageError for options that are wrong; a microflow that is wrong gives a failed simulation.
        """
        options = options or SimulationOptions()
        sb = self.southbound
        choices(options)  # refuses wrong options first, as ovn-trace does
        try:
            packet = parse_microflow(microflow, sb.version)
            entry = find_datapath(sb, datapath, packet)
            state = initial_state(packet, self._scope(lambda port: sb.port_number(entry, port)))
        except MicroflowError as error:
            return Simulation(str(error))
        if not state["inport"] & 0xFFFF and not sb.before("24.03"):
            return Simulation("microflow does not specify ingress port")
        made = self.send(entry, state, options)
        if state["nw_proto"] == Proto.TCP and "tcp.flags" not in microflow:
            made.asked = entry, state | {"tcp_flags": TCP_SYN}, options  # others would begin no connection
        return made

    def send(self, datapath: Datapath, packet: State, options: SimulationOptions) -> Simulation:
        """Trace a packet that enters ``datapath`` by its inport. Raises UsageError for options that are wrong."""
        port = datapath.ports.get(packet["inport"] & 0xFFFF)
        name = port.friendly if port is not None else "(unnamed)"
        entrance = f'ingress(dp="{datapath.friendly}", inport="{name}")'
        for wary in (False, True):
            root = OutputNode()
            settled = choices(options)
            if wary:
                settled.assume("loop")
            walker = Walker(self.index, settled, wary=wary)
            if options.tracker is not None:
                walker = NetworkWalker(self.index, settled, options.tracker.copy(), wary=wary)
            with suppress(PacketLoopError):
                walker.table(
                    datapath, walker.begin(datapath, dict(packet)), 0, "ingress", root.title(entrance)
                )
                break
        if walker.tracker is not None and settled.lb_family:
            settled.corrections.insert(0, "backend")  # ovn-trace uses it where no load balancer does
        return Simulation(
            asked=(datapath, packet, options),
            flow=flow_text(packet),
            root=root,
            steps=walker.steps,
            assumptions=settled.assumptions,
            alternatives=tuple(settled.alternatives),
            corrections=tuple(settled.corrections),
            tracker=walker.tracker,
            without_set=tuple(walker.without_set),
        )

    def _scope(self, port_number: Callable[[str], int | None]) -> Scope:
        """Return the names that a microflow may use: port groups are those of no datapath."""
        sb = self.southbound
        return Scope(
            sb.version, sb.address_sets.get, lambda group: sb.group_ports(0, group), port_number, sb.resident
        )


def simulate(
    database: Database,
    microflow: str,
    options: SimulationOptions | None = None,
    *,
    datapath: str | None = None,
) -> Trace:
    """Trace ``microflow`` through ``database`` once. For many traces, keep a Simulator."""
    version = options.version if options else ""
    return Simulator(database, version=version).run(datapath, microflow, options).trace()


def _known_faults(made: Simulation) -> tuple[str, ...]:
    """Return the keys of what ovn-trace is known to get wrong on the path of a simulation."""
    flows = [step.flow for step in made.steps if step.flow is not None]
    faults = list(made.corrections)
    if any(field in flow.match for flow in flows for field in UNMATCHED):
        faults.append("dscp")
    if any("^" in flow.written for flow in flows):
        faults.append("template")
    return tuple(dict.fromkeys(faults))


def simulate_in_network(
    simulator: Simulator, plain: Simulation, *, begins: bool = False, any_path: bool = False
) -> Simulation | None:
    """Trace the packet as the network treats it; None when ``plain``, as ovn-trace has it, comes to the same end.

    Then ``plain`` gets the connections that the packet leaves.

    ``begins``: the packet begins a connection, so conntrack's states count, not those of its options. Without it, a
    known fault of ovn-trace must be behind the difference, and no state but new may be given. With ``any_path`` a trace
    is returned also if only its path differs.
    """
    if plain.asked is None or any(ct_state(text) != Ct.NEW | Ct.TRK for text in plain.asked[2].ct):
        return None
    as_traced = plain.trace()
    if begins and states_for_answer(as_traced):
        return None  # a ping of a router, whose later requests are traced
    datapath, packet, options = plain.asked
    made = simulator.send(datapath, packet, replace(options, ct=(), tracker=Tracker()))
    plain.tracker = made.tracker
    if made.text == plain.text:
        return None
    found = _known_faults(made)
    in_fact = made.trace()
    same = _ends(in_fact) == _ends(as_traced) and (not found or _drops(in_fact) == _drops(as_traced))
    if same or not (found or begins):
        made.corrections = ()
        return made if same and any_path else None
    made.corrections = found or ("connections",)
    return made


def _ends(trace: Trace) -> tuple[Verdict, set[str], bool]:
    """Return what counts of a trace: its verdict, the ports that it reaches, and whether OVN's answer arrives."""
    return trace.verdict, set(trace.outputs), any(end.verdict is Verdict.REPLIED for end in trace.outcomes)


def _drops(trace: Trace) -> set[str]:
    """Return the stages that drop the packet or copies of it."""
    return {end.stage.name for end in trace.outcomes if end.verdict is Verdict.DROPPED and end.stage}
