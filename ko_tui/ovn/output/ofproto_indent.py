"""Restore the indentation of an ``ofproto/trace`` that lost it, as in a mail or a web form.

Open vSwitch indents the actions of a lookup, and a lookup from which the packet returns.
"""

from functools import cache
from itertools import pairwise

from ko_tui.ovn.layout.openflow_tables import table_numbers
from ko_tui.ovn.versions import KNOWN
from ko_tui.util.regex import regex

_LOOKUP = regex(r" ?(\d+)\. (?:No match\.|(?:\S*, )?priority \d+(?:, cookie 0x[\da-f]+)?)$")
_ACTION = regex(r" ?(?:[a-z_]+(?:[:(]\S*)?|[A-Z_]+|(?:->|>>) ?.*|bucket .*)$")
_AT_MARGIN = ("bridge(", "recirc(")
_RESULTS = ("move:NXM_NX_REG10[", "pop:")  # the first action of the caller after a nested lookup
_STEP = "    "


def with_indentation(lines: list[str]) -> list[str]:
    """Return the lines with the lookups of a trace indented. If any lookup still has its indentation, none change."""
    below = [line for above, line in pairwise(lines) if _LOOKUP.match(above) and line]
    if not below or any(line.startswith("  ") for line in below):
        return lines
    indenter = _Indenter()
    return [indenter.indent(line) for line in lines]


@cache
def _is_lookup_table(table: int) -> bool:
    """Return whether a table is for nested lookups in some release, and ends the egress pipeline in none."""
    releases = [table_numbers(version) for version in KNOWN]
    is_output = any(table in (numbers["save_inport"], numbers["log_to_phy"]) for numbers in releases)
    return not is_output and any(table >= numbers["mac_binding"] for numbers in releases)


class _Indenter:
    def __init__(self) -> None:
        self._table: int | None = None  # of the last lookup that is not nested
        self._is_nested = False
        self._has_returned = False

    def indent(self, line: str) -> str:
        text = line.strip()
        if lookup := _LOOKUP.match(line):
            self._enter(int(lookup[1]))
            self._has_returned = False
            return f"{_STEP * self._is_nested}{' ' * (2 - len(lookup[1]))}{text}"
        if self._table is None or not _ACTION.match(line) or text.startswith(_AT_MARGIN):
            self._table = None
            self._is_nested = False
            return line
        if self._has_returned or text.startswith(_RESULTS) or text == f"resubmit(,{self._table + 1})":
            self._is_nested = False
        self._has_returned = text == "drop"
        return f"{_STEP * (1 + self._is_nested)}{text}"

    def _enter(self, table: int) -> None:
        self._is_nested = self._table is not None and _is_lookup_table(table) and table > self._table + 1
        if not self._is_nested:
            self._table = table
