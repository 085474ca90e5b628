"""The OpenFlow flows of a node as rows and cards, with the names of datapaths, pods and registers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.flows.openflow import NodeFlows
from ko_tui.backend.model.flows.openflow_tables import BUSIEST, stage_of
from ko_tui.backend.model.flows.pipeline import RuleTable, names_by_datapath, names_in_flows
from ko_tui.i18n import N_, plural, tr
from ko_tui.ovn.explain.flow_values import openflow_value
from ko_tui.ovn.explain.labels import address_label, port_label
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.openflow.fields import loaded_register, logical_term, tested_registers, whole_actions
from ko_tui.ovn.explain.openflow.syntax import describe_actions
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.output.dump_flows import OpenFlow, Rate, logical_keys
from ko_tui.ovn.ovs_flow import split_actions
from ko_tui.ovn.packet import TRANSPORTS
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.flows.logical import priority_label
from ko_tui.render.flows.match_summary import match_conditions
from ko_tui.render.flows.rows import Condition, RuleRow, TableRows
from ko_tui.render.flows.tables import dotted
from ko_tui.render.highlight import highlight
from ko_tui.render.lines import Line, Tone
from ko_tui.render.trace.rail import table_name
from ko_tui.render.trace.stage_card import CardEntry, fitted_card, register_pieces
from ko_tui.util.escaping import one_line
from ko_tui.util.regex import regex

FIRST_MULTICAST_KEY = 0x8000  # ovn-sb(5), Multicast_Group
MAX_PHRASES = 3  # of the actions in a row
_ENTERS = regex(r"load:(0x[\da-f]+)->OXM_OF_METADATA\[\],load:(0x[\da-f]+)->NXM_NX_REG14\[\]")
_IN_PORT = regex(r"\bin_port=(\d+)")
_CLEARS_VERDICT = "load:0->OXM_OF_PKT_REG4"
_FROM_TUNNEL = "move:NXM_NX_TUN_ID"
_BOOKKEEPING = regex(r"(?:push|pop|move):|.*->(?:NXM_NX_REG1[123]|NXM_NX_TUN|tun_|NXM_OF_IN_PORT)[^()]*$")
_KEY_FIELDS = {
    "metadata": (N_("in {peer}"), N_("in {count:,} datapaths")),
    "in_port": (N_("from {peer}"), N_("from {count:,} ports")),
    "reg14": (N_("from {peer}"), N_("from several ports")),  # the same key is another port in each datapath
    "reg15": (N_("to {peer}"), N_("to several ports")),
}


class OpenFlowRules:
    """The RuleRenderer for the flows of a ``dump``."""

    def __init__(self, dump: NodeFlows, endpoints: Sequence[Endpoint] = ()) -> None:
        self.dump = dump
        self._names = names_in_flows(endpoints, {})
        self._local_names = names_by_datapath(endpoints, self._names)
        self._interfaces = dict(self._interface_names())

    def rows(self, table: RuleTable[Rate]) -> TableRows[Rate]:
        return TableRows(table.groups, self._busy_row if table.stage == BUSIEST else self.row)

    def _busy_row(self, rate: Rate) -> RuleRow:
        """Return the row of a flow outside its table, led by its packets and that table."""
        row = self.row(rate)
        text = dotted(_traffic(rate), table_name(stage_of(self.dump, rate.flow)), row.when)
        return replace(row, priority=None, conditions=[Condition(text)], note="")

    def row(self, rate: Rate) -> RuleRow:
        flow = rate.flow
        action, general = self._action(flow)
        tone: Tone = "strong" if flow.actions == "drop" else "name"
        conditions = self._conditions(flow) or [Condition(tr("any packet"))]
        return RuleRow(
            flow.priority, conditions, action, general, tone, note=_traffic(rate) if flow.packets else ""
        )

    def heading(self, rate: Rate) -> str:
        flow = rate.flow
        table = tr("table {table}", table=flow.table)
        return dotted(table, priority_label(flow.priority), flow.cookie, _traffic(rate))

    def card(self, rate: Rate, width: int, height: int, _marked: str) -> list[Line]:
        flow = rate.flow
        context = self._context(flow)
        tested = [item for term in flow.match.split(",") for item in tested_registers(term, context).items()]
        loaded = filter(None, (loaded_register(action, context) for action in whole_actions(flow.actions)))
        entries = [
            CardEntry(tr("Match"), [highlight(one_line(flow.match or tr("any packet")), "openflow")]),
            CardEntry(tr("Action"), [highlight(one_line(flow.actions), "openflow")]),
            CardEntry(tr("Reads"), _register_items(tested, context.for_reads())),
            CardEntry(tr("Sets"), _register_items(list(loaded), context)),
        ]
        extras = []
        if logical := self.dump.by_cookie.get(flow.cookie):
            extras.append(CardEntry(tr("Origin"), [[(one_line(": ".join(logical)), "")]]))
        return fitted_card(entries, extras, width, height)

    def references(self, _rate: Rate) -> Sequence[str]:
        return ()

    def key_names(self, flow: OpenFlow) -> dict[str, str]:
        """Return the datapath and the ports that the numbers in a match stand for, by field (ovn-architecture(7))."""
        keys = logical_keys(flow.match)
        datapath = keys.pop("metadata", -1)
        names = {field: self._port(datapath, key) for field, key in keys.items()}
        if datapath >= 0:
            names["metadata"] = self._datapath(datapath)
        if port := _IN_PORT.search(flow.match):
            names["in_port"] = self._interface(port[1])
        return names

    def names_in(self, flow: OpenFlow) -> list[str]:
        """Return what a flow is about: its stage, logical match, datapath, ports, and the owners of its addresses."""
        context = self._context(flow)
        stage = context.stage
        owners = (address_label(term.partition("=")[2], context.names) for term in flow.match.split(","))
        return [
            stage,
            table_name(stage),
            *self.dump.by_cookie.get(flow.cookie, ()),
            *self.key_names(flow).values(),
            *owners,
        ]

    def _interface_names(self) -> Iterator[tuple[str, str]]:
        """Yield the number and name of each OpenFlow port. Table 0 assigns each to its logical port."""
        for flow in self.dump.flows:
            port = _IN_PORT.search(flow.match) if flow.table == 0 else None
            if port and (keys := _ENTERS.search(flow.actions)):
                yield port[1], self._port(int(keys[1], 16), int(keys[2], 16))
            elif port and flow.actions.startswith(_FROM_TUNNEL):
                yield port[1], tr("tunnel port {number}", number=port[1])

    def _interface(self, number: str) -> str:
        return self._interfaces.get(number) or tr("OpenFlow port {number}", number=number)

    def _datapath(self, key: int) -> str:
        return self.dump.datapaths.get(key, "").partition(" ")[2] or tr("datapath {key}", key=key)

    def _port(self, datapath: int, key: int) -> str:
        if name := self.dump.ports.get((datapath, key)):
            return port_label(name, self._names)
        if key >= FIRST_MULTICAST_KEY:
            return tr("multicast group {key}", key=key)
        return tr("logical port {key}", key=key)

    def _context(self, flow: OpenFlow) -> MatchContext:
        datapath = self._datapath(logical_keys(flow.match).get("metadata", -1))
        names = self._local_names.get(datapath, self._names)
        return MatchContext(self.dump.version or DEFAULT, stage_of(self.dump, flow), names)

    def _conditions(self, flow: OpenFlow) -> list[Condition]:
        context = self._context(flow).for_reads()
        names = self.key_names(flow)
        terms = split_actions(flow.match)
        transport = next(
            (term.removesuffix("6") for term in terms if term.removesuffix("6") in TRANSPORTS), ""
        )
        conditions = []
        for term in sorted(terms, key=_rank):
            field = term.partition("=")[0]
            if field in names:
                one, many = _KEY_FIELDS[field]
                conditions.append(Condition(tr(one, peer=names[field]), field, tr(many)))
            elif term not in (transport, f"{transport}6") or "tp_dst" not in flow.match:
                conditions += _term_conditions(term, transport, context)
            elif term != transport:
                conditions.append(Condition("IPv6"))
        return conditions

    def _action(self, flow: OpenFlow) -> tuple[str, str]:
        """Return the main actions of a flow in words, and the same without their values."""
        if keys := _ENTERS.search(flow.actions):
            return tr("enters {datapath}", datapath=self._datapath(int(keys[1], 16))), tr(
                "each enters its datapath"
            )
        if flow.actions.startswith(_FROM_TUNNEL):
            return tr("datapath and ports from the tunnel header"), ""
        if answer := openflow_value(flow.actions):
            return answer, tr("replies to each with its address")
        actions = whole_actions(flow.actions)
        if all(action.startswith(_CLEARS_VERDICT) for action in actions):  # and goes to no other table
            actions = ["drop"]
        main = [action for action in actions if not _BOOKKEEPING.match(action)] or actions
        if len(main) > 1 and main[-1].startswith("resubmit"):
            main.pop()
        main = [action for action in main if not action.startswith("load:0->")] or main
        phrases = [self._phrase(flow, action) for action in main[:MAX_PHRASES]]
        more = ["…"] if len(main) > MAX_PHRASES else []
        texts = [*(text for text, _ in phrases), *more]
        return "; ".join(texts), "; ".join([*dict.fromkeys(general for _, general in phrases), *more])

    def _phrase(self, flow: OpenFlow, action: str) -> tuple[str, str]:
        context = self._context(flow)
        verb, _, argument = action.partition(":")
        if verb == "output" and argument.isdecimal():
            return tr("sent to {port}", port=self._interface(argument)), tr("each sent to its port")
        if verb == "group":
            return describe_actions(action)[0], tr("each to its OpenFlow group")
        load = loaded_register(action, context)
        if load is None:
            text = ", ".join(describe_actions(action))
            return text, tr("rewrites an address") if verb.startswith(
                "mod_"
            ) or "nat(src=" in action else text
        if load[0] == "reg15":
            port = self._port(logical_keys(flow.match).get("metadata", -1), int(load[1]))
            return tr("to {peer}", peer=port), tr("each to its port")
        register = register_value(*load, context)
        if not _has_registers(context) or register.title == register.name:
            return "=".join(load), f"{register.name}=…"
        general = register.fact or tr("stores the {titles}", titles=register.title)
        return register.fact or tr("{title}: {value}", title=register.title, value=register.value), general


def _rank(term: str) -> int:
    """Sort the protocol and its ports first, and the datapath, conntrack and single bits last."""
    if "=" not in term or term.startswith("tp_"):
        return 0
    return 2 if term.startswith(("metadata", "ct_")) or "/0x" in term else 1


def _has_registers(context: MatchContext) -> bool:
    """Return whether registers have a known meaning in a table: they do in those of logical stages."""
    return context.stage.startswith(("ls_", "lr_"))


def _term_conditions(term: str, transport: str, context: MatchContext) -> list[Condition]:
    field = term.partition("=")[0]
    match = parse_or_none(logical_term(term, transport, context), context.version)
    if match is None or (field.startswith("reg") and field != "reg10" and not _has_registers(context)):
        return [Condition(term)]
    return [condition._replace(field=field) for condition in match_conditions(match, context)]


def _register_items(values: Sequence[tuple[str, str]], context: MatchContext) -> list[Line]:
    registers = (register_value(name, value, context) for name, value in values if _has_registers(context))
    return [register_pieces(register, "") for register in registers if register.title != register.name]


def _traffic(rate: Rate) -> str:
    if rate.flow.packets is None:
        return ""
    packets = plural(rate.flow.packets, "{count:,} packet", "{count:,} packets")
    return f"{packets}, {rate.per_second:.1f}/s" if rate.per_second else packets
