"""Reproduce the output of ovn-nbctl(8) and ovn-sbctl(8) for a saved database.

The commands are in the modules next to this one: ``saved_tables``, ``saved_show``, ``saved_lists``, ``saved_lflows``.
"""

from collections.abc import Iterable, Sequence

from ko_tui.backend.access.guard.arguments import ParsedOption, options_first
from ko_tui.backend.access.guard.tables import OPTIONS
from ko_tui.backend.access.snapshot.saved_lflows import lflow_list
from ko_tui.backend.access.snapshot.saved_lists import LIST_COMMANDS, list_lines
from ko_tui.backend.access.snapshot.saved_show import show_northbound, show_southbound
from ko_tui.backend.access.snapshot.saved_tables import (
    FORMATS,
    ToolOptions,
    format_table,
    get_values,
    select_table,
)
from ko_tui.ovn.ovsdb.database import Database

_OPTION_PATTERNS = {**OPTIONS["ctl-write"], **OPTIONS["ctl"]}
_COMMAND_OPTIONS = {"--columns", "--if-exists", "--uuid", "--type", "--route-table"}
_SUPPORTED_OPTIONS = (OPTIONS["ctl"].keys() - {"--pretty"}) | _COMMAND_OPTIONS
_SYNONYMS = {"-f": "--format", "-d": "--data", "--no-heading": "--no-headings"}
_BARE = {"--format": "list", "--data": "bare", "--no-headings": None}


def tool_output(database: Database, arguments: Sequence[str]) -> str | None:
    """Return what the tool of a database prints for these arguments; None if a command or option is not supported.

    Raises UsageError for a table, row or column that does not exist, and for an invalid condition.
    """
    style: dict[str, str | None] = {}
    output = ""
    has_table = False
    for command in _split_commands(arguments):
        parsed_options, words = options_first(command, _OPTION_PATTERNS)
        options = dict(parsed_options)
        style |= _style_of(parsed_options)
        table_format = style.get("--format") or "list"
        if not words or not options.keys() <= _SUPPORTED_OPTIONS or table_format not in FORMATS:
            return None
        if _prints_table(words):
            if has_table and table_format != "json":
                output += "\n"
            output += format_table(select_table(database, words, options), table_format, style)
            has_table = True
        elif (text := _text_output(database, words, options)) is not None:
            output += text
        else:
            return None
    return output


def _split_commands(arguments: Sequence[str]) -> list[list[str]]:
    commands: list[list[str]] = [[]]
    for argument in arguments:
        if argument != "--":
            commands[-1].append(argument)
        elif options_first(commands[-1], _OPTION_PATTERNS)[
            1
        ]:  # otherwise "--" only ends the options of the tool
            commands.append([])
    return commands


def _style_of(options: Iterable[ParsedOption]) -> dict[str, str | None]:
    """Return options by their long names, with ``--bare`` expanded."""
    style: dict[str, str | None] = {}
    for name, value in options:
        style |= _BARE if name == "--bare" else {_SYNONYMS.get(name, name): value}
    return style


def _prints_table(words: Sequence[str]) -> bool:
    return words[0] in ("list", "find") and len(words) > 1


def _text_output(database: Database, words: Sequence[str], options: ToolOptions) -> str | None:
    """Return the output of a command other than ``list`` and ``find``; None if it is not supported."""
    command, *operands = words
    lines: Iterable[str] | None
    if command == "get" and len(operands) >= 2:
        lines = get_values(database, operands, options)
    elif database.name == "OVN_Northbound":
        lines = _northbound_lines(database, command, operands, options)
    else:
        lines = _southbound_lines(database, command, operands, options)
    if lines is None:
        return None
    text = "".join(f"{line}\n" for line in lines)
    if "--oneline" in options:
        return text.removesuffix("\n").replace("\\", "\\\\").replace("\n", "\\n") + "\n"
    return text


def _northbound_lines(
    database: Database, command: str, operands: Sequence[str], options: ToolOptions
) -> Iterable[str] | None:
    if command == "show" and len(operands) <= 1:
        return show_northbound(database, *operands)
    return list_lines(database, command, operands, options) if command in LIST_COMMANDS else None


def _southbound_lines(
    database: Database, command: str, operands: Sequence[str], options: ToolOptions
) -> Iterable[str] | None:
    if command == "show" and not operands:
        return show_southbound(database)
    if command in ("lflow-list", "dump-flows") and database.name == "OVN_Southbound":
        return (line.removesuffix("\n") for line in lflow_list(database, operands, uuids="--uuid" in options))
    return None
