"""Parse and check a call of a ``kubectl ko`` tool. This needs no cluster, so a refusal is immediate.

``nbctl`` and ``sbctl`` run on the leader of their database, ``icnbctl`` and ``icsbctl`` on the leader of the
interconnection database, and the others in the Open vSwitch container of a node (kube-ovn dist/images/kubectl-ko).
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Literal

from msgspec import Struct

from ko_tui.backend.access.guard.arguments import options_anywhere
from ko_tui.backend.access.guard.check import Decision, check
from ko_tui.backend.access.guard.modes import ALLOW_WRITE, READ_ONLY, Mode
from ko_tui.backend.access.guard.tables import COMMANDS, OPTIONS
from ko_tui.errors import PolicyRefusal, UsageError
from ko_tui.texts.i18n import join, tr
from ko_tui.util.regex import regex

ToolLocation = Literal["nb", "sb", "ic-nb", "ic-sb", "node"]


class Tool(Struct, frozen=True):
    """A subcommand of kubectl ko, the program behind it, and where that runs."""

    word: str
    program: str
    place: ToolLocation


class ToolCall(Struct, frozen=True):
    """A call that the guard has allowed. ``argv`` includes the time limit and safety options that the guard adds."""

    tool: Tool
    argv: tuple[str, ...]
    node: str
    decision: Decision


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
_SUBCOMMAND_OF = {tool.program: tool.word for tool in TOOLS.values()}
_SHELLS = frozenset({"kubectl", "oc", "exec", "bash", "sh", "ssh"})
_NODE_NAME = regex(
    r"(?:node/|…|\.{2,3})?[a-z0-9]([a-z0-9.…-]{0,251}([a-z0-9…]|\.\.))?"
)  # as a screen prints it
# The control sockets of these daemons are in /var/run/ovn, which ovs-appctl does not search.
_OVN_DAEMONS = frozenset({"ovn-controller", "ovn-northd", "ovn-ic"})
# The letters of the short options that take a value.
_SHORT_OPTIONS = {
    **dict.fromkeys(("ovn-nbctl", "ovn-sbctl", "ovn-ic-nbctl", "ovn-ic-sbctl", "ovs-vsctl"), "tdf"),
    "ovs-ofctl": "tO",
    "ovs-dpctl": "t",
    "ovs-appctl": "tTf",
}


def prepare_call(words: Sequence[str], mode: Mode = READ_ONLY) -> ToolCall:
    """Return the call for words such as ``vsctl worker show``. Raises UsageError or PolicyRefusal."""
    tool, node, arguments = split_call(words)
    if not arguments:
        for_node = tr(" for the node {node!r}", node=node) if node else ""
        raise UsageError(
            tr("{program} needs a command{for_node}.", program=tool.program, for_node=for_node),
            tr("See ko-tui {words} --help.", words=join(" ", words)),
        )
    arguments = _split_short_options(tool, arguments)
    program = _program_for(tool, arguments)
    decision = check(program, arguments, mode=mode)
    if decision.allowed and tool.word == "dpctl" and arguments[0] not in COMMANDS["about"]:
        program = "ovs-appctl"
        decision = check(program, _dpctl_as_appctl(arguments), mode=mode)
    if not decision.allowed:
        raise PolicyRefusal(
            decision.reason,
            tr("To list the read-only commands: ko-tui rbac --explain"),
            title=tr("Invalid request") if mode == ALLOW_WRITE else "",
        )
    return ToolCall(tool, (program, *decision.argv), node, decision)


def split_call(words: Sequence[str]) -> tuple[Tool, str, tuple[str, ...]]:
    """Return the tool, node and arguments of words such as ``vsctl worker show``. Raises UsageError."""
    name, *rest = _without_kubectl(words) or [""]
    tool = _find_tool(_SUBCOMMAND_OF.get(name, name))
    if tool.place != "node":
        return tool, "", tuple(rest)
    if rest and _NODE_NAME.fullmatch(rest[0]):
        return tool, rest[0], tuple(rest[1:])
    detail = tr(" first, and {word!a} is not a node name; ko-tui is read-only", word=rest[0]) if rest else ""
    raise UsageError(
        tr("{word} needs a node{detail}.", word=tool.word, detail=detail),
        tr("For example: {word} NODE ...; see kubectl get nodes.", word=tool.word),
    )


def _without_kubectl(words: Sequence[str]) -> Sequence[str]:
    """Return ``ovn-nbctl show`` for ``kubectl exec -it POD -- ovn-nbctl show``, so that it runs on the leader."""
    if words and words[0] in _SHELLS and "exec" in words and "--" in words:
        return words[words.index("--") + 1 :] or words
    return words


def _find_tool(name: str) -> Tool:
    if name in TOOLS:
        return TOOLS[name]
    tools = ", ".join(TOOLS)
    if name in _SHELLS:
        raise UsageError(
            tr("Shells are not supported here, only {tools}.", tools=tools),
            tr("For a shell in a pod, in another terminal: kubectl exec -it -n NAMESPACE POD -- bash"),
        )
    raise UsageError(tr("Unknown tool: {name!r}.", name=name), tr("Tools: {tools}.", tools=tools))


def _split_short_options(tool: Tool, arguments: Sequence[str]) -> tuple[str, ...]:
    """Split options such as ``-OOpenFlow15`` into ``-O OpenFlow15``, the only form that the guard accepts."""
    letters = _SHORT_OPTIONS[tool.program]
    separated: list[str] = []
    for argument in arguments:
        has_value = len(argument) > 2 and argument[0] == "-" and argument[1] in letters
        separated += [argument[:2], argument[2:]] if has_value else [argument]
    return tuple(separated)


def _program_for(tool: Tool, arguments: Sequence[str]) -> str:
    """Return the tool's program, but ovn-appctl for ``appctl`` with a daemon of OVN."""
    target = appctl_target(arguments) if tool.word == "appctl" else ""
    return "ovn-appctl" if target in _OVN_DAEMONS or "/run/ovn/" in target else tool.program


def appctl_target(arguments: Sequence[str]) -> str:
    """Return the target in the arguments of ovs-appctl(8), or ""."""
    separate = (value for option, value in pairwise(arguments) if option in ("-t", "--target"))
    joined = (argument.partition("=")[2] for argument in arguments if argument.startswith("--target="))
    return next(separate, "") or next(joined, "")


def _dpctl_as_appctl(arguments: Sequence[str]) -> tuple[str, ...]:
    """Translate arguments of ovs-dpctl(8) for ovs-appctl(8), which also reaches the datapaths of DPDK."""
    options, (command, *operands) = options_anywhere(arguments, OPTIONS["ovs-dpctl-write"])
    timeouts = [word for name, value in options if name in ("-t", "--timeout") for word in ("-T", str(value))]
    flags = [name for name, value in options if value is None and name != "--read-only"]
    return (*timeouts, f"dpctl/{command}", *flags, *operands)
