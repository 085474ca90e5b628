"""The commands and options that ko-tui 0.4 had, and what to use instead."""

from collections.abc import Sequence
from itertools import takewhile

from ko_tui.errors import UsageError
from ko_tui.syntax.global_options import find_command
from ko_tui.texts.i18n import N_, tr

_CHANGES = N_("To list what changed: ko-tui changes")
_COMMANDS = {
    "what-if": N_("To check a connection: ko-tui trace"),
    "fix": N_("To find the rule that blocks it: ko-tui trace"),
    "when": _CHANGES,
    "at": _CHANGES,
    "reach": N_("To see which pods can connect: ko-tui why NAME:PORT"),
    "map": N_("Use ko-tui whois subnets, or ko-tui why KIND/NAME"),
    "perf": N_("To measure throughput: kubectl ko perf"),
}
_OPTIONS = {"--at": _CHANGES, "--effects": N_("To check a connection: ko-tui trace")}


def refuse_removed(args: Sequence[str]) -> None:
    """Raise UsageError with one line if a command line has a command or an option that was removed."""
    position = find_command(args)
    command = "" if position is None else args[position]
    flags = (arg.partition("=")[0] for arg in takewhile("--".__ne__, args))
    name = command if command in _COMMANDS else next(filter(_OPTIONS.__contains__, flags), "")
    if name:
        text = tr("{name} was removed. {advice}", name=name, advice=tr((_COMMANDS | _OPTIONS)[name]))
        raise UsageError(text, exit_code=3 if command == "status" else 2)  # for status, 2 means "critical"
