"""One checker for each tool.

A checker takes the tool's name, its arguments, and ``write``, which allows commands that change something. It returns
the arguments that may run, or raises RefusedError.
"""

import json
import re
from collections.abc import Callable, Container, Sequence
from typing import NamedTuple

from ko_tui.backend.access.guard import tables
from ko_tui.backend.access.guard.arguments import (
    NeverAllowedError,
    OptionPatterns,
    ParsedOption,
    RefusedError,
    check_operand,
    options_anywhere,
    options_first,
    refuse_options,
)
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

TIMEOUT_S = 30
CAPTURE_PACKETS = 1000
SNAPLEN = 262144
READING_OPERATIONS = frozenset({"select", "comment"})
_TABLE_COMMANDS = frozenset({"list", "find", "get"})
_COMMAND_NAME = regex(r"[a-z][a-z0-9_-]*(/[a-z0-9_-]+)*")
_NEGATIVE_NUMBER = regex(r"-\d+")
_CONTROL_SOCKET = regex(r"(?:/var)?/run/(?:ovn|openvswitch)/([A-Za-z0-9_.-]+)\.ctl")


class CheckedCall(NamedTuple):
    """The arguments that may run, with the options that limit them, and the names of the commands in them."""

    arguments: tuple[str, ...]
    commands: tuple[str, ...]


Checker = Callable[[str, Sequence[str], bool], CheckedCall]


def check_ctl(tool: str, arguments: Sequence[str], write: bool) -> CheckedCall:
    """Check ovn-nbctl and similar tools: each command of a chain, separated by ``--``, must be on the list."""
    tool_patterns = tables.tool_options(tool)
    command_patterns = tables.OPTIONS["ctl-write" if write else "ctl-command"]
    chain = _split_chain(arguments)
    # getopt(3) reads up to the first command, or up to a "--" before it: "ovs-vsctl [options] -- command".
    leading_options, chain[0] = options_first(chain[0], {**command_patterns, **tool_patterns})
    if not chain[0] and len(chain) > 1:
        del chain[0]
    commands = [_check_chained(tool, chain[0], write, leading_options, tool_patterns)]
    commands += [_check_chained(tool, segment, write) for segment in chain[1:]]
    tool_options = {name for name, _ in leading_options if name not in command_patterns}
    return _with_limits(arguments, tool_options, *commands, safety_option="" if write else "--dry-run")


def _split_chain(arguments: Sequence[str]) -> list[list[str]]:
    chain: list[list[str]] = [[]]
    for argument in arguments:
        if argument == "--":
            chain.append([])
        else:
            chain[-1].append(argument)
    return chain


def _check_chained(
    tool: str,
    segment: Sequence[str],
    write: bool,
    leading_options: Sequence[ParsedOption] = (),
    tool_options: Container[str] = (),
) -> str:
    """Check one command of a chain with its options, and return its name.

    Only the first command has ``leading_options``, and only it may have the options of the tool itself.
    """
    # The tool parses these options without getopt(3), and accepts a value only after an equals sign.
    patterns = tables.OPTIONS["ctl-write" if write else "ctl-command"]
    options, rest = options_first(segment, patterns, separate_values=False)
    if not rest:
        raise NeverAllowedError(tr("Missing command for {tool}.", tool=tool))
    command = _allowed_command(tool, rest, tables.CTL[tool], write)
    _check_ctl_operands(tool, command, rest[1:], write)
    command_options = tables.CTL[tool].get(command, frozenset())
    for name, value in (*leading_options, *options):
        if not write and name not in command_options and name not in tool_options:
            raise RefusedError(
                tr(
                    "The option {name} is not on the allowlist for {tool} {command}.",
                    name=name,
                    tool=tool,
                    command=command,
                )
            )
        if name == "--wait" and value not in ("none", "sb", "hv"):
            raise NeverAllowedError(tr("Unknown value: --wait={value}.", value=value))
    return command


def _check_ctl_operands(tool: str, command: str, operands: Sequence[str], write: bool) -> None:
    for operand in operands:
        if operand.startswith("-") and not (write and _NEGATIVE_NUMBER.fullmatch(operand)):
            _refuse_late_option(tool, command, operand)
    if command in _TABLE_COMMANDS and not (operands and re.fullmatch(tables.CTL_TABLE, operands[0])):
        raise NeverAllowedError(tr("{tool} {command} needs the name of a table.", tool=tool, command=command))
    if command == "get" and any(operand.startswith("@") for operand in operands):
        raise RefusedError(tr("A name with @ is a row that another command creates."))


def _refuse_late_option(tool: str, command: str, option: str) -> None:
    """Raise RefusedError for an option after the name of a command."""
    name = option.partition("=")[0]
    if name in tables.OPTIONS["ctl-command"] or name in tables.OPTIONS["ctl"]:
        raise NeverAllowedError(
            tr(
                "Options go before the command: {tool} {argument} {command} ...",
                tool=tool,
                argument=option,
                command=command,
            )
        )
    refuse_options([option], command)


def check_ovsdb_client(tool: str, arguments: Sequence[str], write: bool) -> CheckedCall:
    """Check ovsdb-client: only the usual sockets, and ``query`` only with operations that read."""
    options, rest = options_anywhere(arguments, tables.OPTIONS["ovsdb-client"])
    command = _allowed_command(tool, rest, tables.COMMANDS["ovsdb-client"], write)
    if command in tables.COMMANDS["ovsdb-client-never"]:
        raise NeverAllowedError(
            tr("{tool} {command} never exits, or holds a lock.", tool=tool, command=command)
        )
    operands = rest[1:]
    if operands and ":" in operands[0] and not operands[0].startswith("["):
        check_operand(operands.pop(0), tables.OVSDB_SERVER, tr("a database socket of this pod"))
    if command == "query":
        if len(operands) != 1:
            raise NeverAllowedError(tr("ovsdb-client query takes one transaction."))
        _check_transaction(operands[0])
    elif not write:
        for name in operands:
            check_operand(name, tables.NAME, tr("the name of a database, table or column"))
    return _with_limits(arguments, dict(options), command)


def check_ovsdb_tool(tool: str, arguments: Sequence[str], write: bool) -> CheckedCall:
    """Check ovsdb-tool: it must name the file of one of Kube-OVN's databases."""
    _, rest = options_anywhere(arguments, tables.OPTIONS["ovsdb-tool"])
    command = _allowed_command(tool, rest, tables.COMMANDS["ovsdb-tool"], write)
    operands = rest[1:]
    if not operands:
        raise NeverAllowedError(tr("{tool} {command} needs a database file.", tool=tool, command=command))
    if command == "query":
        if len(operands) != 2:
            raise NeverAllowedError(tr("ovsdb-tool query takes a database file and one transaction."))
        _check_transaction(operands.pop())
    if not write:
        for path in operands:
            check_operand(path, tables.OVSDB_FILE, tr("a database file in /etc/ovn or /etc/openvswitch"))
    return CheckedCall(tuple(arguments), (command,))


def _check_transaction(text: str) -> None:
    """Raise NeverAllowedError unless ``text`` is an OVSDB transaction (RFC 7047, 4.1.3) that only reads."""
    try:
        transaction = json.loads(text)
    except ValueError, RecursionError:
        raise NeverAllowedError(tr("The transaction is not JSON.")) from None
    if not isinstance(transaction, list) or not transaction or not isinstance(transaction[0], str):
        raise NeverAllowedError(tr("A transaction is a list that begins with the database's name."))
    for operation in transaction[1:]:
        kind = operation.get("op") if isinstance(operation, dict) else None
        if not isinstance(kind, str) or kind not in READING_OPERATIONS:
            raise NeverAllowedError(tr("The operation {kind!r} is not read-only.", kind=kind))


def check_ovn_trace(tool: str, arguments: Sequence[str], write: bool) -> CheckedCall:
    """Check ovn-trace: ``[DATAPATH] MICROFLOW`` and output options."""
    _, operands = _parse_in_every_mode(tool, arguments, tables.OPTIONS["ovn-trace"])
    if len(operands) not in (1, 2):
        raise NeverAllowedError(tr("ovn-trace takes a datapath and a microflow."))
    return CheckedCall(tuple(arguments), ("trace",))


def check_tcpdump(tool: str, arguments: Sequence[str], write: bool) -> CheckedCall:
    """Check tcpdump: a capture to standard output that writes no file, runs no program and keeps its user."""
    options, _ = _parse_in_every_mode(tool, arguments, tables.OPTIONS["tcpdump"])
    added: list[str] = []
    for default in (("-U",), ("-s", str(SNAPLEN)), ("-c", str(CAPTURE_PACKETS))):
        if default[0] not in dict(options):
            added += default
    return CheckedCall((*added, *arguments), ("capture",))


def _parse_in_every_mode(
    tool: str, arguments: Sequence[str], patterns: OptionPatterns
) -> tuple[list[ParsedOption], list[str]]:
    """Return the options and operands of a tool that gains nothing from ``--allow-write``."""
    try:
        options, operands = options_anywhere(arguments, patterns)
        refuse_options(operands, tool)
    except RefusedError as refusal:
        raise NeverAllowedError(refusal.reason) from None
    return options, operands


def check_ofctl(tool: str, arguments: Sequence[str], write: bool) -> CheckedCall:
    """Check ovs-ofctl: the target must be the name of a bridge, because the tool also accepts remotes and paths."""
    options, rest = options_anywhere(arguments, tables.OPTIONS["ovs-ofctl-write" if write else "ovs-ofctl"])
    if _command_name(tool, rest) in tables.COMMANDS["ovs-ofctl-never"]:
        raise NeverAllowedError(
            tr(
                "{tool} {command} never exits, or puts load on the switch: ko-tui does not start it.",
                tool=tool,
                command=rest[0],
            )
        )
    command = _allowed_command(tool, rest, tables.COMMANDS["ovs-ofctl"], write)
    if len(rest) < 2:
        raise NeverAllowedError(tr("{tool} {command} needs a bridge.", tool=tool, command=command))
    check_operand(rest[1], tables.BRIDGE, tr("the name of a bridge"))
    return _with_limits(arguments, dict(options), command, safety_option="" if write else "--read-only")


def check_dpctl(tool: str, arguments: Sequence[str], write: bool) -> CheckedCall:
    """Check ovs-dpctl."""
    options, rest = options_anywhere(arguments, tables.OPTIONS["ovs-dpctl-write" if write else "ovs-dpctl"])
    command = _allowed_command(tool, rest, tables.COMMANDS["ovs-dpctl"], write)
    if command == "show":
        for name in rest[1:]:
            check_operand(name, tables.DATAPATH, tr("the name of a datapath"))
    return _with_limits(arguments, dict(options), command, safety_option="" if write else "--read-only")


def check_appctl(tool: str, arguments: Sequence[str], write: bool) -> CheckedCall:
    """Check ovs-appctl and ovn-appctl: the command must be on the list of the target daemon."""
    options, rest = options_first(arguments, tables.OPTIONS["appctl"])
    command = _command_name(tool, rest)
    targets = [str(value) for name, value in options if name in ("-t", "--target")]
    if len(targets) > 1:
        raise NeverAllowedError(tr("More than one target was specified."))
    if not targets and tool == "ovn-appctl":
        raise NeverAllowedError(tr("ovn-appctl needs a target: -t ovn-controller, for example."))
    daemon = _target_daemon(targets[0] if targets else "ovs-vswitchd")
    if not write:
        _check_daemon_command(daemon, command, rest[1:])
    return _with_limits(arguments, dict(options), command, timeout_option="-T")


def _target_daemon(target: str) -> str:
    """Return the daemon that a target names, directly or by its control socket in one of the usual directories."""
    path = _CONTROL_SOCKET.fullmatch(target)
    name = path[1] if path else target
    for daemon, pattern in tables.DAEMONS.items():
        if re.fullmatch(pattern, name) and (path or name == daemon):
            return daemon
    raise NeverAllowedError(tr("Unknown target: {target!r}.", target=target))


def _check_daemon_command(daemon: str, command: str, arguments: Sequence[str]) -> None:
    """Raise RefusedError unless a command of a daemon is read-only with these arguments."""
    if command not in tables.APPCTL[daemon]:
        raise RefusedError(
            tr("{command} is not a known read-only command of {daemon}.", command=command, daemon=daemon)
        )
    if command in tables.COMMANDS["appctl-bare"] and arguments:
        raise RefusedError(tr("{command} with an argument changes the setting.", command=command))
    _, operands = options_anywhere(arguments, tables.APPCTL_FLAGS.get(command, {}))
    refuse_options(operands, command)
    if command == "ofproto/trace":
        _check_ofproto_trace(operands)


def _check_ofproto_trace(operands: Sequence[str]) -> None:
    """Raise RefusedError unless the operands are ``[BRIDGE] FLOW``. A packet in hex would update learned addresses."""
    if len(operands) not in (1, 2):
        raise RefusedError(
            tr("ofproto/trace only takes a bridge and a flow here; a packet would have side effects.")
        )
    if len(operands) == 2:
        check_operand(operands[0], tables.BRIDGE, tr("the name of a bridge"), RefusedError)
    if re.fullmatch(r"[0-9A-Fa-f\s]+", operands[-1]):
        raise RefusedError(tr("ofproto/trace with a packet has side effects."))


def _command_name(tool: str, operands: Sequence[str]) -> str:
    """Return the first operand. Raises NeverAllowedError if it is missing or cannot be the name of a command."""
    if not operands:
        raise NeverAllowedError(tr("{tool} needs a command.", tool=tool))
    command = operands[0]
    if _COMMAND_NAME.fullmatch(command) is None:
        raise NeverAllowedError(tr("{command!r} is not a command of {tool}.", command=command, tool=tool))
    return command


def _allowed_command(tool: str, operands: Sequence[str], read_only: Container[str], write: bool) -> str:
    """Return the name of the command. Without ``write``, raises RefusedError unless it is in ``read_only``."""
    command = _command_name(tool, operands)
    if not write and command not in read_only:
        raise RefusedError(
            tr("{tool} {command} is not a known read-only command.", tool=tool, command=command)
        )
    return command


def _with_limits(
    arguments: Sequence[str],
    options: Container[str],
    *commands: str,
    safety_option: str = "",
    timeout_option: str = "-t",
) -> CheckedCall:
    """Return the call with a time limit and ``safety_option`` added, unless they are among its ``options``."""
    added = []
    if "--timeout" not in options and timeout_option not in options:
        added.append(f"--timeout={TIMEOUT_S}")
    if safety_option and safety_option not in options:
        added.append(safety_option)
    return CheckedCall((*added, *arguments), commands)


CHECKERS: dict[str, Checker] = {
    **dict.fromkeys(tables.CTL, check_ctl),
    "ovs-ofctl": check_ofctl,
    "ovs-dpctl": check_dpctl,
    "ovs-appctl": check_appctl,
    "ovn-appctl": check_appctl,
    "ovsdb-client": check_ovsdb_client,
    "ovsdb-tool": check_ovsdb_tool,
    "ovn-trace": check_ovn_trace,
    "tcpdump": check_tcpdump,
}
