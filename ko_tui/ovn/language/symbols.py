"""The symbol table of each OVN release: what a name in a match or action stands for.

``fields.toml`` declares every name once, with where a packet has it and how its values are shown.
"""

from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any, Literal

from msgspec import Struct

from ko_tui.ovn.versions import DEFAULT, OvnVersion, is_within
from ko_tui.util.data_files import load_toml
from ko_tui.util.regex import regex

SymbolKind = Literal["field", "subfield", "predicate", "string", "ovn_field"]
Level = Literal["nominal", "boolean", "ordinal"]
WriteScope = Literal["read-only", "anywhere", "ct_commit", "any"]


class Symbol(Struct, frozen=True, gc=False):
    """One name of the language.

    ``width`` is in bits, 0 for a string. ``prerequisites`` is the expression that a use of the symbol implies, or
    empty. ``expansion`` is a predicate's expression or a subfield's field and bits. ``parent``, ``low`` place
    a subfield: bit 0 of the symbol is bit ``low`` of the parent. ``scope`` is where it can be assigned.
    ``shown`` is how a value is shown. ``key`` and ``shift`` are where Open vSwitch's ``struct flow`` has the field, if
    it is not called so there, and ``written`` is the match for the packets that it writes it to.
    """

    name: str
    kind: SymbolKind = "field"
    width: int = 0
    level: Level = "ordinal"
    prerequisites: str = ""
    expansion: str = ""
    parent: str = ""
    low: int = 0
    scope: WriteScope = "anywhere"
    shown: str = ""
    key: str = ""
    shift: int = 0
    written: str = "1"


SymbolTable = Mapping[str, Symbol]
_SUBFIELD = regex(r"([\w.]+)\[(\d+)(?:\.\.(\d+))?\]")
_NAME = regex(r"[A-Za-z_][\w.]*")


@cache
def _declared() -> list[dict[str, Any]]:
    rows: list[dict[str, Any]] = load_toml(Path(__file__).with_name("fields.toml"))["fields"]
    return rows


@cache
def table(version: OvnVersion = DEFAULT) -> SymbolTable:
    """Return the symbols of ``version`` by name."""
    symbols: dict[str, Symbol] = {}
    for row in _declared():
        declared = dict(row)
        if is_within(version, declared.pop("releases", "")):
            symbols[row["name"]] = Symbol(**declared, **_implied(declared, symbols))
    return frozendict(symbols)


def _implied(declared: Mapping[str, Any], known: SymbolTable) -> dict[str, Any]:
    """Return the attributes that a predicate or subfield inherits from the symbols in its expansion."""
    expansion = declared.get("expansion", "")
    if declared.get("kind") == "predicate":
        used = {known[word].level for word in _NAME.findall(expansion) if word in known}
        return {"width": 1, "level": "nominal" if "nominal" in used else "boolean", "scope": "read-only"}
    if not expansion:
        return {}
    bits = _SUBFIELD.fullmatch(expansion)
    assert bits is not None, expansion
    parent = known[bits[1]]
    low = int(bits[2])
    high = int(bits[3] or bits[2])
    place = {"parent": parent.name, "low": low, "width": high - low + 1}
    return {"kind": "subfield", "level": parent.level, "scope": parent.scope, **place}
