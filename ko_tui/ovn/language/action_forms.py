"""Forms."""

from __future__ import annotations

from collections.abc import Container, Mapping
from functools import cache
from pathlib import Path
from typing import Any

from msgspec import Struct

from ko_tui.i18n import tr
from ko_tui.ovn.language import lexer
from ko_tui.ovn.language.arguments import ArgumentReader, ValueParser, flag, kind_of, widths
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.util.data_files import load_toml
from ko_tui.util.regex import regex

_ROW = regex(r"(?:(\S+) = )?([\w. -]+?)(\(.*\))?( {}\??)?")
_ARGUMENT = regex(r"(\w[\w ]*?)(:| ?= ?)([^?,;)]+)(\??)(\w*)([,;] ?)?")


class Form(Struct, frozen=True):
    """How an action is written."""

    kinds: dict[str, ValueParser]
    """The arguments by name."""
    optional: dict[str, Any]
    """Those that can be left out, with the value that they have then; None for no value."""
    results: Container[int] | None
    """The widths of the field that gets the result; None for an action without one."""
    has_block: bool
    is_word: bool
    """The name can stand alone."""
    equals: str
    """What stands between the name and the value of an argument; empty when names are not written."""
    joint: str

    def read(self, reader: ArgumentReader) -> dict[str, Any]:
        """Parse the arguments behind the opening bracket, and the closing one."""
        arguments: dict[str, Any] = {}
        if not self.equals:
            for name, kind in self.kinds.items():
                if arguments and not reader.accept(","):
                    break
                arguments[name] = kind(reader)
            reader.expect(")")
        else:
            while not reader.accept(")"):
                name = str(reader.values[reader.at])
                if reader.kinds[reader.at] != lexer.ID or name not in self.kinds:
                    reader.unexpected(tr("the name of an argument"))
                reader.at += 1
                if self.kinds[name] is not flag:
                    reader.expect("=")
                arguments[name] = self.kinds[name](reader)
                if not reader.accept(","):
                    reader.accept(";")
        if absent := self.kinds.keys() - self.optional.keys() - arguments.keys():
            reader.at -= 1
            reader.unexpected(min(absent))
        if any(value is not None for value in self.optional.values()):
            whole = {name: arguments.get(name, self.optional.get(name)) for name in self.kinds}
            arguments = {name: value for name, value in whole.items() if value is not None}
        return arguments

    def write(self, arguments: Mapping[str, Any]) -> str:
        """Return the arguments as they stand behind the action's name."""
        if self.is_word and not arguments:
            return ""
        parts = []
        for name, value in arguments.items():
            if isinstance(value, tuple):
                value = ("," if self.joint == "; " else self.joint).join(map(str, value))
            label = f"{name}{self.equals}" if self.equals else ""
            parts.append(name if value is True else f"{label}{value}")
        return f"({self.joint.join(parts)})"


@cache
def forms(version: OvnVersion) -> Mapping[str, Form]:
    """Return the actions of a release by name."""
    known: dict[str, Form] = {}
    rows = load_toml(Path(__file__).with_name("actions.toml"))
    for release in KNOWN[: KNOWN.index(version) + 1]:
        for row in rows.get(release, "").splitlines():
            names, form = _form(row)
            known |= dict.fromkeys(names, form)
    return known


def _form(row: str) -> tuple[list[str], Form]:
    found = _ROW.fullmatch(row)
    assert found is not None, row
    results, names, brackets, block = found.groups()
    terms = _ARGUMENT.findall(brackets or "")
    arguments = [(key, *more) for keys, *more in terms for key in keys.split()]
    optional = {
        key: int(value) if value.isdigit() else value or None
        for key, _, _, mark, value, _ in arguments
        if mark
    }
    is_word = not results and block != " {}" and (not brackets or 0 < len(arguments) == len(optional))
    return names.split(), Form(
        {key: kind_of(kind) for key, _, kind, *_ in arguments},
        optional,
        widths(results) if results else None,
        bool(block),
        is_word,
        arguments[0][1].strip(":") if arguments else "",
        arguments[0][5] or ", " if arguments else "",
    )


ALL_FORMS = {**forms(KNOWN[-1]), "ct_commit": forms("22.03")["ct_commit"]}
"""The actions of all releases, each with all arguments that it ever had."""
