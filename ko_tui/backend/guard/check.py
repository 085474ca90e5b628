"""What may run in a pod: default deny, exact allow lists, no I/O.

Read-only is the default. ``--allow-write`` lets other commands through, marked as writing, so that whoever runs
them asks first; options that name files, servers or daemons stay shut in every mode. ``--read-only-strict`` keeps
only a short list. This protects against mistakes: what the cluster allows is decided by its RBAC (``ko-tui rbac``).
"""

from __future__ import annotations

import json
import re
import unicodedata
from collections.abc import Callable, Iterable, Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.guard import tables
from ko_tui.backend.guard.modes import ALLOW_WRITE, READ_ONLY, STRICT, Mode
from ko_tui.backend.guard.tables import find_fixed
from ko_tui.errors import PolicyRefusal
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

NOT_STRICT = tr("a start without --read-only-strict")


class Decision(Struct, frozen=True):
    """Whether a command may run.

    ``argv``: its arguments without the program, with a time limit and ``--dry-run`` or ``--read-only`` added; empty
    when refused. ``reason``: why it is refused, and what would allow it. ``rule``: the entry that decided.
    """

    allowed: bool
    reason: str
    argv: tuple[str, ...]
    writes: bool
    rule: str


def check(tool: str, argv: Sequence[str], *, mode: Mode = READ_ONLY, capture: bool = False) -> Decision:
    """Return whether ``tool`` may run with the arguments ``argv``. ``capture`` permits reading the payload of packets
    (tcpdump)."""
    checker = TOOLS.get(tool)
    if checker is None:
        return _refuse(tr("{tool!r} is not one of the tools.", tool=tool), f"{tool}: unknown", never=True)
    try:
        check_words(argv)
    except RefusedError as refused:
        return _refuse(refused.reason, f"{tool}: words", never=True)
    if tool in tables.ABOUT_TOOLS and len(argv) == 1 and argv[0] in tables.COMMANDS["about"]:
        return Decision(True, "", tuple(argv), False, f"{tool}: {argv[0]}")
    if tool == "tcpdump" and (mode == STRICT or (mode == READ_ONLY and not capture)):
        rule, unlock = ("strict", NOT_STRICT) if mode == STRICT else ("capture", "ko-tui tcpdump")
        return _refuse(tr("A capture reads the payload of packets."), f"tcpdump: {rule}", unlock=unlock)
    try:
        limited, commands = checker(tool, argv, False)
    except RefusedError as refused:
        reason: str = refused.reason
        never = not refused.unlock
        if refused.unlock:
            try:
                limited, commands = checker(tool, argv, True)
                if mode == ALLOW_WRITE:
                    return Decision(True, "", limited, True, f"{tool}: {' '.join(commands)} (writes)")
            except RefusedError as in_any_mode:
                reason = in_any_mode.reason
                never = True
        unlock = tr("--allow-write without --read-only-strict") if mode == STRICT else "--allow-write"
        return _refuse(reason, f"{tool}: not listed", never=never, unlock=unlock)
    if mode == STRICT:
        outside = [c for c in commands if c not in tables.STRICT.get(tool, frozenset())]
        if outside:
            reason = tr("{tool} {outside} is not on the short list.", tool=tool, outside=outside[0])
            return _refuse(reason, f"{tool}: strict", unlock=NOT_STRICT)
    return Decision(True, "", limited, False, f"{tool}: {' '.join(commands)}")


def _refuse(reason: str, rule: str, *, never: bool = False, unlock: str = "--allow-write") -> Decision:
    if never:
        way = tr("ko-tui is read-only and never runs this, not even with --allow-write.")
    elif unlock.startswith("--allow-write"):
        way = tr("ko-tui is read-only; with {unlock} it runs after you confirm.", unlock=unlock)
    else:
        way = tr("ko-tui is read-only; {unlock} allows it.", unlock=unlock)
    return Decision(False, tr("{reason} {way}", reason=reason, way=way), (), False, rule)


def read_only_commands() -> dict[str, tuple[str, ...]]:
    """Return what may run read-only: tool (and daemon) -> its commands, sorted."""
    commands_of: dict[str, Iterable[str]] = {
        **tables.CTL,
        "ovs-ofctl": tables.COMMANDS["ovs-ofctl"],
        "ovs-dpctl": tables.COMMANDS["ovs-dpctl"],
        **{f"appctl, {daemon}": commands for daemon, commands in tables.APPCTL.items()},
        "ovsdb-client": tables.COMMANDS["ovsdb-client"],
        "ovsdb-tool": tables.COMMANDS["ovsdb-tool"],
        "ovn-trace": ("DATAPATH MICROFLOW",),
    }
    return {tool: tuple(sorted(commands)) for tool, commands in commands_of.items()}


Guard = Callable[[Sequence[str]], None]
"""Raises PolicyRefusal with the reason when an argv may not run."""


# -- Whole argvs, wrappers included --

NEXT_STEP = tr("What may run is listed by ko-tui rbac.")
_TIME_LIMIT = regex(r"\d{1,6}(\.\d{1,6})?")
_NETNS = regex(r"--net=/(var/)?run/netns/[A-Za-z0-9_-][A-Za-z0-9._-]*")


def guard_for(mode: Mode) -> Guard:
    """Return the guard for ``mode``."""
    strictness: Mode = STRICT if mode == STRICT else READ_ONLY

    def guard(argv: Sequence[str]) -> None:
        decision = check_argv(argv, mode=strictness)
        if not decision.allowed:
            raise PolicyRefusal(decision.reason, NEXT_STEP)

    return guard


def check_argv(argv: Sequence[str], *, mode: Mode = READ_ONLY) -> Decision:
    """Return whether ``argv`` may run as it stands, or behind ``timeout`` and ``nsenter`` into a pod's network."""
    try:
        check_words(argv)
        words, entered = _unwrap(argv)
    except RefusedError as refused:
        return _refused(refused.reason, "words")
    entry = find_fixed(words)
    if entry is None or (entered and not entry.in_pods):
        if words and words[0] in TOOLS and (not entered or words[0] == "tcpdump"):
            return check(words[0], words[1:], mode=mode, capture=True)
        named = " ".join(words[:2]) or tr("An empty command")
        return _refused(tr("{words} is not on the list.", words=named), "not listed")
    if mode == STRICT and (entry.probe or not entry.strict):
        what = tr("sends packets") if entry.probe else tr("is not on the short list")
        return _refused(
            tr("{words} {problem}, which --read-only-strict does not allow.", words=words[0], problem=what),
            "strict",
        )
    return Decision(True, "", tuple(argv[1:]), False, f"fixed: {words[0]}")


def _unwrap(argv: Sequence[str]) -> tuple[list[str], bool]:
    """Return the command behind the wrappers, and whether it enters a pod's network."""
    words = list(argv)
    entered = False
    if words[:3] == ["timeout", "-k", "2"]:
        if len(words) < 5 or not _TIME_LIMIT.fullmatch(words[3]):
            raise RefusedError(tr("This use of timeout is not allowed."))
        words = words[4:]
    if words[:1] == ["nsenter"]:
        if len(words) < 3 or not _NETNS.fullmatch(words[1]):
            raise RefusedError(tr("This use of nsenter is not allowed."))
        words = words[2:]
        entered = True
    return words, entered


def _refused(reason: str, rule: str) -> Decision:
    reason = tr("{reason} ko-tui is read-only.", reason=reason)
    return Decision(False, reason, (), False, f"guard: {rule}")


# -- What no argv may hold, and options --


class RefusedError(Exception):
    """An argv that may not run. ``unlock``: ``--allow-write`` would allow it."""

    def __init__(self, reason: str, *, unlock: bool = True) -> None:
        super().__init__(reason)
        self.reason = reason
        self.unlock = unlock


Parsed = tuple[tuple[str, ...], tuple[str, ...]]
"""An argv that may run, with the options added that limit it, and the commands in it."""
MAX_WORDS = 512
MAX_LENGTH = 64 * 1024
COMMAND = regex(r"[a-z][a-z0-9_-]*(/[a-z0-9_-]+)*")


def check_words(words: Sequence[str]) -> None:
    """Raise Refused for what no argv may hold, whatever the tool."""
    if len(words) > MAX_WORDS or sum(len(w) for w in words) > MAX_LENGTH:
        raise RefusedError(tr("The command line is too long.", unlock=False))
    for word in words:
        if not word:
            raise RefusedError(tr("An argument is empty.", unlock=False))
        if any(not c.isprintable() for c in word):
            raise RefusedError(
                tr("The argument {word!a} contains a control character.", unlock=False, word=word)
            )
        for character in "" if word.isascii() else word:
            meant = taken_for(character)
            if meant:
                raise RefusedError(
                    tr(
                        "The argument {word!r} holds {character!r}, which only looks like {meant!r}.",
                        unlock=False,
                        word=word,
                        character=character,
                        meant=meant,
                    )
                )


_TAKEN_FOR = {"\N{MINUS SIGN}": "-", "\N{MODIFIER LETTER MINUS SIGN}": "-", "\N{LEFT SINGLE QUOTATION MARK}": "'",
              "\N{RIGHT SINGLE QUOTATION MARK}": "'"}  # fmt: skip


def taken_for(character: str) -> str:
    """Return the ASCII character that ``character`` looks like: dashes and quotes of pasted text, full-width letters
    and commas of an input method, other digits. "" when there is none."""
    if character.isascii():
        return ""
    category = unicodedata.category(character)
    if category in ("Pi", "Pf", "Pd"):
        return _TAKEN_FOR.get(character, "-" if category == "Pd" else '"')
    if category == "Nd":
        return str(unicodedata.decimal(character))
    plain = _TAKEN_FOR.get(character) or unicodedata.normalize("NFKC", character)
    return plain if len(plain) == 1 and plain.isascii() else ""


Options = list[tuple[str, str | None]]
"""Name and value of each; None for one without a value."""


def options_first(
    words: Sequence[str], table: Mapping[str, str | None], *, apart: bool = True
) -> tuple[Options, list[str]]:
    """Return the options before the first other word, and the words from there on. ``apart``: a value may also be the
    next word. Raises Refused for an option that is not in ``table``, which has the pattern of each one's value."""
    options: Options = []
    rest = list(words)
    while rest and rest[0].startswith("-"):
        word = rest.pop(0)
        name, equals, value = word.partition("=") if word.startswith("--") else (word, "", "")
        if name not in table:
            whole = sorted(n for n in table if name.startswith("--") and len(name) > 3 and n.startswith(name))
            hint = tr(" Write the option in full: {whole}.", whole=" or ".join(whole)) if whole else ""
            raise RefusedError(tr("The option {name} is not on the list.{hint}", name=name, hint=hint))
        pattern = table[name]
        if pattern is None and equals:
            raise RefusedError(tr("The option {name} may not have a value.", name=name))
        if pattern is None or (pattern.startswith("|") and not equals):
            options.append((name, None))  # a value that may be left out is never the next word
            continue
        if not equals and not apart:
            raise RefusedError(tr("Write the value of {name} after an equals sign.", unlock=False, name=name))
        if not equals and not rest:
            raise RefusedError(tr("The option {name} needs a value.", unlock=False, name=name))
        value = value if equals else rest.pop(0)
        if re.fullmatch(pattern, value) is None:
            raise RefusedError(tr("The value {value!r} of {name} is not allowed.", value=value, name=name))
        options.append((name, value))
    return options, rest


def options_anywhere(words: Sequence[str], table: Mapping[str, str | None]) -> tuple[Options, list[str]]:
    """Return the options, wherever they are, and the other words in order."""
    options, rest = options_first(words, table)
    others: list[str] = []
    while rest:
        others.append(rest[0])
        more, rest = options_first(rest[1:], table)
        options += more
    return options, others


def operands(words: Sequence[str], what: str) -> None:
    """Raise Refused if a word looks like an option."""
    for word in words:
        if word.startswith("-"):
            raise RefusedError(
                tr("The argument {word!r} of {problem} looks like an option.", word=word, problem=what)
            )


def operand(word: str, pattern: str, what: str, *, unlock: bool = False) -> None:
    """Raise Refused unless ``word`` matches ``pattern``: anything else could be a remote, a path or an option."""
    if re.fullmatch(pattern, word) is None:
        raise RefusedError(tr("{word!r} is not {problem}.", unlock=unlock, word=word, problem=what))


# -- One check per tool --

TIMEOUT_S = 30
_TABLE_COMMANDS = frozenset({"list", "find", "get"})
_NUMBER = regex(r"-\d+")


def check_ctl(tool: str, words: Sequence[str], write: bool) -> Parsed:
    """Check ovn-nbctl and its kind: every command of the chain, separated by ``--``, must be on the list."""
    commands: list[str] = []
    given: set[str] = set()
    own = tables.OPTIONS["ovs-vsctl"] if tool == "ovs-vsctl" else tables.OPTIONS["ctl"]
    extra = tables.OPTIONS["ctl-write"] if write else tables.OPTIONS["ctl-command"]
    chain: list[list[str]] = [[]]
    for word in words:
        if word == "--":
            chain.append([])
        else:
            chain[-1].append(word)
    # getopt(3) reads up to the first command, or up to a "--" before it: "ovs-vsctl [options] -- command".
    first, rest = options_first(chain[0], {**extra, **own})
    if not rest and len(chain) > 1:
        chain = chain[1:]
    else:
        chain[0] = rest
    for index, segment in enumerate(chain):
        # What follows is read by the tool itself, which knows no value but one behind an equals sign.
        options, rest = options_first(segment, extra, apart=False)
        if index == 0:
            options = [*first, *options]
        if not rest:
            raise RefusedError(tr("A command of {tool} is missing.", unlock=False, tool=tool))
        command = rest[0]
        _check_command(tool, command, rest[1:], write)
        known = tables.CTL[tool].get(command, frozenset())
        for name, value in options:
            if index == 0 and name in own and name not in extra:
                given.add(name)
            elif name not in known and not (index == 0 and name in own) and not write:
                raise RefusedError(
                    tr(
                        "The option {name} is not on the list for {tool} {command}.",
                        name=name,
                        tool=tool,
                        command=command,
                    )
                )
            if name == "--wait" and value not in ("none", "sb", "hv"):
                raise RefusedError(tr("Unknown value: --wait={value}.", unlock=False, value=value))
        commands.append(command)
    return _limited(words, given, *commands, harmless="" if write else "--dry-run")


def _limited(
    words: Sequence[str], given: Iterable[str], *commands: str, harmless: str = "", timeout: str = "-t"
) -> Parsed:
    """Return what may run with a time limit and the option ``harmless``, unless these are among the ``given`` ones."""
    added = [] if {"--timeout", timeout} & {*given} else [f"--timeout={TIMEOUT_S}"]
    added += [harmless] if harmless and harmless not in given else []
    return (*added, *words), commands


def _check_command(tool: str, command: str, arguments: Sequence[str], write: bool) -> None:
    if COMMAND.fullmatch(command) is None:
        raise RefusedError(
            tr("{command!r} is not a command of {tool}.", unlock=False, command=command, tool=tool)
        )
    if not write and command not in tables.CTL[tool]:
        raise RefusedError(
            tr("{tool} {command} is not a known read-only command.", tool=tool, command=command)
        )
    known = {**tables.OPTIONS["ctl-command"], **tables.OPTIONS["ctl"]}
    for argument in arguments:
        if argument.startswith("-") and not (write and _NUMBER.fullmatch(argument)):
            raise RefusedError(
                tr(
                    "Options go before the command: {tool} {argument} {command} ...",
                    tool=tool,
                    argument=argument,
                    command=command,
                )
                if argument.partition("=")[0] in known
                else tr(
                    "The argument {argument!r} of {command} looks like an option.",
                    argument=argument,
                    command=command,
                ),
                unlock=argument.partition("=")[0] not in known,
            )
    if command in _TABLE_COMMANDS:
        if not arguments or re.fullmatch(tables.NAME, arguments[0]) is None:
            raise RefusedError(
                tr("{tool} {command} needs the name of a table.", unlock=False, tool=tool, command=command)
            )
        if command == "get" and any(a.startswith("@") for a in arguments):
            raise RefusedError(tr("A name with @ is a row that another command creates."))


READING_OPERATIONS = frozenset({"select", "comment"})
CAPTURE_PACKETS = 1000
SNAPLEN = 262144


def check_ovsdb_client(tool: str, words: Sequence[str], write: bool) -> Parsed:
    """Check ovsdb-client: only the usual sockets, and ``query`` only with operations that select."""
    options, rest = options_anywhere(words, tables.OPTIONS["ovsdb-client"])
    command = _command(tool, rest, tables.COMMANDS["ovsdb-client"], write)
    if command in tables.COMMANDS["ovsdb-client-never"]:
        raise RefusedError(
            tr("{tool} {command} does not end, or holds a lock.", unlock=False, tool=tool, command=command)
        )
    arguments = rest[1:]
    if arguments and ":" in arguments[0] and not arguments[0].startswith("["):
        operand(arguments[0], tables.OVSDB_SERVER, tr("a database socket of this pod"))
        arguments = arguments[1:]
    if command == "query":
        if len(arguments) != 1:
            raise RefusedError(tr("ovsdb-client query takes one transaction.", unlock=False))
        check_transaction(arguments[0])
    elif not write:
        for name in arguments:
            operand(name, tables.NAME, tr("the name of a database, table or column"))
    return _limited(words, dict(options), command)


def check_ovsdb_tool(tool: str, words: Sequence[str], write: bool) -> Parsed:
    """Check ovsdb-tool: only the files of Kube-OVN's databases, always named."""
    _, rest = options_anywhere(words, tables.OPTIONS["ovsdb-tool"])
    command = _command(tool, rest, tables.COMMANDS["ovsdb-tool"], write)
    arguments = rest[1:]
    if not arguments:
        raise RefusedError(
            tr("{tool} {command} needs a database file.", unlock=False, tool=tool, command=command)
        )
    if command == "query":
        if len(arguments) != 2:
            raise RefusedError(
                tr("ovsdb-tool query takes a database file and one transaction.", unlock=False)
            )
        check_transaction(arguments[1])
        arguments = arguments[:1]
    if not write:
        for path in arguments:
            operand(path, tables.OVSDB_FILE, tr("a database file in /etc/ovn or /etc/openvswitch"))
    return tuple(words), (command,)


def check_transaction(text: str) -> None:
    """Raise Refused unless ``text`` is an OVSDB transaction (RFC 7047, 4.1.3) whose operations only read."""
    try:
        transaction = json.loads(text)
    except (ValueError, RecursionError):
        raise RefusedError(tr("The transaction is not JSON.", unlock=False)) from None
    if not isinstance(transaction, list) or not transaction or not isinstance(transaction[0], str):
        raise RefusedError(tr("A transaction is a list that begins with the database's name.", unlock=False))
    for operation in transaction[1:]:
        kind = operation.get("op") if isinstance(operation, dict) else None
        if not isinstance(kind, str) or kind not in READING_OPERATIONS:
            raise RefusedError(tr("The operation {kind!r} is not read-only.", unlock=False, kind=kind))


def check_ovn_trace(tool: str, words: Sequence[str], write: bool) -> Parsed:
    """Check ovn-trace: ``[DATAPATH] MICROFLOW`` and output options, the same in every mode."""
    _, rest = _same_in_every_mode(tool, words, tables.OPTIONS["ovn-trace"])
    if len(rest) not in (1, 2):
        raise RefusedError(tr("ovn-trace takes a datapath and a microflow.", unlock=False))
    return tuple(words), ("trace",)


def check_tcpdump(tool: str, words: Sequence[str], write: bool) -> Parsed:
    """Check tcpdump: a capture to standard output, which writes no file, runs no program and keeps its user."""
    options, _ = _same_in_every_mode(tool, words, tables.OPTIONS["tcpdump"])
    limits = (("-U",), ("-s", str(SNAPLEN)), ("-c", str(CAPTURE_PACKETS)))
    added = (word for limit in limits if limit[0] not in dict(options) for word in limit)
    return (*added, *words), ("capture",)


def _same_in_every_mode(
    tool: str, words: Sequence[str], table: Mapping[str, str | None]
) -> tuple[Options, list[str]]:
    """Return options and other words; what is refused here is refused with ``--allow-write`` too."""
    try:
        options, rest = options_anywhere(words, table)
        operands(rest, tool)
    except RefusedError as refused:
        raise RefusedError(refused.reason, unlock=False) from None
    return options, rest


def _command(tool: str, rest: Sequence[str], allowed: frozenset[str], write: bool) -> str:
    """Return the command in ``rest``. Raises Refused when it is not in ``allowed``, unless ``write``."""
    command = _name(tool, rest)
    if not write and command not in allowed:
        raise RefusedError(
            tr("{tool} {command} is not a known read-only command.", tool=tool, command=command)
        )
    return command


def check_ofctl(tool: str, words: Sequence[str], write: bool) -> Parsed:
    """Check ovs-ofctl: the target must be the name of a bridge, because it also accepts remotes and paths."""
    table = tables.OPTIONS["ovs-ofctl-write"] if write else tables.OPTIONS["ovs-ofctl"]
    options, rest = options_anywhere(words, table)
    if _name(tool, rest) in tables.COMMANDS["ovs-ofctl-never"]:
        raise RefusedError(
            tr(
                "{tool} {command} never ends, or puts load on the switch: ko-tui does not start it.",
                unlock=False,
                tool=tool,
                command=rest[0],
            )
        )
    command = _command(tool, rest, tables.COMMANDS["ovs-ofctl"], write)
    if len(rest) < 2:
        raise RefusedError(tr("{tool} {command} needs a bridge.", unlock=False, tool=tool, command=command))
    operand(rest[1], tables.BRIDGE, tr("the name of a bridge"))
    return _limited(words, dict(options), command, harmless="" if write else "--read-only")


def check_dpctl(tool: str, words: Sequence[str], write: bool) -> Parsed:
    """Check ovs-dpctl."""
    table = tables.OPTIONS["ovs-dpctl-write"] if write else tables.OPTIONS["ovs-dpctl"]
    options, rest = options_anywhere(words, table)
    command = _command(tool, rest, tables.COMMANDS["ovs-dpctl"], write)
    if len(rest) > 1 and command == "show":
        for name in rest[1:]:
            operand(name, tables.DATAPATH, tr("the name of a datapath"))
    return _limited(words, dict(options), command, harmless="" if write else "--read-only")


def check_appctl(tool: str, words: Sequence[str], write: bool) -> Parsed:
    """Check ovs-appctl and ovn-appctl: the command must be on the list of the daemon that the target names."""
    options, rest = options_first(words, tables.OPTIONS["appctl"])
    command = _name(tool, rest)
    targets = [str(value) for name, value in options if name in ("-t", "--target")]
    if len(targets) > 1:
        raise RefusedError(tr("More than one target is given.", unlock=False))
    if not targets and tool == "ovn-appctl":
        raise RefusedError(tr("ovn-appctl needs a target: -t ovn-controller, for example.", unlock=False))
    daemon = daemon_of(targets[0] if targets else "ovs-vswitchd")
    arguments = rest[1:]
    if not write:
        if command not in tables.APPCTL[daemon]:
            raise RefusedError(
                tr("{command} is not a known read-only command of {daemon}.", command=command, daemon=daemon)
            )
        if command in tables.COMMANDS["appctl-bare"] and arguments:
            raise RefusedError(tr("{command} with an argument changes the setting.", command=command))
        _, others = options_anywhere(arguments, tables.APPCTL_FLAGS.get(command, {}))
        operands(others, command)
        if command == "ofproto/trace":
            _check_ofproto_trace(others)
    return _limited(words, dict(options), command, timeout="-T")


_CONTROL_SOCKET = regex(r"(?:/var)?/run/(?:ovn|openvswitch)/([A-Za-z0-9_.-]+)\.ctl")


def daemon_of(target: str) -> str:
    """Return the daemon of a target: its name, or its control socket in the two usual directories."""
    path = _CONTROL_SOCKET.fullmatch(target)
    name = path[1] if path else target
    for daemon, pattern in tables.DAEMONS.items():
        if re.fullmatch(pattern, name) and (path or name == daemon):
            return daemon
    raise RefusedError(tr("Unknown target: {target!r}.", unlock=False, target=target))


def _check_ofproto_trace(arguments: Sequence[str]) -> None:
    """Raise Refused unless it is ``BRIDGE FLOW`` or a datapath flow: a packet in hex teaches the switch addresses."""
    if len(arguments) not in (1, 2):
        raise RefusedError(
            tr("ofproto/trace only takes a bridge and a flow here; a packet would have side effects.")
        )
    if len(arguments) == 2:
        operand(arguments[0], tables.BRIDGE, tr("the name of a bridge"), unlock=True)
    if re.fullmatch(r"[0-9A-Fa-f\s]+", arguments[-1]):
        raise RefusedError(tr("ofproto/trace with a packet has side effects."))


def _name(tool: str, rest: Sequence[str]) -> str:
    """Return the command in ``rest``, whichever it is."""
    if not rest or COMMAND.fullmatch(rest[0]) is None:
        raise RefusedError(
            tr("{rest!r} is not a command of {tool}.", rest=rest[0], tool=tool)
            if rest
            else tr("{tool} needs a command.", tool=tool),
            unlock=False,
        )
    return rest[0]


# -- The tools. A check ``(tool, words, write)`` returns what may run, or raises Refused. ``write`` allows the commands
# that change something. --

Checker = Callable[[str, Sequence[str], bool], Parsed]
TOOLS: dict[str, Checker] = {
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
