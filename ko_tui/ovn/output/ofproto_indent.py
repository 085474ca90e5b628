"""Restore the indentation of an ``ofproto/trace`` that lost it, as in a mail or a web form.

Open vSwitch indents the actions of a lookup, and a lookup from which the packet returns.
"""

from itertools import pairwise

from ko_tui.util.regex import regex

_LOOKUP = regex(r" ?(\d+)\. (?:No match\.|(?:\S*, )?priority \d+(?:, cookie 0x[\da-f]+)?)$")
_ACTION = regex(r" ?(?:[a-z_]+(?:[:(]\S*)?|[A-Z_]+|(?:->|>>) ?.*|bucket .*)$")
_AT_MARGIN = ("bridge(", "recirc(")
_RESULTS = ("move:NXM_NX_REG10[", "pop:")  # the first action of the caller after a nested lookup
# In all releases, the tables for nested lookups are from 66 on. In OVN 26.09, 88 and 89 end the egress pipeline.
_FIRST_NESTED_TABLE = 66
_OUTPUT_TABLES = (88, 89)
_STEP = "    "


def with_indentation(lines: list[str]) -> list[str]:
    """Return the lines with the lookups of a trace indented. If any lookup still has its indentation, none change."""
    below = [line for above, line in pairwise(lines) if _LOOKUP.match(above) and line]
    if not below or any(line.startswith("  ") for line in below):
        return lines
    indenter = _Indenter()
    return [indenter.indent(line) for line in lines]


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
        is_lookup_table = table >= _FIRST_NESTED_TABLE and table not in _OUTPUT_TABLES
        self._is_nested = self._table is not None and is_lookup_table and table > self._table + 1
        if not self._is_nested:
            self._table = table
