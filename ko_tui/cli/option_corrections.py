"""Rewrite the options and arguments that people know from other tools, so that a command accepts them."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.model.names.syntax import kind_of
from ko_tui.backend.paths.trace.request import SETTINGS
from ko_tui.errors import KoError
from ko_tui.global_options import find_command
from ko_tui.query_parser import QueryParser

_CONNECTION_ROLES = {
    **dict.fromkeys(("--from", "--src", "--source"), "source"),
    **dict.fromkeys(("--to", "--dst", "--dest", "--destination"), "destination"),
    **dict.fromkeys(("--protocol", "--proto", "--tcp", "--udp", "--sctp", "--icmp"), "protocol"),
    **dict.fromkeys(("--port", "-p", "--dport", "--dst-port"), "port"),
}
_ROLES = {
    **dict.fromkeys(("-f", "--file", "--filename"), "file"),
    **dict.fromkeys(("--pod", "--for"), "source"),
    "--node": "node",
    **dict.fromkeys(("--since", "--since-time", "--tail", "--sort-by", "--timeout"), "unused"),
    **dict.fromkeys(("--show-labels", "--no-headers", "--dry-run", "--all", "--one-way"), "unused"),
}
_TRACE_EQUIVALENTS = {
    "--format=explained": "-v",
    "--format=ovn-trace": "--raw",
    "--objects": "-v",
    **dict.fromkeys(("--detailed", "--summary", "--minimal", "--all"), "--raw"),
}
_WITHOUT_VALUE = (
    "--tcp",
    "--udp",
    "--sctp",
    "--icmp",
    "--show-labels",
    "--no-headers",
    "--dry-run",
    "--all",
    "--one-way",
)


def accepted_args(parser: QueryParser, args: Sequence[str]) -> list[str] | None:
    """Return the arguments, rewritten if the command needs that; None if it accepts no form of them."""
    renamed = _with_equivalents(parser, args)
    rewritten = _without_foreign_options(parser, _with_packet_fields(parser, renamed))
    forms = (list(args), rewritten, _with_joined_kind(rewritten))
    return next((form for form in forms if _accepts(parser, form)), None)


def _accepts(parser: QueryParser, args: list[str]) -> bool:
    try:
        query, _ = parser.parse_query(parser.query_type.rewrite_args(args, Frontend()))
    except KoError:
        return False
    return query.prints_json or not query.json


def _with_equivalents(parser: QueryParser, args: Sequence[str]) -> list[str]:
    """Replace ``--format``, and the options of ovn-trace and of an earlier ``trace``, with their equivalents."""
    equivalents = _TRACE_EQUIVALENTS if parser.query_type.external_tool == "ovn-trace" else {}
    formats, words = _take_options(args, {"--format"} - {*parser.flags})
    for name in formats.values():
        words += [f"--format={name}"] if f"--format={name}" in equivalents else ["--output", name]
    replacements = dict.fromkeys(equivalents[word] for word in words if word in equivalents)
    return [*(word for word in words if word not in equivalents), *replacements]


def _with_packet_fields(parser: QueryParser, args: Sequence[str]) -> list[str]:
    """Turn options such as ``--ttl 1`` into words such as ``ttl=1``, if the command takes a connection."""
    if "words" not in parser.query_type.__struct_fields__:
        return list(args)
    flags = {f"--{setting.option}" for setting in SETTINGS} - {*parser.flags}
    fields, rest = _take_options(args, flags)
    return [*rest, *(f"{flag.removeprefix('--')}={value}" for flag, value in fields.items())]


def _without_foreign_options(parser: QueryParser, args: Sequence[str]) -> list[str]:
    """Turn options such as ``--port 80`` into arguments, and omit those that the command does not need."""
    roles = _ROLES | (_CONNECTION_ROLES if "words" in parser.query_type.__struct_fields__ else {})
    own_flags = {*parser.flags} - {"--to"}  # that of reach takes no port
    options, rest = _take_options(args, roles.keys() - own_flags)
    values = {roles[flag]: value for flag, value in options.items()}
    if "protocol" in values and "port" not in values and rest and rest[-1].isdecimal():
        values["port"] = rest.pop()
    if "node" in values:
        rest += ["--field-selector", f"spec.nodeName={values['node']}"]
    last = map(values.get, ("file", "destination", "protocol", "port"))
    return list(filter(None, (values.get("source"), *rest, *last)))


def _take_options(args: Sequence[str], flags: Collection[str]) -> tuple[dict[str, str], list[str]]:
    """Return the values of ``flags``, and the other arguments. The value of ``--udp`` is ``udp``."""
    values = {}
    rest = []
    words = iter(args)
    for word in words:
        flag, _, value = word.partition("=")
        if flag in flags:
            values[flag] = flag.lstrip("-") if flag in _WITHOUT_VALUE else value or next(words, "")
        else:
            rest.append(word)
    return values, rest


def _with_joined_kind(args: list[str]) -> list[str]:
    """Return the arguments with ``KIND/NAME`` in place of ``KIND NAME``."""
    start = find_command(args)
    if start is None or not kind_of(args[start]) or find_command(args[start + 1 :]) != 0:
        return args
    alias, name = args[start : start + 2]
    return [*args[:start], name if kind_of(alias) == "IP" else f"{alias}/{name}", *args[start + 2 :]]
