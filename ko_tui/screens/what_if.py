"""The What-if screen, which shows the effect of a change on connections."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.what_if.query import WhatIf
from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr
from ko_tui.render.lines import BLANK, Line
from ko_tui.render.page import Page
from ko_tui.render.what_if import render_what_if
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.frame.prompt.command_words import NBCTL, read_words
from ko_tui.screens.frame.prompt.file_names import expand_home
from ko_tui.screens.frame.screen_query import run_query
from ko_tui.screens.frame.text import TextScreen

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster

EXAMPLES = {
    ":what-if policy.yaml": N_("NetworkPolicies, Subnets, Vpcs and more"),
    ":what-if --delete policy.yaml": N_("the same objects, deleted"),
    ":what-if nbctl acl-del ovn-default": N_("an ovn-nbctl command"),
}


class WhatIfScreen(TextScreen):
    """The connections that a change would break or allow. Until one is given, examples."""

    transient = False
    heading = N_("Effects of a change")
    enter_hint = N_("try a change")
    activity = N_("computing flows")

    def __init__(self) -> None:
        summary = tr("Shows which connections a change would break or allow. This is a dry run.")
        lines: list[Line] = [[(summary, "")], BLANK]
        lines += ([(f"{command:<36}", "name"), (tr(text), "dim")] for command, text in EXAMPLES.items())
        super().__init__("what-if", "", lines=lines)

    def hints(self) -> Sequence[tuple[str, str]]:
        return (("enter", self.enter_hint),)

    def activate_line(self) -> None:
        open_command_prompt(self, "what-if ")

    def apply_args(self, args: str) -> None:
        self.crumb = args
        self.topic = "what-if"
        self.taken_at = 0.0
        self.caveats = ()
        self.error_banner.clear()
        self.view.show_lines([])
        self.load(fresh=True)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> list[Line]:
        """Try a file of manifests, or ``nbctl COMMAND``, on a copy of the databases."""
        given = read_words("what-if", self.crumb)
        args = _split_change(given.rest)
        is_command = args[0] in NBCTL
        query = WhatIf(
            file="" if is_command else expand_home(args[0]),
            nbctl=shlex.join(args) if is_command else "",
            delete="--delete" in given.options,
            all="--all" in given.options,
            namespace=given.value("-n"),
        )
        return list(render_what_if(run_query(self, query, session, cancel), query, Page()))

    def show_result(self, result: list[Line]) -> None:
        self.view.show_lines(result, fold=True)
        self.mark_loaded("")


def _split_change(text: str) -> list[str]:
    """Return the arguments that describe a change. Raises UsageError if there are none, or for standard input."""
    try:
        args = shlex.split(text)
    except ValueError:
        args = []
    if not args or args[0] == "-":
        raise UsageError(tr("Enter a file name or ovn-nbctl commands."), tr("For example: policy.yaml"))
    return args
