"""Walk a packet through the logical pipelines, as ovn-trace does.

This module has the actions that continue in another table: conntrack, load balancing, output and patch ports. Those
that only change the packet are in ``effects``.
Source: utilities/ovn-trace.c of OVN 22.03.8, 23.03.1, 25.03.3 and 26.03.2.
"""

from collections.abc import Sequence
lazy from concurrent.futures import ThreadPoolExecutor

from msgspec.structs import replace

from ko_tui.ovn.language.actions import (
    Action,
    ActionCall,
    Next,
    Pipeline,
    ResultCall,
)
from ko_tui.ovn.language.arguments import LbBackend
from ko_tui.ovn.language.lexer import Format, ip4, ip6
from ko_tui.ovn.output.trace_model import Stage as Visited
from ko_tui.ovn.output.trace_model import TraceLine
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.effects import Effects
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, Step
from ko_tui.ovn.simulate.flow_printer import FlowPrinter
from ko_tui.ovn.simulate.nested_packets import nested_packet
from ko_tui.ovn.simulate.options import Choices
from ko_tui.ovn.simulate.output_tree import DROP, OutputNode
from ko_tui.ovn.simulate.packet_format import ct_text
from ko_tui.ovn.simulate.packet_state import LOOPBACK, NO_NODE, REGISTER_KEYS, Ct, Eth, State
from ko_tui.ovn.simulate.southbound import Datapath, MulticastGroup, Port
from ko_tui.ovn.work import WorkLimit

MAX_DEPTH = 9000
"""Tables on one path. A routing loop that ends only when the TTL expires visits a few thousand."""
MAX_TABLES = 120_000
"""Tables that a trace may visit with all its branches; flooding a switch of 10,000 ports takes some 100,000."""
MAX_STEPS = 50_000
"""Tables and actions of a trace with all its branches. The first flood of a switch adds STEPS_PER_PORT."""
STEPS_PER_PORT = 200
STEPS_AFTER_OVERRUN = 1000
"""Replaces MAX_STEPS in flows that have exceeded it: one command can run thousands of traces."""
MAX_ROUNDS = 3
"""How often a packet may re-enter a datapath before the trace is checked for a loop that multiplies packets."""
MANY_TABLES = 20_000
"""Tables after which a loop counts as multiplying. Other loops visit few tables outside their own path."""
TABLES_PER_THREAD = 50
"""Nested tables after which a path continues in a new thread, whose recursion depth starts at zero. Do not raise the
recursion limit instead: it applies to all threads."""

_NEXT = Next()
_OMITTED = "/* omitting output because inport == outport && !flags.loopback */"


class PacketLoopError(Exception):
    """A loop multiplies the packet in each round. ovn-trace runs out of memory on such flows."""


def _port_name(datapath: Datapath, key: int) -> str:
    if port := datapath.ports.get(key & 0xFFFF):
        return port.friendly
    return "(unnamed)" if key & 0xFFFF else ""


def _egress_title(datapath: Datapath, inport: int, outport: str) -> str:
    return f'egress(dp="{datapath.friendly}", inport="{_port_name(datapath, inport)}", outport="{outport}")'


def _translate_destination(state: State, family: int, address: int, port: int, *, save: bool) -> None:
    """Send the packet to a backend. With ``save``, keep the original destination in the conntrack fields."""
    key = "nw_dst" if family == 4 else "ipv6_dst"
    if save:
        state[f"ct_{key}"] = state[key]
        state["ct_tp_dst"] = state["tp_dst"]
    state[key] = address
    if port:
        state["tp_dst"] = port
    state["ct_state"] |= Ct.DNAT


class Walker:
    """Runs one trace. ``NetworkWalker`` overrides the steps in which real nodes differ from ovn-trace."""

    tracker: Tracker | None = None
    uses_bindings = False
    """Whether the packet's node is that of a bound port, and not a guess."""
    flood_aborted = False
    """Whether the last copy of a flooded packet was recirculated, which aborts the rest of the flood."""

    cleared: State = dict.fromkeys((*REGISTER_KEYS, "flags", "reg11", "reg12", "reg13", "remote_outport"), 0)
    """Registers that are zero where the egress pipeline begins."""

    def __init__(self, index: FlowIndex, choices: Choices, *, stop_loops: bool = False) -> None:
        """Start a trace. With ``stop_loops``, stop each looping path instead of raising PacketLoopError."""
        self.stop_loops = stop_loops
        self.has_loop = stop_loops
        self.rounds: dict[str, int] = {}  # datapath -> how often the current path has entered it
        self.index = index
        self.southbound = index.southbound
        self.choices = choices
        self.steps: list[Step] = []
        self.ties: list[tuple[Datapath, Sequence[CompiledFlow]]] = []
        self.missing_sets: dict[str, None] = {}
        self.effects = Effects(index.southbound, choices)
        self.printer = FlowPrinter(index)
        self.work = WorkLimit("Logical_Flow", MAX_STEPS)
        self._tables = WorkLimit("Logical_Flow", MAX_TABLES)
        self.flooded: set[str] = set()  # datapaths
        self.depth = 0  # tables on the current path
        self.nesting = 0  # those of them whose actions are still running
        self.arrivals: set[tuple[object, ...]] = set()

    def enter_table(
        self, datapath: Datapath, state: State, table: int, pipeline: Pipeline, parent: OutputNode
    ) -> None:
        """Visit a table, unless the packet is in a loop."""
        # The same packet at the same point of one path would loop forever.
        arrival = (datapath.uuid, pipeline, table, len(self.choices.states), tuple(state.values()))
        earlier_rounds = self.rounds.get(datapath.uuid, 0)
        starts_round = table == 0 and pipeline == "ingress"
        is_circling = starts_round and earlier_rounds >= MAX_ROUNDS
        if arrival in self.arrivals or (is_circling and self.stop_loops):
            self.stop_loop(parent)
            return
        if is_circling and len(self.steps) > max(MANY_TABLES, 4 * self.depth):
            raise PacketLoopError
        self.arrivals.add(arrival)
        self.rounds[datapath.uuid] = earlier_rounds + starts_round
        self.visit(datapath, state, table, pipeline, parent)
        self.rounds[datapath.uuid] = earlier_rounds
        self.arrivals.discard(arrival)

    def stop_loop(self, parent: OutputNode) -> None:
        """End the trace of a packet that is forwarded in a loop."""
        self.has_loop = True
        parent.add("*** stopped here: these flows send the packet in a loop")

    def visit(
        self, datapath: Datapath, state: State, table: int, pipeline: Pipeline, parent: OutputNode
    ) -> None:
        """Run the matching flow of ``table``, and of each table that a final ``next;`` leads to."""
        depth = self.depth
        while True:
            self.work.spend(1)
            self._tables.spend(1)
            if self.depth >= MAX_DEPTH:
                self.stop_loop(parent)
                break
            step = self._find_flow(datapath, state, table, pipeline)
            node = OutputNode(stage=step.visited)
            parent.children.append(node)
            self.steps.append(step)
            if step.flow is None:
                break
            self.depth += 1
            actions = step.flow.actions
            lines = self.printer.stage(step.flow).lines
            if not actions or actions[-1] != _NEXT:
                self._run_nested(actions, lines, step, state, node)
                break
            if len(actions) > 1:
                self._run_nested(actions[:-1], lines, step, state, node)
            node.add(lines[-1])
            parent = node
            table = step.table + 1
        self.depth = depth

    def _find_flow(self, datapath: Datapath, state: State, table: int, pipeline: Pipeline) -> Step:
        """Return the visit to the first table, from ``table`` on, that does more than ``next;``."""
        while True:
            stage = self.index.stage(datapath, pipeline, table)
            if not stage.is_trivial:
                flow = self._winner(datapath, stage.matching(state))
                for match, may_match in stage.missing_sets.items():
                    if may_match(state):
                        self.missing_sets[match] = None
                if flow is None or not flow.trivial:
                    break
            table += 1
        if flow is None:
            visited = Visited(table, stage.name or "", no_match=True, version=self.southbound.version)
        else:
            flow = flow.filled.get(max(state["chassis"], NO_NODE), flow) if flow.filled else flow
            visited = replace(self.printer.stage(flow), lines=[])
        return Step(datapath, pipeline, table, dict(state), flow, visited)

    def _winner(self, datapath: Datapath, flows: Sequence[CompiledFlow]) -> CompiledFlow | None:
        """Return the flow to use of those that match, and record a tie."""
        chosen = self.choose(flows)
        if len(flows) < 2:
            return chosen
        self.ties.append((datapath, flows))
        return next((flow for flow in flows if flow.uuid == self.choices.tie_winner), chosen)

    def _run_nested(
        self,
        actions: Sequence[Action],
        lines: Sequence[TraceLine],
        step: Step,
        state: State,
        parent: OutputNode,
    ) -> None:
        """Call :meth:`run_actions`, in a new thread if the recursion is deep."""
        self.nesting += 1
        if self.nesting % TABLES_PER_THREAD:
            self.run_actions(actions, lines, step, state, parent)
        else:
            with ThreadPoolExecutor(1, thread_name_prefix="ko-simulate") as pool:
                pool.submit(self.run_actions, actions, lines, step, state, parent).result()
        self.nesting -= 1

    def run_actions(
        self,
        actions: Sequence[Action],
        lines: Sequence[TraceLine],
        step: Step,
        state: State,
        parent: OutputNode,
    ) -> None:
        """Run a list of actions, printed as ``lines``; ``state`` changes."""
        if not actions:
            parent.add(DROP)
        self.work.spend(len(actions))
        stack: list[int] = []
        for action, line in zip(actions, lines, strict=False):
            parent.add(line)
            if isinstance(action, Next):
                self.next(action, step, state, parent)
            elif not isinstance(action, ActionCall) or not self.run_call(action, step, state, parent):
                self.effects.apply(action, step.datapath, state, step.pipeline, parent, stack)

    def run_call(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> bool:
        """Run an action that continues elsewhere or uses conntrack. Return False for any other action."""
        if isinstance(action, ResultCall):
            if action.name == "select":
                self.select(action, step, state, parent)
            return action.name == "select"
        match action.name:
            case "output":
                self.output(step, state, parent)
            case "ct_next":
                self.ct_next(step, state, parent)
            case "ct_dnat" | "ct_snat" | "ct_dnat_in_czone" | "ct_snat_in_czone":
                self.ct_nat(action, step, state, parent)
            case "ct_commit_nat":
                header = "ct_commit_nat /* assuming no un-nat entry, so no change */"
                self.recirculate(header, step, state, parent)
            case "ct_commit_to_zone":
                self.recirculate(f"ct_commit_to_zone({action.arguments['zone']})", step, state, parent)
            case "ct_lb" | "ct_lb_mark" | "ct_lb_mark_local":
                self.ct_lb(action, step, state, parent)
            case "ct_commit":
                self.ct_commit(action, step, state)
            case "commit_lb_aff":
                self.commit_lb_aff(step, state, parent)
            case "mirror":
                self.mirror(action, step, state, parent)
            case _ if action.actions:
                if (nested := self.build_nested(action.name, state)) is not None:
                    inner = [] if str(action.actions[0]) == DROP else action.actions
                    lines = self.printer.lines(inner, step.pipeline, step.table)
                    self.run_actions(inner, lines, step, nested[1], parent.title(nested[0]))
            case _:
                return False
        return True

    def flood_order(self, ports: Sequence[Port]) -> Sequence[Port]:
        """Return the ports of a multicast group in the order in which they get their copies."""
        return ports

    def choose(self, flows: Sequence[CompiledFlow]) -> CompiledFlow | None:
        """Return the flow to use, of several that match with the same priority."""
        return flows[0] if flows else None

    def on_entry(self, datapath: Datapath, state: State) -> State:
        """Return the packet as it enters ``datapath``."""
        return state

    def on_egress(self, port: Port | None, state: State) -> State:
        """Return the packet as it enters the egress pipeline of ``port``."""
        return state

    def commit_lb_aff(self, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``commit_lb_aff``, where ovn-trace ends the first packet of a client."""

    def build_nested(self, name: str, state: State) -> tuple[str, State] | None:
        """Return the title and the packet for a nested action (see :func:`nested_packet`)."""
        return nested_packet(name, state, complete=self.stop_loops)

    def ct_commit(self, action: ActionCall, step: Step, state: State) -> None:
        """Run ``ct_commit``, which ovn-trace leaves out."""

    def on_patch_port(self, state: State) -> State:
        """Return the packet as it is behind a patch port."""
        return state

    def next_table(self, step: Step, state: State, parent: OutputNode) -> None:
        """Continue in the table after that of ``step``."""
        self.enter_table(step.datapath, state, step.table + 1, step.pipeline, parent)

    def next(self, action: Next, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``next``: another table, perhaps of the other pipeline."""
        datapath = step.datapath
        to_pipeline, to_table = action.target(step.pipeline, step.table)
        if to_pipeline != step.pipeline:
            field = "inport" if to_pipeline == "ingress" else "outport"
            name = _port_name(datapath, state[field])
            header = f'{to_pipeline}(dp="{datapath.friendly}", {field}="{name}")'
            parent = parent.title(header)
        self.enter_table(datapath, state, to_table, to_pipeline, parent)

    def mirror(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``mirror``: a copy leaves by another port (25.09 and later). Its tables are only printed."""
        port = self.southbound.ports.get(action.arguments["port"].value)
        if port is None or port.datapath is not step.datapath:
            parent.add("/* omitting output because no taget port found. */")
            return
        copied = state | {"inport": 0, "outport": port.tunnel_key}
        clone = parent.title("clone")
        clone.is_mirrored = True
        own_steps = len(self.steps)
        self.enter_table(step.datapath, copied, 0, "egress", clone)
        del self.steps[own_steps:]

    def output(self, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``output``: enter the egress pipeline of each output port, or leave the datapath."""
        datapath = step.datapath
        key = state["outport"] & 0xFFFF
        if not key:
            parent.add("*** output to null logical port")
            return
        port = datapath.ports.get(key)
        group = datapath.multicast_group(key)
        if port is not None:
            name = port.friendly
        elif group is not None:
            name = group.name
        else:
            name = "(unnamed)"
            parent.add(f"*** unknown port or multicast group {key}")
        if step.pipeline == "egress":
            self._leave_datapath(port, name, state, parent)
        elif group is not None:
            self._multicast(datapath, group, state, parent)
        else:
            self._unicast(datapath, port, name, state, parent)

    def _leave_datapath(self, port: Port | None, name: str, state: State, parent: OutputNode) -> None:
        """Deliver the packet, and follow it into the peer's datapath if the port has a peer."""
        port_type = port.type if port else ""
        parent.add(f'/* output to "{name}", type "{port_type}" */')
        if port is None or port.peer is None:
            return
        peer = port.peer
        title = f'ingress(dp="{peer.datapath.friendly}", inport="{peer.friendly}")'
        entering = state | {"inport": peer.tunnel_key, "outport": 0}
        self.enter_table(peer.datapath, self.on_patch_port(entering), 0, "ingress", parent.title(title))

    def _multicast(self, datapath: Datapath, group: MulticastGroup, state: State, parent: OutputNode) -> None:
        # ovn-trace reuses one packet for all ports, so the changes of one egress pipeline carry over to the next.
        leaving = state | self.cleared
        inport = state["inport"] & 0xFFFF
        flood = parent.title(f'multicast(dp="{datapath.friendly}", mcgroup="{group.name}")')
        if datapath.uuid not in self.flooded:
            self.flooded.add(datapath.uuid)
            self.work.steps += STEPS_PER_PORT * len(datapath.ports)
        self.work.spend(len(group.ports))
        for member in self.flood_order(group.ports):
            if self.flood_aborted:
                self.choices.correct("flood")
                break
            node = flood.title(_egress_title(datapath, inport, member.friendly))
            if member.tunnel_key != inport or state["flags"] & LOOPBACK:
                node.always_indent = True
                leaving["outport"] = member.tunnel_key
                self.enter_table(datapath, self.on_egress(member, leaving), 0, "egress", node)
            else:
                node.add(_OMITTED)

    def _unicast(
        self, datapath: Datapath, port: Port | None, name: str, state: State, parent: OutputNode
    ) -> None:
        leaving = state | self.cleared
        inport = state["inport"] & 0xFFFF
        outport = port
        if port is not None and port.type == "chassisredirect":
            outport = port.distributed
            if outport is None:
                parent.add(
                    f'*** output to type "{port.type}" port "{name}" with no or invalid distributed port'
                )
                return
            parent.add(
                f'/* Replacing type "{port.type}" outport "{port.friendly}" with distributed port '
                f'"{outport.friendly}". */'
            )
            name = outport.friendly
            leaving["outport"] = outport.tunnel_key
        if (outport is not None and outport.tunnel_key != inport) or state["flags"] & LOOPBACK:
            title = _egress_title(datapath, inport, name)
            self.enter_table(datapath, self.on_egress(port, leaving), 0, "egress", parent.title(title))
        else:
            parent.add(_OMITTED)

    def store_original(self, tracked: State, state: State) -> None:
        """Store the original packet of the connection (25.09 and later)."""
        if self.southbound.before("25.09"):
            return
        tracked["ct_nw_proto"] = state["nw_proto"]
        if state["eth.type"] == Eth.IP:
            tracked["ct_nw_src"] = state["nw_src"]
            tracked["ct_nw_dst"] = state["nw_dst"]
        elif state["eth.type"] == Eth.IPV6:
            tracked["ct_ipv6_src"] = state["ipv6_src"]
            tracked["ct_ipv6_dst"] = state["ipv6_dst"]
        tracked["ct_tp_src"] = state["tp_src"]
        tracked["ct_tp_dst"] = state["tp_dst"]

    def ct_next(self, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``ct_next``."""
        bits, comment = self.choices.next_state()
        node = parent.title(f"ct_next(ct_state={ct_text(bits)}{comment})")
        tracked = state | {"ct_state": bits}
        self.store_original(tracked, state)
        self.next_table(step, tracked, node)

    def ct_nat(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``ct_dnat`` or ``ct_snat``: the next table gets the translated packet."""
        to_destination = action.name.startswith("ct_dnat")
        address = action.arguments.get("address")
        if not to_destination and step.datapath.has_l3gateway and address is None:
            return  # ct_snat without an address shows no effect in a gateway router
        side = "dst" if to_destination else "src"
        tracked = dict(state)
        header = f"ct_{side[0]}nat" + ("in_czone" if action.name.endswith("_in_czone") else "")
        if address is None:
            header += f" /* assuming no un-{side[0]}nat entry, so no change */"
        else:
            value = address.value
            if address.format is Format.IPV4:
                header += f"(ip4.{side}={ip4(value)})"
                tracked[f"nw_{side}"] = value
            else:
                header += f"(ip6.{side}={ip6(value)})"
                tracked[f"ipv6_{side}"] = value
            tracked["ct_state"] |= Ct.DNAT if to_destination else Ct.SNAT
        self.store_original(tracked, state)
        self.recirculate(header, step, tracked, parent)

    def recirculate(self, header: str, step: Step, state: State, parent: OutputNode) -> None:
        """Pass through conntrack, unless that was done, and continue."""
        tracked = dict(state)
        if not tracked["ct_state"] & Ct.TRK:
            bits, comment = self.choices.next_state()
            tracked["ct_state"] |= bits
            header += comment
        self.next_table(step, tracked, parent.title(header))

    def ct_lb(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``ct_lb_mark``: choose a backend, or apply the known one, and continue."""
        balanced = dict(state)
        comment = ""
        family = {Eth.IP: 4, Eth.IPV6: 6}.get(state["eth.type"], 0)
        if family:
            chosen = self._choose_backend(action.arguments.get("backends", ()), family, parent)
            if chosen is not None:
                _translate_destination(balanced, family, *chosen, save=not self.southbound.before("22.09"))
            bits, comment = self.choices.next_state()
            balanced["ct_state"] |= bits
        self.store_original(balanced, state)
        node = parent.title(action.name + comment)
        self.next_table(step, balanced, node)

    def _choose_backend(
        self, backends: Sequence[LbBackend], family: int, parent: OutputNode
    ) -> tuple[int, int] | None:
        """Return the address and port of a backend: that of ``--lb-dst`` if it fits, else a random one."""
        choices = self.choices
        if not backends:
            if choices.lb_family == family:
                return choices.lb_address, choices.lb_port
            return None
        form = Format.IPV4 if family == 4 else Format.IPV6
        fitting = [backend for backend in backends if backend.address.format is form]
        if choices.lb_family == family:
            for backend in fitting:
                if backend.address.value == choices.lb_address:
                    choices.lb_family = 0
                    return backend.address.value, backend.port or 0
        if not fitting:
            parent.add("*** no load balancing destination (use --lb-dst)")
            return None
        chosen = fitting[choices.pick(len(fitting))]
        return chosen.address.value, chosen.port or 0

    def select(self, action: ResultCall, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``select``: one member of several, by ``--select-id`` or the first."""
        members = [member for member, _ in action.arguments["members"].weights]
        if self.choices.select_id in members:
            chosen = self.choices.select_id
            note = ""
        else:
            chosen = members[self.choices.pick(len(members))]
            note = " /* Randomly selected. Use --select-id to specify. */"
        selected = dict(state)
        self.effects.write(action.field, selected, chosen)
        node = parent.title(f"select: {action.field} = {chosen}{note}")
        self.next_table(step, selected, node)
