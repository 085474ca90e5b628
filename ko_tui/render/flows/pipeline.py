"""The rules of a switch or router: their rows, and the details of the selected one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.model.flows.owners import FlowOwners
from ko_tui.backend.model.flows.pipeline import Pipelines, RuleTable, uuid_of
from ko_tui.ovn.explain.actions import parsed_actions
from ko_tui.ovn.explain.dataflow import values_first
from ko_tui.ovn.explain.flow import explain_flow
from ko_tui.ovn.explain.flow_effect import flow_as_stage
from ko_tui.ovn.explain.flow_values import with_values
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.model import ExplainedStage, StageEffect
from ko_tui.ovn.explain.rules import Twins, hint_of, holds_acls, named_sets, without_hint
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.output.lflow_list import Flow, parse_flow
from ko_tui.render.flows.logical import logical_flow_lines, priority_label
from ko_tui.render.flows.match_summary import match_conditions
from ko_tui.render.flows.rows import Condition, RuleRow, TableRows
from ko_tui.render.flows.tables import dotted
from ko_tui.render.flows.traffic import node_packets_text
from ko_tui.render.folding import folded
from ko_tui.render.glyphs import glyphs
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import Line, Tone, section, text_lines
from ko_tui.render.trace.stage_card import flow_card
from ko_tui.texts.catalog import has_text, text_for
from ko_tui.texts.i18n import plural, tr
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.model.flows.counts import FlowCounts
    from ko_tui.ovn.output.dump_flows import Traffic

_FAMILIES = {"IPv4": regex(r"\bip4\b"), "IPv6": regex(r"\bip6\b")}
_REASON = regex(r"(?:: |：).*")  # after the verdict of a built-in ACL, whose match shows the same
_ACL_VERDICTS = ("allowed", "denied", "rejected", "passed")
_LOSSES = ("drop", "reject", "denied", "rejected", "bad_connection")


def flows_of(twins: Twins) -> list[Flow]:
    """Return the flows of a rule."""
    return [parse_flow(line.decode(errors="replace")) for line in twins]


class LogicalRules(Struct):
    """The RuleRenderer for the logical flows of ``pipelines``. The ``owners`` grow as they are found."""

    pipelines: Pipelines = field(default_factory=Pipelines)
    owners: FlowOwners = field(default_factory=FlowOwners)
    counts: FlowCounts | None = None

    @property
    def is_counted(self) -> bool:
        return bool(self.counts and self.counts.nodes)

    def traffic(self, rules: Sequence[Twins]) -> Traffic | None:
        return self.counts.of(self.uuids(rules)) if self.counts else None

    def uuids(self, rules: Sequence[Twins]) -> list[str]:
        return [uuid_of(line) for twins in rules for line in twins]

    def rows(self, table: RuleTable[Twins]) -> TableRows[Twins]:
        return TableRows(table.groups, self.row)

    def row(self, twins: Twins) -> RuleRow:
        flows = flows_of(twins)
        flow = flows[0]
        if not flow.known:
            return RuleRow(0, [Condition(flow.raw.strip())], tr("unknown"), tone="warn")
        stage = self._stage(flow)
        effect = stage.effect
        general = _general_action(stage)
        text = with_values(effect.key, effect.text, parsed_actions(flow.actions, self.pipelines.version))
        if holds_acls(flow.stage):
            text = tr("no verdict") if effect.key == "no_rule_in_tier" else _REASON.sub("", text)
        is_taken = any(twin.uuid in self.pipelines.taken for twin in flows)
        return RuleRow(
            flow.priority,
            _conditions(flows, self._context(flow).for_reads()),
            general if effect.key in (*_ACL_VERDICTS, "connected") else text,  # the conditions have the rest
            general or effect.text,
            _tone(effect),
            owners=list(filter(None, [self.owners.of(flow)])),
            sign=(glyphs().filled if is_taken else " ", "accent"),
        )

    def heading(self, twins: Twins) -> str:
        flows = self._taken_first(twins)
        parts = [priority_label(flows[0].priority), flows[0].uuid]
        if flows[0].uuid in self.pipelines.taken:
            return dotted(*parts, tr("matched by the traced packet"))
        if len(flows) > 1:
            parts.append(plural(len(flows), "{count:,} flow", "{count:,} flows"))
        if len(set(map(hint_of, flows))) > 1:
            parts.append(tr("new or established"))
        if len(_families(flows)) > 1:
            parts.append(tr("IPv4 or IPv6"))
        return dotted(*parts)

    def card(self, twins: Twins, width: int, height: int, marked: str) -> list[Line]:
        flow = self._taken_first(twins)[0]
        if not flow.known:
            return folded(text_lines(flow.raw.strip()), width)
        stage = self._stage(flow)
        if owner := self.owners.of(flow):
            stage.objects = [owner]
        nodes = text_lines(dotted(*self._node_packets(twins)))
        return flow_card(stage, width, height, marked, nodes)

    def _node_packets(self, twins: Twins) -> list[str]:
        """Return the packets of a rule on each node that was read, the busiest first."""
        if self.counts is None:
            return []
        packets = self.counts.by_node(self.uuids([twins]))
        nodes = sorted(self.counts.nodes, key=lambda node: (-packets.get(node, -1), node))
        return [f"{node}: {node_packets_text(packets.get(node))}" for node in nodes]

    def references(self, twins: Twins) -> list[str]:
        flow = self._taken_first(twins)[0]
        stage = self._stage(flow)
        registers = [register.name for register in (*stage.reads, *values_first(stage))]
        return list(dict.fromkeys([*registers[:1], *named_sets(flow.match), *registers]))

    def explanation(self, twins: Twins) -> list[Line]:
        """Return all that is known about a rule, for a screen of its own."""
        flow, *others = self._taken_first(twins)
        version = self.pipelines.version
        explained = explain_flow(
            flow.stage, flow.match, flow.actions, priority=flow.priority, version=version
        )
        lines = logical_flow_lines(replace(explained, uuid=flow.uuid), flow.match, self.owners.of(flow))
        twin_lines = []
        for twin in others:
            twin_lines += [code_line(twin.match, "match"), code_line(twin.actions, "actions")]
        return [
            *lines,
            *section(tr("Nodes"), text_lines(*self._node_packets(twins), indent=" ")),
            *section(tr("Other flows of this rule"), twin_lines),
        ]

    def _taken_first(self, twins: Twins) -> list[Flow]:
        return sorted(flows_of(twins), key=lambda flow: flow.uuid not in self.pipelines.taken)

    def _context(self, flow: Flow) -> MatchContext:
        return MatchContext(self.pipelines.version, flow.stage, self.pipelines.names.for_match(flow.match))

    def _stage(self, flow: Flow) -> ExplainedStage:
        return flow_as_stage(flow, self._context(flow))


def _general_action(stage: ExplainedStage) -> str:
    """Return the effect of a flow without its ports and addresses; "" if it has none."""
    if stage.effect.key == "registers":
        return tr("stores the {titles}", titles=", ".join(register.title for register in values_first(stage)))
    key = f"effect.general.{stage.effect.key}"
    return text_for(key) if has_text(key) else ""


def _tone(effect: StageEffect) -> Tone:
    """Return the tone of an action. A rule that drops is intended, so it is bold and not red."""
    if effect.key in _LOSSES:
        return "strong"
    if effect.kind == "doubt":
        return "warn"
    return "dim" if effect.key == "unchanged" else "name"


def _conditions(flows: Sequence[Flow], context: MatchContext) -> list[Condition]:
    match = parse_or_none(without_hint(flows[0]), context.version)
    if match is None:
        return [Condition(flows[0].match)]
    families = _families(flows)
    conditions = match_conditions(match, context, both_families=len(families) > 1)
    # The name or the count that replaces an address does not show its IP version.
    if families == ["IPv6"] and not any("v6" in condition.text for condition in conditions):
        conditions.insert(0, Condition("IPv6"))
    return conditions


def _families(flows: Sequence[Flow]) -> list[str]:
    return [name for name, pattern in _FAMILIES.items() if any(pattern.search(flow.match) for flow in flows)]
