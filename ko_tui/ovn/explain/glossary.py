"""Look up a term of OVN by its name: a table, register, field, action or concept."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import ClassVar, Literal

from msgspec import Struct

from ko_tui.ovn.explain.catalogue import meaning_of, section_text
from ko_tui.ovn.explain.concepts import concept_facts
from ko_tui.ovn.explain.dataflow import share_bits
from ko_tui.ovn.language import symbols
from ko_tui.ovn.layout.openflow_tables import table_numbers
from ko_tui.ovn.layout.registers import RegisterField, all_fields, canonical_location
from ko_tui.ovn.layout.releases import PIPELINES, stage_position
from ko_tui.ovn.packet import openflow_name
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.texts.catalog import read_texts
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

REGISTERS = "registers"
TOPICS = (REGISTERS, *(pipeline.replace("_", " ") for pipeline in PIPELINES))
"""What is explained as a whole: the register map, and each pipeline."""
_SPELLINGS = {"<->": "exchange", "=": "assignment"}
_SHORT_CONCEPTS = {"switch": "logical switch", "router": "logical router"}
_OPENFLOW_ONLY = {"nw_tos": "ip.dscp", "tp_src": "tcp.src", "tp_dst": "tcp.dst"}
_UNNUMBERED_TABLES = {"ls_in_after_lb": "22.03"}  # of builds whose other tables are not recorded
_OPENFLOW_REGISTERS = [f"{'x' * size}reg{number}" for size in range(3) for number in range(16 >> size)]
_PREFIX = regex(r"^(?:!|nxm_nx_)")
_BITS = regex(r"([\w.]+)\[(\d{1,3})(?:\.\.(\d{1,3}))?\]")
_OPERAND = regex(r"(?<=[\w\]])\s*(?:\(\))?;$|\(\)$|(?<=[\w\]])\s*==?\s*[\w.:]+;?$")


class Term(Struct, frozen=True):
    """One meaning of a name in the OVN release ``version``.

    ``place`` is where it has this meaning, or "". ``facts`` are further texts by key, such as ``why``.
    """

    name: str
    kind: Literal["table", "register", "field", "action", "concept"]
    version: OvnVersion
    title: str
    meaning: str
    place: str = ""
    facts: Mapping[str, str] = {}
    register: RegisterField | None = None
    is_stage: bool = False  # a logical table, and not one of OpenFlow
    history: Sequence[str] = ()  # of a register: what other releases keep in it

    not_in_json: ClassVar[tuple[str, ...]] = ("register", "is_stage", "history")

    @property
    def is_in_flows(self) -> bool:
        """Whether logical flows can show how it is used."""
        return self.is_stage or self.register is not None


def topic_of(text: str) -> str:
    """Return the one of TOPICS that a text names, or ""."""
    words = sorted(text.lower().replace("_", " ").split())
    return next((topic for topic in TOPICS if sorted(topic.split()) == words), "")


def look_up(text: str, version: OvnVersion) -> list[Term]:
    """Return the meanings of a term in a release, else in the nearest release that has it; none for other text.

    The term can be copied from a flow: ``reg0[2] == 1``, ``!ct.est``, ``ct_lb_mark;``. It can also be the words
    that the screens show for a table or register, or the name of a table without its prefix.
    """
    text = text.strip().lower()
    words = _SHORT_CONCEPTS.get(text, text.replace("_", " "))
    terms = _look_up_name(text, version) or list(_look_up_words(words, version))
    if any(term.kind == "concept" for term in terms):
        return terms
    tables = [
        term for stage in _stages_by_short_name().get(text, ()) for term in _look_up_name(stage, version)
    ]
    current = [table for table in tables if table.version == version]
    return [*terms, *(table for table in current if table not in terms)] or tables


@cache
def _stages_by_short_name() -> dict[str, list[str]]:
    """Return ``ls_in_pre_lb`` and ``ls_out_pre_lb`` for ``pre_lb``."""
    stages: dict[str, list[str]] = {}
    for stage in read_texts("ovn/stages"):
        stages.setdefault(stage.split("_", 2)[-1], []).append(stage)
    return stages


def _look_up_words(words: str, version: OvnVersion) -> Iterator[Term]:
    if concept := meaning_of("concepts", words):
        yield Term(
            words, "concept", version, concept.title, concept.meaning, facts=concept_facts(words, version)
        )
        return
    for name in read_texts("ovn/stages"):
        if (stage := meaning_of("stages", name)) and stage.title.lower() == words:
            yield from _tables(name, version)
    for key in read_texts("ovn/registers"):
        if (register := meaning_of("registers", key)) and register.title.lower() == words:
            yield from _registers(key.lower(), version)


def name_in(text: str) -> str:
    """Return OVN's spelling of the name in a text that was copied from a flow: ``reg0[2]`` for ``reg0[2] == 1``."""
    text = _PREFIX.sub("", text.strip().lower()).replace("…", "..").removesuffix("[]")
    name = canonical_location(_OPERAND.sub("", text))
    return _other_names().get(name, name)


def _look_up_name(text: str, version: OvnVersion) -> list[Term]:
    name = name_in(text)
    if name.partition("[")[0] not in _base_names() or not _has_valid_bits(name):
        return []
    for release in sorted(KNOWN, key=lambda other: abs(KNOWN.index(other) - KNOWN.index(version))):
        terms = [
            *_tables(name, release),
            *_fields(name, release),
            *_registers(name, release),
            *_actions(name, release),
        ]
        if terms:
            return terms
    return []


@cache
def term_names() -> Sequence[str]:
    """Return the terms of all releases, for completion and suggestions."""
    registers = (field.location for field in all_fields())
    tables = (name for version in KNOWN for name in table_numbers(version) if section_text("oftables", name))
    named = (
        name
        for section in ("stages", "fields", "actions", "concepts")
        for name in read_texts(f"ovn/{section}")
    )
    return sorted({*named, *tables, *registers})


@cache
def _base_names() -> frozenset[str]:
    keys = (field.key.lower() for field in all_fields())
    return frozenset({*term_names(), *symbols.table(KNOWN[-1]), *keys, *_SPELLINGS, *_OPENFLOW_REGISTERS})


@cache
def _other_names() -> dict[str, str]:
    """Return OVN's fields by their names in OpenFlow, and flags by their last part."""
    fields = symbols.table(KNOWN[-1])
    names = {openflow_name(name): name for name in fields if not name.startswith(("ct", "rarp"))}
    names |= {
        name.removeprefix("flags."): name for name in fields if name.startswith("flags.") and "_" in name
    }
    return {alias: name for alias, name in (names | _OPENFLOW_ONLY).items() if alias not in _base_names()}


def _has_valid_bits(name: str) -> bool:
    bits = _BITS.fullmatch(name)
    if bits is None:
        return "[" not in name
    symbol = symbols.table(KNOWN[-1]).get(bits[1])
    return symbol is not None and int(bits[2]) <= int(bits[3] or bits[2]) < symbol.width


def table_place(stage: str, position: tuple[str, int] | None) -> str:
    """Return ``switch, ingress table 7`` for the pipeline and number of a stage; without them, only its datapath."""
    datapath = tr("router") if stage.startswith("lr_") else tr("switch")
    if position is None:
        return datapath
    return tr(
        "{datapath}, {pipeline} table {number}", datapath=datapath, pipeline=position[0], number=position[1]
    )


def _tables(name: str, version: OvnVersion) -> Iterator[Term]:
    meaning = meaning_of("stages", name)
    position = stage_position(version, name)
    if meaning and (position or _UNNUMBERED_TABLES.get(name) == version):
        place = table_place(name, position)
        facts = _given(
            why=meaning.why,
            kube_ovn=meaning.kube_ovn,
            pitfall=meaning.trouble,
            releases=_span(release for release in KNOWN if stage_position(release, name)),
        )
        yield Term(name, "table", version, meaning.title, meaning.summary, place, facts, is_stage=True)
    purpose = section_text("oftables", name)
    if purpose and name in table_numbers(version):
        yield Term(
            name,
            "table",
            version,
            tr("OpenFlow table {number}", number=table_numbers(version)[name]),
            purpose,
        )


def _fields(name: str, version: OvnVersion) -> Iterator[Term]:
    """Yield the field with this name. For bits without a meaning of their own, yield the whole field."""
    whole, bracket, _ = name.partition("[")
    symbol = symbols.table(version).get(name)
    meaning = meaning_of("fields", name)
    if meaning is None and bracket and not any(_registers(name, version)):
        named = (other.name for other in symbols.table(version).values() if other.expansion == name)
        yield from _fields(next(named, whole), version)
    if meaning is None or (symbol is None and any(name in symbols.table(other) for other in KNOWN)):
        return
    facts = _given(if_set=meaning.yes, if_clear=meaning.no)
    if symbol:
        width = str(symbol.width) if symbol.width > 1 else ""
        facts |= _given(same_as=symbol.expansion, implies=symbol.prerequisites, bits=width)
    yield Term(name, "field", version, meaning.title, meaning.meaning, facts=facts)


def _registers(name: str, version: OvnVersion) -> Iterator[Term]:
    """Yield the values at exactly these bits, or else those that overlap them. A whole register has all its parts."""
    fields = [field for field in all_fields() if field.holds_in(version)]
    found = [field for field in fields if name in (field.location, field.key.lower())]
    found += [field for field in fields if field.location.startswith(f"{name}[")]
    if not found:
        found = [field for field in fields if share_bits(name, field.location)]
    for field in found:
        if meaning := meaning_of("registers", field.key):
            facts = _given(
                if_set=meaning.yes,
                if_clear=meaning.no,
                releases=_span(filter(field.holds_in, KNOWN)),
            )
            yield Term(
                field.location,
                "register",
                version,
                meaning.title,
                meaning.meaning,
                _scope(field),
                facts,
                field,
            )


def _scope(field: RegisterField) -> str:
    return "" if field.scope == "both" else tr(field.scope)


def _actions(name: str, version: OvnVersion) -> Iterator[Term]:
    if meaning := meaning_of("actions", _SPELLINGS.get(name, name)):
        yield Term(name, "action", version, meaning.title, meaning.meaning)


def _given(**facts: str) -> dict[str, str]:
    return {key: text for key, text in facts.items() if text}


def _span(releases: Iterable[OvnVersion]) -> str:
    """Return ``22.03-23.03``; "" for all known releases."""
    listed = list(releases)
    return "" if len(listed) == len(KNOWN) else "-".join(dict.fromkeys([*listed[:1], *listed[-1:]]))
