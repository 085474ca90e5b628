"""The allow lists as regular expressions, for the admission policy.

An expression is in RE2 syntax and matches a whole argv, joined by SEPARATOR, which no argument may contain. The
expressions and the checkers are built from the same tables, and tests compare them. JSON is not a regular language,
so of the OVSDB transactions that the guard allows, they match only the form that ko-tui itself sends.
"""

import re
from collections.abc import Iterable, Sequence

from msgspec import Struct

from ko_tui.backend.access.guard import batch, tables
from ko_tui.backend.access.guard.arguments import OptionPatterns

SEPARATOR = "\x1f"
_SEP = r"\x1f"
_OPERAND = r"[^\x1f-][^\x1f]*"  # an argument that does not look like an option
_OPERANDS = rf"({_SEP}{_OPERAND})*"
TIME_LIMITED = f"^timeout{_SEP}-k{_SEP}2{_SEP}{tables.TIME_LIMIT}{_SEP}"  # the start of every expression
_IN_POD = f"nsenter{_SEP}{tables.NETNS_OPTION}{_SEP}"
_NETNS = f"({_IN_POD})?"
_INTERPRETERS = ("sh", "python3")
# A packet in hex would have side effects, so a flow must contain a character that is not a hex digit.
_FLOW = r"[^\x1f-][^\x1f]*[^0-9A-Fa-f\s\x1f][^\x1f]*|[^0-9A-Fa-f\s\x1f-][^\x1f]*"
# Outside its strings, a condition has no colon or brace, so it cannot add a key to its operation, or an operation.
_CONDITIONS = r'("([^"\\\x1f]|\\[^\x1f])*"|[\[\],0-9-]|true|false)*'
_TABLE_COMMANDS = ("list", "find", "get")


class ArgvPattern(Struct, frozen=True):
    """``expression`` matches a whole argv.

    If there are ``programs``, the argv starts one of them, after ``timeout`` and ``nsenter``. It must also contain
    ``word``, and run in a pod whose name starts with ``pod_prefix``, if these are set.
    """

    expression: str
    programs: tuple[str, ...] = ()
    word: str | None = None
    pod_prefix: str | None = None


def read_only_patterns() -> list[ArgvPattern]:
    """Return the patterns of all tools, daemons and fixed commands. An argv may run if one of them matches.

    Those for long commands are first: in the policy, each pattern leaves less room for the later ones of its program.
    """
    scripts = [command for command in tables.FIXED if command.words[0] in _INTERPRETERS]
    short_commands = [_fixed(command) for command in tables.FIXED if command not in scripts]
    about = f"{_one_of(tables.ABOUT_TOOLS)}{_SEP}{_one_of(tables.COMMANDS['about'])}"
    return [
        ArgvPattern(_whole(_select_query()), ("ovsdb-client",)),
        ArgvPattern(_whole(_batch()), ("sh",)),
        *(ArgvPattern(_whole(_fixed(script)), script.words[:1]) for script in scripts),
        *(ArgvPattern(_whole(_ctl(tool)), (tool,)) for tool in tables.CTL),
        *(ArgvPattern(_whole(_appctl(daemon)), ("ovs-appctl", "ovn-appctl")) for daemon in tables.APPCTL),
        *(ArgvPattern(_whole(*expressions), (tool,)) for tool, expressions in _other_tools().items()),
        pinger_pattern(tables.PINGER),
        ArgvPattern(_whole(about, *short_commands)),
    ]


def pinger_pattern(command: tables.FixedCommand) -> ArgvPattern:
    """Return the pattern for a run of the pinger in its own pod. Other pods have it too, on the node's network."""
    return ArgvPattern(_whole(_words(command)), command.words[:1], pod_prefix="kube-ovn-pinger-")


def capture_pattern() -> ArgvPattern:
    """Return the pattern for tcpdump, in the network of the container or of a pod."""
    return ArgvPattern(_whole(f"{_NETNS}tcpdump{_tail(tables.OPTIONS['tcpdump'])}"), ("tcpdump",))


def script_pattern(program: Sequence[str], command: tables.FixedCommand) -> ArgvPattern:
    """Return the pattern for a command that starts with ``program``: python3, its options and a fixed script.

    An expression for the script would be costly. It is compared as a word, so no argument may match it.
    """
    python, options, script = program
    words = _words(tables.FixedCommand((python, options, _OPERAND, *command.words[len(program) :])))
    return ArgvPattern(_whole(_NETNS + words), (python,), word=script)


def _whole(*commands: str) -> str:
    """Return the expression for a whole argv: a time limit, and then one of these commands."""
    return f"{TIME_LIMITED}({'|'.join(commands)})$"


def _select_query() -> str:
    """Return the expression for ``ovsdb-client query`` with ``select`` operations, as compact JSON."""
    name = f'"{tables.NAME}"'
    columns = rf'(,"columns":\[{name}(,{name})*\])?'
    select = rf'\{{"op":"select","table":{name},"where":\[{_CONDITIONS}\]{columns}\}}'
    transaction = rf"\[{name}(,{select})+\]"
    return _call("ovsdb-client", tables.OPTIONS["timeout"], "query", tables.OVSDB_SERVER, transaction)


def nft_listing_expression() -> str:
    """Return the expression for the only command that runs in the pod of kube-proxy."""
    return _whole(_words(tables.FixedCommand(tables.NFT_LISTING)))


def _ctl(tool: str) -> str:
    """Return the expression for ovn-nbctl or a similar tool: commands with their options, chained by ``--``."""
    return f"{tool}{_ctl_command(tool, is_first=True)}({_SEP}--{_ctl_command(tool, is_first=False)})*"


def _ctl_command(tool: str, *, is_first: bool) -> str:
    """Return the expression for one command of a chain. The first one also has the options of the tool."""
    commands_by_options: dict[frozenset[str], list[str]] = {}
    for command, options in tables.CTL[tool].items():
        commands_by_options.setdefault(options, []).append(command)
    alternatives = []
    for options, commands in commands_by_options.items():
        patterns = {option: tables.OPTIONS["ctl-command"][option] for option in sorted(options)}
        before = f"{_option(patterns, separate_values=False)}*" if patterns else ""
        if is_first:  # "--" can separate the options of the tool from the first command
            before = f"{_option({**tables.tool_options(tool), **patterns})}*({_SEP}--{before})?"
        alternatives += [before + command for command in _with_operands(commands)]
    return f"({'|'.join(alternatives)})"


def _with_operands(commands: Sequence[str]) -> list[str]:
    """Return expressions for these commands of a ctl tool, each followed by its operands."""
    others = [command for command in commands if command not in _TABLE_COMMANDS]
    expressions = [f"{_SEP}{_one_of(others)}{_OPERANDS}"] if others else []
    for command in commands:
        if command in _TABLE_COMMANDS:
            operand = r"[^\x1f@-][^\x1f]*" if command == "get" else _OPERAND
            expressions.append(f"{_SEP}{command}{_SEP}{tables.CTL_TABLE}({_SEP}{operand})*")
    return expressions


def _appctl(daemon: str) -> str:
    """Return the expression for the read-only commands of a daemon."""
    patterns = {
        name: value for name, value in tables.OPTIONS["appctl"].items() if name not in ("-t", "--target")
    }
    options = f"{_option(patterns)}*"
    path = rf"(/var)?/run/(ovn|openvswitch)/{_ascii_digits(tables.DAEMONS[daemon])}\.ctl"
    target = rf"{_SEP}(-t{_SEP}|--target{_SEP}|--target=)({daemon}|{path})"
    head = f"(ovs|ovn)-appctl{options}{target}{options}"
    if daemon == "ovs-vswitchd":  # the default target
        head = f"(ovs-appctl{options}|{head})"
    commands_by_arguments: dict[str, list[str]] = {}
    for command in tables.APPCTL[daemon]:
        commands_by_arguments.setdefault(_appctl_arguments(command), []).append(command)
    tails = [_one_of(commands) + arguments for arguments, commands in sorted(commands_by_arguments.items())]
    return f"{head}{_SEP}({'|'.join(tails)})"


def _appctl_arguments(command: str) -> str:
    if command in tables.COMMANDS["appctl-bare"]:
        return ""
    patterns = tables.APPCTL_FLAGS.get(command, {})
    if command == "ofproto/trace":
        flags = f"{_option(patterns)}*"
        return f"{flags}({_SEP}{tables.BRIDGE}{flags})?{_SEP}({_FLOW}){flags}"
    return _tail(patterns) if patterns else _OPERANDS


def _other_tools() -> dict[str, list[str]]:
    ofctl = tables.OPTIONS["ovs-ofctl"]
    dpctl = tables.OPTIONS["ovs-dpctl"]
    client = tables.OPTIONS["ovsdb-client"]
    file_tool = tables.OPTIONS["ovsdb-tool"]
    trace = tables.OPTIONS["ovn-trace"]
    commands = tables.COMMANDS
    return {
        "ovs-ofctl": [
            _call("ovs-ofctl", ofctl, _one_of(commands["ovs-ofctl"]), tables.BRIDGE) + _tail(ofctl)
        ],
        "ovs-dpctl": [
            _call("ovs-dpctl", dpctl, _one_of(commands["ovs-dpctl"] - {"show"})) + _tail(dpctl),
            _call("ovs-dpctl", dpctl, "show") + _tail(dpctl, tables.DATAPATH),
        ],
        "ovsdb-client": [
            _call("ovsdb-client", client, _one_of(commands["ovsdb-client"] - {"query"}))
            + f"({_SEP}{tables.OVSDB_SERVER})?"
            + _tail(client, tables.NAME)
        ],
        "ovsdb-tool": [
            _call("ovsdb-tool", file_tool, _one_of(commands["ovsdb-tool"] - {"query"}), tables.OVSDB_FILE)
            + _tail(file_tool, tables.OVSDB_FILE)
        ],
        "ovn-trace": [_call("ovn-trace", trace, _OPERAND), _call("ovn-trace", trace, _OPERAND, _OPERAND)],
    }


def _batch() -> str:
    """Return the expression for the fixed script, followed by small reads. The policy limits their number."""
    script = _SEP.join(map(tables.literal, batch.SCRIPT))
    reads = "|".join(_words(read) for read in tables.SMALL_READS if not read.in_pods)
    in_pods = "|".join(_words(read) for read in tables.SMALL_READS if read.in_pods)
    return f"{script}({_SEP}{batch.NEXT}{_SEP}({reads}|{_NETNS}({in_pods})))+"


def _words(command: tables.FixedCommand) -> str:
    return _ascii_digits(
        _SEP.join(word if re.escape(word) == word else f"({word})" for word in command.words)
    )


def _fixed(command: tables.FixedCommand) -> str:
    if command.only_in_pods:
        return _IN_POD + _words(command)
    return _NETNS + _words(command) if command.in_pods else _words(command)


def _call(program: str, patterns: OptionPatterns, *operands: str) -> str:
    """Return the expression for a program and its operands, with options before, between and after them."""
    options = f"{_option(patterns)}*"
    return program + options + "".join(f"{_SEP}{operand}{options}" for operand in operands)


def _tail(patterns: OptionPatterns, operand: str = _OPERAND) -> str:
    """Return the expression for any number of further operands and options."""
    return f"({_SEP}{operand}|{_option(patterns)})*"


def _option(patterns: OptionPatterns, *, separate_values: bool = True) -> str:
    """Return the expression for a separator and one option, in each spelling that the guard accepts."""
    names_by_value: dict[str | None, list[str]] = {}
    for name, value in patterns.items():
        names_by_value.setdefault(value, []).append(name)
    spellings = [_one_of(names_by_value[None])] if None in names_by_value else []
    for value, names in names_by_value.items():
        if value is not None:
            spellings += _with_value(names, _ascii_digits(value), separate_values)
    return f"({_SEP}({'|'.join(spellings)}))"


def _with_value(names: Sequence[str], value: str, separate_values: bool) -> list[str]:
    """Return the spellings of options whose value matches the pattern ``value``."""
    if value.startswith("|"):
        return [f"{_one_of(names)}(=({value[1:]})?)?"]
    spellings = [f"{_one_of(names)}{_SEP}({value})"] if separate_values else []
    if long_names := [name for name in names if name.startswith("--")]:
        spellings.append(f"{_one_of(long_names)}=({value})")
    return spellings


def _one_of(texts: Iterable[str]) -> str:
    escaped = (re.escape(text).replace(r"\-", "-").replace(r"\/", "/") for text in texts)
    return f"({'|'.join(sorted(escaped))})"


def _ascii_digits(pattern: str) -> str:
    return pattern.replace(r"\d", "[0-9]")
