"""The guard: decides whether a command may run in a pod. It denies by default, uses exact allow lists and does no I/O.

Read-only is the default mode. ``--allow-write`` allows other commands and marks them as writing, so that the caller
confirms them first. Options that name files, servers or daemons are refused in every mode. ``--read-only-strict``
allows only a short list. The guard prevents mistakes; access control is the job of RBAC (``ko-tui rbac``).
"""

from collections.abc import Callable, Iterable, Sequence

from msgspec import Struct

from ko_tui.backend.access.guard import tables
from ko_tui.backend.access.guard.arguments import NeverAllowedError, RefusedError, check_characters
from ko_tui.backend.access.guard.batch import MAX_COMMANDS, is_small_read, split_batch
from ko_tui.backend.access.guard.checkers import CHECKERS, CheckedCall
from ko_tui.backend.access.guard.modes import ALLOW_WRITE, READ_ONLY, STRICT, Mode
from ko_tui.errors import PolicyRefusal
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_TIME_LIMIT = regex(tables.TIME_LIMIT)
_NETNS = regex(tables.NETNS_OPTION)

Guard = Callable[[Sequence[str]], None]
"""Raises PolicyRefusal if an argv may not run."""


class Decision(Struct, frozen=True):
    """Whether a command may run.

    ``reason`` is why it is refused, and what would allow it. ``argv`` has its arguments without the program, with a
    time limit and ``--dry-run`` or ``--read-only`` added; it is empty for a refusal. ``rule`` is the deciding entry.
    """

    allowed: bool
    reason: str
    argv: tuple[str, ...]
    writes: bool
    rule: str


def guard_for(mode: Mode) -> Guard:
    """Return the guard for a mode. It never allows a command that writes: CommandRunner skips it for those."""
    strictness = STRICT if mode == STRICT else READ_ONLY

    def guard(argv: Sequence[str]) -> None:
        decision = check_argv(argv, mode=strictness)
        if not decision.allowed:
            raise PolicyRefusal(decision.reason, tr("ko-tui rbac lists the allowed commands."))

    return guard


def check_argv(argv: Sequence[str], *, mode: Mode = READ_ONLY) -> Decision:
    """Decide on a whole argv, which can start with ``timeout`` and with ``nsenter`` into a pod's network."""
    try:
        check_characters(argv)
        command, in_pod_network = _unwrap(argv)
    except RefusedError as refusal:
        return _refuse_argv(refusal.reason, "words")
    if not in_pod_network and _is_allowed_batch(split_batch(command), mode):
        return _allow(argv[1:], "batch")
    fixed = tables.find_fixed(command)
    if fixed is None or (not fixed.in_pods if in_pod_network else fixed.only_in_pods):
        return _check_other_command(command, in_pod_network, mode)
    if mode == STRICT and (fixed.probe or not fixed.strict):
        problem = tr("sends packets") if fixed.probe else tr("is outside the strict allowlist")
        reason = tr(
            "{words} {problem}, which --read-only-strict does not allow.", words=command[0], problem=problem
        )
        return _refuse_argv(reason, "strict")
    return _allow(argv[1:], f"fixed: {command[0]}")


def _is_allowed_batch(commands: Sequence[Sequence[str]], mode: Mode) -> bool:
    if mode == STRICT or not 0 < len(commands) <= MAX_COMMANDS:
        return False
    return all(is_small_read(argv) and check_argv(argv).allowed for argv in commands)


def _unwrap(argv: Sequence[str]) -> tuple[list[str], bool]:
    """Return the command without ``timeout`` and ``nsenter``, and whether it runs in a pod's network."""
    command = list(argv)
    if command[:3] == ["timeout", "-k", "2"]:
        if len(command) < 5 or not _TIME_LIMIT.fullmatch(command[3]):
            raise RefusedError(tr("This use of timeout is not allowed."))
        command = command[4:]
    if command[:1] != ["nsenter"]:
        return command, False
    if len(command) < 3 or not _NETNS.fullmatch(command[1]):
        raise RefusedError(tr("This use of nsenter is not allowed."))
    return command[2:], True


def _check_other_command(command: Sequence[str], in_pod_network: bool, mode: Mode) -> Decision:
    """Decide on a command that is not a fixed one. Of the tools, only tcpdump may run in a pod's network."""
    tool = command[0] if command else ""
    if tool in CHECKERS and (not in_pod_network or tool == "tcpdump"):
        return check(tool, command[1:], mode=mode, capture=True)
    start = " ".join(command[:2]) or tr("An empty command")
    return _refuse_argv(tr("{words} is not on the allowlist.", words=start), "not listed")


def check(tool: str, argv: Sequence[str], *, mode: Mode = READ_ONLY, capture: bool = False) -> Decision:
    """Decide whether ``tool`` may run with the arguments ``argv``. ``capture`` allows tcpdump in read-only mode."""
    if tool not in CHECKERS:
        return _refuse_in_every_mode(tr("{tool!r} is not a supported tool.", tool=tool), f"{tool}: unknown")
    try:
        check_characters(argv)
    except RefusedError as refusal:
        return _refuse_in_every_mode(refusal.reason, f"{tool}: words")
    if tool in tables.ABOUT_TOOLS and len(argv) == 1 and argv[0] in tables.COMMANDS["about"]:
        return _allow(argv, f"{tool}: {argv[0]}")
    if tool == "tcpdump" and (denial := _refuse_capture(mode, capture)):
        return denial
    return _check_as_read(tool, argv, mode)


def _refuse_capture(mode: Mode, capture: bool) -> Decision | None:
    """Return the refusal of a packet capture, or None if the mode allows one."""
    reason = tr("A capture reads the payload of packets.")
    if mode == STRICT:
        return _refuse_in_strict_mode(reason, "tcpdump: strict")
    if mode == READ_ONLY and not capture:
        advice = tr("ko-tui is read-only; {unlock} allows it.", unlock="ko-tui tcpdump")
        return _refuse(reason, advice, "tcpdump: capture")
    return None


def _check_as_read(tool: str, argv: Sequence[str], mode: Mode) -> Decision:
    try:
        call = CHECKERS[tool](tool, argv, False)
    except NeverAllowedError as refusal:
        return _refuse_in_every_mode(refusal.reason, f"{tool}: not listed")
    except RefusedError as refusal:
        return _check_as_write(tool, argv, mode, refusal.reason)
    if mode == STRICT and (command := _first_not_strict(tool, call)):
        reason = tr("{tool} {outside} is not on the strict allowlist.", tool=tool, outside=command)
        return _refuse_in_strict_mode(reason, f"{tool}: strict")
    return _allow(call.arguments, f"{tool}: {' '.join(call.commands)}")


def _first_not_strict(tool: str, call: CheckedCall) -> str:
    """Return the first command of a call that strict mode does not allow, or ""."""
    short_list = tables.STRICT.get(tool, frozenset())
    return next((command for command in call.commands if command not in short_list), "")


def _check_as_write(tool: str, argv: Sequence[str], mode: Mode, why_not_read_only: str) -> Decision:
    try:
        call = CHECKERS[tool](tool, argv, True)
    except RefusedError as refusal:
        return _refuse_in_every_mode(refusal.reason, f"{tool}: not listed")
    if mode == ALLOW_WRITE:
        return _allow(call.arguments, f"{tool}: {' '.join(call.commands)} (writes)", writes=True)
    flags = tr("--allow-write without --read-only-strict") if mode == STRICT else "--allow-write"
    advice = tr("ko-tui is read-only; with {unlock} it runs after you confirm.", unlock=flags)
    return _refuse(why_not_read_only, advice, f"{tool}: not listed")


def _allow(arguments: Sequence[str], rule: str, *, writes: bool = False) -> Decision:
    return Decision(allowed=True, reason="", argv=tuple(arguments), writes=writes, rule=rule)


def _refuse(reason: str, advice: str, rule: str) -> Decision:
    reason = tr("{reason} {advice}", reason=reason, advice=advice)
    return Decision(allowed=False, reason=reason, argv=(), writes=False, rule=rule)


def _refuse_in_every_mode(reason: str, rule: str) -> Decision:
    return _refuse(reason, tr("ko-tui is read-only and never runs this, not even with --allow-write."), rule)


def _refuse_in_strict_mode(reason: str, rule: str) -> Decision:
    advice = tr("ko-tui is read-only; {unlock} allows it.", unlock=tr("running without --read-only-strict"))
    return _refuse(reason, advice, rule)


def _refuse_argv(reason: str, rule: str) -> Decision:
    reason = tr("{reason} ko-tui is read-only.", reason=reason)
    return Decision(allowed=False, reason=reason, argv=(), writes=False, rule=f"guard: {rule}")


def read_only_commands() -> dict[str, tuple[str, ...]]:
    """Return the sorted read-only commands of each tool, and of each daemon as ``appctl, DAEMON``."""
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
