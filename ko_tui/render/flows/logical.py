"""One explained logical flow, and the parts that it shares with a stage of a trace."""

from collections.abc import Sequence

from ko_tui.ovn.explain.catalogue import meaning_of, purpose_parts
from ko_tui.ovn.explain.model import ExplainedFlow, ExplainedStage, Sentence
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import BLANK, Line, section, text_lines
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line, visible
from ko_tui.util.regex import regex

_CAPITALIZED_WORD = regex(r"[A-Z](?:[a-z]| )")  # but not an acronym such as TCP


def priority_label(priority: int | None) -> str:
    """Return ``priority 100``; "" for a stage in which no flow matched."""
    return "" if priority is None else tr("priority {priority}", priority=priority)


def flow_lines(flow: ExplainedFlow, everything: bool = False) -> list[Line]:
    """Return one flow of a list in a few lines. ``everything`` adds its text and the purpose of its table."""
    location = " ".join(filter(None, (flow.datapath, flow.pipeline)))
    priority = priority_label(flow.priority)
    heading: Line = [
        (f"{'' if flow.table is None else flow.table:>2} ", "dim"),
        (one_line(flow.stage), "name"),
        (f"  {visible(flow.title)}", "strong"),
        (f"  {one_line(location)}" if location else "", "name"),
        (f"  {priority}" if priority else "", "dim"),
    ]
    lines = [heading, *rule_lines(flow)]
    for register in flow.registers:
        meaning = visible(f"{register.title}. {register.meaning}")
        lines.append([(f"     {one_line(register.name)}: {meaning}", "dim")])
    if everything:
        texts = [
            code_line(flow.match.source, "match"),
            *(code_line(each.source, "actions") for each in flow.actions),
        ]
        lines = [BLANK, *lines, *texts, *section(tr("About this table"), purpose_lines(flow.stage))]
    return lines


def rule_lines(rule: ExplainedStage | ExplainedFlow) -> list[Line]:
    """Return when a flow matches, what it does, and what Kube-OVN uses it for."""
    actions = [action for action in rule.actions if action.source != "next;" or len(rule.actions) == 1]
    lines = clause_lines([rule.match] if rule.match is not None else [], f"     {tr('if')} ")
    lines += clause_lines(actions, f"     {tr('then')} ")
    if rule.use:
        lines.append([(f"     {tr('used for')} ", "dim"), (visible(rule.use), "")])
    return lines


def clause_lines(sentences: Sequence[Sentence], label: str = "") -> list[Line]:
    """Return each sentence after a label. Its children follow below, unless the sentence already includes them."""
    lines: list[Line] = []
    for sentence in sentences:
        text = sentence.text
        if label and _CAPITALIZED_WORD.match(text):
            text = text[0].lower() + text[1:]
        lines.append([(label, "dim"), (visible(text), "")])
        if not sentence.includes_children:
            indent = len(label) - len(label.lstrip()) + 2
            lines += clause_lines(sentence.children, f"{' ' * indent}- ")
    return lines


def purpose_lines(stage: str) -> list[Line]:
    """Return what a table decides, then each labelled part of its explanation on a line of its own."""
    meaning = meaning_of("stages", stage)
    if meaning is None:
        return text_lines(tr("Unknown table: its flow is shown as is."))
    parts: list[Line] = [[(f" {label}", "dim"), (text, "")] for label, text in purpose_parts(meaning)]
    return [[(meaning.summary, "")], *parts]
