"""Build lines of ko-tui from what a user typed, so that they can be run as they are."""

import shlex
from collections.abc import Sequence

from ko_tui.backend.model.names.syntax import describing_command, kind_of
from ko_tui.cli.command_parser import CommandParser
from ko_tui.errors import KoError
from ko_tui.syntax.global_options import (
    COMMON_OPTIONS,
    NAMESPACE_OPTIONS,
    find_command,
    select_options,
    without_options,
)
from ko_tui.syntax.query_parser import listing_command

_CLUSTER_OPTIONS = [option for option in COMMON_OPTIONS if not option.short]


def split_word(args: Sequence[str], separator: str = " ") -> tuple[str, Sequence[str]]:
    """Return the first argument that is not an option, up to ``separator``, and the other arguments."""
    position = find_command(args)
    if position is None:
        return "", args
    word, *tail = args[position].split(separator, 1)
    return word, [*args[:position], *tail, *args[position + 1 :]]


def object_line(verb: str, alias: str, args: Sequence[str]) -> str:
    """Return the line for kubectl's ``VERB KIND [NAME]``."""
    kind = kind_of(alias)
    name, rest = split_word(args)
    if not name or (kind == "Pod" and verb != "describe"):
        return command_line(listing_command(alias).split(), args)
    return command_line(describing_command(alias, name), rest)


def command_line(start: Sequence[str], args: Sequence[str]) -> str:
    """Return a command with the arguments, or with only the cluster and namespace if it does not take the others."""
    command, *fixed = start
    parser = CommandParser(command)
    if "--namespace" not in parser.query_type.cluster_options:
        args = without_options(args, NAMESPACE_OPTIONS)
    words = [*fixed, *_command_args(args)]
    try:
        parser.parse_command([], words)
    except KoError:
        words = [*fixed, *select_options(args, NAMESPACE_OPTIONS)]
    return cluster_line([command, *words], args)


def _command_args(args: Sequence[str]) -> list[str]:
    return [arg for arg in without_options(args, _CLUSTER_OPTIONS) if arg not in ("-h", "--help")]


def cluster_line(words: Sequence[str], args: Sequence[str]) -> str:
    """Return a line of ko-tui for the cluster that ``args`` select."""
    return shlex.join(["ko-tui", *select_options(args, _CLUSTER_OPTIONS), *words])
