"""One flow explained, logical or OpenFlow, and the state that OVN and OVS tools list."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import BLANK, Line, Piece, glyphs, section, text_lines
from ko_tui.util.escaping import one_line, visible
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.ovn.explain.model import (
        ExplainedFlow,
        ExplainedStage,
        ObjectRef,
        RegisterValue,
        Sentence,
    )


MOST_LABEL = 32  # characters
_LABELLED = regex(
    r"(?<=[.。]) ?(?=(?:Reads|Sets|Kube-OVN|Common problem|Service without endpoints|读取|留下|常见问题)[:：])"
)


def logical_flow_lines(flow: ExplainedFlow, match: str, owner: ObjectRef | None = None) -> list[Line]:
    """A logical flow: when it matches, what it does, whose it is, what its table is for."""
    priority = tr("priority {priority}", priority=flow.priority) if flow.priority is not None else ""
    unknown = "" if flow.known else f"{glyphs().unknown} {tr('Unknown stage.')}"
    return [
        [(visible(flow.title), "head")],
        [(one_line("  ".join(filter(None, (flow.stage, priority, flow.uuid)))), "dim")],
        *text_lines(flow.use),
        *section(tr("When"), [*sentence_lines([flow.match], source=False), code_line(match, "match")]),
        BLANK,
        [(tr("Then"), "head")],
        *sentence_lines(flow.actions),
        *section(tr("Registers in it"), map(_register, flow.registers)),
        *owner_lines([owner] if owner is not None else flow.objects),
        *section(tr("About this table"), purpose_lines(flow.purpose)),
        *text_lines(unknown, tone="warn"),
    ]


def _register(register: RegisterValue) -> Line:
    meaning: Piece = (f"  {visible(register.meaning)}", "dim")
    return [(f" {one_line(register.name)} ", "name"), (visible(register.title), ""), meaning]


def flow_lines(flow: ExplainedFlow, everything: bool = False) -> list[Line]:
    """One flow of many: its table, when it matches, what it does, and its registers; with ``everything`` in full."""
    if everything:
        return [BLANK, *logical_flow_lines(flow, flow.match.source)]
    where = " ".join(part for part in (flow.datapath, flow.pipeline) if part)
    priority = tr("priority {priority}", priority=flow.priority) if flow.priority is not None else ""
    lines: list[Line] = [
        [
            (f"{'' if flow.table is None else flow.table:>2} ", "dim"),
            (one_line(flow.stage), "name"),
            (f"  {visible(flow.title)}", "strong"),
            (f"  {one_line(where)}" if where else "", "accent"),
            (f"  {priority}" if priority else "", "dim"),
        ],
        *rule_lines(flow),
    ]
    for register in flow.registers:
        meaning = visible(f"{register.title}. {register.meaning}")
        lines.append([(f"     {one_line(register.name)}: {meaning}", "dim")])
    return lines


def rule_lines(rule: ExplainedStage | ExplainedFlow) -> list[Line]:
    """When a flow matches, what it does, and what Kube-OVN uses it for."""
    actions = [action for action in rule.actions if action.source != "next;" or len(rule.actions) == 1]
    lines = clause_lines([rule.match] if rule.match is not None else [], f"     {text_for('ui.if')} ")
    lines += clause_lines(actions, f"     {text_for('ui.then')} ")
    if rule.use:
        lines.append([(f"     {tr('used for')} ", "dim"), (visible(rule.use), "good")])
    return lines


def clause_lines(sentences: Sequence[Sentence], label: str = "") -> list[Line]:
    """Sentences after their label, each with its parts below it where it does not name them itself."""
    lines: list[Line] = []
    for sentence in sentences:
        text = sentence.text
        if label and re.match(r"[A-Z](?:[a-z]| )", text):  # "if it is an IP packet", but "if TCP ..."
            text = text[0].lower() + text[1:]
        lines.append([(label, "dim"), (visible(text), "")])
        if any(child.text.lower() not in sentence.text.lower() for child in sentence.children):
            indent = len(label) - len(label.lstrip()) + 2
            lines += clause_lines(sentence.children, f"{' ' * indent}- ")
    return lines


def purpose_lines(purpose: str) -> list[Line]:
    """A paragraph, its labelled parts (``Reads: ...``) on lines of their own."""
    lines: list[Line] = []
    for part in _LABELLED.split(visible(purpose)):
        label, colon, rest = part.partition("：" if "：" in part[:MOST_LABEL] else ": ")
        if colon and len(label) < MOST_LABEL and "." not in label:
            lines.append([(f" {label}{colon}", "dim"), (rest, "")])
        else:
            lines.append([(part, "")])
    return lines


def sentence_lines(sentences: Sequence[Sentence], depth: int = 0, *, source: bool = True) -> list[Line]:
    g = glyphs()
    lines: list[Line] = []
    for sentence in sentences:
        lines.append([(f"{'  ' * depth} {g.bullet} ", "dim"), (visible(sentence.text), "")])
        if source and sentence.source and depth == 0:
            lines.append(code_line(sentence.source, "actions"))
        if depth < 4 and (source or len(sentence.children) > 2):
            lines += sentence_lines(sentence.children, depth + 1, source=source)
    return lines


def owner_lines(things: Iterable[ObjectRef]) -> list[Line]:
    """The objects behind a flow, each with what it is made from."""
    made_from = tr("made from")
    rows = (line for thing in things for line in object_lines(thing, made_from=made_from))
    return section(tr("Created by"), rows)


def object_lines(thing: ObjectRef, depth: int = 0, *, made_from: str = "made from") -> list[Line]:
    g = glyphs()
    lead = "   " * depth + (f" {g.corner} {made_from} " if depth else " ")
    lines: list[Line] = [
        [
            (lead, "dim"),
            (f"{one_line(thing.kind)} ", "accent"),
            (one_line(thing.path), "strong"),
            (f"  {one_line(thing.uuid)}" if thing.uuid else "", "dim"),
        ],
        *text_lines(thing.detail, tone="dim", indent="   " * (depth + 1)),
    ]
    if thing.owner is not None and depth < 4:
        lines += object_lines(thing.owner, depth + 1, made_from=made_from)
    return lines
