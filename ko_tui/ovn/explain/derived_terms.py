"""Add to the meaning of a table or register what the flows show about it."""

from collections.abc import Iterable, Sequence

from msgspec import Struct
from msgspec.structs import asdict, replace

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.glossary import Term, table_place
from ko_tui.ovn.explain.register_map import RegisterUse, name_order
from ko_tui.ovn.explain.table_use import TableRef, TableUse
from ko_tui.ovn.explain.trace.symbolic_packet import register_bits
from ko_tui.ovn.language import symbols
from ko_tui.ovn.layout.registers import RegisterField
from ko_tui.texts.i18n import join, tr


def with_table_use(term: Term, use: TableUse, *, is_numbered: bool) -> Term:
    """Return a table with the names that its flows read, set and run. With ``is_numbered``, it takes their number."""
    fields = symbols.table(term.version)
    actions = (name for name in use.reads if name not in fields and name != "next")
    facts = {
        "reads": _values(use.reads, term),
        "sets": _values(use.sets | use.zeroes, term),
        "runs": sorted(name for name in actions if meaning_of("actions", name)),
    }
    derived = {key: ", ".join(names) for key, names in facts.items() if names}
    place = table_place(term.name, (use.table.pipeline, use.table.number)) if is_numbered else term.place
    return replace(term, place=place, facts={**term.facts, **derived})


def _values(names: Iterable[str], term: Term) -> list[str]:
    """Return the registers among some names, and then the fields. Protocols such as ``tcp`` are left out."""
    fields = symbols.table(term.version)
    symbolic = [name for name in names if name.partition("[")[0] in fields]
    values = (name for name in symbolic if "." in name or fields[name.partition("[")[0]].kind != "predicate")
    return sorted(values, key=name_order)


class RegisterUsers(Struct, frozen=True):
    """The names of the tables that use a register in any pipeline, and of the registers that share its bits."""

    set_by: Sequence[str]
    read_by: Sequence[str]
    cleared_by: Sequence[str]
    overlaps: Sequence[str]


def register_users(register: RegisterField, registers: Sequence[RegisterUse]) -> RegisterUsers:
    """Return the users of a register in a register map. In place of no setter or reader, it has a text."""
    uses = [use for use in registers if _is_use_of(register, use)]
    own = ["ovn-controller"] if register.of_controller else []
    return RegisterUsers(
        set_by=[*own, *_stages(table for use in uses for table in use.set_by)] or [tr("no table")],
        read_by=_stages(table for use in uses for table in use.read_by) or ([] if own else [tr("no table")]),
        cleared_by=_stages(table for use in uses for table in use.cleared_by),
        overlaps=list(dict.fromkeys(name for use in uses for name in use.overlaps)),
    )


def with_register_use(term: Term, register: RegisterField, registers: Sequence[RegisterUse]) -> Term:
    """Return a register with the tables that set, read and clear it."""
    derived = {
        key: join(", ", names) for key, names in asdict(register_users(register, registers)).items() if names
    }
    return replace(term, facts={**term.facts, **derived})


def _is_use_of(register: RegisterField, use: RegisterUse) -> bool:
    if register.kind == "hints":  # no flow names these bits together
        return use.pipeline.startswith(register.scope) and bool(
            register_bits(use.name) & register_bits(register.location)
        )
    return use.key == register.key


def _stages(tables: Iterable[TableRef]) -> list[str]:
    return list(dict.fromkeys(table.stage for table in tables))
