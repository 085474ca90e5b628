"""Turn the output of one ofproto/trace into lookups with names, and describe how it ends."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import cast

from msgspec.structs import replace

from ko_tui.backend.model.facts.switch_ports import BRIDGE, SwitchPort, SwitchPorts
from ko_tui.backend.paths.trace.ofproto_model import NodePass, PassEnd, TableLookup
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.openflow.datapath_actions import describe_datapath_actions
from ko_tui.ovn.explain.openflow.release import release_of_stages
from ko_tui.ovn.explain.openflow.tables import openflow_table
from ko_tui.ovn.output.ofproto_trace import OfBlock, OfTrace, OfVerdict
from ko_tui.ovn.output.sent_packets import SentPacket, sent_packets
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_BRIDGE_LINE = regex(r'^bridge\("(.*)"\)$')
_CT_STATE = regex(r"\bct_state=([a-z|]+)")
_MAX_NAMED = 4  # ports or tunnels in one sentence

LogicalFlows = Mapping[str, tuple[str, str]]
"""The stage and match of logical flows, by cookie."""


def read_lookups(traced: OfTrace) -> list[TableLookup]:
    """Return all lookups in the order in which they are printed."""
    return [lookup for index, block in enumerate(traced.blocks) for lookup in _block_lookups(index, block)]


def name_lookups(passes: Sequence[NodePass], flows: LogicalFlows, version: str) -> list[NodePass]:
    """Return the passes with the stage, title and logical match of each lookup in br-int.

    ``version`` is the OVN release to assume if the table numbers do not identify one.
    """
    logical = (
        lookup
        for node_pass in passes
        for lookup in node_pass.lookups
        if lookup.bridge == BRIDGE and lookup.uuid in flows
    )
    tables = ((lookup.rule.table, flows[lookup.uuid][0]) for lookup in logical)
    release = release_of_stages(tables, version if version in KNOWN else DEFAULT)
    return [
        replace(node_pass, lookups=[_named(lookup, flows, release) for lookup in node_pass.lookups])
        for node_pass in passes
    ]


def end_of(traced: OfTrace) -> PassEnd:
    """Return how a pass ends."""
    if traced.verdict is OfVerdict.UNFINISHED and "hash(" in traced.blocks[-1].datapath_actions:
        return "chosen"
    return "delivered" if traced.verdict is OfVerdict.OUTPUT else cast("PassEnd", traced.verdict.value)


def tunnelled_copies(traced: OfTrace) -> dict[str, SentPacket]:
    """Return the copies of the packet that are sent into tunnels, by the address of the tunnel's far end."""
    return {
        copy.tunnel.dst: copy
        for block in traced.blocks
        for copy in sent_packets(block)
        if copy.tunnel is not None
    }


def describe_actions(
    traced: OfTrace, lookups: Sequence[TableLookup], ports: SwitchPorts, tunnel_nodes: Mapping[str, str]
) -> list[str]:
    """Return a description of each datapath action. ``tunnel_nodes`` maps tunnel addresses to nodes, or to ""."""
    descriptions: list[str] = []
    for index, block in enumerate(traced.blocks):
        labels = _output_labels((lookup for lookup in lookups if lookup.block_index == index), ports)
        # The datapath numbers its ports differently. They can be named only if both lists have the same length.
        datapath_ports = list(dict.fromkeys(copy.port for copy in sent_packets(block) if copy.tunnel is None))
        names = dict(zip(datapath_ports, labels, strict=True)) if len(datapath_ports) == len(labels) else {}
        descriptions += describe_datapath_actions(block.datapath_actions, tunnel_nodes, names)
    return descriptions


def describe_end(
    traced: OfTrace, lookups: Sequence[TableLookup], ports: SwitchPorts, tunnel_nodes: Mapping[str, str]
) -> str:
    """Return how a pass ends; "" for a drop by a table, which :func:`describe_drop` describes once it has a name."""
    end = end_of(traced)
    if end == "delivered":
        labels = _output_labels(lookups, ports)
        return tr("sent out of {names}", names=", ".join(labels[:_MAX_NAMED])) if labels else tr("sent out")
    if end == "tunnel":
        return _describe_tunnels(tunnel_nodes)
    if end == "chosen":
        return tr("a hash chooses the bucket of a group")
    if end == "controller":
        return tr("handed to ovn-controller")
    if traced.no_neighbour:
        return tr(
            "dropped: no MAC address is known for the tunnel's next hop {no_neighbour}",
            no_neighbour=traced.no_neighbour,
        )
    if traced.problem or (end == "dropped" and lookups):
        return traced.problem
    return tr("it continues in a pass that was not traced")


def describe_drop(node_pass: NodePass) -> str:
    """Return in which stage or table a pass drops the packet."""
    for lookup in node_pass.lookups:
        if lookup.bridge != BRIDGE and lookup.rule.actions[:1] == ["drop"]:
            return tr("dropped in {stage}", stage=lookup.bridge)
    last = node_pass.lookups[-1]
    if last.stage or last.bridge != BRIDGE:
        return tr("dropped in {stage}", stage=last.stage or last.bridge)
    return tr("dropped in table {table}", table=last.rule.table)


def is_foreign(lookup: TableLookup) -> bool:
    """Return whether a flow without a southbound row drops the packet or sends it out."""
    rule = lookup.rule
    return bool(rule.priority) and not lookup.uuid and " ".join(rule.actions).startswith(("drop", "output"))


def describe_culprit(lookups: Sequence[TableLookup]) -> str:
    """Return a sentence on the port setting, or the flow without a southbound row, that ends a pass; or ""."""
    for lookup in reversed(lookups):
        rule = lookup.rule
        if any("OFPPC_NO_FWD" in line for line in rule.lines):
            return tr("The port has the OpenFlow setting {setting}.", setting="no-forward")
        if rule.table == 0 and lookup.uuid and not rule.lines:  # the actions of the flow were skipped
            return tr("The port has the OpenFlow setting {setting}.", setting="no-receive")
        if is_foreign(lookup):
            # The actions after a drop are those of the flow that led here.
            actions = "drop" if rule.actions[0] == "drop" else ",".join(rule.actions)
            flow = f"table={rule.table},priority={rule.priority},{rule.match} actions={actions}"
            return tr("This flow of {bridge} has no SB row: {flow}", bridge=lookup.bridge, flow=flow)
    return ""


def _describe_tunnels(tunnel_nodes: Mapping[str, str]) -> str:
    targets = [
        f"{address} ({node or tr('no node of this cluster')})" for address, node in tunnel_nodes.items()
    ]
    return tr("sent through the tunnel to {to}", to=", ".join(targets[:_MAX_NAMED]))


def _block_lookups(index: int, block: OfBlock) -> Iterator[TableLookup]:
    """Yield the lookups of one block. Those that are nested below an output to a patch port are in another bridge."""
    tracking = _conntrack_state(block.flow)
    entered: list[tuple[int, str]] = []  # bridges, each with the depth of the lookup that led there
    outer = block.bridge or BRIDGE
    last_named = next((rule.bridge for rule in block.rules), "")
    for rule in block.rules:
        while entered and rule.depth <= entered[-1][0]:
            entered.pop()
        # After an output of the outermost flow, the next rule is not indented.
        if not rule.depth and rule.bridge != last_named:
            outer = rule.bridge
        last_named = rule.bridge
        bridge = entered[-1][1] if entered else outer
        yield TableLookup(rule, bridge, index, tracking=tracking)
        if any(action.startswith(("ct(", "ct_clear")) for action in rule.actions):
            tracking = frozenset()  # the switch clears the state when it sends the packet to conntrack
        entered += [(rule.depth, match[1]) for match in map(_BRIDGE_LINE.match, rule.lines) if match]


def _conntrack_state(flow: str) -> frozenset[str]:
    state = _CT_STATE.search(flow)
    return frozenset(state[1].split("|")) if state else frozenset()


def _named(lookup: TableLookup, flows: LogicalFlows, release: OvnVersion | None) -> TableLookup:
    if lookup.bridge != BRIDGE:
        return lookup
    lookup = replace(lookup, release=release or DEFAULT)
    if lookup.uuid and lookup.uuid in flows:
        stage, match = flows[lookup.uuid]
        meaning = meaning_of("stages", stage)
        return replace(lookup, stage=stage, match=match, logical=True, title=meaning.title if meaning else "")
    table = openflow_table(lookup.rule.table, release)
    return replace(lookup, stage=table.key or " / ".join(table.stages), title=table.title)


def _output_labels(lookups: Iterable[TableLookup], ports: SwitchPorts) -> list[str]:
    return [port.label for port in output_ports(lookups, ports)]


def output_ports(lookups: Iterable[TableLookup], ports: SwitchPorts) -> list[SwitchPort]:
    """Return the ports of br-int that these lookups send the packet to, in order and each once."""
    actions = (action for lookup in lookups if lookup.bridge == BRIDGE for action in lookup.rule.actions)
    targets = (action.removeprefix("output:") for action in actions if action.startswith("output:"))
    numbers = dict.fromkeys(map(int, filter(str.isdecimal, targets)))
    return [ports.by_number.get(number, SwitchPort(str(number), number, "")) for number in numbers]
