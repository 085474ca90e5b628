"""Which screen serves a command of the command line that is typed on the ``:`` line."""

from __future__ import annotations

from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.queries import QUERIES
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import EVERYWHERE, by_colon

PROGRAM_PREFIX = regex(r"^(?:kubectl[ -]ko|ko-tui)\s+")  # of a line that was copied from a shell
_OPERATIONS = ("diagnose", "env-check", "reload", "perf", "tuning", "log", "cleanup", "snapshot")
_DATABASES = ("nb", "sb")
_WITH_DEFAULT_ARGUMENT = frozenset({"diagnose all", "tuning check", "logs all"})

ROUTED_COMMANDS = (*_DATABASES, *TOOLS, *_OPERATIONS)
"""The commands that a screen of another name serves."""
INLINE_COMMANDS = tuple(
    name
    for name, command in QUERIES.items()
    if command.renderer and name not in ROUTED_COMMANDS and by_colon(name, EVERYWHERE) is None
)
"""The commands without a screen: their query runs, and its lines are shown."""


def find_route(line: str) -> tuple[str, str] | None:
    """Return the mode and its arguments for one of ROUTED_COMMANDS; None for any other line.

    ``nb kick ab12`` gives ``("operations", "kick nb ab12")``.
    """
    line = PROGRAM_PREFIX.sub("", line.strip())
    name, _, args = line.partition(" ")
    args = args.strip()
    if name in TOOLS:
        return "console", line
    if name in _DATABASES:
        action, _, target = args.partition(" ")
        if action in ("", "status", "dbstatus"):
            return "status", ""
        return "operations", f"{action} {name} {target}".strip()
    if name not in _OPERATIONS:
        return None
    operation = "logs" if name == "log" else name
    if name == "snapshot":
        args = f"{args} ".removeprefix("save ").strip()
    request = f"{operation} {args}".strip()
    return "operations", operation if request in _WITH_DEFAULT_ARGUMENT else request
