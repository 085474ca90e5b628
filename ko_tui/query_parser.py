"""The argument parser of a query, made from its fields. The command line and the ``:`` line share it."""

from __future__ import annotations

import argparse
import re
from collections.abc import Sequence
from functools import partial
from typing import Any, NoReturn

from ko_tui.backend.commands.query import Query, Result
from ko_tui.backend.commands.query_fields import QueryField, query_fields
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, join, tr
from ko_tui.util.arguments import ARGUMENTS, OUTPUT, GroupedParser
from ko_tui.util.suggestions import did_you_mean, most_similar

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
        if advice := self.query_type.removed_options.get(unknown[1]):
            return tr(advice)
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
