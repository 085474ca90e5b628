"""What to run in place of a command that ko-tui does not have, such as one of kubectl's."""

import shlex
from collections.abc import Iterable, Sequence

from ko_tui.backend.model.names.syntax import kind_of, kinds_named
from ko_tui.cli.command_parser import snapshot_correction
from ko_tui.cli.suggested_lines import cluster_line, command_line, object_line, split_word
from ko_tui.command_list import QUERIES
from ko_tui.syntax.global_options import (
    COMMON_OPTIONS,
    without_options,
)
from ko_tui.texts.i18n import tr
from ko_tui.util.suggestions import did_you_mean, most_similar

_COMMANDS = {word: name for name, command in QUERIES.items() for word in (name, *command.synonyms)}
_COMMANDS |= dict.fromkeys(("metrics", "prometheus"), "status -o prometheus")
_PROBES = ("ping", "curl", "traceroute", "exec", "wget", "nc", "telnet", "dig", "nslookup", "port-forward")
_KUBECTL_FLAGS = (
    "--kubeconfig",
    "--context",
    "--namespace",
    "--all-namespaces",
    "--as",
    "--as-group",
    "--as-uid",
)
_OWN_OPTIONS = [option for option in COMMON_OPTIONS if option.flag not in _KUBECTL_FLAGS]


def correction(name: str, args: Sequence[str], builtins: Iterable[str]) -> str:
    """Return what to run in place of ``ko-tui NAME ARGS``. The suggested line keeps the arguments that fit it."""
    if name in _PROBES:
        return tr(
            "To check a connection without sending packets: {line}",
            line=cluster_line(["trace", "SOURCE", "DESTINATION:PORT"], args),
        )
    if name == "logs":
        return tr(
            "To explain the log: {line} | ko-tui explain. To collect all logs: ko-tui log all",
            line="kubectl logs POD",
        )
    if kind_of(name):
        return did_you_mean(object_line("get", name, args))
    alias, rest = split_word(args, "/")
    alias = alias.partition(",")[0]
    if alias and name in ("get", "list", "ls", "show", "describe"):
        if kind_of(alias):
            return did_you_mean(object_line(name, alias, rest))
        if kinds_named(alias):
            return did_you_mean(cluster_line(["whois", alias], args))
        if alias in _COMMANDS:
            return did_you_mean(command_line(_COMMANDS[alias].split(), rest))
        if name != "describe":
            return did_you_mean(_kubectl_line("get", args))
    similar = most_similar(name, [*_COMMANDS, *builtins])
    if similar in _COMMANDS:
        return did_you_mean(command_line(_COMMANDS[similar].split(), args))
    if similar:
        return did_you_mean(f"ko-tui {similar}")
    return snapshot_correction([name, *args]) or tr("See ko-tui --help.")


def _kubectl_line(verb: str, args: Sequence[str]) -> str:
    return shlex.join(["kubectl", verb, *without_options(args, _OWN_OPTIONS)])
