"""Render the repairs of a connection."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Iterator
from difflib import unified_diff
from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.render.connectivity import unreadable_text
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Tone, text_lines
from ko_tui.render.page import Block, Note, Page, Verbatim
from ko_tui.render.what_if import comparison_lines
from ko_tui.util.escaping import visible

if TYPE_CHECKING:
    from ko_tui.backend.what_if.edits import Edit
    from ko_tui.backend.what_if.fix_query import Fix
    from ko_tui.backend.what_if.repairs import FixResult, Repair

_DIFF_TONES: dict[str, Tone] = {"+": "good", "-": "bad"}


def render_fix(result: FixResult, query: Fix, page: Page) -> Iterable[Block]:
    """Render the result of ``fix``: all repairs, or the manifest of the chosen one."""
    if result.chosen is not None:
        return _manifest_blocks(result.chosen)
    return repair_lines(result, page.options.add_cluster_flags)


def _manifest_blocks(repair: Repair) -> Iterator[Block]:
    """Yield a repair for ``kubectl apply``. Its warnings and further commands go to standard error."""
    yield Verbatim(repair_manifest(repair))
    yield from map(Note, manifest_warnings(repair))


def repair_manifest(repair: Repair) -> str:
    """Return a repair as a file for ``kubectl apply``."""
    return "---\n".join(edit.manifest() for edit in repair.edits)


def manifest_warnings(repair: Repair) -> Iterator[str]:
    """Yield what to know before applying a repair: its scope, who would revert it, and what its manifest lacks."""
    if repair.breaks:
        yield tr("This repair breaks other connections.")
    yield from _scope_warnings(repair)
    for edit in repair.edits:
        if edit.owner:
            yield _owner_warning(edit)
        if edit.command:
            yield (
                tr("The manifest cannot change {name}. Run: {command}", name=str(edit), command=edit.command)
            )


def repair_lines(result: FixResult, add_cluster_flags: Callable[[str], str]) -> list[Line]:
    """Return why a connection fails, then each repair with its side effects and its diffs.

    ``add_cluster_flags`` makes a suggested command of ko-tui use the same cluster.
    """
    packet = shlex.quote(result.request.line())
    if result.works:
        advice = tr(
            "If it still fails, check that the receiver listens on this port, or watch the real packets: {command}",
            command=add_cluster_flags(f"ko-tui follow {packet}"),
        )
        return [
            [(f"{glyphs().ok} {tr('OVN allows this connection.')}", "good")],
            *text_lines(advice, tone="dim"),
        ]
    if result.works is None:
        lines = text_lines(f"{glyphs().unknown} {result.cause}", tone="warn")
    else:
        lines = text_lines(f"{glyphs().bad} {result.cause}", tone="bad")
    lines += text_lines(*map(unreadable_text, result.findings), tone="warn")
    if not result.repairs:
        trace = tr("To see the path: {command}", command=add_cluster_flags(f"ko-tui trace {packet}"))
        return [
            *lines,
            *text_lines(
                tr("No change to a Kubernetes object was found that repairs it."), *result.next_steps, trace
            ),
        ]
    is_only_exact = len(result.repairs) > 1 and not result.repairs[1].exact
    for number, repair in enumerate(result.repairs, 1):
        lines += [BLANK, *text_lines(repair_heading(number, repair), tone="head")]
        lines += _side_effect_lines(repair, is_only_exact=is_only_exact)
        for edit in repair.edits:
            lines += _edit_lines(edit)
    return [*lines, BLANK, *text_lines(_closing_text(result, packet, add_cluster_flags), tone="dim")]


def repair_heading(number: int, repair: Repair) -> str:
    """Return the first line of a repair."""
    names = [str(edit) for edit in repair.edits]
    if repair.edits[0].nbctl_args:
        return tr("Repair {number}: remove {names}.", number=number, names=names)
    if repair.edits[0].creates:
        return tr("Repair {number}: create {names}.", number=number, names=names)
    return tr("Repair {number}: change {names}.", number=number, names=names)


def _closing_text(result: FixResult, packet: str, add_cluster_flags: Callable[[str], str]) -> str:
    for number, repair in enumerate(result.repairs, 1):
        if not repair.needs_commands:
            command = add_cluster_flags(f"ko-tui fix {packet} --manifest {number} > repair.yaml")
            return tr("The cluster was not changed. To save a repair for review: {command}", command=command)
    return tr("The cluster was not changed.")


def _side_effect_lines(repair: Repair, *, is_only_exact: bool) -> list[Line]:
    """Return what else a repair does. ``is_only_exact`` is whether all other repairs have side effects."""
    notes = text_lines(*repair.notes, tone="warn")
    if repair.exact and is_only_exact:
        return [*text_lines(tr("This is the only repair without side effects."), tone="good"), *notes]
    if repair.exact:
        return [*text_lines(tr("No other connection changes."), tone="good"), *notes]
    lines: list[Line] = []
    if repair.breaks:
        lines += text_lines(tr("It breaks other connections."), tone="bad")
    if repair.opened_pairs or (repair.selects and not repair.other_pairs):
        lines += text_lines(tr("It allows more than this connection."), tone="warn")
    lines += text_lines(*_scope_warnings(repair), tone="warn")
    return [*lines, *(comparison_lines(repair.comparison) if repair.other_pairs else notes)]


def _scope_warnings(repair: Repair) -> Iterator[str]:
    yield from repair.selects
    for name in repair.overrides:
        yield tr("It overrides {name}: its rules no longer apply to this connection.", name=name)


def _owner_warning(edit: Edit) -> str:
    if edit.kind == "Pod":
        return tr(
            "{name} is managed by {owner}: change the pod template.", name=edit.original.key, owner=edit.owner
        )
    return tr(
        "{name} is managed by {owner}: make the change there.", name=edit.original.key, owner=edit.owner
    )


def _edit_lines(edit: Edit) -> Iterator[Line]:
    if edit.owner:
        yield from text_lines(_owner_warning(edit), tone="warn")
    yield BLANK
    if edit.nbctl_args:
        yield from text_lines(
            tr("No Kubernetes object owns it. To remove it: {command}", command=edit.command)
        )
        return
    yield from _diff_lines(*edit.texts())
    if edit.command:
        yield from text_lines(tr("To apply it: {command}", command=edit.command))


def _diff_lines(before: str, after: str) -> Iterator[Line]:
    """Yield a unified diff without its file names. An ellipsis replaces the header of each hunk."""
    diff = list(unified_diff(before.splitlines(), after.splitlines(), lineterm=""))
    header_length = 2 if before else 3  # a new object has no omitted lines
    for line in diff[header_length:]:
        if line.startswith("@"):
            yield [(f" {glyphs().ellipsis}", "dim")]
        else:
            yield [(visible(line), _DIFF_TONES.get(line[:1], ""))]
