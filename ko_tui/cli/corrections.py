"""What to run in place of a command that ko-tui does not have, such as one of kubectl's."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from itertools import pairwise

from ko_tui.backend.access.cluster.components import COMPONENT_NAMES, COMPONENT_WORKLOADS
from ko_tui.backend.access.cluster.pods import DEFAULT_NAMESPACE
from ko_tui.backend.model.names.syntax import is_name, is_url, kind_of
from ko_tui.cli.suggested_lines import cluster_line, command_line, object_line, split_word
from ko_tui.global_options import (
    COMMON_OPTIONS,
    NAMESPACE_OPTIONS,
    peek_option,
    select_options,
    without_options,
)
from ko_tui.i18n import tr
from ko_tui.queries import QUERIES
from ko_tui.util.regex import regex
from ko_tui.util.suggestions import did_you_mean, most_similar

_COMMANDS = {word: name for name, command in QUERIES.items() for word in (name, *command.synonyms)}
_COMMANDS |= dict.fromkeys(("metrics", "prometheus"), "status -o prometheus")
_PROBES = ("ping", "curl", "traceroute", "exec", "wget", "nc", "telnet", "dig", "nslookup", "port-forward")
_HOST = regex(r"[a-z]+://[^@\s]+|[\w.:\[\]][\w./:\[\]-]*")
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
        return tr("To check a connection without sending packets: {line}", line=_trace_line(name, args))
    if name == "logs":
        return _log_advice(args)
    if kind_of(name):
        return did_you_mean(object_line("get", name, args))
    alias, rest = split_word(args, "/")
    alias = alias.partition(",")[0]
    if alias and name in ("get", "list", "ls", "show", "describe"):
        if kind_of(alias):
            return did_you_mean(object_line(name, alias, rest))
        if alias in _COMMANDS:
            return did_you_mean(command_line(_COMMANDS[alias].split(), rest))
        if name != "describe":
            return did_you_mean(_kubectl_line("get", args))
    similar = most_similar(name, [*_COMMANDS, *builtins])
    if similar in _COMMANDS:
        return did_you_mean(command_line(_COMMANDS[similar].split(), args))
    return did_you_mean(f"ko-tui {similar}") if similar else tr("See ko-tui --help.")


def _trace_line(verb: str, args: Sequence[str]) -> str:
    """Return the trace for ``ping [POD] HOST`` or ``exec POD -- curl URL``, with placeholders for what is missing."""
    words = without_options(args, COMMON_OPTIONS)
    start = next((index for index, word in enumerate(words) if word in _PROBES), 0)
    tool = words[start] if start else verb
    hosts = [word for word in words if word not in _PROBES and _HOST.fullmatch(word) and is_name(word)]
    source = hosts.pop(0) if len(hosts) > 1 or (hosts and verb == "exec") else "SOURCE"
    target = _probe_target(tool, hosts, words)
    own_args = args[: args.index("--")] if "--" in args else args
    return cluster_line(["trace", source, *target, *select_options(own_args, NAMESPACE_OPTIONS)], own_args)


def _probe_target(tool: str, hosts: Sequence[str], words: Sequence[str]) -> list[str]:
    """Return the destination, protocol and port that a tool connects to. ``hosts`` are the names among its words."""
    if tool in ("dig", "nslookup"):
        return ["svc/kube-system/kube-dns", "udp", "53"]
    if tool in ("exec", "port-forward") or not hosts:
        return ["DESTINATION:PORT"]
    if tool in ("curl", "wget"):
        url = next((host for host in hosts if is_url(host)), hosts[-1])
        return [url if is_url(url) else f"http://{url}"]
    ports = [word for word in words[words.index(hosts[-1]) + 1 :][:1] if word.isdecimal()]
    return [hosts[-1], *(["udp"] if "-u" in words else []), *ports]


def _kubectl_line(verb: str, args: Sequence[str]) -> str:
    return shlex.join(["kubectl", verb, *without_options(args, _OWN_OPTIONS)])


def _log_advice(args: Sequence[str]) -> str:
    args = [arg for arg in args if arg not in ("-f", "--follow")]  # explain waits for the end of its input
    if not without_options(args, COMMON_OPTIONS):
        args.append("POD")
    logs = _kubectl_line("logs", _with_component(args))
    if "--demo" in args or peek_option(args, "--snapshot"):
        return tr(
            "Pod logs need a live cluster: {logs} | ko-tui explain. For the log messages in this snapshot: {line}",
            logs=logs,
            line=cluster_line(["diagnose"], args),
        )
    return tr("To explain the log: {line} | ko-tui explain. To collect all logs: ko-tui log all", line=logs)


def _with_component(args: Sequence[str]) -> list[str]:
    """Return the arguments of ``kubectl logs`` with the kind and the namespace that a part of Kube-OVN needs."""
    words = [
        arg if before in ("-c", "--container") else COMPONENT_WORKLOADS.get(arg, arg)
        for before, arg in pairwise(["", *args])
    ]
    names_component = any(word.rpartition("/")[2].startswith(COMPONENT_NAMES) for word in words)
    if not names_component or any(word.startswith(("-n", "--namespace")) for word in words):
        return words
    return ["-n", peek_option(args, "--kube-ovn-namespace") or DEFAULT_NAMESPACE, *words]
