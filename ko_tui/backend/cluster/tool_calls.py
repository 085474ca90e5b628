"""Tool calls."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from ko_tui.backend.guard.arguments import options_anywhere
from ko_tui.backend.guard.check import Decision, check
from ko_tui.backend.guard.modes import ALLOW_WRITE, READ_ONLY, Mode
from ko_tui.backend.guard.tables import COMMANDS, OPTIONS
from ko_tui.errors import PolicyRefusal, UsageError
from ko_tui.i18n import join, tr
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    pass


ToolLocation = Literal["nb", "sb", "ic-nb", "ic-sb", "node"]
_NODE = regex(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?")  # a DNS subdomain, as Kubernetes has it


class Tool(Struct, frozen=True):
    """A word of kubectl ko: the program behind it and where it runs."""

    word: str
    program: str
    place: ToolLocation


TOOLS: dict[str, Tool] = {
    tool.word: tool
    for tool in (
        Tool("nbctl", "ovn-nbctl", "nb"),
        Tool("sbctl", "ovn-sbctl", "sb"),
        Tool("icnbctl", "ovn-ic-nbctl", "ic-nb"),
        Tool("icsbctl", "ovn-ic-sbctl", "ic-sb"),
        Tool("vsctl", "ovs-vsctl", "node"),
        Tool("ofctl", "ovs-ofctl", "node"),
        Tool("dpctl", "ovs-dpctl", "node"),
        Tool("appctl", "ovs-appctl", "node"),
    )
}
_WORD_OF = {tool.program: tool.word for tool in TOOLS.values()}
_SHELLS = frozenset({"kubectl", "oc", "exec", "bash", "sh", "ssh"})
# Daemons of OVN have their control sockets in /var/run/ovn, where ovs-appctl does not look.
_OVN_DAEMONS = frozenset({"ovn-controller", "ovn-northd", "ovn-ic"})
# Short options that take a value.
_SHORT_VALUES = {
    **dict.fromkeys(("ovn-nbctl", "ovn-sbctl", "ovn-ic-nbctl", "ovn-ic-sbctl", "ovs-vsctl"), "tdf"),
    "ovs-ofctl": "tO",
    "ovs-dpctl": "t",
    "ovs-appctl": "tTf",
}


class ToolCall(Struct, frozen=True):
    """A call that the policy has seen: ``argv`` is what will run, with the policy's own time limit and belts."""

    tool: Tool
    argv: tuple[str, ...]
    node: str
    decision: Decision


def split_call(words: Sequence[str]) -> tuple[Tool, str, tuple[str, ...]]:
    """``["vsctl", "worker", "show"]`` -> (tool, node, arguments). Raises UsageError."""
    words = _without_kubectl(words)
    if not words or words[0] not in TOOLS:
        named = words[0] if words else ""
        if named in _SHELLS:
            raise UsageError(
                tr("Shells are not supported here, only {tools}.", tools=", ".join(TOOLS)),
                tr("For a shell in a pod, in another terminal: kubectl exec -it -n NAMESPACE POD -- bash"),
            )
        raise UsageError(
            tr("Unknown tool: {named!r}.", named=named), tr("They are {tools}.", tools=", ".join(TOOLS))
        )
    tool = TOOLS[words[0]]
    if tool.place != "node":
        return tool, "", tuple(words[1:])
    if len(words) < 2 or _NODE.fullmatch(words[1]) is None:
        named = (
            tr(" first, and {words!a} is not a node name; ko-tui is read-only", words=words[1])
            if words[1:]
            else ""
        )
        raise UsageError(
            tr("{word} needs a node{named}.", word=tool.word, named=named),
            tr("For example: {word} NODE ...; see kubectl get nodes.", word=tool.word),
        )
    return tool, words[1], tuple(words[2:])


def _without_kubectl(words: Sequence[str]) -> Sequence[str]:
    """Return ``kubectl exec -it POD -- ovn-nbctl show`` as ``nbctl show``, which runs where the leader is now."""
    if words and words[0] in _SHELLS and "exec" in words and "--" in words:
        words = words[words.index("--") + 1 :] or words
    return [_WORD_OF.get(words[0], words[0]), *words[1:]] if words else words


def prepare_call(words: Sequence[str], mode: Mode = READ_ONLY) -> ToolCall:
    """Check a call against the policy; needs no cluster. Raises UsageError or PolicyRefusal with the reason."""
    tool, node, arguments = split_call(words)
    if not arguments:
        where = tr(" for the node {node!r}", node=node) if node else ""
        raise UsageError(
            tr("{program} needs a command{where}.", program=tool.program, where=where),
            tr("See ko-tui {words} --help.", words=join(" ", words)),
        )
    arguments = _split_short_options(tool, arguments)
    target = appctl_target(arguments) if tool.word == "appctl" else ""
    program = "ovn-appctl" if target in _OVN_DAEMONS or "/run/ovn/" in target else tool.program
    decision = check(program, arguments, mode=mode)
    if decision.allowed and tool.word == "dpctl" and arguments[0] not in COMMANDS["about"]:
        program = "ovs-appctl"
        arguments = _by_daemon(arguments)
        decision = check(program, arguments, mode=mode)
    if not decision.allowed:
        raise PolicyRefusal(
            decision.reason,
            tr("To list the read-only commands: ko-tui rbac --explain"),
            title=tr("Invalid request") if mode == ALLOW_WRITE else "",
        )
    return ToolCall(tool, (program, *decision.argv), node, decision)


def _by_daemon(arguments: Sequence[str]) -> tuple[str, ...]:
    """Return arguments of ovs-dpctl(8) for ovs-appctl(8): ovs-vswitchd also has the datapaths of DPDK."""
    options, rest = options_anywhere(arguments, OPTIONS["ovs-dpctl-write"])
    limits = [word for name, value in options if name in ("-t", "--timeout") for word in ("-T", str(value))]
    flags = [name for name, value in options if value is None and name != "--read-only"]
    return (*limits, f"dpctl/{rest[0]}", *flags, *rest[1:])


def _split_short_options(tool: Tool, arguments: Sequence[str]) -> tuple[str, ...]:
    """Return ``-OOpenFlow15`` as ``-O OpenFlow15``: getopt(3) reads both alike, the policy knows the second."""
    letters = _SHORT_VALUES[tool.program]
    separate: list[str] = []
    for word in arguments:
        glued = len(word) > 2 and word[0] == "-" and word[1] in letters
        separate += [word[:2], word[2:]] if glued else [word]
    return tuple(separate)


def appctl_target(arguments: Sequence[str]) -> str:
    """Return the daemon that ovs-appctl(8) is to ask, "" when none is named."""
    apart = (value for flag, value in pairwise(arguments) if flag in ("-t", "--target"))
    glued = (word.partition("=")[2] for word in arguments if word.startswith("--target="))
    return next(apart, "") or next(glued, "")
