"""The argument parser of a query, made from its fields. The command line and the ``:`` line share it."""

import argparse
import re
import shlex
from collections.abc import Sequence
from functools import partial
from itertools import takewhile
from typing import Any, NamedTuple, NoReturn

from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.backend.commands.ko.tools.query import RunTool
from ko_tui.backend.commands.query import Frontend, Query, Result, query_words
from ko_tui.backend.commands.query_fields import QueryField, given_fields, query_fields
from ko_tui.backend.model.names.syntax import WORKLOADS, kind_of
from ko_tui.command_list import QUERIES
from ko_tui.errors import UsageError
from ko_tui.render.help_formatter import HelpFormatter
from ko_tui.syntax.global_options import (
    COMMON_OPTIONS,
    add_global_options,
    find_command,
    optional_options,
)
from ko_tui.syntax.query_loader import load_query
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.arguments import ARGUMENTS, OUTPUT, GroupedParser
from ko_tui.util.suggestions import did_you_mean, most_similar
lazy from ko_tui.backend.model.names.syntax import is_unquoted_error

# argparse passes its errors as finished English sentences. These are matched, to be translated.
_MISSING = "the following arguments are required: "
_UNKNOWN_OPTION = ("unrecognized", "ignored explicit")
_CONNECTION_FLAGS = (
    "--from",
    "--to",
    "--src",
    "--dst",
    "--source",
    "--port",
    "-p",
    "--protocol",
    "--tcp",
    "--udp",
)
_TABLE_FLAGS = ("--no-headers", "--sort-by", "--template")  # of kubectl get
_TEMPLATES = (
    N_("unrecognized arguments: {arguments}"),
    N_("argument {name}: expected one argument"),
    N_("argument {name}: invalid choice: {value} (choose from {choices})"),
    N_("argument {name}: invalid int value: {value}"),
    N_("argument {name}: invalid float value: {value}"),
)
_DESTINATION_AT = {
    "explain": 0,
    "whois": 0,
    "why": 0,
    "trace": 1,
    "follow": 1,
}
"""The position of the argument that can be an application's error."""


class ArgumentsError(UsageError):
    """The words do not fit the fields of the query.

    ``problem`` is the mistake, and each of the ``details`` helps to correct it. ``what`` has them all on one line.
    """

    def __init__(self, problem: str, details: Sequence[str] = ()) -> None:
        super().__init__(join("; ", (problem, *details)))
        self.problem = problem
        self.details = details


class QueryParser(GroupedParser):
    """Parses the fields of a query. A front end adds the options that are not fields."""

    def __init__(self, prog: str, query_type: type[Query[Result]], **settings: Any) -> None:
        description = str(tr(query_type.help()))
        super().__init__(prog, description=description, allow_abbrev=False, **settings)
        self.query_type = query_type
        exclusive = None
        for field in query_fields(query_type):
            parameter = field.parameter
            group: argparse._ActionsContainer = self.group(
                ARGUMENTS if parameter.is_positional else parameter.group
            )
            if parameter.exclusive:
                group = exclusive = exclusive or group.add_mutually_exclusive_group()
            group.add_argument(*(field.flags or [field.name]), **_settings(field))
        self.set_defaults(output_format="")
        if formats := query_type.output_formats:
            self._add_output_options(formats)

    def _add_output_options(self, formats: Sequence[str]) -> None:
        add_option = partial(self.group(OUTPUT).add_argument, dest="output_format")
        format_help = tr("output format: {formats}", formats=", ".join(formats))
        add_option("-o", "--output", choices=formats, metavar="FORMAT", help=str(format_help))
        add_option("--json", action="store_const", const="json", help=str(tr("the same as -o json")))

    def parse_query(self, args: Sequence[str]) -> tuple[Query[Result], argparse.Namespace]:
        """Return the query, and all parsed options. Options may stand between arguments. Raises ArgumentsError."""
        parsed = self.parse_intermixed_args(args)
        values = {}
        for field in query_fields(self.query_type):
            value = getattr(parsed, field.name)
            values[field.name] = tuple(value) if field.repeated else value
        is_structured = parsed.output_format not in ("", "wide", "name")
        return self.query_type(**values, json=is_structured, output_format=parsed.output_format), parsed

    def error(self, message: str) -> NoReturn:
        """Raise ArgumentsError. It has no usage text, which would push the mistake off a small screen."""
        problem, *details = (
            self._describe_missing(message) if message.startswith(_MISSING) else [_translate(message)]
        )
        tool = self.query_type.external_tool
        if correction := self._correction(message):
            details.append(correction)
        elif tool and any(phrase in message for phrase in _UNKNOWN_OPTION):
            details.append(
                tr("Unknown options are not passed to {tool}, so that the call stays read-only.", tool=tool)
            )
        raise ArgumentsError(problem, details)

    def _correction(self, message: str) -> str:
        """Return how to correct the unknown option or format in a message; "" if there is no better advice."""
        if "--output: invalid choice" in message and "=" in message:
            return tr("To select fields, pipe -o json into jq.")
        unknown = re.match(r"unrecognized arguments:.*? (--?[\w-]+)", message)
        if unknown is None:
            return ""
        if unknown[1] in _CONNECTION_FLAGS and "words" in self.query_type.__struct_fields__:
            return tr("Endpoints, protocol and port are arguments, not options.")
        if unknown[1] in _TABLE_FLAGS and "json" in self.query_type.output_formats:
            return tr("To select fields, pipe -o json into jq.")
        if unknown[1] in ("-w", "--watch"):
            return tr("For a live view, run ko-tui without a command, or use ko-tui status --watch.")
        if unknown[1] in ("-l", "--selector"):
            return tr("Name one pod or workload. To check pods by label: ko-tui pods -l SELECTOR")
        if (name := unknown[1].removeprefix("--")) in self.query_type.settings:
            return tr("Write it as {name}=VALUE.", name=name)
        return did_you_mean(most_similar(unknown[1], self.flags, cutoff=0.8))

    def _describe_missing(self, message: str) -> list[str]:
        """Return a line with the names of the missing arguments, and one with the help of each."""
        labels = message.removeprefix(_MISSING).split(", ")
        missing = [
            field for field in query_fields(self.query_type) if field.required and field.label in labels
        ]
        lines = [
            tr(
                "missing argument: {names}",
                names=", ".join(field.parameter.usage or field.label for field in missing),
            )
        ]
        for field in missing:
            if field.choices:
                lines.append(join(": ", (field.name, ", ".join(field.choices))))
            elif field.parameter.help and not field.parameter.usage:
                lines.append(f"{field.label}: {tr(field.parameter.help)}")
        return lines


class ParsedCommand(NamedTuple):
    """A command with its query. ``options`` also has the options that are not fields."""

    name: str
    query: Query[Result]
    options: argparse.Namespace

    @property
    def namespace(self) -> str:
        """The value of ``-n``, which ``-A`` overrides."""
        return "" if self.options.all_namespaces else str(self.options.namespace)

    @property
    def arguments(self) -> str:
        """The words after the name, without the options that select the cluster."""
        options = ["--namespace", self.namespace] if self.namespace else []
        return shlex.join([*query_words(self.query), *options])

    def sets_only(self, *names: str) -> bool:
        """Return whether all but these fields have their defaults. ``namespace`` stands for ``-n``."""
        given = {field.name for field in given_fields(self.query)}
        given |= {name for name in ("namespace", "large", "output_format") if getattr(self.options, name, "")}
        return given <= set(names)


class CommandLineParser(QueryParser):
    """The parser of a command with all its options, in a shell and after ``:``."""

    def __init__(self, name: str) -> None:
        query_type = load_query(QUERIES[name])
        # argparse makes a formatter for each option, and one without a width looks up that of the terminal.
        super().__init__(
            f"ko-tui {name}", query_type, usage="", formatter_class=partial(HelpFormatter, width=80)
        )
        self.name = name
        add_global_options(self, [*optional_options(query_type.cluster_options), *COMMON_OPTIONS])

    def parse_command(
        self, before: Sequence[str], after: Sequence[str], frontend: Frontend | None = None
    ) -> ParsedCommand:
        """Return the command for the words before and after its name. Raises KoError, mostly ArgumentsError."""
        if self.name in TOOLS:
            return ParsedCommand(self.name, RunTool((self.name, *after)), self.parse_args(before))
        words = self.query_type.rewrite_args(self._join_error(list(after)), frontend or Frontend())
        return ParsedCommand(self.name, *self.parse_query([*before, *words]))

    def _join_error(self, words: list[str]) -> list[str]:
        """Return the words with an application's error as one, if it was pasted without quotes."""
        if self.name not in _DESTINATION_AT or len(words) < 3:
            return words
        start = find_command(words) or 0
        if words[start] not in ("dial", "Get", "Post") and not words[start].endswith(
            ":"
        ):  # else there is no source
            start += _DESTINATION_AT[self.name]
        message = list(takewhile(lambda word: word.partition("=")[0] not in self.flags, words[start:]))
        if is_unquoted_error(message):
            words[start : start + len(message)] = [" ".join(message)]
        return words


def _settings(field: QueryField) -> dict[str, Any]:
    """Return the keyword arguments of ``add_argument`` for a field."""
    parameter = field.parameter
    settings: dict[str, Any] = {"help": argparse.SUPPRESS if parameter.hidden else str(tr(parameter.help))}
    if field.value_type is not bool:
        settings.update(
            type=field.value_type, choices=field.choices or None, metavar=parameter.metavar or None
        )
    return settings | (_argument_settings(field) if parameter.is_positional else _option_settings(field))


def _argument_settings(field: QueryField) -> dict[str, Any]:
    if field.repeated:
        return {"nargs": "+" if field.required else "*"}
    return {} if field.required else {"nargs": "?", "default": field.default}


def _option_settings(field: QueryField) -> dict[str, Any]:
    if field.value_type is bool:
        return {"dest": field.name, "action": "store_true"}
    if field.repeated:
        return {"dest": field.name, "action": "append", "default": []}
    return {"dest": field.name, "default": field.default}


def _translate(message: str) -> str:
    """Return a message of argparse in the current language, if it is one of the common ones."""
    for template in _TEMPLATES:
        pattern = re.sub(r"\\{(\w+)\\}", r"(?P<\1>.+)", re.escape(template))
        if match := re.fullmatch(pattern, message, re.DOTALL):
            return tr(template, **match.groupdict())
    return message


def listing_command(alias: str) -> str:
    """Return the command, with its arguments, for ``kubectl get ALIAS``."""
    kind = kind_of(alias)
    if kind in WORKLOADS:
        return "pods --by workload"
    lines = (f"{name} {command.lists[kind]}" for name, command in QUERIES.items() if kind in command.lists)
    return next(lines, f"whois {alias}").strip()
