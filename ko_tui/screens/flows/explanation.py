"""The explanation of tool output that was pasted or read from a file."""

from collections.abc import Mapping, Sequence
from typing import ClassVar, Self

from ko_tui.ovn.explain.objects import object_tokens
from ko_tui.ovn.ovs_flow import summarize_flow
from ko_tui.ovn.packet import split_port
from ko_tui.render.lines import Line
from ko_tui.screens.frame.text import FIND, TextScreen
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import SCANNED_LINES
lazy from ko_tui.ovn.object_ref import ObjectRef
lazy from ko_tui.screens.frame.links import ObjectLookup

_PACKET = regex(r"\b(?P<protocol>tcp|udp|sctp|icmp)(?:v?6)? (?P<source>\S+) -> (?P<destination>[^\s;,]+)")


class ExplanationScreen(TextScreen):
    """The result of ``explain_output`` for ``text``."""

    commands: ClassVar[tuple[Command[Self], ...]] = (
        object_command("explanation"),
        Command("explanation.trace", Shortcut.TRACE, N_("Trace this packet"), action="trace_it"),
        FIND,
    )

    def __init__(self, mode: str, text: str, lines: Sequence[Line], objects: Mapping[str, ObjectRef]) -> None:
        super().__init__(mode, tr("Explanation"), text, lines=lines)
        self.objects = objects

    def raw_text(self) -> tuple[str, str]:
        return self.text, "plain"

    def current_object(self) -> ObjectLookup:
        """Return the first object that is mentioned in or below the current line."""
        tokens = object_tokens(" ".join(self._texts_from_cursor()))
        return next((self.objects[token] for token in tokens if token in self.objects), None)

    def action_trace_it(self) -> None:
        """Trace the first packet in or below the current line, else the packet of a pasted trace."""
        traced = (
            summarize_flow(line.rpartition(" ")[2]) for line in self.text.splitlines() if "_src=" in line
        )
        packet = _PACKET.search(" ".join([*self._texts_from_cursor(), *traced]))
        if packet is None:
            self.notices.warn(tr("This text does not describe a packet. Press 3 to enter one."))
            return
        source, _ = split_port(packet["source"])
        self.navigator.begin_visit("trace", f"{source} {packet['destination']} {packet['protocol']}")

    def _texts_from_cursor(self) -> list[str]:
        return self.view.texts[self.view.cursor : self.view.cursor + SCANNED_LINES]
