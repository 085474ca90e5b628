"""The syntax of each action in each OVN release, from ``actions.toml``."""

from collections.abc import Container, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Literal

from msgspec import Struct

from ko_tui.ovn.language import lexer
from ko_tui.ovn.language.arguments import (
    ANY_WIDTH,
    PARSERS,
    ArgumentReader,
    ValueParser,
    choice_parser,
    field_parser,
    flag,
    number_parser,
)
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.texts.i18n import tr
from ko_tui.util.data_files import load_toml
from ko_tui.util.decoders import convert
from ko_tui.util.regex import regex

_CALL = regex(r"(?:\S+ = (?=\w+\())?([a-z]\w*)(?:[(;]| \{)")


class Form(Struct, frozen=True):
    """The syntax of an action. Parses and prints its arguments."""

    parsers: dict[str, ValueParser]  # by argument name, in printed order
    required: frozenset[str]
    defaults: dict[str, int | str]
    result_widths: Container[int] | None  # None for an action without a result
    has_block: bool
    can_stand_alone: bool  # "name;" is valid
    equals: str  # between an argument's name and its value; "" for positional arguments
    separator: str

    def parse_arguments(self, reader: ArgumentReader) -> dict[str, Any]:
        """Parse what follows the opening parenthesis, including the closing one, and fill in the defaults."""
        arguments = self._parse_named(reader) if self.equals else self._parse_positional(reader)
        if missing := self.required.difference(arguments):
            reader.at -= 1  # report the error at the closing parenthesis
            reader.unexpected(min(missing))
        if not self.defaults:
            return arguments
        arguments = self.defaults | arguments
        return {name: arguments[name] for name in self.parsers if name in arguments}

    def _parse_positional(self, reader: ArgumentReader) -> dict[str, Any]:
        arguments: dict[str, Any] = {}
        for name, parser in self.parsers.items():
            if arguments and not reader.accept(","):
                break
            arguments[name] = parser(reader)
        reader.expect(")")
        return arguments

    def _parse_named(self, reader: ArgumentReader) -> dict[str, Any]:
        arguments: dict[str, Any] = {}
        while not reader.accept(")"):
            name = str(reader.values[reader.at])
            if reader.kinds[reader.at] != lexer.ID or name not in self.parsers:
                reader.unexpected(tr("the name of an argument"))
            reader.at += 1
            parser = self.parsers[name]
            if parser is not flag:
                reader.expect("=")
            arguments[name] = parser(reader)
            if not reader.accept(","):
                reader.accept(";")
        return arguments

    def format_arguments(self, arguments: Mapping[str, Any]) -> str:
        """Return the text that follows the action's name, with its parentheses."""
        if self.can_stand_alone and not arguments:
            return ""
        parts = []
        for name, value in arguments.items():
            if isinstance(value, tuple):
                list_separator = "," if self.separator == "; " else self.separator
                value = list_separator.join(map(str, value))
            label = f"{name}{self.equals}" if self.equals else ""
            parts.append(name if value is True else f"{label}{value}")
        return f"({self.separator.join(parts)})"


class ArgumentSpec(Struct, frozen=True, forbid_unknown_fields=True):
    """An argument in ``actions.toml``. Exactly one of ``parser`` to ``strings`` gives the type of its value."""

    name: str
    parser: str = ""  # a key of arguments.PARSERS
    range: tuple[int, int] | None = None  # a decimal number, both bounds included
    widths: tuple[int, ...] = ()  # a field of this many bits; 0 for a string field
    keywords: tuple[str, ...] = ()  # one of these, without quotes
    strings: tuple[str, ...] = ()  # one of these, in quotes
    optional: bool = False
    default: int | str | None = None

    def value_parser(self) -> ValueParser:
        """Return the parser of the argument's value."""
        if self.range:
            return number_parser(*self.range)
        if self.widths:
            return field_parser(self.widths)
        if self.keywords:
            return choice_parser(*self.keywords)
        if self.strings:
            return choice_parser(*self.strings, kind=lexer.STRING)
        return PARSERS[self.parser]


class FormSpec(Struct, frozen=True, forbid_unknown_fields=True):
    """An entry of ``actions.toml``: actions that have the same syntax, as OVN prints them."""

    since: OvnVersion
    names: tuple[str, ...]
    arguments: tuple[ArgumentSpec, ...] | None = None  # None: no parentheses
    block: Literal["optional", "required"] | None = None  # nested actions in braces
    result_widths: tuple[int, ...] = ()  # of the field in "field = name(...)"
    min_result_width: int = 0  # instead of result_widths: any field of at least this width
    equals: str = ""  # between an argument's name and its value; "" for positional arguments
    separator: str = ", "

    def form(self) -> Form:
        """Return the form that the entry describes."""
        arguments = self.arguments or ()
        return Form(
            parsers={argument.name: argument.value_parser() for argument in arguments},
            required=frozenset(argument.name for argument in arguments if not argument.optional),
            defaults={
                argument.name: argument.default for argument in arguments if argument.default is not None
            },
            result_widths=self._allowed_result_widths(),
            has_block=self.block is not None,
            can_stand_alone=self._can_stand_alone(),
            equals=self.equals,
            separator=self.separator,
        )

    def _allowed_result_widths(self) -> Container[int] | None:
        if self.min_result_width:
            return range(self.min_result_width, ANY_WIDTH.stop)
        return self.result_widths or None

    def _can_stand_alone(self) -> bool:
        if self.result_widths or self.min_result_width or self.block == "required":
            return False
        if self.arguments is None:
            return True
        # An empty list of arguments means that "()" must be written.
        return bool(self.arguments) and all(argument.optional for argument in self.arguments)


@cache
def _declared_forms() -> list[tuple[FormSpec, Form]]:
    entries = load_toml(Path(__file__).with_name("actions.toml"))["actions"]
    return [(spec, spec.form()) for spec in convert(entries, list[FormSpec])]


@cache
def forms(version: OvnVersion) -> Mapping[str, Form]:
    """Return the forms of a release's actions, by action name."""
    releases = KNOWN[: KNOWN.index(version) + 1]
    return {name: form for spec, form in _declared_forms() if spec.since in releases for name in spec.names}


ALL_FORMS = {**forms(KNOWN[-1]), "ct_commit": forms("22.03")["ct_commit"]}
"""The actions of all releases, each with every argument that it ever had."""


def unknown_call(statement: str) -> str | None:
    """Return the name of the action that a statement calls, if it is not in any known release."""
    call = _CALL.match(statement)
    return call[1] if call and call[1] not in ALL_FORMS else None
