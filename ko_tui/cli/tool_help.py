"""The help of the commands that run a tool, such as ``ko-tui nbctl --help``."""

from collections.abc import Iterable, Iterator
from textwrap import TextWrapper

from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.backend.access.guard.check import read_only_commands
from ko_tui.texts.i18n import tr

_INDENT = "    "


def tool_help(name: str) -> str:
    """Return how a tool is called, and which of its commands run read-only."""
    tool = TOOLS[name]
    paragraphs = [
        tr("usage: ") + tool_usage(name),
        tr(
            "Run {program} in the right pod. Put options for ko-tui before {word}.",
            program=tool.program,
            word=name,
        ),
        "\n".join(
            (tr("Read-only commands; the others need --allow-write:"), "\n\n".join(_command_lists(name)))
        ),
        tr("For their arguments, see man {program}", program=tool.program),
    ]
    return "\n\n".join(paragraphs)


def tool_usage(name: str) -> str:
    """Return the usage line of a tool."""
    node = "NODE " if TOOLS[name].place == "node" else ""
    return f"ko-tui {name} {node}COMMAND [ARGUMENT ...]"


def _command_lists(name: str) -> Iterator[str]:
    """Yield the read-only commands of a tool; for ovs-appctl, one list for each daemon."""
    wrapper = TextWrapper(78, _INDENT, _INDENT, break_on_hyphens=False)
    for daemon, commands in tool_commands(name).items():
        heading = f"  {daemon}:\n" if daemon else ""
        yield heading + wrapper.fill(" ".join(commands))


def tool_commands(name: str) -> dict[str, Iterable[str]]:
    """Return the read-only commands of a tool by their daemon, which is "" except for ovs-appctl."""
    return {
        title.partition(", ")[2]: commands
        for title, commands in read_only_commands().items()
        if title.startswith((TOOLS[name].program, name))
    }
