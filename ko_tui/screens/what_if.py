"""What a change would do to the connections, and the repairs of a trace."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from ko_tui.errors import UsageError
from ko_tui.i18n import N_, tr
from ko_tui.render.lines import BLANK, Line
from ko_tui.screens.command_prompt import open_command_prompt
from ko_tui.screens.command_words import NBCTL, read_words
from ko_tui.screens.text import TextScreen

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.request import TraceRequest
    from ko_tui.backend.what_if.trial import AppliedChange


def what_if(words: str, session: Session, cancel: Cancel) -> list[Line]:
    """Return the effects of a file of manifests, or of ``nbctl COMMAND``, in lines. Raises as ``try_change`` does."""
    from ko_tui.backend.what_if.manifests import read_manifests, read_text
    from ko_tui.backend.what_if.ovn_copy import OvnCopy
    from ko_tui.backend.what_if.trial import prepare_change, try_change
    from ko_tui.render.what_if import comparison_lines

    given = read_words("what-if", words)
    try:
        first, *others = shlex.split(given.rest)
    except ValueError:
        raise UsageError(
            tr("Name a file, or commands of ovn-nbctl."), tr("For example: policy.yaml")
        ) from None
    if first == "-":  # standard input is the keyboard
        raise UsageError(tr("Name a file, or commands of ovn-nbctl."), tr("For example: policy.yaml"))
    copy = OvnCopy(session, cancel=cancel)
    change: Callable[[], AppliedChange | None] = partial(copy.nbctl, others)
    if first not in NBCTL:
        manifests = read_manifests(read_text(first), first, given.value("-n") or session.default_namespace)
        change = prepare_change(session, copy, manifests, delete="--delete" in given.options)
    comparison = try_change(session, copy, change, partial(_check, cancel))
    return comparison_lines(comparison, everyone="--all" in given.options)


def fix(request: TraceRequest, session: Session, cancel: Cancel) -> list[Line]:
    """Return the repairs of a connection, in lines. Raises as ``find_repairs`` does."""
    from ko_tui.backend.what_if.ovn_copy import OvnCopy
    from ko_tui.backend.what_if.repairs import find_repairs
    from ko_tui.render.repairs import repair_lines

    result = find_repairs(session, OvnCopy(session, cancel=cancel), request, partial(_check, cancel))
    return repair_lines(result, session.options.add_cluster_flags)


def _check(cancel: Cancel, _done: int, _all: int) -> None:
    """Raise ExecCancelledError when nobody waits for the comparison any more."""
    from ko_tui.backend.source import ExecCancelledError

    if cancel.cancelled:
        raise ExecCancelledError(tr("The comparison was cancelled."))


class WhatIfScreen(TextScreen):
    """Which connections a change would break or allow; Enter asks for the change."""

    transient = False
    heading = tr("Effects of a change")
    enter_hint = N_("try a change")
    activity = tr("computing flows")

    def __init__(self) -> None:
        examples = {
            ":what-if policy.yaml": tr("NetworkPolicies, Subnets, Vpcs and more"),
            ":what-if --delete policy.yaml": tr("the same objects, deleted"),
            ":what-if nbctl acl-del ovn-default": tr("a command of ovn-nbctl"),
        }
        lines: list[Line] = [
            [(tr("Shows which connections a change would break or allow. Nothing is changed."), "")],
            BLANK,
        ]
        lines += ([(f"{command:<36}", "name"), (tr(what), "dim")] for command, what in examples.items())
        super().__init__("what-if", "", lines=lines)

    def hints(self) -> Sequence[tuple[str, str]]:
        return (("enter", self.enter_hint),)

    def apply_args(self, words: str) -> None:
        self.crumb = words
        self.topic = "what-if"
        self.taken_at = 0.0
        self.view.show_lines([])  # they are of another change
        self.load(fresh=True)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> list[Line]:
        return what_if(self.crumb, session, cancel)

    def show_result(self, answer: Any) -> None:
        self.view.show_lines(answer, fold=True)
        self.mark_loaded("")

    def open_line(self) -> None:
        open_command_prompt(self, "what-if ")
