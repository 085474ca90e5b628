"""The clauses of the match of a traced stage, each with the value that the packet has there."""

from collections.abc import Iterator, Mapping
from typing import Literal, NamedTuple

from ko_tui.ovn.explain.dataflow import OUTPORT, is_register
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.ovn.language.match import (
    AddressSet,
    And,
    Boolean,
    ChassisResident,
    Compare,
    Constant,
    Expression,
    FieldRef,
    Not,
    Or,
    PortGroup,
    fields,
    terms,
)
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.versions import OvnVersion


class MatchClause(NamedTuple):
    """A term of a match, or one alternative of a term.

    ``holds`` is None if that is unknown. ``values`` are those of the fields that it tests, and may be ``UNKNOWN``.
    ``named_set`` is the ``$set`` or ``@group`` that it compares its only field with.
    """

    term: Expression
    holds: bool | None
    values: tuple[RegisterValue, ...]
    alternative: Literal["", "first", "next", "last"] = ""  # its place in a term with ||
    named_set: str = ""


def alternatives(match: str, version: OvnVersion) -> Iterator[Expression]:
    """Yield the clauses of a match that need not hold although it matched."""
    tree = parse_or_none(match, version)
    if tree is not None:
        yield from (part for term in terms(tree) if isinstance(term, Or) for part in term.terms)


def match_clauses(
    stage: ExplainedStage, context: MatchContext, held: Mapping[Expression, bool | None]
) -> list[MatchClause]:
    """Return the clauses of a stage's match; none if it matches any packet, or cannot be parsed.

    ``held`` has the results of its :func:`alternatives`, as far as they are known.
    """
    tree = parse_or_none(stage.stage.match, context.version)
    if tree is None or isinstance(tree, Boolean):
        return []
    context = context.for_reads()
    clauses: list[MatchClause] = []
    for term in terms(tree):
        if isinstance(term, Or):
            first, *others, last = (_clause(part, held.get(part), stage, context) for part in term.terms)
            clauses.append(first._replace(alternative="first"))
            clauses += (other._replace(alternative="next") for other in others)
            clauses.append(last._replace(alternative="last"))
        else:
            clauses.append(_clause(term, True, stage, context))
    return clauses


def _clause(
    term: Expression, holds: bool | None, stage: ExplainedStage, context: MatchContext
) -> MatchClause:
    inner = term.term if isinstance(term, Not) else term
    if isinstance(inner, ChassisResident):
        return MatchClause(term, None if "chassis" in stage.assumption_keys else holds, ())
    implied = _implied_values(term, holds, context)
    names = dict.fromkeys(_known_name(field, stage, implied) for field in fields(term))
    values = tuple(
        register_value(name, implied.get(name) or value_before(stage, name), context) for name in names
    )
    return MatchClause(term, holds, values, named_set=_named_set(inner))


def _named_set(term: Expression) -> str:
    return (
        str(term.value)
        if isinstance(term, Compare) and isinstance(term.value, AddressSet | PortGroup)
        else ""
    )


def _known_name(field: FieldRef, stage: ExplainedStage, implied: Mapping[str, str]) -> str:
    """Return the name of a field. For some bits of a header field, that of the whole field."""
    is_header = field.name in stage.packet_before and not is_register(field.name)
    return field.name if is_header and str(field) not in implied else str(field)


def value_before(stage: ExplainedStage, name: str) -> str:
    """Return the value of a field or register when a stage begins, or ``UNKNOWN``."""
    read = (register.value for register in stage.reads if register.name == name != OUTPORT)
    return next(read, stage.packet_before.get(name, UNKNOWN))


def _implied_values(term: Expression, holds: bool | None, context: MatchContext) -> dict[str, str]:
    """Return the values that follow from the result of a term, by the names of their fields."""
    match term:
        case _ if holds is None:
            return {}
        case Not(inner):
            return _implied_values(inner, not holds, context)
        case FieldRef() if not holds or context.kind(str(term)) == "bool":
            return {str(term): "1" if holds else "0"}
        case Compare(field, "==", Constant(mask=None) as value) if holds:
            return {str(field): str(value)}
        case And(parts) if holds:
            values = (_implied_values(part, True, context) for part in parts)
            return {name: value for each in values for name, value in each.items()}
    return {}
