"""A match in words: the expression tree told clause by clause, short for the common shapes.

``ct.new && ip4.dst == 10.96.0.10 && udp.dst == 53`` becomes *It starts a new connection and the destination is
10.96.0.10:53 (UDP)*. Longer ones become a list, nested as the expression is.

Values are as a person would say them: ``17`` as UDP, ``0x6000`` as ACL hints, a number as an IP address. Every
formatter takes the value as OVN spells it and gives plain text; what it cannot read it returns unchanged.
"""

from __future__ import annotations

from msgspec import Struct, field

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import meaning_of, register_family
from ko_tui.ovn.explain.model import ObjectRef, Sentence
from ko_tui.ovn.explain.objects import ObjectNames, describe_object
from ko_tui.ovn.explain.registers import RegisterField, Scope, find_register, scope_of_stage
from ko_tui.ovn.explain.values import FLAGS, describe_value, value_kind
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
    parsed,
)
from ko_tui.ovn.packet import TRANSPORTS, with_port
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.regex import regex

INLINE = 220
"""Characters up to which several clauses stay in one line."""
NAMED_VALUES = 8
"""Values of a set that are named; of a longer one the first few and the number."""
NEAR = 20
"""Clauses behind an address in which its port is looked for."""
_IMPLIED = {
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
_NAME = regex(r"[a-z]+(\d+\b|\d*\[|\.\w|_\w)")  # reg0, reg0[2], flags.loopback, ct_label
_OWN_SETS = regex(r"^_rtr_lb_|^svc_monitor_mac$")
"""Address sets that ovn-northd makes for itself: a phrase tells each."""


class MatchContext(Struct):
    """What decides the meaning of names: words of a language, the OVN release, the stage, what is known by name."""

    version: OvnVersion = DEFAULT
    stage: str = ""
    names: ObjectNames = field(default_factory=ObjectNames)

    @property
    def scope(self) -> Scope:
        """Return the kind of datapath that the stage belongs to."""
        return scope_of_stage(self.stage)

    def register(self, name: str) -> RegisterField | None:
        """Return the register field that ``name`` means here."""
        return find_register(name, version=self.version, scope=self.scope, stage=self.stage)

    def plain(self, name: str) -> str:
        """Return the short name of a field in words; its own name when the catalogue has none."""
        register = self.register(name)
        if register is not None and (text := meaning_of("registers", register.key)):
            return text.title
        known = meaning_of("fields", name)
        return known.title if known and not register_family(name) else name

    def title(self, name: str) -> str:
        """Return a field's name for a sentence: a register's own name is added in parentheses."""
        title = self.plain(name)
        if title != name:
            return text_for("field.register", title=title, name=name) if self.register(name) else title
        whole, bracket, bits = name.partition("[")
        if known := meaning_of("fields", whole):
            if register_family(whole):
                return text_for("field.unnamed", title=known.title, name=name)
            return f"{known.title}{bracket}{bits}"
        return name

    def fact(self, name: str, is_set: bool) -> str:
        """Return what it means that a one-bit register or field is set or clear; "" for other names."""
        register = self.register(name)
        text = meaning_of("registers", register.key) if register else meaning_of("fields", name)
        if text is None:
            return ""
        return text.yes if is_set else text.no

    def kind(self, name: str) -> str:
        """Return the formatter kind of a field's values; empty when values stand as they are."""
        register = self.register(name)
        if register is not None:
            return register.kind
        known = meaning_of("fields", name)
        return "bool" if known and known.yes else value_kind(name)


def match_sentence(match: str | Expression, context: MatchContext) -> Sentence:
    """Explain the match. Text that is not valid in OVN's language stays as it is, and is marked so."""
    tree = parsed(match, context.version) if isinstance(match, str) else match
    if tree is None:
        return Sentence(tr("{text} (not recognised)", text=match), str(match))
    sentence = _told(tree, context)
    return Sentence(capital(sentence.text), str(match), sentence.children)


def capital(text: str) -> str:
    """Return the text with a capital first letter, unless it starts with a name such as reg0[2]."""
    return text if not text[:1].isascii() or _NAME.match(text) else text[:1].upper() + text[1:]


def _told(tree: Expression, context: MatchContext, *, negated: bool = False) -> Sentence:
    source = str(Not(tree) if negated else tree)
    match tree:
        case Boolean(value):
            return Sentence(text_for("match.every" if value is not negated else "match.none"), source)
        case FieldRef():
            return Sentence(_bit(tree, not negated, context), source)
        case Compare():
            return Sentence(_compare(tree.negated if negated else tree, context), source)
        case Range():
            text = _range(tree, context)
            return Sentence(text_for("match.not", text=text) if negated else text, source)
        case ChassisResident(port):
            key = "match.not_resident" if negated else "match.resident"
            return Sentence(text_for(key, port=port_words(port, context)), source)
        case Not(term):
            return _told(term, context, negated=not negated)
        case And():
            parts = _clauses(tree, context)
            how = "all"
        case Or():
            parts = [_told(term, context) for term in tree.terms]
            how = "any"
    return Sentence(text_for(f"match.not_{how}"), source, parts) if negated else _joined(parts, how, source)


def _joined(parts: list[Sentence], how: str, source: str) -> Sentence:
    if len(parts) == 1:
        return parts[0]
    nested = any(part.children for part in parts)
    texts = [text_for("join.group", text=part.text) if part.children else part.text for part in parts]
    last = tr(" and {text}" if how == "all" else " or {text}", text=texts[-1])
    text = text_for("join.clause").join(texts[:-1]) + last
    depth = any(child.children for part in parts for child in part.children)
    if len(text) > INLINE or depth or (nested and how == "any"):
        text = text_for(f"match.{how}")
    return Sentence(text, source, parts)


def _clauses(tree: And, context: MatchContext) -> list[Sentence]:
    """Explain the clauses of an And, without redundant ones, address and port as one."""
    names = {_name(term) for term in tree.terms}
    terms = [term for term in tree.terms if not _goes_without_saying(term, names)]
    sentences: list[Sentence] = []
    done: set[int] = set()
    for at, term in enumerate(terms):
        if at in done:
            continue
        together = _endpoint(term, at, terms, context)
        if together:
            other, sentence = together
            done.add(other)
            sentences.append(sentence)
        else:
            sentences.append(_told(term, context))
    return sentences


def _goes_without_saying(term: Expression, names: set[str]) -> bool:
    """Return whether other terms, on the fields ``names``, imply this one."""
    if isinstance(term, FieldRef) and (implied := _IMPLIED.get(term.name)):
        return any(name.startswith(implied) and name != term.name for name in names)
    return term == Not(FieldRef("ct.est")) and "ct.new" in names


def _name(term: Expression) -> str:
    if isinstance(term, FieldRef):
        return term.name
    return term.field.name if isinstance(term, Compare | Range) else ""


def _endpoint(
    term: Expression, at: int, terms: list[Expression], context: MatchContext
) -> tuple[int, Sentence] | None:
    """Join ``ip4.dst == A`` and ``udp.dst == P`` to one clause; return it with the position of the second."""
    if not isinstance(term, Compare) or term.op != "==" or not isinstance(term.value, Constant):
        return None
    family, _, side = term.field.name.partition(".")
    if family not in ("ip4", "ip6") or side not in ("src", "dst") or term.value.mask is not None:
        return None
    for other, port in enumerate(terms[at + 1 : at + 1 + NEAR], at + 1):
        if not isinstance(port, Compare) or port.op != "==" or not isinstance(port.value, Constant):
            continue
        protocol, _, port_side = port.field.name.partition(".")
        if protocol in TRANSPORTS and port_side == side and port.field.low is None:
            address = str(term.value)
            text = text_for(
                f"match.endpoint.{side}", endpoint=with_port(address, port.value), protocol=protocol.upper()
            )
            return other, Sentence(
                text + owner_words(context.names.addresses.get(address)), f"{term} && {port}"
            )
    return None


def _bit(ref: FieldRef, expected: bool, context: MatchContext) -> str:
    """Explain a predicate or bit that must hold, or must not."""
    name = str(ref)
    if fact := context.fact(name, expected):
        return fact
    key = "match.not_zero" if expected else "match.zero"
    return text_for(key, field=context.title(name))


def _compare(term: Compare, context: MatchContext) -> str:
    name = str(term.field)
    number = term.value.value if isinstance(term.value, Constant) and term.value.mask is None else None
    if number in (0, 1) and term.op in ("==", "!=") and context.kind(name) == "bool":
        return _bit(term.field, bool(number) is (term.op == "=="), context)
    if context.kind(name) in FLAGS and term.op == "==" and isinstance(term.value, Constant):
        return _flags(term.value, name, context)
    title = context.title(name)
    if term.op not in ("==", "!="):
        return text_for(f"match.{term.op}", field=title, value=value_words(term.values[0], name, context))
    no = "not_" if term.op == "!=" else ""
    values = term.values
    shown_values = [value_words(value, name, context) for value in values[:NAMED_VALUES]]
    if len(values) > NAMED_VALUES:
        shown_values.append(tr("and {count} more", count=len(values) - NAMED_VALUES))
    text = text_for("join.list").join(shown_values)
    if isinstance(term.value, ConstantSet) and len(values) > 1:
        return text_for(f"match.{no}one_of", field=title, values=text)
    if isinstance(values[0], AddressSet | PortGroup):
        return text_for(f"match.{no}in_group", field=title, group=text)
    if isinstance(values[0], Constant) and values[0].mask is not None:
        if values[0].mask == 0:
            return text_for(f"match.{no}anything", field=title)
        return text_for(f"match.{no}in", field=title, value=text)
    return text_for(f"match.{no}is", field=title, value=text)


def _flags(value: Constant, name: str, context: MatchContext) -> str:
    """Explain which of a field's flags are set, and which are not."""
    kind = context.kind(name)
    title = context.title(name)
    if value.mask is None:
        return text_for("match.flags", field=title, flags=describe_value(kind, str(value.value)))
    flags = {"match.flags_set": value.value, "match.flags_clear": value.mask & ~value.value}
    parts = [text_for(k, field=title, flags=describe_value(kind, str(v))) for k, v in flags.items() if v]
    if not parts:
        return text_for("match.anything", field=title)
    return parts[0] + "".join(tr(" and {text}", text=text) for text in parts[1:])


def _range(term: Range, context: MatchContext) -> str:
    name = str(term.field)
    low = term.low
    high = term.high
    if isinstance(low, Constant) and term.low_op == "<" and low.format is Format.DECIMAL:
        low = Constant(low.value + 1)
    if isinstance(high, Constant) and term.high_op == "<" and high.format is Format.DECIMAL:
        high = Constant(high.value - 1)
    if str(low) == str(high) and isinstance(low, Constant):  # Kube-OVN writes a single port as a range
        value = value_words(low, name, context)
        return text_for("match.is", field=context.title(name), value=value)
    return text_for(
        "match.between",
        field=context.title(name),
        low=value_words(low, name, context),
        high=value_words(high, name, context),
    )


def value_words(value: Value, name: str, context: MatchContext) -> str:
    """Return a constant of the field ``name`` in words."""
    match value:
        case StringConstant(text):
            if name == "outport" and text == "none":  # what get_fdb gives for an unknown MAC
                return tr("none")
            return port_words(text, context) if text and name in ("inport", "outport") else f'"{text}"'
        case PortGroup(group):
            return tr("port group {name}", name=group) + owner_words(context.names.port_group(group))
        case AddressSet(group):
            if own := _OWN_SETS.search(group):
                return text_for(f"own_set.{own[0]}")
            behind = value.port_group
            if behind:
                owner = context.names.port_group(behind[0])
                return tr("the addresses of port group {name}", name=behind[0]) + owner_words(owner)
            return tr("address set {name}", name=group) + owner_words(context.names.address_set(group))
        case Constant():
            text = str(value)
            shown = describe_value(context.kind(name), text) if value.mask is None else text
            return shown + owner_words(context.names.addresses.get(text))


def port_words(name: str, context: MatchContext) -> str:
    """Return a logical port's name, with the object behind it when that is known."""
    return name + owner_words(context.names.port(name))


def owner_words(reference: ObjectRef | None) -> str:
    """Return the object behind a name or address, in parentheses; "" when it is not known."""
    return text_for("known", what=describe_object(reference)) if reference else ""


def match_objects(match: Expression, names: ObjectNames) -> list[ObjectRef]:
    """Return the objects that a match names, each once, in written order."""
    objects: list[ObjectRef] = []
    for value in (value for comparison in comparisons(match) for value in comparison.values):
        reference = None
        if isinstance(value, PortGroup):
            reference = names.port_group(value.name)
        elif isinstance(value, AddressSet):
            behind = value.port_group
            reference = names.port_group(behind[0]) if behind else names.address_set(value.name)
        elif isinstance(value, Constant):
            reference = names.addresses.get(str(value))
        if reference is not None and reference not in objects:
            objects.append(reference)
    return objects
