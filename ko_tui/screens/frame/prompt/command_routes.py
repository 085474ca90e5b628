"""Which screen serves a command of the command line that is typed on the ``:`` line."""

from __future__ import annotations

from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.queries import QUERIES
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import EVERYWHERE, by_colon

PROGRAM_PREFIX = regex(r"^(?:kubectl[ -]ko|ko-tui)\s+")  # of a line that was copied from a shell
_DATABASES = ("nb", "sb")

SHELL_COMMANDS = (*_DATABASES, "reload", "perf", "log", "cleanup", "snapshot")
"""The commands that change the cluster or write files. Unless they have a route, they run only in a shell."""
ROUTED_COMMANDS = (*_DATABASES, *TOOLS)
"""The commands that a screen of another name serves."""
INLINE_COMMANDS = tuple(
    name
    for name, command in QUERIES.items()
    if command.renderer
    and name not in (*ROUTED_COMMANDS, *SHELL_COMMANDS)
    and by_colon(name, EVERYWHERE) is None
)
"""The commands without a screen: their query runs, and its lines are shown."""


def find_route(line: str) -> tuple[str, str] | None:
    """Return the mode that serves a line of one of ROUTED_COMMANDS, with its arguments; None if there is none."""
    line = PROGRAM_PREFIX.sub("", line.strip())
    name, _, args = line.partition(" ")
    if name in TOOLS:
        return "console", line
    action = args.strip().partition(" ")[0]
    if name in _DATABASES and action in ("", "status", "dbstatus"):
        return "status", ""
    return None
