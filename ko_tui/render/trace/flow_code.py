"""The match and the actions of a traced stage: each part as OVN writes it, beside what it means for the packet."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from rich.cells import cell_len

from ko_tui.ovn.explain.actions import action_sentences, parsed_actions
from ko_tui.ovn.explain.dataflow import OUTPORT, find_setter, is_register
from ko_tui.ovn.explain.flow_names import FlowName, find_names
from ko_tui.ovn.explain.labels import object_label, port_label
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.trace.match_clauses import MatchClause, match_clauses
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.language.actions import Assign
from ko_tui.ovn.language.match import ChassisResident, FieldRef, Not
from ko_tui.render.folding import fold, packed
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, Tone, padded, plain
from ko_tui.render.trace.stage_card import match_line, origin_note
from ko_tui.texts.i18n import join, plural, tr
from ko_tui.util.escaping import one_line
from ko_tui.util.regex import regex
lazy from ko_tui.backend.model.flows.named_sets import NamedSet
lazy from ko_tui.backend.paths.debugger.flow_facts import FlowFacts
lazy from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue
lazy from ko_tui.ovn.explain.objects import ObjectNames
lazy from ko_tui.ovn.versions import OvnVersion

SELECTED: Tone = "cursor"
_GAP = 2
_AROUND = {"": ("", ""), "first": ("(", ""), "next": (" || ", ""), "last": (" || ", ")")}
_PART_END = regex(r"(?<=;|&) ")
_CONTINUES = regex(r"next|output|drop|reject|ct_|.*\{")  # or it ends the packet in its own way
_PLAIN_ACTION = regex(
    r"next;|[^(){]* (?:=|<->) [^(){]*;|[^ ]+ = \w+\(\);|ip\.ttl--;"
)  # the writes explain these


def code(text: str, selected: FlowName | None = None) -> Line:
    """Return a match or an action with its names in colour, and the ``selected`` name under a cursor."""
    pieces: list[Piece] = []
    position = 0
    for start, end, name in find_names(text):
        pieces.append((one_line(text[position:start]), ""))
        pieces.append((one_line(text[start:end]), SELECTED if name == selected else "name"))
        position = end
    return [*pieces, (one_line(text[position:]), "")]


def stage_names(stage: ExplainedStage) -> list[FlowName]:
    """Return the names in the match and in the actions of a stage, each once."""
    texts = [stage.stage.match, *(action.source for action in stage.actions)]
    return list(dict.fromkeys(span.name for text in texts for span in find_names(text)))


def match_rows(
    stages: Sequence[ExplainedStage],
    index: int,
    facts: FlowFacts,
    width: int,
    selected: FlowName | None = None,
) -> list[Line]:
    """Return the priority of a stage's flow, and below it each clause beside the value of the packet."""
    stage = stages[index]
    flow = stage.stage
    priority = "" if flow.priority is None else tr("priority {priority}", priority=flow.priority)
    clauses = match_clauses(stage, facts.context(stage), facts.held.get(index, {}))
    if not clauses:
        text = match_line(stage) if flow.no_match or flow.match == "1" else code(flow.match, selected)
        return packed([text, [(priority, "dim")]], width)
    pairs: list[tuple[Line, Line]] = [([(priority, "dim")], [(tr("THIS PACKET"), "dim")])]
    for clause in clauses:
        before, after = _AROUND[clause.alternative]
        source = [_sign(clause), (f" {before}", "dim"), *code(str(clause.term), selected), (after, "dim")]
        pairs.append((source, _reading(clause, stages, index, facts)))
    return side_by_side(pairs, width)


def set_matches(stages: Sequence[ExplainedStage], index: int, facts: FlowFacts) -> Iterator[Line]:
    """Yield each known set in the match of a stage, with the value of the packet that was looked up in it."""
    stage = stages[index]
    for clause in match_clauses(stage, facts.context(stage), facts.held.get(index, {})):
        if clause.named_set in facts.sets:
            yield [(f"{one_line(clause.named_set)}: ", "name"), *_reading(clause, stages, index, facts)]


def action_rows(
    stage: ExplainedStage, version: OvnVersion, width: int, selected: FlowName | None, *, is_short: bool
) -> list[Line]:
    """Return the actions of a stage. One that does more than set a value is explained.

    ``is_short`` leaves out the assignments of constants, which the table of its writes has too.
    """
    sources = [action.source for action in stage.actions if action.source]
    shown = [source for source in sources if not (is_short and _sets_constant(source, version))]
    rows: list[Line] = []
    for is_plain, run in groupby(shown, key=lambda source: _PLAIN_ACTION.fullmatch(source) is not None):
        if is_plain:
            rows += packed((code(source, selected) for source in run), width)
        else:
            context = MatchContext(version, stage.stage.name)
            rows += side_by_side(
                [(code(source, selected), _meaning(source, context)) for source in run], width
            )
    if stage.effect.loses and not (stage.stage.no_match or any(map(_CONTINUES.match, sources))):
        rows[-1:] = packed([*rows[-1:], [(tr("(without next, the packet ends here)"), "dim")]], width)
    if count := len(sources) - len(shown):
        note: Line = [(plural(count, "(1 assignment, see Sets)", "({count} assignments, see Sets)"), "dim")]
        rows[:1] = packed([note, *rows[:1]], width)
    return rows


def _sets_constant(source: str, version: OvnVersion) -> bool:
    actions = parsed_actions(source, version)
    return all(isinstance(action, Assign) and not isinstance(action.value, FieldRef) for action in actions)


def _meaning(source: str, context: MatchContext) -> Line:
    sentences = action_sentences(source, context)
    return [(one_line(sentence.text), "dim") for sentence in sentences if sentence.is_recognized]


def side_by_side(pairs: Sequence[tuple[Line, Line]], width: int) -> list[Line]:
    """Return pairs in two columns. If the left part is wider than half a row, the right part follows below it."""
    sizes = [cell_len(plain(left)) + _GAP for left, _ in pairs]
    column = max((size for size in sizes if size <= width * 0.45), default=2 * _GAP)
    rows: list[Line] = []
    for (left, right), size in zip(pairs, sizes, strict=True):
        if size > column:
            first, *others = (
                packed(_statements(left), width - 2 * _GAP, " ") if size - _GAP > width else [left]
            )
            rows += [first, *([(" " * 2 * _GAP, ""), *row] for row in others)]
            indent = column if column + cell_len(plain(right)) <= width else 2 * _GAP
            rows += fold([(" " * indent, ""), *right], width, hanging=indent) if plain(right) else ()
        else:
            rows += fold([*left, (padded("", column - size + _GAP), ""), *right], width, hanging=column)
    return rows


def _statements(line: Line) -> list[Line]:
    """Split a line of code after each ``;`` and ``&&``."""
    parts: list[list[Piece]] = [[]]
    for text, tone in line:
        first, *others = _PART_END.split(text)
        parts[-1].append((first, tone))
        parts += ([(other, tone)] for other in others)
    return [*parts]


def _sign(clause: MatchClause) -> Piece:
    signs = glyphs()
    if clause.holds is None:
        return signs.unknown, "warn"
    return (signs.ok, "good") if clause.holds else (signs.dot, "dim")


def _reading(clause: MatchClause, stages: Sequence[ExplainedStage], index: int, facts: FlowFacts) -> Line:
    """Return the values of the packet that a clause tests."""
    inner = clause.term.term if isinstance(clause.term, Not) else clause.term
    if isinstance(inner, ChassisResident):
        if clause.holds is None:
            return [(tr("depends on the node that has the packet"), "dim")]
        is_here = clause.holds == (inner is clause.term)
        return [(tr("that port is on this node") if is_here else tr("that port is on another node"), "")]
    known = [value for value in clause.values if value.value != UNKNOWN]
    if not known:
        return [(tr("does not match") if clause.holds is False else tr("value unknown"), "dim")]
    if len(clause.values) > 1:
        texts = (
            value.fact or f"{value.name}={shown_value(value.name, value.value, facts.names)}"
            for value in known
        )
        return [(one_line(", ".join(texts)), "")]
    [value] = known
    if clause.named_set:
        return _membership(value, facts.sets.get(clause.named_set), facts.names)
    if isinstance(inner, FieldRef) and value.fact and not is_register(value.name):
        return [(value.fact, "")]
    return [*value_pieces(value, facts.names), _origin(value, stages, index)]


def shown_value(name: str, value: str, names: ObjectNames) -> str:
    """Return a value for display: a port by the name of its pod, and a word for an empty or unknown value."""
    if value == UNKNOWN:
        return tr("unknown")
    return one_line(port_label(value, names) if name in ("inport", OUTPORT) else value) or tr("none")


def value_pieces(value: RegisterValue, names: ObjectNames) -> Line:
    """Return a value and its meaning: ``53  Service port (DNS)``. A header field has only the owner of its address."""
    shown = value.value if value.fact or value.shown.startswith(value.value) else value.shown
    owner = object_label(names.addresses.get(value.value))
    title = "" if value.title == value.name or (owner and not is_register(value.name)) else value.title
    meaning = value.fact or join(", ", filter(None, (title + value.shown.removeprefix(shown), owner)))
    return [
        (shown_value(value.name, shown, names), "warn" if value.value == UNKNOWN else "code"),
        (f"  {one_line(meaning).strip()}".rstrip(), ""),
    ]


def _origin(value: RegisterValue, stages: Sequence[ExplainedStage], index: int) -> Piece:
    is_known = is_register(value.name) and (
        value.value == "0" or find_setter(stages, index, value.name) is not None
    )
    return origin_note(stages, index, value.name) if is_known else ("", "dim")


def _membership(value: RegisterValue, named: NamedSet | None, names: ObjectNames) -> Line:
    """Return the value of the packet, and whether a set has it."""
    owner = object_label(names.addresses.get(value.value))
    subject: Line = [
        (shown_value(value.name, value.value, names), "code"),
        (tr(" ({text})", text=one_line(owner)) if owner else "", ""),
    ]
    if named is None:
        return subject
    count = len(named.members)
    if not count:
        return [*subject, (f"  {tr('The set is empty.')}", "")]
    member = named.member_for(value.value)
    if member is None:
        text = plural(count, "is not its member", "is none of its {count:,} members")
    elif member.value == value.value:
        text = plural(count, "is its only member", "is one of its {count:,} members")
    else:
        text = tr("is in its member {network}", network=member.value)
    return [*subject, (f" {one_line(text)}", "")]
