"""Completion of tool calls: tools, nodes, commands, options, tables, columns, bridges and daemons."""

from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from pathlib import Path

from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.backend.access.guard.tables import APPCTL, COMMANDS, CTL
from ko_tui.render.highlight import Syntax
from ko_tui.texts.i18n import N_
from ko_tui.util.data_files import load_toml
from ko_tui.util.regex import regex

WATCH = "watch"
BRIDGE = "br-int"  # OVN's own, on every node
_DEFAULT_DAEMON = "ovs-vswitchd"
_DAEMONS = (_DEFAULT_DAEMON, "ovsdb-server", "ovn-controller")
_COMMON_TABLES = {
    "nbctl": (
        "ACL",
        "Load_Balancer",
        "Logical_Router",
        "Logical_Switch",
        "Logical_Switch_Port",
        "NAT",
        "Port_Group",
    ),
    "sbctl": (
        "Chassis",
        "Datapath_Binding",
        "Logical_Flow",
        "MAC_Binding",
        "Multicast_Group",
        "Port_Binding",
    ),
    "vsctl": ("Bridge", "Interface", "Open_vSwitch", "Port"),
}
_TAKES_BRIDGE = frozenset({"list-ports", "list-ifaces", "port-to-br", "get-controller", "get-fail-mode"})
_TAKES_DATAPATH = regex(r"^(ls|lr|lsp|lrp|acl|qos|lflow)-|dump-flows$|count-flows$|show$")

CompletionNames = Mapping[str, Sequence[str]]
"""The names under "node" and "datapath" that have been read so far."""
Suggestion = tuple[str, str]
"""A completed text, and a word for its kind."""


def complete_tool_call(text: str, names: CompletionNames) -> list[Suggestion]:
    """Return the completions of a console line."""
    before, _, last = text.rpartition(" ")
    words = before.split()
    prefix = [words.pop(0)] if words[:1] == [WATCH] else []
    candidates = _next_words(words, names)
    if not before:
        candidates.append((WATCH, N_("repeat a command")))
    return [(" ".join([*prefix, *words, word]), kind) for word, kind in candidates if _completes(word, last)]


def output_language(words: Sequence[str]) -> Syntax:
    """Return the language in which the output of a call is highlighted."""
    text = " ".join(words)
    if "lflow-list" in text or (words[1:2] == ["dump-flows"] and words[0] == "sbctl"):
        return "flow"
    if "dump-flows" in text or "ofproto/trace" in text or "dump-conntrack" in text:
        return "openflow"
    return "plain"


def _needs_node(tool: str) -> bool:
    return tool in TOOLS and TOOLS[tool].place == "node"


def _completes(word: str, typed: str) -> bool:
    return word.lower().startswith(typed.lower()) and word != typed


def _of_kind(kind: str, words: Iterable[str]) -> list[Suggestion]:
    return [(word, kind) for word in words]


def _next_words(words: Sequence[str], names: CompletionNames) -> list[Suggestion]:
    """Return every word that can follow."""
    if not words:
        return [(name, tool.program) for name, tool in TOOLS.items()]
    tool, *args = words
    if tool not in TOOLS:
        return []
    if not _needs_node(tool):
        return _database_words(tool, _operands(args), names)
    if not args:
        return _of_kind("node", names.get("node", ()))
    args = args[1:]
    if tool == "vsctl":
        return _database_words(tool, _operands(args), names)
    if tool == "appctl":
        return _appctl_words(args)
    operands = _operands(args)
    if not operands:
        return _of_kind("command", sorted(COMMANDS[TOOLS[tool].program]))
    return [(BRIDGE, "bridge")] if tool == "ofctl" and len(operands) == 1 else []


def _operands(args: Sequence[str]) -> list[str]:
    """Return the command and its arguments, without options."""
    return [arg for arg in args if not arg.startswith("-")]


def _appctl_words(args: Sequence[str]) -> list[Suggestion]:
    daemon = _DEFAULT_DAEMON
    if "-t" in args:
        position = args.index("-t")
        if position + 1 == len(args):
            return _of_kind("daemon", _DAEMONS)
        daemon = args[position + 1]
        args = [*args[:position], *args[position + 2 :]]
    operands = _operands(args)
    if not operands:
        return [("-t", N_("another daemon")), *_of_kind("command", sorted(APPCTL.get(daemon, ())))]
    return [(BRIDGE, "bridge")] if len(operands) == 1 and daemon == _DEFAULT_DAEMON else []


def _database_words(tool: str, operands: Sequence[str], names: CompletionNames) -> list[Suggestion]:
    """Return the next words for a tool that works on a database, such as nbctl or vsctl."""
    if not operands:
        commands = _of_kind("command", sorted(CTL[TOOLS[tool].program]))
        return [*commands, ("--columns=", N_("only these columns; before list or find"))]
    command, *args = operands
    if command in ("list", "find", "get"):
        return _table_words(tool, command, args)
    if args:
        return []
    if tool == "vsctl":
        return [(BRIDGE, "bridge")] if command in _TAKES_BRIDGE else []
    return (
        _of_kind(N_("switch or router"), names.get("datapath", ())) if _TAKES_DATAPATH.search(command) else []
    )


def _table_words(tool: str, command: str, args: Sequence[str]) -> list[Suggestion]:
    """Complete ``list TABLE``, ``find TABLE COLUMN=`` and ``get TABLE RECORD COLUMN``."""
    tables = _tables(tool)
    if not args:
        common = [name for name in _COMMON_TABLES.get(tool, ()) if name in tables]
        return _of_kind("table", dict.fromkeys([*common, *tables]))
    columns = tables.get(args[0], ())
    if command == "find":
        return [(f"{column}=", "column") for column in columns]
    return _of_kind("column", columns) if command == "get" and len(args) > 1 else []


@cache
def _tables(tool: str) -> dict[str, list[str]]:
    """Return the columns of each table in the database of a tool."""
    tables = load_toml(Path(__file__).with_name("database_tables.toml")).get(tool, {})
    return {table: columns.split() for table, columns in tables.items()}
