"""The OpenFlow flows of a node as rows and cards, with the names of datapaths, pods and registers."""

from collections.abc import Iterator, Sequence
from functools import cache

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.facts.drop_counters import can_drop, is_foreign_drop
from ko_tui.backend.model.flows.openflow import NodeFlows
from ko_tui.backend.model.flows.openflow_tables import stage_of
from ko_tui.backend.model.flows.owners import FlowOwners
from ko_tui.backend.model.flows.pipeline import RuleTable, names_by_datapath, names_in_flows
from ko_tui.ovn.explain.flow_values import openflow_value
from ko_tui.ovn.explain.labels import address_label, port_label
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.explain.openflow.fields import OpenFlowContext, assigned_values, logical_terms, whole_actions
from ko_tui.ovn.explain.openflow.syntax import describe_actions
from ko_tui.ovn.explain.rules import blocks_by_policy, holds_acls
from ko_tui.ovn.explain.trace.effect import named_endpoint
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.language.match import Compare, Expression, FieldRef, Value
from ko_tui.ovn.layout.register_layout import openflow_bit, register_layout
from ko_tui.ovn.output.dump_flows import OpenFlow, Rate, Traffic, logical_keys, total_traffic
from ko_tui.ovn.output.listings import OpenFlowGroup
from ko_tui.ovn.ovs_flow import match_fields, matched_protocol
from ko_tui.ovn.packet import TRANSPORTS
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.render.flows.clauses import Clauses
from ko_tui.render.flows.logical import priority_label
from ko_tui.render.flows.match_summary import match_conditions
from ko_tui.render.flows.rows import Condition, FlowSource, RuleRow, as_loss
from ko_tui.render.flows.tables import Card
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.trace.rail import table_name
from ko_tui.render.trace.stage_card import register_pieces
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, plural, tr, tr_in
from ko_tui.util.regex import regex

FIRST_MULTICAST_KEY = 0x8000  # ovn-sb(5), Multicast_Group
MAX_PHRASES = 8  # of the actions in a row; a flood has one for each port
_ENTERS = regex(r"load:(0x[\da-f]+)->OXM_OF_METADATA\[\],load:(0x[\da-f]+)->NXM_NX_REG14\[\]")
_IN_PORT = regex(r"\bin_port=(\d+)")
_GOES_ON = regex(r"resubmit\(,\d+\)")
_FROM_TUNNEL = "move:NXM_NX_TUN_ID"
_BOOKKEEPING = regex(r"(?:push|pop|move):|.*->(?:NXM_NX_REG1[123]|NXM_NX_TUN|tun_|NXM_OF_IN_PORT)[^()]*$")
_IMPLIED_BY: dict[str, tuple[str, ...]] = {
    **dict.fromkeys(TRANSPORTS, ("tp_dst",)),
    **dict.fromkeys(("icmp4", "icmp6", "icmp4.code == 0", "icmp6.code == 0"), ("icmp_type",)),
    "ct.trk": ("+new", "+est"),
    "!ct.est": ("+new",),
    "!ct.new": ("+est",),
}
_STORED = regex(r",exec\([^()]*\)")  # with a connection; too long for a row
_KEY_FIELDS = {
    "metadata": (N_("in {peer}"), N_("in {count:,} datapaths")),
    "in_port": (N_("from {peer}"), N_("from {count:,} ports")),
    "reg14": (N_("from {peer}"), N_("from several ports")),  # the same key is another port in each datapath
    "reg15": (N_("to {peer}"), N_("to several ports")),
}


class OpenFlowRules:
    """The RuleRenderer for the flows of a ``dump``. The ``groups`` of its node have the backends of Services."""

    is_counted = True

    def __init__(
        self, dump: NodeFlows, endpoints: Sequence[Endpoint] = (), groups: Sequence[OpenFlowGroup] = ()
    ) -> None:
        self._backends = {f"group:{group.id}": group.backends for group in groups}
        self.dump = dump
        self.owners = FlowOwners()
        self._names = names_in_flows(endpoints, {})
        self._local_names = names_by_datapath(endpoints, self._names)
        self._interfaces = dict(self._interface_names())

    def traffic(self, rates: Sequence[Rate]) -> Traffic | None:
        return total_traffic(rates)

    def uuids(self, rates: Sequence[Rate]) -> list[str]:
        return [cookie for rate in rates for cookie in self.dump.logical_cookies(rate.flow)]

    def _with_origin(self, row: RuleRow, flow: OpenFlow) -> RuleRow:
        """Add the owners of a flow, or a mark if it does not come from OVN's database."""
        if is_foreign_drop(flow) or self.dump.lacks_row(flow):
            warning = tr("no OVN row") if self.dump.lacks_row(flow) else tr("not from OVN")
            return replace(row, warning=warning, sign=(glyphs().warn, "warn"))
        if origin := self.dump.other_rows.get(flow.cookie):
            return replace(row, owners=[self._names.ports.get(origin.name, origin)])
        _, match = self.dump.by_cookie.get(flow.cookie, ("", ""))
        owners = (self.owners.of_cookie(cookie, match) for cookie in self.dump.logical_cookies(flow))
        return replace(row, owners=list(filter(None, owners)))

    def row(self, rate: Rate) -> RuleRow:
        flow = rate.flow
        action, general = self._action(flow)
        stage = stage_of(self.dump, flow)
        conditions = self._conditions(flow) or [Condition(tr("any packet"))]
        loads = _verdict_loads(self.dump.version or DEFAULT) if holds_acls(stage) else {}
        verdict = next((verdict for load, verdict in loads.items() if load in flow.actions), "")
        if verdict:
            action = text_for(f"effect.general.{verdict}")
        row = self._with_origin(RuleRow(flow.priority, conditions, action, general), flow)
        if not self.drops(rate):
            return row
        if blocks_by_policy(stage) or flow.actions == "drop":
            return as_loss(row, stage, rejects=verdict == "rejected")
        sign = glyphs().bad  # it marks the packet for a drop, or replaces it with an error
        return replace(
            row, action=f"{sign} {action}", general_action=f"{sign} {general or action}", tone="drop"
        )

    def drops(self, rate: Rate) -> bool:
        return can_drop(rate.flow, self.dump.version or DEFAULT)

    def source(self, rate: Rate) -> FlowSource:
        flow = rate.flow
        return FlowSource(flow.match or "*", flow.actions, ("openflow", "openflow"))

    def example(self, table: RuleTable[Rate]) -> Rate | None:
        """Return the flow with the most packets, of those that do more than go to another table."""
        acting = (rate for rate in table.rules if not _GOES_ON.fullmatch(rate.flow.actions))
        return max(acting, key=lambda rate: rate.flow.packets or 0, default=None)

    def heading(self, rate: Rate) -> list[str]:
        flow = rate.flow
        return [priority_label(flow.priority), flow.cookie and f"cookie {flow.cookie}"]

    def card(self, rate: Rate) -> Card:
        flow = rate.flow
        context = self.context(flow)
        terms = logical_terms(flow.match, context.for_reads())
        tested = [
            (term.field, term.values[0])
            for name, term in terms
            if isinstance(term, Compare) and name != "metadata"
        ]
        loaded = [
            item
            for action in whole_actions(flow.actions)
            for item in assigned_values(action, context).items()
        ]
        counter = plural(flow.packets or 0, "{count:,} packet", "{count:,} packets")
        if flow.duration is not None:
            counter += tr(
                ", {bytes:,} bytes in {duration:,.0f} s", bytes=flow.bytes or 0, duration=flow.duration
            )
        return {
            tr("Match"): Clauses(flow.match or tr("any packet"), syntax="openflow"),
            tr("Action"): Clauses(flow.actions, syntax="openflow"),
            tr("Group"): text_lines(*self._backend_names(flow)),
            tr("Sets"): _register_items(loaded, context),
            tr("Reads"): _register_items(tested, context.for_reads()),
            tr("Origin"): text_lines(self.origin(flow)),
            tr_in("flow", "Count"): text_lines("" if flow.packets is None else counter),
        }

    def origin(self, flow: OpenFlow) -> str:
        """Return the logical flow or the other southbound row that a flow was made from; "" if there is none."""
        row = self.dump.other_rows.get(flow.cookie)
        return describe_object(row).strip() if row else ": ".join(self.dump.by_cookie.get(flow.cookie, ()))

    def _backend_names(self, flow: OpenFlow) -> list[str]:
        """Return the backends among which the last action of a flow chooses, if that is a group."""
        backends = self._backends.get(flow.actions.rpartition(",")[2], ())
        return [named_endpoint(backend, self.context(flow).names) for backend in backends]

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
        context = self.context(flow)
        stage = context.stage
        owners = (address_label(value, context.names) for value in match_fields(flow.match).values())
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

    def context(self, flow: OpenFlow) -> OpenFlowContext:
        """Return what decides the meaning of the fields in a flow."""
        datapath = self._datapath(logical_keys(flow.match).get("metadata", -1))
        names = self._local_names.get(datapath, self._names)
        stage = stage_of(self.dump, flow)
        return OpenFlowContext(
            self.dump.version or DEFAULT, stage, names, stages=(stage,), protocol=matched_protocol(flow.match)
        )

    def _conditions(self, flow: OpenFlow) -> list[Condition]:
        context = self.context(flow).for_reads()
        names = self.key_names(flow)
        conditions = []
        for field, term in sorted(logical_terms(flow.match, context), key=_rank):
            if field in names:
                one, many = _KEY_FIELDS[field]
                conditions.append(Condition(tr(one, peer=names[field]), field, tr(many)))
            elif not _is_implied(str(term), flow.match):
                conditions += (
                    condition._replace(field=field) for condition in match_conditions(term, context)
                )
        return conditions

    def _action(self, flow: OpenFlow) -> tuple[str, str]:
        """Return the main actions of a flow in words, and the same without their values."""
        if keys := _ENTERS.search(flow.actions):
            return tr("enters {datapath}", datapath=self._datapath(int(keys[1], 16))), tr(
                "each enters its datapath"
            )
        if flow.actions.startswith(_FROM_TUNNEL):
            return tr("datapath and ports from the tunnel header"), ""
        if backends := self._backend_names(flow):
            return text_for("effect.backend", names=", ".join(backends)), text_for("effect.general.backend")
        if answer := openflow_value(flow.actions):
            return answer, tr("replies to each with its address")
        actions = whole_actions(flow.actions)
        verdicts, _ = openflow_bit(register_layout(self.dump.version or DEFAULT).acl_drop)
        if all(action.startswith(f"load:0->{verdicts}") for action in actions):  # and goes to no other table
            actions = ["drop"]
        main = [action for action in actions if not _BOOKKEEPING.match(action)] or actions
        if len(main) > 1 and main[-1].startswith("resubmit"):
            main.pop()
        main = [action for action in main if not action.startswith("load:0->")] or main
        phrases = [self._phrase(flow, action) for action in main[:MAX_PHRASES]]
        more = [tr("{count:,} more", count=len(main) - MAX_PHRASES)] if len(main) > MAX_PHRASES else []
        texts = [*(text for text, _ in phrases), *more]
        return "; ".join(texts), "; ".join(dict.fromkeys(general for _, general in phrases))

    def _phrase(self, flow: OpenFlow, action: str) -> tuple[str, str]:
        context = self.context(flow)
        verb, _, argument = action.partition(":")
        if verb == "output" and argument.isdecimal():
            return tr("sent to {port}", port=self._interface(argument)), tr("each sent to its port")
        if verb == "group":
            return next(describe_actions(action, context)), tr("each to its OpenFlow group")
        values = assigned_values(action, context)
        if not values:
            text = ", ".join(describe_actions(_STORED.sub("", action), context))
            return text, tr("rewrites an address") if "nat(src=" in action else text
        name, value = map(str, values.popitem())
        if name == "reg15" and value.isdecimal():
            port = self._port(logical_keys(flow.match).get("metadata", -1), int(value))
            return tr("to {peer}", peer=port), tr("each to its port")
        register = register_value(name, value, context)
        if register.title == name:
            return f"{name} = {value}", tr("sets {name}", name=name)
        general = register.fact or tr("sets the {title}", title=register.title)
        return register.fact or tr("{title}: {value}", title=register.title, value=register.value), general


def _rank(item: tuple[str, Expression]) -> int:
    """Sort the protocol and its ports first, then the source, and the datapath, conntrack and single bits last."""
    field, term = item
    if field.startswith(("metadata", "ct_", "reg10")) or "[" in str(term):
        return 3
    if isinstance(term, FieldRef) or field.startswith(("tp_", "icmp_")):
        return 0
    return 1 if field.endswith(("_src", "reg14", "in_port")) else 2


def _is_implied(term: str, match: str) -> bool:
    """Return whether the words for another term of a match include this one."""
    return any(other in match for other in _IMPLIED_BY.get(term, ()))


def _register_items(values: Sequence[tuple[FieldRef, Value]], context: MatchContext) -> list[Line]:
    return [
        register_pieces(register_value(str(field), str(value), context), "")
        for field, value in values
        if context.register(str(field)) or field.name.startswith(("flags.", "ct_mark."))
    ]


@cache
def _verdict_loads(version: OvnVersion) -> dict[str, str]:
    """Return the verdict of an ACL by the action that sets it."""
    layout = register_layout(version)
    bits = {layout.acl_allow: "allowed", layout.acl_drop: "denied", layout.acl_reject: "rejected"}
    return {"load:0x1->{}[{}]".format(*openflow_bit(bit)): verdict for bit, verdict in bits.items()}
