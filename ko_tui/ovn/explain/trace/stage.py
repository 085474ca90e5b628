"""Explain one stage of a trace, and apply its actions to the running packet."""

from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct, field

from ko_tui.ovn.explain.actions import action_sentence, parsed_actions
from ko_tui.ovn.explain.catalogue import meaning_of, purpose_text
from ko_tui.ovn.explain.dataflow import registers_read
from ko_tui.ovn.explain.match import MatchContext, match_objects, match_sentence
from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue, Sentence
from ko_tui.ovn.explain.priorities import purpose_of
from ko_tui.ovn.explain.trace import symbolic_packet
from ko_tui.ovn.explain.trace.assumptions import (
    action_assumptions,
    carry_assumptions,
    match_assumptions,
    printed_assumptions,
)
from ko_tui.ovn.explain.trace.branches import BranchStep
from ko_tui.ovn.explain.trace.symbolic_packet import RunningPacket
from ko_tui.ovn.explain.values import describe_value
from ko_tui.ovn.language.actions import Action, ActionCall, Next, ResultCall
from ko_tui.ovn.language.match import RequiredValues
from ko_tui.ovn.language.match_parser import parse_or_none, required_values
from ko_tui.ovn.layout.register_layout import RegisterLayout
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_BRANCH_INDENT = 4  # columns by which ovn-trace indents a branch
_VERDICT_TABLES = ("acl_action", "acl_after_lb_action")  # they only clear a verdict, unless they drop
_SUMMARY_ENDS = ("};", "}", ";")  # of the summary form, which --all prints too
# The assignment of an address whose digits were hidden before it was posted: x.x.0.12, XX:XX:XX:XX:XX:XX.
_REDACTED_ASSIGNMENT = regex(r"([\w.]+) = ((?:[\da-fA-F]*[.:])*[xX*]+(?:[.:][\da-fA-FxX*]+)+);$")


class StageContext(Struct, frozen=True):
    """What is needed to explain a stage, besides the stage and the packet."""

    match: MatchContext
    later: Sequence[RequiredValues]  # what the following matches of the same pipeline require
    beyond: Sequence[RequiredValues]  # the same for the rest of the branch
    backend: str  # the value of --lb-dst, or ""
    with_texts: bool
    models_nodes: bool = False  # see Trace


class _Execution(Struct):
    """Applies the lines of a stage to the packet, and collects what they do."""

    packet: RunningPacket
    context: StageContext
    layout: RegisterLayout
    sentences: list[Sentence] = field(default_factory=list)
    written: list[str] = field(default_factory=list)
    assumptions: list[str] = field(default_factory=list)
    has_effect: bool = False

    def run(self, stage: Stage) -> None:
        for line in stage.lines:
            if line.kind == "action" and line.text not in _SUMMARY_ENDS:
                self._run_actions(line.text)
            elif line.kind in ("comment", "error"):
                self.has_effect = True
                self.written += symbolic_packet.apply_text(self.packet, line.text)
                self.assumptions += printed_assumptions(line.text)

    def _run_actions(self, text: str) -> None:
        redacted = _REDACTED_ASSIGNMENT.match(text)
        if redacted:
            self.packet.write(redacted[1], redacted[2])
            self.written.append(redacted[1])
        for action in parsed_actions(text, self.context.match.version):
            if not redacted:
                self._apply(action)
            if self.context.with_texts:
                self.sentences.append(self._describe(action))

    def _apply(self, action: Action) -> None:
        context = self.context
        self.has_effect = self.has_effect or not isinstance(action, Next)
        self.written += symbolic_packet.apply_action(
            self.packet, action, self.layout, context.later, context.beyond
        )
        if context.backend and _balances_without_backends(action):
            self.written += symbolic_packet.translate(self.packet, context.backend)
        self.assumptions += action_assumptions(action)

    def _describe(self, action: Action) -> Sentence:
        """Explain an action that has been applied. A lookup gets its result, if later matches reveal it."""
        sentence = action_sentence(action, self.context.match)
        result = self.packet.read(str(action.field)) if isinstance(action, ResultCall) else ""
        if result in ("0", "1"):
            sentence.text = tr("{text}: yes" if result == "1" else "{text}: no", text=sentence.text)
        return sentence


def _balances_without_backends(action: Action) -> bool:
    return (
        isinstance(action, ActionCall)
        and action.name.startswith("ct_lb")
        and not action.arguments.get("backends")
    )


def explain_stage(stage: Stage, step: BranchStep, context: StageContext) -> ExplainedStage:
    """Explain a stage, and update the packet and the trail of its branch."""
    explained = _describe_table(stage, step, with_texts=context.with_texts)
    packet = step.branch.packet
    if stage.no_match:
        explained.match = Sentence(tr("No flow matched: the packet is dropped here."), "")
        explained.packet_before = packet.view()
        explained.packet = packet.view()
        return explained
    _apply_match(explained, packet, context.match)
    explained.assume(carry_assumptions(stage, packet, models_nodes=context.models_nodes))
    before = packet.copy()
    execution = _Execution(packet, context, stage.layout)
    execution.run(stage)
    step.branch.trail.record(stage, before, packet)
    explained.assume(execution.assumptions)
    explained.actions = [*_built_in_allow(stage), *execution.sentences]
    explained.packet_before = before.view()
    explained.packet = packet.view()
    explained.changed = changed_names(execution.written, before, packet)
    explained.quiet = _only_clears_verdict(stage) or (bool(stage.actions) and not execution.has_effect)
    if context.with_texts:
        explained.match = match_sentence(stage.match, context.match.for_reads())
        explained.use = purpose_of(stage)
        explained.registers = register_values(execution.written, packet, context.match)
        explained.reads = register_values(
            registers_read(stage.match, tuple(stage.actions), stage.version),
            before,
            context.match.for_reads(),
        )
    return explained


def _describe_table(stage: Stage, step: BranchStep, *, with_texts: bool) -> ExplainedStage:
    meaning = meaning_of("stages", stage.name)
    purpose = ""
    if with_texts:
        purpose = purpose_text(meaning) if meaning else tr("Unknown table: its flow is shown as is.")
    block = step.block
    return ExplainedStage(
        stage=stage,
        block=block,
        depth=step.branch.indent // _BRANCH_INDENT,
        datapath=block.datapath if block else "",
        pipeline=block.pipeline if block else "",
        title=meaning.title if meaning else tr("unknown table"),
        purpose=purpose,
        known=meaning is not None,
    )


def _apply_match(explained: ExplainedStage, packet: RunningPacket, context: MatchContext) -> None:
    """Record the objects and assumptions of the match, and what it reveals of the packet. That is not a change."""
    match = explained.stage.match
    tree = parse_or_none(match, context.version)
    if tree is None:
        return
    explained.objects = match_objects(tree, context.names)
    explained.assume(match_assumptions(tree))
    symbolic_packet.learn(packet, required_values(match, context.version))


def _only_clears_verdict(stage: Stage) -> bool:
    return stage.name.endswith(_VERDICT_TABLES) and any(action.startswith("next") for action in stage.actions)


def _built_in_allow(stage: Stage) -> Iterator[Sentence]:
    """Yield a sentence for a flow of northd's own that allows a packet (build_acls), since its actions do not show it.

    With default_acl_drop, the flow of the lowest priority does not request a commit.
    """
    if "_acl" not in stage.name or any("drop" in action for action in stage.actions):
        return
    if (
        stage.priority == 1
        and stage.match == "ip && !ct.est"
        and f"{stage.layout.commit} = 1;" in stage.actions
    ):
        yield Sentence(tr("Allow it: no ACL matches (default)"))
    elif stage.priority == 65532 and _matches_allowed_reply(stage.match):
        yield Sentence(tr("Allow it: reply of an allowed connection"))


def _matches_allowed_reply(match: str) -> bool:
    return match.startswith("ct.est && ") and "ct.rpl" in match and ".blocked == 0" in match


def changed_names(written: Iterable[str], before: RunningPacket, after: RunningPacket) -> list[str]:
    """Return the written names whose values differ, each once."""
    return [name for name in dict.fromkeys(written) if before.read(name) != after.read(name)]


def register_values(
    names: Iterable[str], packet: RunningPacket, context: MatchContext
) -> list[RegisterValue]:
    """Return the value and the meaning of each register or field, each once."""
    return [register_value(name, packet.read(name), context) for name in dict.fromkeys(names)]


def register_value(name: str, value: str, context: MatchContext) -> RegisterValue:
    """Return a register or field with the meaning of its value."""
    register = context.register(name)
    meaning = meaning_of("registers", register.key) if register else None
    meaning = meaning or meaning_of("fields", name)
    return RegisterValue(
        name=name,
        title=context.short_title(name),
        meaning=meaning.meaning if meaning else "",
        value=value,
        shown=describe_value(context.kind(name), value),
        fact=_describe_state(name, value, context),
    )


def _describe_state(name: str, value: str, context: MatchContext) -> str:
    """Return what the value of a bit means, or the 0 of a number; "" if the title and the value are enough."""
    if value != "0":
        return context.fact(name, is_set=True) if value == "1" else ""
    register = context.register(name)
    meaning = meaning_of("registers", register.key) if register else None
    if meaning and meaning.cleared and not context.is_read:
        return meaning.cleared
    return context.fact(name, is_set=False) or (tr("{title}: none", title=meaning.title) if meaning else "")
