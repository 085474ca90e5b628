"""Explain the table lookups of an ``ofproto/trace``, with the registers that each sets."""

from collections.abc import Sequence
from typing import ClassVar

from msgspec.structs import asdict, replace

from ko_tui.ovn.explain.catalogue import meaning_of, register_family
from ko_tui.ovn.explain.model import RegisterValue
from ko_tui.ovn.explain.openflow.explain import ExplainedOpenFlow, describe_other_bridge, explain_in_table
from ko_tui.ovn.explain.openflow.fields import OpenFlowContext
from ko_tui.ovn.explain.openflow.release import is_on_integration_bridge
from ko_tui.ovn.explain.openflow.syntax import traced_values
from ko_tui.ovn.explain.openflow.tables import OpenFlowTable
from ko_tui.ovn.explain.openflow.trace_tables import name_tables
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.output.ofproto_trace import OfRule
from ko_tui.ovn.ovs_flow import match_fields, matched_protocol
from ko_tui.ovn.versions import DEFAULT, OvnVersion


class LookupRow(ExplainedOpenFlow, frozen=True):
    """A table lookup of an ``ofproto/trace``. ``does`` includes the switch's remarks on the actions.

    ``key`` names a table that implements no logical one. ``registers`` are those that it sets, with header fields.
    """

    match: str
    no_match: bool
    actions: Sequence[str]
    registers: Sequence[RegisterValue]
    key: str
    depth: int

    not_in_json: ClassVar[tuple[str, ...]] = ("matches", "does", "packets", "key", "depth")

    @property
    def stage(self) -> str:
        """The logical table; "" if it has none, or if that is in doubt."""
        return self.stages[0] if len(self.stages) == 1 else ""

    @property
    def summary(self) -> str:
        """What its logical table does, or ""."""
        meaning = meaning_of("stages", self.stage)
        return meaning.summary if meaning else ""

    @property
    def is_idle(self) -> bool:
        """Whether it passes every packet on, unchanged."""
        only_continues = len(self.actions) == 1 and self.actions[0].startswith("resubmit(")
        return only_continues and match_fields(self.match).keys() <= {"metadata"}


def explain_lookups(rules: Sequence[OfRule], releases: Sequence[OvnVersion]) -> list[LookupRow]:
    """Explain each lookup of a trace that is of one of the ``releases``."""
    version = DEFAULT if DEFAULT in releases or not releases else releases[-1]
    tables = iter(name_tables(list(filter(is_on_integration_bridge, rules)), releases))
    rows = []
    for rule in rules:
        if is_on_integration_bridge(rule):
            table = next(tables)
            rows.append(_row(rule, table, OpenFlowContext(version, stages=table.stages or (table.key,))))
        else:
            table = OpenFlowTable(rule.table, describe_other_bridge(rule.bridge))
            rows.append(_row(rule, table, OpenFlowContext(is_ovn=False)))
    return rows


def _row(rule: OfRule, table: OpenFlowTable, context: OpenFlowContext) -> LookupRow:
    return LookupRow(
        **asdict(explain_in_table(rule, table, context)),
        match=rule.match,
        no_match=rule.no_match,
        actions=[line for line in rule.own_lines if not line.startswith("->")],
        registers=_registers(rule, table, replace(context, protocol=matched_protocol(rule.match))),
        key=table.key,
        depth=rule.depth,
    )


def _registers(rule: OfRule, table: OpenFlowTable, context: OpenFlowContext) -> list[RegisterValue]:
    """Return the last value that a lookup gives to each register, without the working values of ovn-controller."""
    values = {str(field): str(value) for field, value in traced_values(rule.own_lines, context).items()}
    values.pop("in_port", None)  # it is only saved and restored
    registers = []
    for name, value in values.items():
        register = context.register(name)
        is_result_flag = register is not None and register.of_controller and register.kind == "bool"
        if value != "0" or (table.stages and not is_result_flag):
            registers.append(_titled(register_value(name, value, context), context))
    return registers


def _titled(register: RegisterValue, context: OpenFlowContext) -> RegisterValue:
    """Give the title of the whole field to bits that have none of their own."""
    whole = register.name.partition("[")[0]
    if register.title != register.name or register_family(whole) or not meaning_of("fields", whole):
        return register
    return replace(register, title=context.short_title(whole))
