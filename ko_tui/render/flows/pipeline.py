"""The rules of a switch or router: their rows, and the details of the selected one."""

from collections.abc import Sequence

from msgspec import Struct, field

from ko_tui.backend.model.flows.counts import FlowCounts
from ko_tui.backend.model.flows.owners import FlowOwners
from ko_tui.backend.model.flows.pipeline import Pipelines, RuleTable, uuid_of
from ko_tui.ovn.explain.actions import parsed_actions
from ko_tui.ovn.explain.dataflow import values_first
from ko_tui.ovn.explain.flow_effect import flow_as_stage
from ko_tui.ovn.explain.flow_values import with_values
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.model import EffectKey, ExplainedStage, StageEffect
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.priorities import acl_use
from ko_tui.ovn.explain.rules import (
    Twins,
    hint_of,
    holds_acls,
    is_own_acl,
    verdict_of,
    without_hint,
)
from ko_tui.ovn.explain.table_example import spread, typical_flow
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.output.dump_flows import Traffic
from ko_tui.ovn.output.lflow_list import Flow, parse_flow
from ko_tui.render.flows.clauses import Clauses
from ko_tui.render.flows.logical import priority_label
from ko_tui.render.flows.match_summary import match_conditions
from ko_tui.render.flows.rows import Condition, FlowSource, RuleRow, as_loss
from ko_tui.render.flows.tables import Card
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Tone, text_lines
from ko_tui.render.trace.stage_card import register_pieces
from ko_tui.texts.catalog import has_text, text_for
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.regex import regex

_FAMILIES = {"IPv4": regex(r"\bip4\b"), "IPv6": regex(r"\bip6\b")}
_REASON = regex(r"(?:: |：).*")  # after the verdict of a built-in ACL, whose match shows the same
_VALUES_IN_MATCH = (
    EffectKey.ALLOWED,
    EffectKey.DENIED,
    EffectKey.REJECTED,
    EffectKey.PASSED,
    EffectKey.CONNECTED,
)
_DEFAULT_DROPS = ("acl_np_drop", "acl_sg_deny_all", "acl_private_subnet")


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

    def row(self, twins: Twins) -> RuleRow:
        flows = flows_of(twins)
        flow = flows[0]
        if not flow.known:
            return RuleRow(0, [Condition(flow.raw.strip())], tr("unknown"), tone="warn")
        stage = self._stage(flow)
        effect = stage.effect
        general = _general_action(stage)
        text = with_values(
            effect.key, effect.text, parsed_actions(flow.actions, self.pipelines.version), stage.stage.layout
        )
        if holds_acls(flow.stage):
            text = tr("no verdict") if effect.key == EffectKey.NO_RULE_IN_TIER else _REASON.sub("", text)
        is_taken = any(twin.uuid in self.pipelines.taken for twin in flows)
        row = RuleRow(
            flow.priority,
            _conditions(
                flows, self._context(flow).for_reads(), is_default=acl_use(stage.stage) in _DEFAULT_DROPS
            ),
            general if effect.key in _VALUES_IN_MATCH else text,
            general or effect.text,
            _tone(effect),
            owners=list(filter(None, [self.owners.of(flow)])),
            sign=(glyphs().filled if is_taken else " ", "accent"),
        )
        return as_loss(row, flow.stage, rejects=effect.rejects) if effect.loses else row

    def source(self, twins: Twins) -> FlowSource:
        flow = self._taken_first(twins)[0]
        match = flow.match if flow.known else flow.raw.strip()
        return FlowSource(match, flow.actions, ("match", "actions"))

    def example(self, table: RuleTable[Twins]) -> Twins | None:
        rules = {flows_of(twins[:1])[0]: twins for twins in spread(table.rules)}
        flow = typical_flow([flow for flow in rules if flow.known])
        return rules[flow] if flow else None

    def heading(self, twins: Twins) -> list[str]:
        flows = self._taken_first(twins)
        parts = [priority_label(flows[0].priority), flows[0].uuid and f"uuid {flows[0].uuid}"]
        if flows[0].uuid in self.pipelines.taken:
            return [*parts, tr("matched by the traced packet")]
        if len(flows) > 1:
            parts.append(plural(len(flows), "{count:,} flow", "{count:,} flows"))
        if len({hint_of(flow, self.pipelines.version) for flow in flows}) > 1:
            parts.append(tr("new or established"))
        if len(_families(flows)) > 1:
            parts.append(tr("IPv4 or IPv6"))
        return parts

    def card(self, twins: Twins) -> Card:
        flow = self._taken_first(twins)[0]
        if not flow.known:
            return {tr("Flow"): text_lines(flow.raw.strip())}
        stage = self._stage(flow)
        return {
            tr("Match"): Clauses(flow.match, syntax="match"),
            tr("Action"): Clauses(flow.actions, syntax="actions"),
            tr("Nodes"): text_lines(*self._node_packets(twins)),
            tr("Sets"): [register_pieces(register, "") for register in values_first(stage)],
            tr("Reads"): [register_pieces(register, "") for register in stage.reads],
            tr("Owner"): text_lines(owner_label(self.owners.of(flow)), stage.use),
        }

    def drops(self, twins: Twins) -> bool:
        flow = flows_of(twins[:1])[0]
        return flow.known and verdict_of(flow.stage, flow.actions, self.pipelines.version) in (
            "drop",
            "reject",
        )

    def hit_table(
        self, tables: Sequence[RuleTable[Twins]], *, uses_counts: bool, is_filtered: bool
    ) -> RuleTable[Twins]:
        """Return the table to open on: where policies drop packets, else the first.

        Among the results of a filter, those with hits come next, and then the last with policies.
        """

        def rank(index: int) -> tuple[float, ...]:
            table = tables[index]
            has_policies = holds_acls(table.stage) or table.stage == "lr_in_policy"
            rules = table.rules if uses_counts else []
            own = list(filter(is_own_acl, rules)) if has_policies else []
            dropped, decided, passed = (
                self.traffic(some) or Traffic(0, None) for some in (list(filter(self.drops, own)), own, rules)
            )
            drops = dropped.per_second or 0.0, dropped.packets, table.packets or 0
            if not is_filtered:
                return *drops, -index
            return (
                *drops,
                decided.packets,
                bool(passed.packets),
                has_policies,
                index if has_policies else -index,
            )

        return tables[max(range(len(tables)), key=rank)]

    def _node_packets(self, twins: Twins) -> list[str]:
        """Return the packets of a rule on each node that has it, the busiest first, and the number of the others."""
        if self.counts is None:
            return []
        packets = self.counts.by_node(self.uuids([twins]))
        texts = [
            plural(count, "{node}: {count:,} packet", "{node}: {count:,} packets", node=node)
            for node, count in sorted(packets.items(), key=lambda item: (-item[1], item[0]))
        ]
        if (traffic := self.traffic([twins])) and traffic.is_shared:
            texts.append(tr("= Another ACL has the same OpenFlow flow. These are the packets of both."))
        if others := len(self.counts.nodes) - len(packets):
            texts.append(plural(others, "not installed on {count} node", "not installed on {count} nodes"))
        return texts

    def _taken_first(self, twins: Twins) -> list[Flow]:
        """Return the flows of a rule: first the one that a traced packet matched, then by their packets."""
        counts = self.counts or FlowCounts()
        return sorted(
            flows_of(twins),
            key=lambda flow: (flow.uuid not in self.pipelines.taken, -counts.by_node([flow.uuid]).total()),
        )

    def _context(self, flow: Flow) -> MatchContext:
        version = self.pipelines.version
        return MatchContext(version, flow.stage, self.pipelines.names.for_match(flow.match, version))

    def _stage(self, flow: Flow) -> ExplainedStage:
        return flow_as_stage(flow, self._context(flow))


def _general_action(stage: ExplainedStage) -> str:
    """Return the effect of a flow without its ports and addresses; "" if it has none."""
    if stage.effect.key == EffectKey.REGISTERS:
        return tr("stores the {titles}", titles=", ".join(register.title for register in values_first(stage)))
    key = f"effect.general.{stage.effect.key}"
    return text_for(key) if has_text(key) else ""


def _tone(effect: StageEffect) -> Tone:
    if effect.kind == "doubt":
        return "warn"
    return "dim" if effect.key == EffectKey.UNCHANGED else ""


def _conditions(flows: Sequence[Flow], context: MatchContext, *, is_default: bool) -> list[Condition]:
    match = parse_or_none(without_hint(flows[0], context.version), context.version)
    if match is None:
        return [Condition(flows[0].match)]
    families = _families(flows)
    conditions = match_conditions(match, context, both_families=len(families) > 1)
    if is_default:
        conditions = _other_traffic(conditions)
    # The name or the count that replaces an address does not show its IP version.
    if families == ["IPv6"] and not any("v6" in condition.text for condition in conditions):
        conditions.insert(0, Condition("IPv6"))
    return conditions


def _other_traffic(conditions: Sequence[Condition]) -> list[Condition]:
    """Return the conditions of the default drop of a policy, which matches all IP packets of its pods."""
    template = N_("other traffic {pods}")
    pods = [each for each in conditions if each.field in ("inport", "outport")]
    named = [
        Condition(tr(template, pods=text), name, tr(template, pods=str(many))) for text, name, many in pods
    ]
    others = [each for each in conditions if each.text != "IP" and each not in pods]
    return [*(named or [Condition(tr("other traffic"))]), *others]


def _families(flows: Sequence[Flow]) -> list[str]:
    return [name for name, pattern in _FAMILIES.items() if any(pattern.search(flow.match) for flow in flows)]
