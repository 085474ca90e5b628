"""The simulator: traces packets through the logical flows of a southbound database, as ovn-trace does."""

from collections.abc import Callable, Iterable, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.explain.trace.locality import RESIDENT_PORT, uses_local_backends
from ko_tui.ovn.language.actions import UnknownAction
from ko_tui.ovn.output.outcomes import judge
from ko_tui.ovn.output.ovn_trace import Builder
from ko_tui.ovn.output.trace_model import Trace, TraceLine, states_for_answer
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.packet import TCP_SYN
from ko_tui.ovn.simulate.clauses import fields_of, next_hop_of
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, Step
from ko_tui.ovn.simulate.matching import UNMATCHED, Scope
from ko_tui.ovn.simulate.microflow import MicroflowError, find_datapath, initial_state, parse_microflow
from ko_tui.ovn.simulate.network import NetworkWalker
from ko_tui.ovn.simulate.options import SimulationOptions, ct_state, initial_choices
from ko_tui.ovn.simulate.output_tree import OutputNode, format_detailed, layout
from ko_tui.ovn.simulate.packet_format import flow_text
from ko_tui.ovn.simulate.packet_state import Ct, Proto, State
from ko_tui.ovn.simulate.southbound import TRACED_TABLES, Datapath, Southbound
from ko_tui.ovn.simulate.walker import MAX_STEPS, STEPS_AFTER_OVERRUN, PacketLoopError, Walker
from ko_tui.ovn.verdict import Verdict
from ko_tui.ovn.work import WorkLimitError


class Simulation(Struct):
    """A simulated trace: the tables visited, and the output of ovn-trace for it.

    ``message`` is ovn-trace's error for an invalid request. ``request`` is what was traced. ``alternatives`` has the
    number of alternatives at each random choice (see ``SimulationOptions.picks``). ``missing_sets`` are the matches on
    the path that name an unknown address set. With ``SimulationOptions.tracker``, ``corrections`` has the keys of the
    differences from ovn-trace, and ``tracker`` has the connections after the packet.
    """

    message: str = ""
    request: tuple[Datapath, State, SimulationOptions] | None = None
    flow: str = ""
    root: OutputNode = field(default_factory=OutputNode)
    steps: list[Step] = field(default_factory=list)
    has_loop: bool = False  # a path was stopped in it
    alternatives: tuple[int, ...] = ()
    corrections: tuple[str, ...] = ()
    tracker: Tracker | None = None
    missing_sets: tuple[str, ...] = ()
    ties: Sequence[tuple[Datapath, Sequence[CompiledFlow]]] = ()  # flows that match with equal priority
    uses_bindings: bool = False
    models_nodes: bool = False
    index: FlowIndex | None = None  # the flows at that time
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
        """Return the visited tables without explanations.

        Each has the next hop if it is in a router, and the packet's fields if a branch ends there.
        """
        trace = self.tree()
        stages = []
        last_stages = {id(outcome.stage) for outcome in trace.outcomes} | {
            id(step.visited) for step in self.steps[-1:]
        }
        for (block, stage), step in zip(trace.stages(), self.steps, strict=True):
            datapath = step.datapath
            packet = next_hop_of(step.state, stage.layout) if step.datapath.kind == "router" else {}
            if id(stage) in last_stages:
                packet |= fields_of(step.state)
            explained = ExplainedStage(stage, block, 0, datapath.friendly, step.pipeline, "", "", known=True)
            explained.packet = packet
            stages.append(explained)
        return stages

    def trace(self) -> Trace:
        """Return the trace as if it were parsed from ovn-trace's output. Every call returns the same object."""
        trace = self.tree()
        trace.text = self.text
        return trace

    def tree(self) -> Trace:
        """Return the same object as ``trace``, without the cost of formatting its text."""
        if self._trace is None:
            self._trace = trace = Trace(
                "", flow=self.flow, uses_bindings=self.uses_bindings, models_nodes=self.models_nodes
            )
            builder = Builder(trace)
            for column, node in layout(self.root, mirrored=False):
                if not isinstance(node, OutputNode):
                    builder.add(builder.line(node) if isinstance(node, str) else node)
                elif node.stage is not None:
                    builder.place(column, node.stage)
                elif node.text.startswith("LOG:"):
                    builder.add(TraceLine("log", node.text))
                else:
                    builder.begin(column, node.text)
            judge(trace)
        return self._trace


class Simulator:
    """A southbound database ready for traces. Safe to use from one thread at a time."""

    _max_steps = MAX_STEPS

    def __init__(self, database: Database, *, version: str = "") -> None:
        self.southbound = Southbound(database, version=version)
        self.index = FlowIndex(self.southbound)

    def updated(self, database: Database, changed: Iterable[tuple[str, str]]) -> Simulator:
        """Return the simulator of ``database``, which differs in these rows (table and UUID).

        Most changes are to logical flows; then only the affected tables are reloaded.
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
        southbound = self.southbound
        initial_choices(options)  # refuses wrong options first, as ovn-trace does
        try:
            packet = parse_microflow(microflow, southbound.version)
            entry = find_datapath(southbound, datapath, packet)
            state = initial_state(packet, self._scope(lambda port: southbound.port_number(entry, port)))
        except MicroflowError as error:
            return Simulation(str(error))
        if not state["inport"] & 0xFFFF and not southbound.before("24.03"):
            return Simulation("microflow does not specify ingress port")
        simulation = self.send(entry, state, options)
        if state["nw_proto"] == Proto.TCP and "tcp.flags" not in microflow:
            simulation.request = (
                entry,
                state | {"tcp_flags": TCP_SYN},
                options,
            )  # only a SYN starts a connection
        return simulation

    def send(self, datapath: Datapath, packet: State, options: SimulationOptions) -> Simulation:
        """Trace a packet that enters ``datapath`` by its inport. Raises UsageError and WorkLimitError."""
        port = datapath.ports.get(packet["inport"] & 0xFFFF)
        name = port.friendly if port is not None else "(unnamed)"
        entrance = f'ingress(dp="{datapath.friendly}", inport="{name}")'
        for stop_loops in (False, True):
            root = OutputNode()
            choices = initial_choices(options)
            walker = Walker(self.index, choices, stop_loops=stop_loops)
            if options.tracker is not None:
                walker = NetworkWalker(self.index, choices, options.tracker.copy(), stop_loops=stop_loops)
            walker.work.steps = self._max_steps
            try:
                walker.enter_table(
                    datapath, walker.on_entry(datapath, dict(packet)), 0, "ingress", root.title(entrance)
                )
                break
            except PacketLoopError, WorkLimitError:
                if stop_loops:
                    self._max_steps = STEPS_AFTER_OVERRUN
                    raise
        if walker.tracker is not None and choices.lb_family:
            choices.corrections.insert(
                0, "backend"
            )  # ovn-trace applies --lb-dst even without a load balancer
        return Simulation(
            request=(datapath, packet, options),
            flow=flow_text(packet),
            root=root,
            steps=walker.steps,
            has_loop=walker.has_loop,
            alternatives=tuple(choices.alternatives),
            corrections=tuple(choices.corrections),
            tracker=walker.tracker,
            missing_sets=tuple(walker.missing_sets),
            ties=walker.ties,
            uses_bindings=walker.uses_bindings,
            models_nodes=isinstance(walker, NetworkWalker),
            index=self.index,
        )

    def ends_differ(self, simulation: Simulation, tied: Sequence[CompiledFlow]) -> bool:
        """Return whether the end of a packet depends on which of some flows of equal priority wins."""
        assert simulation.request is not None
        datapath, packet, options = simulation.request
        ends = (_ends(self.send(datapath, packet, replace(options, tie_winner=flow.uuid))) for flow in tied)
        first = next(ends)
        return any(other != first for other in ends)

    def _scope(self, port_number: Callable[[str], int | None]) -> Scope:
        """Return the names that a microflow may use: port groups are those of no datapath."""
        southbound = self.southbound
        return Scope(
            southbound.version,
            southbound.address_sets.get,
            lambda group: southbound.group_ports(0, group),
            port_number,
            southbound.resident,
        )


def _ends(simulation: Simulation) -> list[tuple[Verdict, str, object]]:
    """Return the verdict, port and headers of each copy of a packet that is not dropped."""
    headers = {id(stage.stage): stage.packet for stage in simulation.stages()}
    ends = (end for end in simulation.tree().outcomes if end.verdict is not Verdict.DROPPED)
    return [(end.verdict, end.port, headers.get(id(end.stage))) for end in ends]


def _known_differences(simulation: Simulation) -> tuple[str, ...]:
    """Return the keys of what ovn-trace is known to get wrong on the path of a simulation."""
    flows = [step.flow for step in simulation.steps if step.flow is not None]
    differences = list(simulation.corrections)
    if any(field in flow.match for flow in flows for field in UNMATCHED):
        differences.append("dscp")
    if any("^" in flow.written for flow in flows):
        differences.append("template")
    if any(isinstance(action, UnknownAction) for flow in flows for action in flow.actions):
        differences.append("unknown_action")
    if any(map(_differs_by_connection, simulation.steps)):
        differences.insert(0, "ct_translation")
    return tuple(dict.fromkeys(differences))


def _differs_by_connection(step: Step) -> bool:
    """Return whether a packet would hit another flow if ``acl_ct_translation`` were ignored."""
    if step.flow is None or not step.flow.stage.compares_connection:
        return False
    return step.flow not in step.flow.stage.matching(step.state | {"chassis": 0})


def _takes_flow_of_other_node(plain: Simulation, network: Simulation) -> bool:
    """Return whether ovn-trace takes a flow that the node lacks, because a port is bound to another one."""
    nodes = {(step.datapath.uuid, step.pipeline): step.state["chassis"] for step in reversed(network.steps)}
    return network.uses_bindings and any(
        step.flow
        not in step.flow.stage.matching(
            step.state | {"chassis": nodes.get((step.datapath.uuid, step.pipeline), 0)}
        )
        for step in plain.steps
        if step.flow is not None and RESIDENT_PORT.search(step.flow.match)
    )


def simulate_in_network(
    simulator: Simulator, plain: Simulation, *, begins: bool = False, any_path: bool = False
) -> Simulation | None:
    """Trace the packet of ``plain`` as the real network treats it; None if the result is that of ``plain``.

    ``plain`` is a simulation of ovn-trace, with no conntrack state other than new. Its ``tracker`` is set to the
    connections after the packet.

    By default, a different result counts only if a known fault of ovn-trace explains it. With ``begins``, the packet
    starts a connection, and a difference caused by real conntrack states counts too. With ``any_path``, the trace is
    also returned if only its path differs. So is a path that depends on the node of a port, or has an unknown action.
    """
    if plain.request is None or not _is_first_packet(plain, plain.request[2], begins):
        return None
    datapath, packet, options = plain.request
    network = simulator.send(datapath, packet, replace(options, ct=(), tracker=Tracker()))
    plain.tracker = network.tracker
    if network.text == plain.text:
        return None
    differences = _known_differences(network)
    if _takes_flow_of_other_node(plain, network):
        differences += ("locality",)
    if _same_result(network.trace(), plain.trace(), compare_drops=bool(differences)):
        network.corrections = ()
        path_matters = {"locality", "unknown_action"} & {*differences} or uses_local_backends(network.trace())
        return (
            network
            if any_path or path_matters or (_is_balanced(plain) and not _is_balanced(network))
            else None
        )
    if not differences and not begins:
        return None
    network.corrections = differences or ("connections",)
    return network


def _is_balanced(simulation: Simulation) -> bool:
    """Return whether a switch balances the packet. ovn-trace also lets it where the packet has skipped conntrack."""
    return any(step.flow and step.flow.name == "ls_in_lb" and step.flow.priority for step in simulation.steps)


def _is_first_packet(plain: Simulation, options: SimulationOptions, begins: bool) -> bool:
    """Return whether the traced packet can be simulated with an empty connection table."""
    if any(ct_state(text) != Ct.NEW | Ct.TRK for text in options.ct):
        return False
    return not (
        begins and states_for_answer(plain.trace())
    )  # for a ping of a router, a later request is traced


def _same_result(trace: Trace, other: Trace, *, compare_drops: bool) -> bool:
    return _result_of(trace) == _result_of(other) and (not compare_drops or _drops(trace) == _drops(other))


def _result_of(trace: Trace) -> tuple[Verdict, set[str], bool]:
    """Return a trace's verdict, the ports that it reaches, and whether a reply from OVN arrives."""
    return (
        trace.verdict,
        set(trace.outputs),
        any(outcome.verdict is Verdict.REPLIED for outcome in trace.outcomes),
    )


def _drops(trace: Trace) -> set[str]:
    """Return the stages that drop the packet or copies of it."""
    return {
        outcome.stage.name
        for outcome in trace.outcomes
        if outcome.verdict is Verdict.DROPPED and outcome.stage
    }
