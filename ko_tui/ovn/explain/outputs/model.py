"""The output of a tool, and its explanation."""

from typing import ClassVar

from msgspec import Struct, field


class ToolOutput(Struct, frozen=True):
    """The text that a command printed."""

    text: str
    command: str = ""


class ExplainedState(Struct, frozen=True):
    """One explained output. ``problems`` has the most serious first. ``kind`` is the kind of the output."""

    summary: str
    problems: list[str] = field(default_factory=list)
    rows: list[str] = field(default_factory=list)
    kind: str = ""
    critical: tuple[str, ...] = ()  # those of the problems that are more than a warning

    not_in_json: ClassVar = ("critical",)
