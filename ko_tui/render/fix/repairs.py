"""Render the repairs of a connection."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Iterator
from difflib import unified_diff
from typing import TYPE_CHECKING

from ko_tui.render.fix.edit_summary import edit_summary
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, Tone, text_lines
from ko_tui.render.outcome import outcome_piece
from ko_tui.render.page import Block, Note, Page, Verbatim
from ko_tui.render.what_if import comparison_lines, unreadable_text
from ko_tui.texts.i18n import join, tr
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.commands.fix.query import Fix
    from ko_tui.backend.commands.fix.repairs import FixResult, Repair
    from ko_tui.backend.commands.what_if.edits import Edit

_DIFF_TONES: dict[str, Tone] = {"+": "good", "-": "bad"}


def render_fix(result: FixResult, query: Fix, page: Page) -> Iterable[Block]:
    """Render the result of ``fix``: all repairs, or the manifest of the chosen one."""
    if result.chosen is not None:
        return _manifest_blocks(result.chosen)
    lines = repair_lines(result, page.options.add_cluster_flags, unfolded=query.all, first_only=not query.all)
    if not query.all and (result.repairs[1:] or any(repair.other_pairs for repair in result.repairs)):
        lines += text_lines(tr("Not all diffs and changed connections are listed (--all)."), tone="dim")
    return lines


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


def repair_lines(
    result: FixResult,
    add_cluster_flags: Callable[[str], str],
    *,
    unfolded: bool = False,
    first_only: bool = False,
) -> list[Line]:
    """Return a line for each repair, why the connection fails, and then the diffs and side effects.

    Gained connections are listed only if ``unfolded``. ``first_only`` omits the details of all other repairs.
    ``add_cluster_flags`` makes a suggested command of ko-tui use the same cluster.
    """
    packet = shlex.quote(result.request.line())
    if result.works and not result.ok:
        headline = f"{glyphs().unknown} {tr('Whether it works now is unknown.')}"
        return text_lines(headline, *map(unreadable_text, result.findings), tone="warn")
    if result.works:
        advice = tr(
            "If it still fails, check that the receiver listens on this port, or trace the whole path: {command}",
            command=add_cluster_flags(f"ko-tui trace {packet}"),
        )
        return [
            [outcome_piece(result.outcome, result.outcome.headline(tr("OVN forwards this connection.")))],
            *text_lines(advice, tone="dim"),
        ]
    lines: list[Line] = [[outcome_piece(result.outcome, result.outcome.headline(result.cause))]]
    lines += text_lines(*map(unreadable_text, result.findings), tone="warn")
    if not result.repairs:
        trace = tr("To see the path: {command}", command=add_cluster_flags(f"ko-tui trace {packet}"))
        return [
            *lines,
            *text_lines(tr("No repair was found in the Kubernetes objects."), *result.next_steps, trace),
        ]
    repairs = list(enumerate(result.repairs, 1))
    lines = [*(summary_line(number, repair) for number, repair in repairs), BLANK, *lines]
    if first_only:
        repairs = repairs[:1]
    for number, repair in repairs:
        lines += [BLANK, *text_lines(repair_heading(number, repair), tone="head")]
        for edit in repair.edits:
            lines += _edit_lines(edit)
        lines += _side_effect_lines(repair, unfolded=unfolded)
    return [*lines, *text_lines(_closing_text(result, packet, add_cluster_flags), tone="dim")]


def summary_line(number: int, repair: Repair) -> Line:
    """Return what a repair changes, and its most serious side effect."""
    change = tr("{text}.", text=join("; ", map(edit_summary, repair.edits)))
    return [(f"{number}. {one_line(change)} ", "strong"), _worst_side_effect(repair)]


def _worst_side_effect(repair: Repair) -> Piece:
    if repair.breaks:
        return tr("Breaks other connections."), "bad"
    if repair.comparison.findings:
        return tr("Side effects unknown."), "warn"
    if repair.exact:
        return tr("No side effects."), "good"
    if any(effect.kind == "moved" for effect in repair.effects):
        return (
            tr("Reroutes and allows other traffic.") if repair.opened_pairs else tr("Reroutes other traffic.")
        ), "warn"
    if repair.overrides:
        return tr("Overrides {names}.", names=list(repair.overrides)), "warn"
    if repair.opened_pairs or repair.selects:
        return tr("Breaks no connections, but also allows other traffic."), ""
    return tr("Breaks no connections."), ""


def repair_heading(number: int, repair: Repair) -> str:
    """Return the line above the diffs of a repair."""
    return tr("Repair {number}: {names}", number=number, names=[str(edit) for edit in repair.edits])


def _closing_text(result: FixResult, packet: str, add_cluster_flags: Callable[[str], str]) -> str:
    for number, repair in enumerate(result.repairs, 1):
        if not repair.needs_commands:
            command = add_cluster_flags(f"ko-tui fix {packet} --manifest {number} > repair.yaml")
            return tr("The cluster was not changed. To save a repair for review: {command}", command=command)
    return tr("The cluster was not changed.")


def _side_effect_lines(repair: Repair, *, unfolded: bool) -> list[Line]:
    lines = text_lines(*_scope_warnings(repair), tone="warn")
    if repair.other_pairs:
        return [*lines, *comparison_lines(repair.comparison, losses_only=not unfolded)]
    return [*lines, *text_lines(*repair.notes, tone="warn")]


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
    if edit.nbctl_args:
        yield from text_lines(
            tr(
                "No Kubernetes object owns it. To remove it ({interrupts_traffic}): {command}",
                command=edit.command,
            )
        )
        return
    yield from _diff_lines(*edit.texts())
    if edit.command:
        yield from text_lines(tr("To apply it: {command}", command=edit.command))


def _diff_lines(before: str, after: str) -> Iterator[Line]:
    """Yield a unified diff without its file names. An ellipsis replaces the header of each hunk."""
    diff = list(unified_diff(before.splitlines(), after.splitlines(), n=1, lineterm=""))
    header_length = 2 if before else 3  # a new object has no omitted lines
    for line in diff[header_length:]:
        if line.startswith("@"):
            yield [(f" {glyphs().ellipsis}", "dim")]
        else:
            yield [(visible(line), _DIFF_TONES.get(line[:1], ""))]
