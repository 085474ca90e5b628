"""Which screen serves a parsed command. If it sets a field that its screen lacks, the output is shown instead."""

import shlex
from collections.abc import Callable, Mapping
from typing import Any

from ko_tui.backend.commands.query import query_words
from ko_tui.backend.model.names.syntax import (
    KINDS_BY_ALIAS,
    POD_GROUPS,
    WORKLOADS,
    describing_command,
    kind_of,
    kinds_named,
    parse_resource,
)
from ko_tui.command_list import QUERIES
from ko_tui.ovn.packet import is_address, split_port
from ko_tui.syntax.query_parser import listing_command
from ko_tui.widgets.commands import ALL_NAMESPACES, EVERYWHERE, FORM_WORDS, Command
lazy from ko_tui.backend.paths.trace.request import connection_words
lazy from ko_tui.syntax.query_parser import ParsedCommand

Route = tuple[str, str] | None
"""A mode, and the text for ``apply_args`` of its screen."""
_PACKET_FIELDS = ("backend", "ct", "select_id", "engine")


def find_route(command: ParsedCommand) -> Route:
    """Return the screen that honours all options of a command; None if there is none."""
    route = _ROUTES.get(command.name)
    return route(command, command.query) if route else None


def _status(command: ParsedCommand, query: Any) -> Route:
    return ("status", "") if command.sets_only("watch") else None


def _pods(command: ParsedCommand, query: Any) -> Route:
    resource = parse_resource(query.pods, "")
    if resource and resource.kind in (*WORKLOADS, "Pod"):  # the filter of the screen takes only text
        return None
    if not command.sets_only("namespace", "pods", "by", "problems", "selector", "subnet"):
        return None
    namespace = ["-n", command.namespace] if command.namespace else []
    if command.options.all_namespaces:
        namespace = ["-n", ALL_NAMESPACES]
    return "pods", f"{shlex.join([*namespace, *query_words(query, without='pods')])} {query.pods}".strip()


def _changes(command: ParsedCommand, query: Any) -> Route:
    is_honoured = command.sets_only("namespace", "object", "since", "all")
    return ("changes", command.arguments) if is_honoured else None


def _drops(command: ParsedCommand, query: Any) -> Route:
    return ("drops", command.arguments) if command.sets_only("watch", "all") else None


def _tcpdump(command: ParsedCommand, query: Any) -> Route:
    is_honoured = command.sets_only("namespace", "endpoint", "filter", "also", "count", "seconds", "write")
    return ("tcpdump", command.arguments) if is_honoured else None


def _trace(command: ParsedCommand, query: Any) -> Route:
    """Return the form with the line of a packet, in which ``--ct new`` is ``ct=new``."""
    if query.starts_at_port or not command.sets_only("namespace", "words", *_PACKET_FIELDS):
        return None
    words = list(query.words)
    if words and words[0] in FORM_WORDS:
        words[1:2] = (qualified(word, command.namespace) for word in words[1:2])
        return "trace", " ".join([*words, *_settings(query)])
    positional, settings = connection_words(words)
    positional[:2] = (qualified(word, command.namespace) for word in positional[:2])
    return "trace", shlex.join([*positional, *settings, *_settings(query)])


def _settings(query: Any) -> list[str]:
    values = {name: getattr(query, name) for name in _PACKET_FIELDS} | {"ct": ";".join(query.ct)}
    return [f"{name}={value}" for name, value in values.items() if value]


def qualified(endpoint: str, namespace: str) -> str:
    """Return a pod, workload or Service with a namespace, unless that is ""; any other endpoint as it is."""
    kind, _, name = endpoint.rpartition("/")
    is_dns_name = not kind and "." in name.partition("@")[0]
    if (
        not namespace
        or is_address(split_port(endpoint)[0])
        or is_dns_name
        or kind not in ("", *KINDS_BY_ALIAS, *POD_GROUPS)
        or KINDS_BY_ALIAS.get(kind) == "Node"
    ):
        return endpoint
    return f"{kind}/{namespace}/{name}".removeprefix("/")


_ROUTES: Mapping[str, Callable[[ParsedCommand, Any], Route]] = {
    "status": _status,
    "pods": _pods,
    "changes": _changes,
    "drops": _drops,
    "tcpdump": _tcpdump,
    "trace": _trace,
}


def query_name(name: str, command: Command | None) -> str:
    """Return the command of the shell for a name after ``:``, such as ``pods`` for ``po``; "" if there is none."""
    return next((each for each in (name, *(command.colon if command else ())) if each in QUERIES), "")


def line_for_kind(word: str, args: str) -> str:
    """Return the line that shows the objects of a kind, such as ``whois subnets``; "" for any other word."""
    kind = kind_of(word)
    has_name = bool(args) and not args.startswith(("-", "/"))
    if not kind:
        if kinds_named(word):
            return f"whois {args if has_name else word}"
        return f"changes {args}" if word in QUERIES["changes"].synonyms else ""
    if view := next((name for command in EVERYWHERE for name in command.colon if kind_of(name) == kind), ""):
        return f"{view} {args}"
    return " ".join(describing_command(word, args)) if has_name else f"{listing_command(word)} {args}"
