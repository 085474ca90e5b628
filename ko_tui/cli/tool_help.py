"""The help of the commands that run a tool, such as ``ko-tui nbctl --help``."""

from __future__ import annotations

from collections.abc import Iterator
from textwrap import TextWrapper

from ko_tui.backend.cluster.tool_calls import TOOLS
from ko_tui.backend.guard.check import read_only_commands
from ko_tui.i18n import tr

_INDENT = "    "


def tool_help(name: str) -> str:
    """Return how a tool is called, and which of its commands run read-only."""
    tool = TOOLS[name]
    node = "NODE " if tool.place == "node" else ""
    paragraphs = [
        tr("usage: ") + f"ko-tui {name} {node}COMMAND [ARGUMENT ...]",
        tr(
            "Runs {program} in the right pod. Options of ko-tui come before {word}.",
            program=tool.program,
            word=name,
        ),
        tr("Read-only commands; the others need --allow-write:") + "\n" + "\n\n".join(_command_lists(name)),
        tr("Their arguments: man {program}", program=tool.program),
    ]
    return "\n\n".join(paragraphs)


def _command_lists(name: str) -> Iterator[str]:
    """Yield the read-only commands of a tool; for ovs-appctl, one list for each daemon."""
    wrapper = TextWrapper(78, _INDENT, _INDENT, break_on_hyphens=False)
    for title, commands in read_only_commands().items():
        if title.startswith((TOOLS[name].program, name)):
            daemon = title.partition(", ")[2]
            heading = f"  {daemon}:\n" if daemon else ""
            yield heading + wrapper.fill(" ".join(commands))
