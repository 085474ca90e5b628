"""Explain the match of a logical flow, clause by clause.

``ct.new && ip4.dst == 10.96.0.10 && udp.dst == 53`` becomes *It starts a new connection and the destination is
10.96.0.10:53 (UDP)*. A longer match becomes a list that is nested like the expression.
"""

from collections.abc import Sequence
from typing import Self

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.explain.catalogue import meaning_of, register_family
from ko_tui.ovn.explain.model import Sentence
from ko_tui.ovn.explain.objects import ObjectNames, describe_object
from ko_tui.ovn.explain.values import FLAG_NAMES, describe_value, value_kind
from ko_tui.ovn.explain.wording import capitalize, in_parentheses, join_list
from ko_tui.ovn.language.lexer import Format
from ko_tui.ovn.language.match import (
    AddressSet,
    And,
    Boolean,
    ChassisResident,
    Compare,
    Constant,
    ConstantSet,
    Expression,
    FieldRef,
    Not,
    Or,
    PortGroup,
    Range,
    StringConstant,
    Value,
    comparisons,
    field_name_of,
)
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.layout.registers import RegisterField, as_read, find_register
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import TRANSPORTS, with_port
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import N_, tr

MAX_INLINE = 220  # characters up to which several clauses stay in one sentence
MAX_NAMED_VALUES = 8  # of a set; the others are counted
PORT_SEARCH_DISTANCE = 20  # clauses after an address in which its port is searched for

_IMPLIED_BY = {  # a predicate is redundant beside a test of a field with one of these prefixes
    "ip": ("ip.", "ip4", "ip6", "tcp", "udp", "sctp", "icmp"),
    "ip4": ("ip4.", "icmp4"),
    "ip6": ("ip6.", "icmp6", "nd"),
    "tcp": ("tcp.",),
    "udp": ("udp.",),
    "sctp": ("sctp.",),
    "icmp4": ("icmp4.",),
    "icmp6": ("icmp6.",),
    "arp": ("arp.",),
    "ct.trk": ("ct.",),
}
_ORDERINGS = {
    "<": N_("the {field} is below {value}"),
    "<=": N_("the {field} is at most {value}"),
    ">": N_("the {field} is above {value}"),
    ">=": N_("the {field} is at least {value}"),
}
_IS = {"==": N_("the {field} is {value}"), "!=": N_("the {field} is not {value}")}
_ONE_OF = {"==": N_("the {field} is one of {values}"), "!=": N_("the {field} is none of {values}")}
_IN_GROUP = {"==": N_("the {field} belongs to {group}"), "!=": N_("the {field} does not belong to {group}")}
_IN_PREFIX = {"==": N_("the {field} is in {value}"), "!=": N_("the {field} is not in {value}")}
_ANYTHING = {"==": N_("any {field}"), "!=": N_("no {field} at all")}
_ENDPOINTS = {
    "src": N_("the source is {endpoint} ({protocol})"),
    "dst": N_("the destination is {endpoint} ({protocol})"),
}


class MatchContext(Struct):
    """What decides the meaning of the names in a flow: the OVN release, the stage, and the known objects."""

    version: OvnVersion = DEFAULT
    stage: str = ""
    names: ObjectNames = field(default_factory=ObjectNames)
    is_read: bool = False

    def for_reads(self) -> Self:
        """Return the context for the registers that the stage reads, not those that it sets."""
        return replace(self, is_read=True)

    def register(self, name: str) -> RegisterField | None:
        """Return the register field that ``name`` refers to here, or None."""
        register = find_register(name, version=self.version, stage=self.stage)
        return as_read(register, self.stage) if register and self.is_read else register

    def short_title(self, name: str) -> str:
        """Return the title of a field or register; its name if it has no title."""
        register = self.register(name)
        if register is not None and (meaning := meaning_of("registers", register.key)):
            return meaning.title
        meaning = meaning_of("fields", name)
        return meaning.title if meaning and not register_family(name) else name

    def title(self, name: str) -> str:
        """Return the title of a field for a sentence. That of a register includes its name."""
        title = self.short_title(name)
        if title != name:
            return tr("{title} ({name})", title=title, name=name) if self.register(name) else title
        whole, bracket, bits = name.partition("[")
        meaning = meaning_of("fields", whole)
        if meaning is None:
            return name
        if register_family(whole):
            return tr("{title} {name}", title=meaning.title, name=name)
        return f"{meaning.title}{bracket}{bits}"

    def fact(self, name: str, is_set: bool) -> str:
        """Return what it means that a one-bit register or field is set or clear; "" for other names."""
        register = self.register(name)
        meaning = meaning_of("registers", register.key) if register else meaning_of("fields", name)
        if meaning is None:
            return ""
        return meaning.yes if is_set else meaning.no

    def kind(self, name: str) -> str:
        """Return the kind of the values of a field or register; "" for plain numbers and strings."""
        register = self.register(name)
        if register is not None:
            return register.kind
        meaning = meaning_of("fields", name)
        return "bool" if meaning and meaning.yes else value_kind(name)


def match_sentence(match: str | Expression, context: MatchContext) -> Sentence:
    """Explain a match. Invalid text is returned as it is, and marked as not recognized."""
    tree = parse_or_none(match, context.version) if isinstance(match, str) else match
    if tree is None:
        return Sentence(tr("{text} (not recognised)", text=match), str(match), is_recognized=False)
    sentence = _explain(tree, context)
    return replace(sentence, text=capitalize(sentence.text), source=str(match))


def _explain(tree: Expression, context: MatchContext, *, negated: bool = False) -> Sentence:
    if isinstance(tree, Not):
        return _explain(tree.term, context, negated=not negated)
    source = str(Not(tree) if negated else tree)
    if isinstance(tree, And):
        clauses = explain_clauses(tree, context)
        return (
            Sentence(tr("not all of these are true"), source, clauses)
            if negated
            else _all_of(clauses, source)
        )
    if isinstance(tree, Or):
        clauses = [_explain(term, context) for term in tree.terms]
        return Sentence(tr("none of these is true"), source, clauses) if negated else _any_of(clauses, source)
    return Sentence(_describe_term(tree, context, negated=negated), source)


def _describe_term(
    term: Boolean | FieldRef | Compare | Range | ChassisResident, context: MatchContext, *, negated: bool
) -> str:
    match term:
        case Boolean(value):
            return tr("no packet") if value is negated else tr("any packet")
        case FieldRef():
            return _describe_bit(term, not negated, context)
        case Compare():
            return _describe_comparison(term.negated if negated else term, context)
        case Range():
            text = _describe_range(term, context)
            return tr("not: {text}", text=text) if negated else text
        case ChassisResident(port):
            template = (
                N_("this is not the node that hosts {port}")
                if negated
                else N_("this is the node that hosts {port}")
            )
            return tr(template, port=describe_port(port, context))


def _all_of(clauses: list[Sentence], source: str) -> Sentence:
    """Join clauses with "and". A long or deeply nested result gets a heading instead."""
    if len(clauses) == 1:
        return clauses[0]
    *first, last = (
        tr("({text})", text=clause.text) if clause.children else clause.text for clause in clauses
    )
    text = text_for("join.clause").join(first) + tr(" and {text}", text=last)
    is_deep = any(child.children for clause in clauses for child in clause.children)
    if is_deep or len(text) > MAX_INLINE:
        return Sentence(tr("all of these are true"), source, clauses)
    return Sentence(text, source, clauses, includes_children=True)


def _any_of(clauses: list[Sentence], source: str) -> Sentence:
    """Join clauses with "or". A long or nested result gets a heading instead."""
    if len(clauses) == 1:
        return clauses[0]
    *first, last = (clause.text for clause in clauses)
    text = text_for("join.clause").join(first) + tr(" or {text}", text=last)
    is_nested = any(clause.children for clause in clauses)
    if is_nested or len(text) > MAX_INLINE:
        return Sentence(tr("at least one of these is true"), source, clauses)
    return Sentence(text, source, clauses, includes_children=True)


def explain_clauses(tree: And, context: MatchContext) -> list[Sentence]:
    """Explain the clauses of a conjunction, without redundant ones. An address and its port become one clause."""
    tested_fields = {field_name_of(term) for term in tree.terms}
    terms = [term for term in tree.terms if not _is_implied(term, tested_fields)]
    sentences = []
    merged: set[int] = set()
    for index, term in enumerate(terms):
        if index in merged:
            continue
        following = terms[index + 1 : index + 1 + PORT_SEARCH_DISTANCE]
        if endpoint := _explain_endpoint(term, following, context):
            sentence, port_index = endpoint
            merged.add(index + 1 + port_index)
            sentences.append(sentence)
        else:
            sentences.append(_explain(term, context))
    return sentences


def _is_implied(term: Expression, tested_fields: set[str]) -> bool:
    if isinstance(term, FieldRef) and (prefixes := _IMPLIED_BY.get(term.name)):
        return any(name.startswith(prefixes) and name != term.name for name in tested_fields)
    return term == Not(FieldRef("ct.est")) and "ct.new" in tested_fields


def _explain_endpoint(
    term: Expression, following: Sequence[Expression], context: MatchContext
) -> tuple[Sentence, int] | None:
    """Explain ``ip4.dst == A`` together with a following ``udp.dst == P``; return the index of the latter too."""
    address_test = _as_equality(term)
    if address_test is None:
        return None
    address_field, address = address_test
    family, _, side = address_field.name.partition(".")
    if family not in ("ip4", "ip6") or side not in _ENDPOINTS or address.mask is not None:
        return None
    for index, other in enumerate(following):
        if (port_test := _as_equality(other)) is None:
            continue
        port_field, port = port_test
        protocol, _, port_side = port_field.name.partition(".")
        if protocol in TRANSPORTS and port_side == side and port_field.low is None:
            text = tr(_ENDPOINTS[side], endpoint=with_port(str(address), port), protocol=protocol.upper())
            owner = owner_suffix(context.names.addresses.get(str(address)))
            return Sentence(text + owner, f"{term} && {other}"), index
    return None


def _as_equality(term: Expression) -> tuple[FieldRef, Constant] | None:
    """Return the field and the constant of ``FIELD == CONSTANT``; None for any other term."""
    if isinstance(term, Compare) and term.op == "==" and isinstance(term.value, Constant):
        return term.field, term.value
    return None


def _describe_bit(bit: FieldRef, is_set: bool, context: MatchContext) -> str:
    name = str(bit)
    if fact := context.fact(name, is_set):
        return fact
    if is_set:
        return tr("the {field} is not 0", field=context.title(name))
    return tr("the {field} is 0", field=context.title(name))


def _describe_comparison(term: Compare, context: MatchContext) -> str:
    name = str(term.field)
    if term.op in _ORDERINGS:
        return tr(
            _ORDERINGS[term.op],
            field=context.title(name),
            value=describe_operand(term.values[0], name, context),
        )
    if isinstance(term.value, Constant):
        kind = context.kind(name)
        if kind == "bool" and term.value.mask is None and term.value.value in (0, 1):
            return _describe_bit(term.field, bool(term.value.value) is (term.op == "=="), context)
        if kind in FLAG_NAMES and term.op == "==":
            return _describe_flags(term.value, name, context)
    return _describe_membership(term, context)


def _describe_membership(term: Compare, context: MatchContext) -> str:
    """Describe ``==`` or ``!=`` with a value, a prefix, a set or a group."""
    name = str(term.field)
    title = context.title(name)
    operands = [describe_operand(value, name, context) for value in term.values[:MAX_NAMED_VALUES]]
    if len(term.values) > MAX_NAMED_VALUES:
        operands.append(tr("and {count} more", count=len(term.values) - MAX_NAMED_VALUES))
    text = join_list(operands)
    if isinstance(term.value, ConstantSet) and len(term.values) > 1:
        return tr(_ONE_OF[term.op], field=title, values=text)
    match term.values[0]:
        case AddressSet() | PortGroup():
            return tr(_IN_GROUP[term.op], field=title, group=text)
        case Constant(mask=0):
            return tr(_ANYTHING[term.op], field=title)
        case Constant(mask=int()):
            return tr(_IN_PREFIX[term.op], field=title, value=text)
    return tr(_IS[term.op], field=title, value=text)


def _describe_flags(value: Constant, name: str, context: MatchContext) -> str:
    kind = context.kind(name)
    title = context.title(name)
    if value.mask is None:
        return tr(
            "exactly {flags} is set in the {field}", field=title, flags=describe_value(kind, str(value.value))
        )
    phrases = []
    if value.value:
        phrases.append(
            tr("{flags} is set in the {field}", field=title, flags=describe_value(kind, str(value.value)))
        )
    if clear := value.mask & ~value.value:
        phrases.append(
            tr("{flags} is not set in the {field}", field=title, flags=describe_value(kind, str(clear)))
        )
    if not phrases:
        return tr(_ANYTHING["=="], field=title)
    return phrases[0] + "".join(tr(" and {text}", text=phrase) for phrase in phrases[1:])


def _describe_range(term: Range, context: MatchContext) -> str:
    name = str(term.field)
    low = term.low
    high = term.high
    if isinstance(low, Constant) and term.low_op == "<" and low.format is Format.DECIMAL:
        low = Constant(low.value + 1)
    if isinstance(high, Constant) and term.high_op == "<" and high.format is Format.DECIMAL:
        high = Constant(high.value - 1)
    if str(low) == str(high) and isinstance(low, Constant):  # Kube-OVN writes a single port as a range
        return tr(_IS["=="], field=context.title(name), value=describe_operand(low, name, context))
    return tr(
        "the {field} is between {low} and {high}",
        field=context.title(name),
        low=describe_operand(low, name, context),
        high=describe_operand(high, name, context),
    )


def describe_operand(value: Value, name: str, context: MatchContext) -> str:
    """Describe a value that the field ``name`` is compared with or set to."""
    match value:
        case StringConstant("none") if name == "outport":  # the result of get_fdb for an unknown MAC address
            return tr("none")
        case StringConstant(text):
            return describe_port(text, context) if text and name in ("inport", "outport") else f'"{text}"'
        case PortGroup(group):
            return tr("port group {name}", name=group) + owner_suffix(context.names.port_group(group))
        case AddressSet():
            return _describe_address_set(value, context.names)
        case Constant():
            text = describe_value(context.kind(name), str(value)) if value.mask is None else str(value)
            return text + owner_suffix(context.names.addresses.get(str(value)))


def _describe_address_set(address_set: AddressSet, names: ObjectNames) -> str:
    # ovn-northd makes the first two for itself.
    if address_set.name.startswith("_rtr_lb_"):
        return tr("the Service addresses of the router")
    if address_set.name == "svc_monitor_mac":
        return tr("OVN's health checks")
    owner = owner_suffix(_owner(address_set, names))
    if address_set.port_group:
        return tr("the addresses of port group {name}", name=address_set.port_group[0]) + owner
    return tr("address set {name}", name=address_set.name) + owner


def describe_port(name: str, context: MatchContext) -> str:
    """Return the name of a logical port, followed by its object if that is known."""
    return name + owner_suffix(context.names.port(name))


def owner_suffix(owner: ObjectRef | None) -> str:
    """Return `` (Pod default/web)``, to be appended to a name or address; "" for no object."""
    return in_parentheses(describe_object(owner)) if owner else ""


def match_objects(match: Expression, names: ObjectNames) -> list[ObjectRef]:
    """Return the objects behind the port groups, address sets and addresses of a match, each once, in order."""
    objects: list[ObjectRef] = []
    for comparison in comparisons(match):
        for value in comparison.values:
            owner = _owner(value, names)
            if owner is not None and owner not in objects:
                objects.append(owner)
    return objects


def _owner(value: Value, names: ObjectNames) -> ObjectRef | None:
    match value:
        case PortGroup(name):
            return names.port_group(name)
        case AddressSet(name):
            return names.port_group(value.port_group[0]) if value.port_group else names.address_set(name)
        case Constant():
            return names.addresses.get(str(value))
    return None
