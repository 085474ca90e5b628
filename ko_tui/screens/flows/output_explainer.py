"""Explaining the output of OVN and Open vSwitch tools, with the names of the open cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar

from ko_tui.backend.explain.cluster_names import explain_with_names
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.objects import object_tokens
from ko_tui.ovn.packet import flow_words, split_port
from ko_tui.render.explain.sections import explanation_lines
from ko_tui.render.lines import Line
from ko_tui.screens.text import FIND, SCANNED_LINES, TextScreen
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import Command, object_command

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.screens.links import ObjectLookup


def explain_output(
    session: Session, text: str, width: int, command: str = ""
) -> tuple[list[Line], Mapping[str, ObjectRef]]:
    """Return the explanation of the output of ``command``, and the objects that it mentions, by token.

    There are no lines if the output cannot be explained.
    """
    result = explain_with_names(session, text, command)
    return explanation_lines(result, width), result.objects


