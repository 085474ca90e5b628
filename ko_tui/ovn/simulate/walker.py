"""The walk of a packet through logical pipelines, as ovn-trace does it.

Facts: utilities/ovn-trace.c of OVN 22.03.8, 23.03.1, 25.03.3 and 26.03.2. What an action does to the packet is in
``effects``; here is what continues in another table: conntrack, load balancing, outputs, patch ports.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.ovn.language.actions import (
    Action,
    ActionCall,
    Next,
    Pipeline,
    ResultCall,
    actions_with_zone,
    to_trace_text,
)
from ko_tui.ovn.language.arguments import LbBackend
from ko_tui.ovn.language.lexer import Format, ip4, ip6
from ko_tui.ovn.output.trace_model import Stage as Visited
from ko_tui.ovn.output.trace_model import TraceLine
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.effects import Effects
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, Step
from ko_tui.ovn.simulate.nested_packets import nested_packet
from ko_tui.ovn.simulate.options import Choices
from ko_tui.ovn.simulate.output_tree import DROP, OutputNode
from ko_tui.ovn.simulate.packet_format import ct_text
from ko_tui.ovn.simulate.packet_state import LOOPBACK, Ct, Eth, State
from ko_tui.ovn.simulate.southbound import Datapath, Port

MAX_DEPTH = 9000
"""Tables on one way of a packet; a routing loop that only the TTL ends visits some thousands."""
MAX_TABLES = 120_000
"""Tables that a trace may visit with all its branches; flooding a switch of 10,000 ports takes some 100,000."""
MAX_ROUNDS = 3
"""How often a packet may come back to a datapath before its trace is looked at for a loop that multiplies it."""
MANY_TABLES = 20_000
"""From here on such a loop is not waited for. One that does not multiply visits few tables beside its own way."""
TABLES_PER_THREAD = 60
"""Tables after which a way continues in a new thread, whose recursion depth starts at zero. Do not raise the recursion
limit instead: it applies to all threads, and in Python 3.11 it also keeps decoders of JSON within the C stack."""


class PacketLoopError(Exception):
    """A loop makes two packets or more of one in each round: ovn-trace itself ends for want of memory."""


class Walker:
    """One trace in the making."""

    tracker: Tracker | None = None
    is_cut = False
    """The packet went on in a way that ends the flood it was copied in."""

    cleared: Sequence[str] = (
        "xxreg0",
        "xxreg1",
        "xreg4",
        "flags",
        "reg11",
        "reg12",
        "reg13",
        "remote_outport",
    )
    """Registers that are zero where the egress pipeline begins."""

    def __init__(self, index: FlowIndex, choices: Choices, *, wary: bool = False) -> None:
        """Begin a trace; ``wary`` ends each way that returns, instead of raising Multiplied when many do."""
        self.wary = wary
        self.rounds: dict[str, int] = {}  # datapath -> how often the way at hand has entered it
        self.index = index
        self.southbound = index.southbound
        self.choices = choices
        self.steps: list[Step] = []
        self.without_set: dict[str, None] = {}
        self.effects = Effects(index.southbound, choices)
        self.zoned = actions_with_zone(index.southbound.before)
        self.depth = 0
        self.way: set[tuple[object, ...]] = set()

    def table(
        self, datapath: Datapath, state: State, table: int, pipeline: Pipeline, parent: OutputNode
    ) -> None:
        """Visit a table, unless the packet loops; tables that only pass it on are skipped."""
        if table == 0 and pipeline == "ingress":
            # The same packet in the same place on the same way: it would go round for ever.
            arrival = (datapath.uuid, len(self.choices.states), tuple(state.values()))
            if arrival in self.way:
                self.stop(parent)
                return
            rounds = self.rounds.get(datapath.uuid, 0)
            if rounds >= MAX_ROUNDS:
                if self.wary:
                    self.stop(parent)
                    return
                if len(self.steps) > max(MANY_TABLES, 4 * self.depth):
                    raise PacketLoopError
            self.way.add(arrival)
            self.rounds[datapath.uuid] = rounds + 1
            self.visit(datapath, state, table, pipeline, parent)
            self.rounds[datapath.uuid] = rounds
            self.way.discard(arrival)
        elif self.depth >= MAX_DEPTH or len(self.steps) >= MAX_TABLES:
            self.stop(parent)
        else:
            self.visit(datapath, state, table, pipeline, parent)

    def stop(self, parent: OutputNode) -> None:
        """End the trace of a packet that is forwarded in a loop."""
        self.choices.assume("loop")
        parent.add("*** stopped here: these flows send the packet round in a loop")

    def visit(
        self, datapath: Datapath, state: State, table: int, pipeline: Pipeline, parent: OutputNode
    ) -> None:
        """Find the flow that matches in ``table`` and carry out its actions."""
        while True:
            stage = self.index.stage(datapath, pipeline, table)
            flow = self.choose(stage.matching(state))
            self.without_set.update(stage.without_set)
            if flow is None or not flow.trivial:
                break
            table += 1
        if flow is None:
            shown = visited = Visited(table, stage.name or "", no_match=True)
        else:
            flow = flow.filled.get(state["chassis"], flow) if flow.filled else flow
            if flow.shown is None:
                match = self.index.friendly(flow.match)
                lines = self._lines(flow.actions, pipeline, table)
                place = (table, flow.name, flow.source)
                flow.shown = Visited(*place, match, flow.priority, flow.uuid[:8], lines=lines)
            shown = flow.shown
            visited = replace(shown, lines=[])
        node = OutputNode(stage=visited)
        step = Step(datapath, pipeline, table, dict(state), flow, visited)
        parent.children.append(node)
        self.steps.append(step)
        if flow is None:
            return
        self.depth += 1
        if self.depth % TABLES_PER_THREAD:
            self.actions(flow.actions, shown.lines, step, state, node)
        else:
            from concurrent.futures import ThreadPoolExecutor  # slow to import, and few ways are this long

            with ThreadPoolExecutor(1, thread_name_prefix="ko-simulate") as pool:
                pool.submit(self.actions, flow.actions, shown.lines, step, state, node).result()
        self.depth -= 1

    def _lines(self, actions: Sequence[Action], pipeline: Pipeline, table: int) -> list[TraceLine]:
        """Return a line for each action."""
        texts = (to_trace_text([action], pipeline, table, self.zoned) for action in actions)
        return [TraceLine("action", self.index.friendly(text)) for text in texts]

    def actions(
        self,
        actions: Sequence[Action],
        lines: Sequence[TraceLine],
        step: Step,
        state: State,
        parent: OutputNode,
    ) -> None:
        """Carry out a list of actions, printed as ``lines``; ``state`` changes."""
        if not actions:
            parent.add(DROP)
        stack: list[int] = []
        for action, line in zip(actions, lines, strict=False):
            parent.add(line)
            if isinstance(action, Next):
                self.next(action, step, state, parent)
            elif not isinstance(action, ActionCall) or not self.call(action, step, state, parent):
                self.effects.apply(action, step.datapath, state, step.pipeline, parent, stack)

    def call(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> bool:
        """Carry out an action that leads elsewhere or concerns a connection; return whether it is one."""
        if isinstance(action, ResultCall):
            if action.name == "select":
                self.select(action, step, state, parent)
            return action.name == "select"
        match action.name:
            case "output":
                self.output(step, state, parent)
            case "ct_next":
                self.track(step, state, parent)
            case "ct_dnat" | "ct_snat" | "ct_dnat_in_czone" | "ct_snat_in_czone":
                self.nat(action, step, state, parent)
            case "ct_commit_nat":
                self.choices.assume("no_nat_entry")
                header = "ct_commit_nat /* assuming no un-nat entry, so no change */"
                self.commit(header, step, state, parent)
            case "ct_commit_to_zone":
                self.commit(f"ct_commit_to_zone({action.arguments['zone']})", step, state, parent)
            case "ct_lb" | "ct_lb_mark" | "ct_lb_mark_local":
                self.balance(action, step, state, parent)
            case "ct_commit":
                self.keep(action, step, state)
            case "commit_lb_aff":
                self.affinity(step, state, parent)
            case "mirror":
                self.mirror(action, step, state, parent)
            case _ if action.actions:
                if (nested := self.nested(action.name, state)) is not None:
                    inner = [] if str(action.actions[0]) == DROP else action.actions
                    lines = self._lines(inner, step.pipeline, step.table)
                    self.actions(inner, lines, step, nested[1], parent.title(nested[0]))
            case _:
                return False
        return True

    def flooded(self, ports: Sequence[Port]) -> Sequence[Port]:
        """Return the ports of a multicast group in the order in which they get their copies."""
        return ports

    def choose(self, flows: Sequence[CompiledFlow]) -> CompiledFlow | None:
        """Return the flow that a node takes of those that match equally well."""
        return flows[0] if flows else None

    def begin(self, datapath: Datapath, state: State) -> State:
        """Return the packet as it enters ``datapath``."""
        return state

    def moved(self, port: Port | None, state: State) -> State:
        """Return the packet as it is on the way out by ``port``."""
        return state

    def affinity(self, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``commit_lb_aff``, behind which the first packet of a client ends."""
        self.choices.assume("commit_lb_aff")

    def nested(self, name: str, state: State) -> tuple[str, State] | None:
        """Return the packet that a nested action makes (see :func:`nested_packet`)."""
        return nested_packet(name, state, whole=self.wary)

    def keep(self, action: ActionCall, step: Step, state: State) -> None:
        """Carry out ``ct_commit``, which ovn-trace leaves out."""
        self.choices.assume("ct_commit")

    def crossed(self, state: State) -> State:
        """Return the packet as it is behind a patch port."""
        return state

    def follow(self, step: Step, state: State, parent: OutputNode) -> None:
        """Continue in the table after that of ``step``."""
        self.table(step.datapath, state, step.table + 1, step.pipeline, parent)

    # -- where the packet goes on -----------------------------------------------------------------------------

    def next(self, action: Next, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``next``: another table, perhaps of the other pipeline."""
        datapath = step.datapath
        to_pipeline, to_table = action.target(step.pipeline, step.table)
        if to_pipeline != step.pipeline:
            field = "inport" if to_pipeline == "ingress" else "outport"
            name = self.port_name(datapath, state[field])
            header = f'{to_pipeline}(dp="{datapath.friendly}", {field}="{name}")'
            parent = parent.title(header)
        self.table(datapath, state, to_table, to_pipeline, parent)

    def mirror(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``mirror``: a copy leaves by another port (25.09 and later)."""
        port = self.southbound.ports.get(action.arguments["port"].value)
        if port is None or port.datapath is not step.datapath:
            parent.add("/* omitting output because no taget port found. */")
            return
        copied = state | {"inport": 0, "outport": port.tunnel_key}
        self.table(step.datapath, copied, 0, "egress", parent.title("clone"))

    def port_name(self, datapath: Datapath, key: int) -> str:
        port = datapath.ports.get(key & 0xFFFF)
        return port.friendly if port is not None else "(unnamed)" if key & 0xFFFF else ""

    def output(self, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``output``: on to the egress pipeline of each port, or out of the datapath."""
        datapath = step.datapath
        key = state["outport"] & 0xFFFF
        if not key:
            parent.add("*** output to null logical port")
            return
        port = datapath.ports.get(key)
        group = next((g for g in datapath.groups if g.tunnel_key == key), None)
        name = port.friendly if port else group.name if group else "(unnamed)"
        if port is None and group is None:
            parent.add(f"*** unknown port or multicast group {key}")
        if step.pipeline == "egress":
            kind = port.type if port else ""
            parent.add(f'/* output to "{name}", type "{kind}" */')
            if port is None or port.peer is None:
                return
            peer = port.peer
            header = f'ingress(dp="{peer.datapath.friendly}", inport="{peer.friendly}")'
            entered = state | {"inport": peer.tunnel_key, "outport": 0}
            self.table(peer.datapath, self.crossed(entered), 0, "ingress", parent.title(header))
            return

        leaving = dict(state)
        for register in self.cleared:
            leaving[register] = 0
        in_key = state["inport"] & 0xFFFF
        inport = self.port_name(datapath, in_key)
        loopback = state["flags"] & LOOPBACK != 0
        omitted = "/* omitting output because inport == outport && !flags.loopback */"
        if group is not None:
            flood = parent.title(f'multicast(dp="{datapath.friendly}", mcgroup="{group.name}")')
            # ovn-trace carries one packet from port to port: what an egress pipeline changed stays changed.
            for member in self.flooded(group.ports):
                if self.is_cut:
                    self.choices.correct("flood")
                    break
                header = f'egress(dp="{datapath.friendly}", inport="{inport}", outport="{member.friendly}")'
                node = flood.title(header)
                if member.tunnel_key != in_key or loopback:
                    node.always_indent = True
                    leaving["outport"] = member.tunnel_key
                    self.table(datapath, self.moved(member, leaving), 0, "egress", node)
                else:
                    node.add(omitted)
            return
        leaves = port
        if port is not None and port.type == "chassisredirect":
            if port.distributed is None:
                parent.add(
                    f'*** output to type "{port.type}" port "{name}" with no or invalid distributed port'
                )
                return
            self.choices.assume("chassisredirect")
            parent.add(
                f'/* Replacing type "{port.type}" outport "{port.friendly}" with distributed port '
                f'"{port.distributed.friendly}". */'
            )
            port = port.distributed
            name = port.friendly
            leaving["outport"] = port.tunnel_key
        if (port is not None and port.tunnel_key != in_key) or loopback:
            header = f'egress(dp="{datapath.friendly}", inport="{inport}", outport="{name}")'
            self.table(datapath, self.moved(leaves, leaving), 0, "egress", parent.title(header))
        else:
            parent.add(omitted)

    # -- connection tracking, NAT, load balancing and select --------------------------------------------------

    def remember(self, tracked: State, state: State) -> None:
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

    def track(self, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``ct_next``."""
        bits, comment = self.choices.next_state()
        node = parent.title(f"ct_next(ct_state={ct_text(bits)}{comment})")
        tracked = state | {"ct_state": bits}
        self.remember(tracked, state)
        self.follow(step, tracked, node)

    def nat(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``ct_dnat`` or ``ct_snat``: the next table gets the translated packet."""
        to_destination = action.name.startswith("ct_dnat")
        address = action.arguments.get("address")
        if not to_destination and step.datapath.has_l3gateway and address is None:
            return  # ct_snat without an address shows no effect in a gateway router
        way = "dst" if to_destination else "src"
        tracked = dict(state)
        header = f"ct_{way[0]}nat" + ("in_czone" if action.name.endswith("_in_czone") else "")
        if address is None:
            header += f" /* assuming no un-{way[0]}nat entry, so no change */"
            self.choices.assume("no_nat_entry")
        else:
            value = address.value
            if address.format is Format.IPV4:
                header += f"(ip4.{way}={ip4(value)})"
                tracked[f"nw_{way}"] = value
            else:
                header += f"(ip6.{way}={ip6(value)})"
                tracked[f"ipv6_{way}"] = value
            tracked["ct_state"] |= Ct.DNAT if to_destination else Ct.SNAT
        self.remember(tracked, state)
        self.commit(header, step, tracked, parent)

    def commit(self, header: str, step: Step, state: State, parent: OutputNode) -> None:
        """Pass through conntrack, unless that was done, and continue."""
        tracked = dict(state)
        if not tracked["ct_state"] & Ct.TRK:
            bits, comment = self.choices.next_state()
            tracked["ct_state"] |= bits
            header += comment
        self.follow(step, tracked, parent.title(header))

    def balance(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``ct_lb_mark``: choose a backend, or apply the known one, and continue."""
        balanced = dict(state)
        comment = ""
        family = {Eth.IP: 4, Eth.IPV6: 6}.get(state["eth.type"], 0)
        if family:
            chosen = self._backend(action.arguments.get("backends", ()), family, parent)
            if chosen is not None:
                self._translate(balanced, family, *chosen)
            bits, comment = self.choices.next_state()
            balanced["ct_state"] |= bits
        self.remember(balanced, state)
        if action.name == "ct_lb_mark_local":
            self.choices.assume("ct_lb_mark_local")
        node = parent.title(action.name + comment)
        self.follow(step, balanced, node)

    def _backend(
        self, backends: Sequence[LbBackend], family: int, parent: OutputNode
    ) -> tuple[int, int] | None:
        choices = self.choices
        if not backends:
            if choices.lb_family == family:
                return choices.lb_address, choices.lb_port
            return None
        form = Format.IPV4 if family == 4 else Format.IPV6
        fitting = [b for b in backends if b.address.format is form]
        if choices.lb_family == family:
            for backend in fitting:
                if backend.address.value == choices.lb_address:
                    choices.lb_family = 0
                    return backend.address.value, backend.port or 0
        if not fitting:
            parent.add("*** no load balancing destination (use --lb-dst)")
            return None
        chosen = fitting[choices.pick(len(fitting), "random_backend")]
        return chosen.address.value, chosen.port or 0

    def _translate(self, state: State, family: int, address: int, port: int) -> None:
        keeps_original = not self.southbound.before("22.09")
        key, original = ("nw_dst", "ct_nw_dst") if family == 4 else ("ipv6_dst", "ct_ipv6_dst")
        if keeps_original:
            state[original], state["ct_tp_dst"] = state[key], state["tp_dst"]
        state[key] = address
        if port:
            state["tp_dst"] = port
        state["ct_state"] |= Ct.DNAT

    def select(self, action: ResultCall, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``select``: one member of several, by ``--select-id`` or the first."""
        members = [member for member, _ in action.arguments["members"].weights]
        if self.choices.select_id in members:
            chosen = self.choices.select_id
            note = ""
        else:
            chosen = members[self.choices.pick(len(members), "random_choice")]
            note = " /* Randomly selected. Use --select-id to specify. */"
        selected = dict(state)
        self.effects.write(action.field, selected, chosen)
        node = parent.title(f"select: {action.field} = {chosen}{note}")
        self.follow(step, selected, node)
