"""Find the ports and addresses to which a change of the southbound database is limited.

A packet that has none of them, in any field or register, takes the same path before and after. Source: ovn-sb(5).
"""

from collections.abc import Iterable, Iterator, Set
from contextlib import suppress
from functools import cached_property

from ko_tui.ovn.addresses import canonical_port_entry, parse_address
from ko_tui.ovn.language import lexer
from ko_tui.ovn.language.match import AddressSet, PortGroup, StringConstant, Value
from ko_tui.ovn.language.match_parser import required_values
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.simulate.southbound import release_of
from ko_tui.ovn.versions import nearest
from ko_tui.util.regex import regex

DECIDING_TABLES = (
    "Logical_Flow",
    "Logical_DP_Group",
    "Port_Group",
    "Address_Set",
    "Port_Binding",
    "Load_Balancer",
)
"""The tables that are compared. Learned MAC addresses are left out."""
MAX_ROWS = 5000  # that differ in one table
MAX_SETS = 50  # that were created or deleted; all flows are searched for each
_SETS = {"$": ("Address_Set", "addresses"), "@": ("Port_Group", "ports")}
# The fields that hold a whole address or a port.
_WHOLE_NAME = regex(
    r"(in|out)port|(eth|ip[46])\.(src|dst)|arp\.[st][hp]a|nd\.target|(xx)?reg\d+|ct_(nw|ip6)_dst"
)
_MULTICAST_BIT = 1 << 40


class _UnlimitedError(Exception):
    """A change may affect any packet."""


def change_scope(old: Database, new: Database, shared: Set[str]) -> set[str] | None:
    """Return port names, IP and MAC addresses, of which a packet must have one for its path to differ.

    Return None if that cannot be shown, or only with one of the ``shared`` names, which many packets have.
    """
    with suppress(_UnlimitedError):
        return _Change(old, new, shared).names()
    return None


class _Change:
    """The methods raise _UnlimitedError."""

    def __init__(self, old: Database, new: Database, shared: Set[str]) -> None:
        self._old = old
        self._new = new
        self._shared = shared
        self._version = nearest(release_of(new))

    def names(self) -> set[str]:
        if any(old and new for old, new in self._rows("Logical_DP_Group")):
            raise _UnlimitedError
        names = self._unshared((*self._of_ports(), *self._of_balancers(), *self._of_sets()))
        for match in {*self._changed_matches(), *self._matches_of_new_sets()}:
            names |= self._of_match(match)
        return names

    def _rows(self, table: str) -> list[tuple[Row, Row]]:
        """Return the rows that differ, before and after. One that does not exist is empty."""
        old = self._old.table(table)
        new = self._new.table(table)
        uuids = () if old is new else {*old.without(new), *new.without(old)}
        if len(uuids) > MAX_ROWS:
            raise _UnlimitedError
        pairs = ((old.get(uuid) or {}, new.get(uuid) or {}) for uuid in uuids)
        return [(before, after) for before, after in pairs if before != after]

    def _unshared(self, names: Iterable[str]) -> set[str]:
        names = set(names)
        if not self._shared.isdisjoint(names):
            raise _UnlimitedError
        return names

    def _of_ports(self) -> Iterator[str]:
        for row in (row for pair in self._rows("Port_Binding") for row in pair if row):
            if row["type"]:
                raise _UnlimitedError
            yield row["logical_port"]
            for entry in many(row["mac"]):
                yield from map(_unicast, canonical_port_entry(entry).split())

    def _of_balancers(self) -> Iterator[str]:
        for old, new in self._rows("Load_Balancer"):
            before = old.pop("vips", {}).items()
            after = new.pop("vips", {}).items()
            changed = before ^ after if old == new else before | after
            for vip, _ in changed:
                yield _unicast(split_port(vip)[0])

    def _of_sets(self) -> Iterator[str]:
        """Yield the members that were added or removed."""
        for sign, (table, column) in _SETS.items():
            for old, new in self._rows(table):
                members = set(many(old.get(column))).symmetric_difference(many(new.get(column)))
                if old.get("name") == new.get("name"):
                    yield from map(_unicast, members) if sign == "$" else members

    def _changed_matches(self) -> Iterator[str]:
        return (row["match"] for pair in self._rows("Logical_Flow") for row in pair if row)

    def _matches_of_new_sets(self) -> Iterator[str]:
        """Yield the matches that name a set which only one database has. OVN ignores them in the other."""
        references = set[str]()
        for sign, (table, _) in _SETS.items():
            for old, new in self._rows(table):
                if old.get("name") != new.get("name"):
                    references.update(_reference(sign, row) for row in (old, new) if row)
        if len(references) > MAX_SETS:
            raise _UnlimitedError
        return (row["match"] for row in self._new.table("Logical_Flow").containing(*references))

    def _of_match(self, match: str) -> set[str]:
        """Return the fewest names of which a packet needs one to match."""
        choices = []
        required = required_values(match, self._version)
        for values in (required[field] for field in required if _WHOLE_NAME.fullmatch(field)):
            with suppress(_UnlimitedError):
                choices.append(self._unshared(name for value in values for name in self._of_value(value)))
        if not choices:
            raise _UnlimitedError
        return min(choices, key=len)

    def _of_value(self, value: Value) -> Iterable[str]:
        if isinstance(value, PortGroup):
            return self._members.get(str(value), ())
        if isinstance(value, AddressSet):
            return map(_unicast, self._members.get(str(value), ()))
        if not isinstance(value, StringConstant):
            return [_unicast(str(value))]
        if value.value in ("", "none") or value.value.startswith("_MC_"):  # no port, or a multicast group
            raise _UnlimitedError
        return [value.value]

    @cached_property
    def _members(self) -> dict[str, set[str]]:
        """The members of each set in either database, by its name in a match."""
        members: dict[str, set[str]] = {}
        for sign, (table, column) in _SETS.items():
            earlier = (old for old, _ in self._rows(table) if old)
            for row in (*self._new.table(table).rows(("name", column)), *earlier):
                members.setdefault(_reference(sign, row), set()).update(many(row[column]))
        return members


def _reference(sign: str, row: Row) -> str:
    """Return how a match names a set. The name of a port group begins with the key of its datapath."""
    name: str = row["name"]
    return sign + (name.partition("_")[2] if sign == "@" else name)


def _unicast(text: str) -> str:
    """Return the canonical form of the IP or MAC address of one host. Raises _UnlimitedError for any other text."""
    if address := parse_address(text):
        if not (address.is_multicast or address.is_link_local or address.is_unspecified):
            return str(address)
    elif (number := lexer.parse_number(text)) and number.format is lexer.ETHERNET:
        is_one_host = number.mask is None and number.value and not number.value & _MULTICAST_BIT
        if is_one_host:
            return number.value.to_bytes(6).hex(":")
    raise _UnlimitedError
