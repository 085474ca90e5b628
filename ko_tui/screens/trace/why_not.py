"""The screen that shows why the other flows of a stage did not match."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from ko_tui.render.lines import Line
from ko_tui.screens.frame.links import flow_object
from ko_tui.screens.frame.text import FIND, TextScreen
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import Command, object_command

if TYPE_CHECKING:
    from ko_tui.screens.frame.links import ObjectLookup

_FLOW_HEADER = regex(r"\S+ \d+  (?P<uuid>[0-9a-f]{8})\b")  # priority and UUID begin the first line of a flow


class WhyNotScreen(TextScreen):
    """The flows that nearly matched. ``deciding_object`` is the object behind the flow that did match."""

    commands: ClassVar[tuple[Command, ...]] = (object_command("why-not"), FIND)

    def __init__(self, mode: str, title: str, lines: Sequence[Line], deciding_object: ObjectLookup) -> None:
        super().__init__(mode, title, lines=lines)
        self._deciding_object = deciding_object

    def current_object(self) -> ObjectLookup:
        """Return the object of the flow under the cursor; above the first flow, the deciding object."""
        for text in reversed(self.view.texts[: self.view.cursor + 1]):
            if header := _FLOW_HEADER.match(text):
                return partial(flow_object, uuid=header["uuid"])
        return self._deciding_object
