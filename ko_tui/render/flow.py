"""One flow explained, logical or OpenFlow, and the state that OVN and OVS tools list."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.render.highlight import code_line, highlight
from ko_tui.render.lines import BLANK, Line, Piece, Tone, glyphs, section, text_lines, warnings
from ko_tui.util.escaping import one_line, visible
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.trace.local import Replay
    from ko_tui.ovn.explain.model import (
        ExplainedFlow,
        ExplainedStage,
        ExplainedState,
        ObjectRef,
        RegisterValue,
        Sentence,
    )
    from ko_tui.ovn.output.dump_flows import OpenFlow
    from ko_tui.ovn.simulate.drop_reason import NearMiss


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
        *behind_lines([owner] if owner is not None else flow.objects),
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


def openflow_lines(
    flow: OpenFlow,
    decoded: Mapping[str, Any] | None,
    table: str,
    logical: tuple[str, str] | None,
    per_second: float | None,
    *,
    asked: bool = True,
    row: str = "",
    named: Mapping[str, str] | None = None,
) -> list[Line]:
    """An OpenFlow: its table, the logical flow that it is made from, counters, fields and actions.

    Without ``asked`` it is not known yet whether a logical flow is behind it; ``row`` is the southbound row that it is
    made from when none is; ``named`` says what the value of a field stands for.
    """
    g = glyphs()
    lines: list[Line] = [
        [
            (tr("Table {table}", table=flow.table), "head"),
            (tr("  priority {priority}", priority=flow.priority), "dim"),
        ],
        [(visible(table), "")],
    ]
    cookie: Piece = (f"  {flow.cookie}", "dim")
    if logical is not None:
        made_from: list[Line] = [[(f" {one_line(logical[0])}", "name")], code_line(logical[1], "match")]
        lines += section(tr("Created from logical flow"), made_from, cookie)
    elif row:
        lines += section(tr("Created by ovn-controller from"), [[(f" {one_line(row)}", "name")]], cookie)
    elif flow.cookie.strip("0"):
        words = "is not looked up yet: L does it"
        if asked:
            words = "names no logical flow: it is ovn-controller's own"
        lines += [BLANK, [(tr("Its cookie {cookie} {words}.", cookie=flow.cookie, words=words), "dim")]]
    rate = (
        "" if per_second is None else tr("  {per_second:.1f}/s since the last refresh", per_second=per_second)
    )
    counted = (
        tr("no counters")
        if flow.packets is None
        else tr("{packets:,} packets, {bytes:,} bytes", packets=flow.packets, bytes=flow.bytes or 0)
    )
    age = "" if flow.duration is None else tr("  in {duration:,.0f} s", duration=flow.duration)
    lines += section(tr("Counters"), [[(f" {tr(counted)}{age}{rate}", "")]])
    if decoded is None:
        return [*lines, BLANK, [(tr("Not decoded:"), "warn")], code_line(flow.raw.strip(), "openflow")]
    from ko_tui.ovn.packet import split_actions

    fields: list[Line] = [
        [
            (f" {g.bullet} {one_line(name):<14} ", "name"),
            (one_line(value), ""),
            (f"  {one_line((named or {}).get(name, ''))}", "dim"),
        ]
        for name, value in decoded["match"].items()
        if name != "priority"
    ]
    actions: list[Line] = [
        [(f" {g.bullet} ", "dim"), *highlight(one_line(action), "openflow")]
        for action in split_actions(flow.actions)
    ]
    lines += section(tr("When"), fields or [[(f" {g.bullet} {tr('every packet')}", "")]])
    return [*lines, BLANK, [(tr("Then"), "head")], *actions]


# -- State between packets --


def state_lines(state: ExplainedState) -> list[Line]:
    """One sentence for all of it, the problems, then the rows; further lines of each are set in."""
    lines: list[Line] = [[(visible(state.summary), "strong")]]
    for at, (first, *rest) in enumerate(tr(text).split("\n") for text in (*state.problems, *state.rows)):
        lines += warnings([first], "") if at < len(state.problems) else text_lines(first, indent="  ")
        lines += text_lines(*rest, indent="    ")
    return lines


# -- The parts of an explanation, of a flow and of a stage in a trace --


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


def behind_lines(things: Iterable[ObjectRef]) -> list[Line]:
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


# -- Why a packet was dropped, and why other flows did not match: the nearest first, with what each requires --


def why_not_lines(replay: Replay) -> list[Line]:
    """Every drop of a trace with the flows that came near. The cause that the trace shows is not repeated."""

    lines: list[Line] = []
    drops = list(replay.drops())
    for drop in drops:
        if len(drops) > 1 or not replay.cause:
            lines += _sentence(drop.sentence)
        lines += [*_head(drop.step.visited.name), *_near_misses(drop.nearest, replay)]
    if lines:
        return lines
    return [
        [
            (
                tr(
                    "The cluster has changed since the trace: this packet is no longer dropped."
                    if replay.dropped and replay.by_flow
                    else "No flow drops this packet."
                ),
                "",
            )
        ]
    ]


def stage_why_not_lines(replay: Replay, stage: str) -> list[Line]:
    """The drops up to ``stage``; where it dropped nothing, its flows that did not decide."""
    from ko_tui.ovn.simulate.drop_reason import lost, near_misses

    lines = list[Line]()
    ends = lost(replay.simulation)
    if not ends and replay.dropped and not replay.by_flow:
        lines += _sentence(replay.headline, replay.cause)
    for end in ends:
        drop = replay.explain(end)
        if len(ends) == 1 and replay.cause:
            lines += _sentence(replay.headline, replay.cause)
        else:
            lines += _sentence(drop.sentence)
        if stage in (end.end.visited.name, end.decided.visited.name):
            return [*lines, *_head(end.decided.visited.name), *_near_misses(drop.nearest, replay)]
    step = next((s for s in replay.simulation.steps if s.visited.name == stage), None)
    if step is None:
        return [
            *lines,
            [(tr("The simulated packet does not pass this stage; choose one that it passes."), "warn")],
        ]
    nearest = near_misses(replay.simulator, step, limit=12)
    return [*lines, *_head(stage), *_near_misses(nearest, replay)]


def _sentence(sentence: str, *more: str) -> list[Line]:
    first: Line = [(f"{glyphs().bad} ", "bad"), (visible(sentence), "strong")]
    return [first, *text_lines(*more, indent="  "), BLANK]


def _head(stage: str) -> list[Line]:
    return [[(tr("Other flows of {stage}, closest first", stage=stage), "head")], BLANK]


def _near_misses(misses: Sequence[NearMiss], replay: Replay) -> list[Line]:
    lines = [line for miss in misses for line in near_miss_lines(miss, replay.names(miss.flow))]
    return lines or [[(tr("No similar flow in this stage."), "dim")]]


def near_miss_lines(miss: NearMiss, name: str) -> list[Line]:
    """One flow: its priority, the object behind it (``name``), its match, and which clauses hold."""
    g = glyphs()
    flow = miss.flow
    priority = tr("priority {priority}", priority=flow.priority)
    lines: list[Line] = [
        [(priority, "warn"), (f"  {flow.uuid[:8]}  ", "dim"), (visible(name), "accent")],
        code_line(one_line(flow.match), "match"),
    ]
    lines += text_lines(miss.sentence() if miss.outranked else "", tone="dim", indent="   ")
    signs: dict[bool | None, tuple[str, Tone]] = {
        True: (g.ok, "good"),
        False: (g.bad, "bad"),
        None: (g.unknown, "warn"),
    }
    for clause in miss.clauses:
        sign, tone = signs[clause.value]
        value = clause.sentence()
        why: Piece = (f"  {visible(value)}" if value else "", "change")
        lines.append([(f"   {sign} ", tone), (visible(clause.text), ""), why])
    return [*lines, BLANK]


def archive_lines(found: Sequence[tuple[str, ExplainedState]]) -> Iterator[Line]:
    """Return what the messages of each log mean, those without a problem left out."""
    for name, state in found:
        yield [(f"=== {visible(name)}", "head")]
        yield from state_lines(state)
    yield from () if found else text_lines(text_for("logs.calm"))
