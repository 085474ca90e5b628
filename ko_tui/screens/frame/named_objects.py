"""Open what a line of text names."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.commands.whois.owners import Owner, read_index
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.prompt.advice import advised_command
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import tr


def open_named(screen: BaseScreen, text: str) -> None:
    """Put the command that a text advises on the prompt, or else open the object that it names."""
    if screen.ko.dashboard:
        screen.notices.explain_key(tr("This line cannot be opened."))
        return
    if advised := advised_command(text):
        open_command_prompt(screen, advised)
        return
    screen.run_task(
        "names",
        lambda session, _cancel: read_index(session).named_in(text),
        partial(_open_one_of, screen),
        label=tr("finding the object"),
        opens_screen=True,
    )


def _open_one_of(screen: BaseScreen, owners: Sequence[Owner]) -> None:
    if len(owners) > 1:
        screen.app.push_screen(make_screen("names", screen.mode, owners))
    elif owners:
        open_owner(screen, owners[0])
    else:
        screen.notices.explain_key(tr("No object for this line."))


def open_owner(screen: BaseScreen, owner: Owner) -> None:
    """Open the view of an object, or the YAML of a row."""
    if owner.kind in KINDS:
        screen.run_line(shlex.join(["why", f"{owner.kind}/{owner.ref.path}"]))
    else:
        screen.inspector.open_object(owner.ref)
