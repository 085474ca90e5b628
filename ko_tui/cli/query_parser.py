"""The argument parser of a query, made from its fields."""

from __future__ import annotations

import argparse
from types import ModuleType
from typing import Any

from ko_tui.backend.query import Query, Result
from ko_tui.backend.query_fields import QueryField, query_fields
from ko_tui.cli.options import AT, CONTINUE_IN, LARGE, add_options, help_text
from ko_tui.i18n import N_


def as_module(query: type[Query[Result]]) -> ModuleType:
    module = ModuleType(query.__name__)
    vars(module).update(SUMMARY=" ".join((query.__doc__ or "").split()), OPTIONS={}, QUERY=query)
    vars(module).update(TOOL=query.external_tool)
    if query.error_status is not None:
        vars(module).update(ERROR_STATUS=query.error_status)
    return module


def add_query_options(parser: argparse.ArgumentParser, query: type[Query[Result]]) -> None:
    """Add the arguments and options of a query to a parser."""
    groups: dict[str, argparse._ActionsContainer] = {"": parser}
    exclusive = None
    for field in query_fields(query):
        title = field.parameter.group
        if title not in groups:
            groups[title] = parser.add_argument_group(help_text(title))
        container = groups[title]
        if field.parameter.exclusive:
            container = exclusive = exclusive or container.add_mutually_exclusive_group()
        container.add_argument(*(field.flags or [field.name]), **_settings(field))
    if query.json_help is not None:
        parser.add_argument(
            "--json", action="store_true", help=help_text(query.json_help or N_("print JSON"))
        )
    for name, options in (("--continue-in", CONTINUE_IN), ("--at", AT), ("--large", LARGE)):
        if name in query.cluster_options:
            add_options(parser, options)


def _settings(field: QueryField) -> dict[str, Any]:
    """Return the keyword arguments of ``add_argument`` for a field."""
    parameter = field.parameter
    settings: dict[str, Any] = {"help": argparse.SUPPRESS if parameter.hidden else help_text(parameter.help)}
    if field.value_type is bool:
        return settings | {"dest": field.name, "action": "store_true"}
    settings |= {
        "type": field.value_type,
        "choices": field.choices or None,
        "metavar": parameter.metavar or None,
    }
    if not parameter.is_positional:
        settings["dest"] = field.name
        return settings | (
            {"action": "append", "default": []} if field.repeated else {"default": field.default}
        )
    if field.repeated:
        return settings | {"nargs": "+" if field.required else "*"}
    return settings if field.required else settings | {"nargs": "?", "default": field.default}


def make_query(query: type[Query[Result]], args: argparse.Namespace) -> Query[Result]:
    """Return the query for parsed arguments."""
    values = {}
    for field in query_fields(query):
        value = getattr(args, field.name)
        values[field.name] = tuple(value) if field.repeated else value
    return query(**values, json=getattr(args, "json", False))
