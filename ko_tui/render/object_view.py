"""Render the neighbours of an object, its fields beside their effects, and the messages that name it."""

from collections.abc import Iterator, Sequence
from itertools import groupby, zip_longest

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.backend.model.facts.logged_errors import quoted
from ko_tui.backend.model.severity import RANK
from ko_tui.backend.network.messages.collect import ObjectMessage, ReadSource
from ko_tui.backend.network.object_view import ObjectView
from ko_tui.backend.network.settings.fields import FieldEffect, Setting
from ko_tui.render.folding import WrappedRow, wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, padded, text_lines, warnings
from ko_tui.render.status.signs import sign
from ko_tui.texts.i18n import N_, abbreviate, plural, tr
from ko_tui.util.escaping import one_line

NEIGHBOURS_TITLE = N_("Related objects")
SETTINGS_TITLE = N_("Settings and actual state")
MESSAGES_TITLE = N_("Events and logs")
MAX_ERRORS = 6  # that are shown while the rest is folded
MAX_NEIGHBOURS = 3  # likewise, of one kind
MAX_PROBLEMS = 3
LAST_LOG_LINES = 2
_STATES = {
    FieldEffect.DIFFERS: "warning",
    FieldEffect.NONE: "warning",
    FieldEffect.READ_FAILED: "unknown",
    FieldEffect.NOT_CHECKED: "unknown",
    FieldEffect.IN_EFFECT: "ok",
}
_ROUTINE = (FieldEffect.IN_EFFECT, FieldEffect.NOT_CHECKED)


def view_sections(view: ObjectView, width: int, *, is_unfolded: bool) -> dict[str, list[Line]]:
    """Return the lines of each part by its title. Unless it ``is_unfolded``, a part may have none."""
    settings = [each for each in view.settings if is_unfolded or each.effect not in _ROUTINE]
    return {
        NEIGHBOURS_TITLE: list(_neighbour_lines(view, is_unfolded)),
        SETTINGS_TITLE: _table(view, settings, width),
        MESSAGES_TITLE: [*message_lines(view, is_unfolded=is_unfolded), *failed_read_lines(view)],
    }


def without_stated(view: ObjectView, stated: str) -> ObjectView:
    """Return a view without the messages and failed reads whose text is already ``stated`` in a problem."""
    return replace(
        view,
        messages=[each for each in view.messages if not (each.lines and each.lines[-1] in stated)],
        sources=[each for each in view.sources if not (each.error and each.error in stated)],
        settings=[
            each
            for each in view.settings
            if each.effect is not FieldEffect.READ_FAILED or each.result.split(": ", 1)[-1] not in stated
        ],
    )


def other_problem_lines(view: ObjectView, *, is_unfolded: bool) -> list[Line]:
    """Return a line for each problem of a dependency that is not known to affect the object."""
    shown = view.other_problems if is_unfolded else view.other_problems[:MAX_PROBLEMS]
    lines = warnings(tr("Related problem: {text}", text=problem.title) for problem in shown)
    return [*lines, *_rest(len(view.other_problems) - len(shown))]


def _neighbour_lines(view: ObjectView, is_unfolded: bool) -> Iterator[Line]:
    for (is_dependent, _), group in groupby(view.neighbours, lambda each: (each.is_dependent, each.kind)):
        label = padded(tr("used by") if is_dependent else tr("depends on"), 12)
        alike = sorted(group, key=lambda each: RANK[each.severity])
        shown = alike if is_unfolded else alike[:MAX_NEIGHBOURS]
        for each in shown:
            glyph, tone = sign(each.severity)
            name = one_line(f"{each.kind}/{each.name}")
            yield [
                (f" {glyph} ", tone),
                (label, "dim"),
                (name, "name"),
                (f"  {one_line(each.state)}".rstrip(), tone),
            ]
        yield from _rest(len(alike) - len(shown))


def _rest(count: int) -> list[Line]:
    return text_lines(tr("{count:,} more (--all)", count=count), tone="dim", indent="   ") if count else []


def _table(view: ObjectView, shown: Sequence[Setting], width: int) -> list[Line]:
    labels = [_label(view, setting) for setting in shown]
    column = min(max(map(cell_len, labels), default=0), (width - 5) * 11 // 20)
    return [
        line
        for setting, label in zip(shown, labels, strict=True)
        for line in _rows(setting, label, column, width)
    ]


def _label(view: ObjectView, setting: Setting) -> str:
    owner = "" if setting.owner == view.object else f"{setting.owner.kind} {setting.owner.path}: "
    return one_line(f"{owner}{setting.field.removeprefix('spec.')}  {quoted(setting.value)}")


def _rows(setting: Setting, label: str, column: int, width: int) -> Iterator[Line]:
    glyph, tone = sign(_STATES[setting.effect])
    cells = zip_longest(
        wrapped(label, column), wrapped(one_line(setting.result), width - column - 5), fillvalue=""
    )
    for index, (left, right) in enumerate(cells):
        cell = WrappedRow(left)
        cell.whole = f"{label}  {setting.result}"
        gap = " " * (column - cell_len(left) + 2)
        yield [
            ("   " if index else f" {glyph} ", tone),
            (cell, ""),
            (gap, ""),
            (right, tone if setting.is_unmet else "dim"),
        ]


def message_lines(view: ObjectView, *, is_unfolded: bool = False, is_cut_off: bool = False) -> list[Line]:
    """Return the latest errors, or all messages. Without errors, a pod that ``is_cut_off`` gets its last lines."""
    errors = [message for message in view.messages if message.is_error]
    shown = view.messages if is_unfolded else errors[:MAX_ERRORS]
    if is_cut_off and not errors:
        errors = [message for message in view.messages if message.source != tr("condition")]
        shown = errors[:LAST_LOG_LINES]
    lines = [line for message in shown for line in _message_rows(message, view.read_at, is_whole=is_unfolded)]
    hidden = len(errors) - len(shown)
    rest = plural(hidden, "{count:,} more log line (--all)", "{count:,} more log lines (--all)")
    return [*lines, *text_lines(rest if hidden > 0 else "", tone="dim", indent="   ")]


def failed_read_lines(view: ObjectView) -> list[Line]:
    """Return a line for each reason why logs or events were not read."""
    return text_lines(*_failed_reads(view.sources), tone="dim", indent=" ")


def _message_rows(message: ObjectMessage, now: str, *, is_whole: bool) -> Iterator[Line]:
    glyph, tone = sign("warning" if message.is_error else "info")
    count = f" {message.count}x" if message.count > 1 else ""
    source = tr("{source} (by address)", source=message.source) if message.is_by_address else message.source
    head: Line = [
        (f" {glyph} ", tone),
        (one_line(_clock(message.time, now) + count), "dim"),
        (f" {one_line(source)}: ", "name"),
    ]
    for text in message.lines:
        doubt: Line = [(f"({tr('may be about another object')}) ", "dim")] if text in message.doubtful else []
        yield [*head, *doubt, (one_line(text if is_whole else quoted(text)), "")]
        head = [(f"   {glyphs().corner} ", "dim")]


def _clock(time: str, now: str) -> str:
    """Return the time of day, after the date unless that is today's."""
    return time[11:19] if time[:10] == now[:10] else time[:16].replace("T", " ")


def _failed_reads(sources: Sequence[ReadSource]) -> Iterator[str]:
    for error in filter(None, dict.fromkeys(source.error for source in sources)):
        names = abbreviate([source.name for source in sources if source.error == error], 1)
        yield tr("Events or logs not read: {names} ({why}).", names=names, why=error)
