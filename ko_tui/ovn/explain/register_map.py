"""Which tables set and read each register, derived from logical flows.

A register lives for one pipeline, so the map has an entry for each pipeline that uses it.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import ClassVar

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.table_use import TableRef, TableUse, scan_table
from ko_tui.ovn.explain.trace.symbolic_packet import register_bits
from ko_tui.ovn.layout.registers import RegisterField, find_register, replaced_field
from ko_tui.ovn.layout.releases import PIPELINES, pipeline_of
from ko_tui.ovn.output.lflow_list import StageFlows
from ko_tui.ovn.versions import OvnVersion

_FLAG_BITS = "flags["
REGISTER_MARKS = ("reg", _FLAG_BITS)
"""The map needs only the flows that contain one of these."""


class RegisterUse(Struct, frozen=True):
    """The tables that use a register in one ``pipeline``, such as ``switch_ingress``.

    ``key`` is northd's name of the value, or "" if it is unknown. ``cleared_by`` has the tables that only reset it
    to 0. ``overlaps`` has the other registers in use that share bits with it.
    A table of the other pipeline is listed if a jump carries the value across.
    """

    name: str
    pipeline: str
    key: str
    set_by: Sequence[TableRef]
    read_by: Sequence[TableRef]
    cleared_by: Sequence[TableRef] = ()
    overlaps: Sequence[str] = ()
    of_controller: bool = False  # the flows of ovn-controller itself set it

    also_in_json: ClassVar[tuple[str, ...]] = ("holds",)

    @property
    def holds(self) -> str:
        """A few words on its value: for one bit, what it means if it is set. "" if that is unknown."""
        meaning = meaning_of("registers", self.key)
        return (meaning.yes or meaning.title) if meaning else ""


class _Users(Struct):
    """The tables that use one register in one pipeline."""

    name: str
    register: RegisterField | None
    reads: set[TableRef] = field(default_factory=set)
    sets: set[TableRef] = field(default_factory=set)
    zeroes: set[TableRef] = field(default_factory=set)

    def add(self, use: TableUse, name: str) -> None:
        # A wider register is set to 0 only for a new packet, such as the reply to a rejected one.
        zeroes = use.zeroes if name == self.name else ()
        for tables, names in ((self.reads, use.reads), (self.sets, use.sets), (self.zeroes, zeroes)):
            if name in names:
                tables.add(use.table)

    def add_implicit(self, use: TableUse) -> None:
        if self.register and not use.reads.isdisjoint(self.register.read_in):
            self.reads.add(use.table)
        if self.register and not use.reads.isdisjoint(self.register.set_in):
            self.sets.add(use.table)


def _has_mark(flow: str) -> bool:
    return any(map(flow.__contains__, REGISTER_MARKS))


def datapath_registers(stages: Iterable[StageFlows], version: OvnVersion) -> list[RegisterUse]:
    """Return the register map of the tables of ``lflow-list``. This scans all their flows, so keep the result."""
    uses = []
    for stage in stages:
        flows = filter(
            _has_mark, (line[line.find(b"match=(") :].decode(errors="replace") for line in stage.lines)
        )
        uses.append(scan_table(TableRef(stage.pipeline, stage.table, stage.stage), flows))
    return register_map(uses, version)


def register_map(uses: Sequence[TableUse], version: OvnVersion) -> list[RegisterUse]:
    """Return the registers of some tables: switches before routers, ingress before egress, and then by name."""
    registers = [
        register
        for pipeline in PIPELINES
        for register in _pipeline_registers(
            pipeline, [use for use in uses if pipeline_of(use.table.stage) == pipeline], version
        )
    ]
    jumping = {use.table for use in uses if use.jumps_to - {use.table.pipeline}}
    return [_across_jumps(register, registers, jumping) for register in registers]


def _pipeline_registers(pipeline: str, uses: Sequence[TableUse], version: OvnVersion) -> list[RegisterUse]:
    known: dict[tuple[str, str], _Users] = {}
    unknown: list[tuple[TableUse, str]] = []
    for use in uses:
        for name in filter(_is_register, use.reads | use.sets | use.zeroes):
            if register := find_register(name, version=version, stage=use.table.stage):
                for value, part in _uses_by_value(name, register, use):
                    known.setdefault((name, value.key), _Users(name, value)).add(part, name)
            else:
                unknown.append((use, name))
    users = [*known.values(), *_add_by_bits(unknown, list(known.values()))]
    for register_users in users:
        for use in uses:
            register_users.add_implicit(use)
    users.sort(key=lambda each: (name_order(each.name), min(each.reads | each.sets | each.zeroes)))
    return [_register_use(pipeline, each, users) for each in users]


def _uses_by_value(
    name: str, register: RegisterField, use: TableUse
) -> Iterator[tuple[RegisterField, TableUse]]:
    """Yield each value that a table has in a register, with its use. A table can read one value and set another."""
    earlier = replaced_field(register, use.table.stage)
    if earlier is None:
        yield register, use
        return
    if name in use.reads:
        yield earlier, replace(use, sets=frozenset(), zeroes=frozenset())
    if name in use.sets | use.zeroes:
        yield register, replace(use, reads=frozenset())


def _add_by_bits(mentions: Iterable[tuple[TableUse, str]], known: Sequence[_Users]) -> Iterable[_Users]:
    """Add each name without a meaning to the registers that it overlaps. Return the names that overlap none."""
    others: dict[str, _Users] = {}
    for use, name in mentions:
        overlapping = [users for users in known if register_bits(users.name) & register_bits(name)]
        for users in overlapping or [others.setdefault(name, _Users(name, None))]:
            users.add(use, name)
    return [users for users in others.values() if users.reads or users.sets]


def _register_use(pipeline: str, users: _Users, all_users: Iterable[_Users]) -> RegisterUse:
    setters = users.sets | users.zeroes
    # For a number, 0 is a value, such as the main route table. For a bit, it is one only as the result of a check.
    if users.register is None or users.register.kind == "bool":
        setters = users.sets or users.zeroes - users.reads
    bits = register_bits(users.name)
    overlaps = (other.name for other in all_users if bits & register_bits(other.name))
    return RegisterUse(
        users.name,
        pipeline,
        users.register.key if users.register else "",
        set_by=sorted(setters),
        read_by=sorted(users.reads),
        cleared_by=sorted(users.zeroes - setters),
        overlaps=[name for name in dict.fromkeys(overlaps) if name != users.name],
        of_controller=bool(users.register and users.register.of_controller),
    )


def _across_jumps(
    register: RegisterUse, registers: Iterable[RegisterUse], jumping: set[TableRef]
) -> RegisterUse:
    """Return a register with the tables of the other pipeline, if one of the two only sets it and then jumps."""
    for other in registers:
        if other is register or not _is_same_value(register, other):
            continue
        if not register.set_by and not other.read_by:
            return replace(register, set_by=[table for table in other.set_by if table in jumping])
        if not register.read_by and not other.set_by and not jumping.isdisjoint(register.set_by):
            return replace(register, read_by=other.read_by)
    return register


def _is_same_value(register: RegisterUse, other: RegisterUse) -> bool:
    same_datapath = register.pipeline.partition("_")[0] == other.pipeline.partition("_")[0]
    return same_datapath and (register.name, register.key) == (other.name, other.key)


def _is_register(name: str) -> bool:
    return name.startswith(_FLAG_BITS) or bool(register_bits(name))


def name_order(name: str) -> tuple[int, int, int, str]:
    """Sort by the first 32-bit register that a name covers, then by width and bit. Other names come last."""
    bits = register_bits(name)
    lowest = (bits & -bits).bit_length()
    return -((bits.bit_length() + 31) // 32), name.count("x"), lowest, name
