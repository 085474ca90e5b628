"""Render the fields of an object beside their effects, and the messages that name it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import zip_longest

from rich.cells import cell_len

from ko_tui.backend.access.source import MAX_LOG_BYTES
from ko_tui.backend.model.facts.logged_errors import quoted
from ko_tui.backend.model.facts.pod_messages import LOG_LINES
from ko_tui.backend.network.messages.collect import LOG_SECONDS, ObjectMessage, ReadSource
from ko_tui.backend.network.object_view import ObjectView
from ko_tui.backend.network.settings.fields import FieldEffect, Setting
from ko_tui.render.folding import WrappedRow, wrapped
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.status.signs import sign, signed
from ko_tui.texts.i18n import N_, abbreviate, join, plural, tr
from ko_tui.util.escaping import one_line

SETTINGS_TITLE = N_("Settings and actual state")
MESSAGES_TITLE = N_("Events and logs")
MAX_ERRORS = 6  # that are shown while the rest is folded
MAX_OTHERS = 2
MAX_UNCHECKED = 3  # fields that have a row each
_STATES = {
    FieldEffect.DIFFERS: "warning",
    FieldEffect.NONE: "warning",
    FieldEffect.READ_FAILED: "unknown",
    FieldEffect.NOT_CHECKED: "unknown",
    FieldEffect.IN_EFFECT: "ok",
}


def setting_lines(view: ObjectView, width: int, *, is_unfolded: bool) -> list[Line]:
    """Return a row for each field. Those that are in effect are one row, unless the list ``is_unfolded``."""
    shown = [each for each in view.settings if is_unfolded or each.effect is not FieldEffect.IN_EFFECT]
    unchecked = [
        each for each in shown if each.effect is FieldEffect.NOT_CHECKED and not (each.found or is_unfolded)
    ]
    joined = unchecked if len(unchecked) > MAX_UNCHECKED else []
    lines = _table(view, [each for each in shown if each not in joined], width)
    if joined:
        text = join(": ", (tr("not checked"), ", ".join(_label(view, each, "=") for each in joined)))
        lines.append([(" ", ""), sign("unknown"), (f" {text}", "")])
    if count := len(view.settings) - len(shown):
        lines.append(
            [
                (" ", ""),
                *signed("ok", plural(count, "{count} field is in effect", "{count} fields are in effect")),
            ]
        )
    return lines or text_lines(tr("No network settings."), tone="dim", indent=" ")


def _table(view: ObjectView, shown: Sequence[Setting], width: int) -> list[Line]:
    labels = [_label(view, setting) for setting in shown]
    column = min(max(map(cell_len, labels), default=0), (width - 5) * 11 // 20)
    return [
        line
        for setting, label in zip(shown, labels, strict=True)
        for line in _rows(setting, label, column, width)
    ]


def _label(view: ObjectView, setting: Setting, separator: str = "  ") -> str:
    owner = "" if setting.owner == view.object else f"{setting.owner.kind} {setting.owner.path}: "
    return one_line(f"{owner}{setting.field.removeprefix('spec.')}{separator}{quoted(setting.value)}")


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


def message_lines(view: ObjectView, *, is_unfolded: bool, others: int = MAX_OTHERS) -> list[Line]:
    """Return the latest errors or else some ``others``, or all if the list ``is_unfolded``, and what was read."""
    errors = [message for message in view.messages if message.is_error]
    shown = view.messages if is_unfolded else errors[:MAX_ERRORS] or view.messages[:others]
    lines = [line for message in shown for line in _message_rows(message, view.read_at, is_whole=is_unfolded)]
    hidden = len(view.messages) - len(shown)
    notes = [plural(hidden, "{count} message is folded.", "{count} messages are folded.")] if hidden else []
    if not view.messages:
        notes.append(tr("No event or log line mentions it."))
    return [
        *lines,
        *text_lines(
            join(" ", (*notes, *_limits(view.sources))), *_failed_reads(view.sources), tone="dim", indent=" "
        ),
    ]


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
        yield [*head, (one_line(text if is_whole else quoted(text)), "")]
        head = [(f"   {glyphs().corner} ", "dim")]


def _clock(time: str, now: str) -> str:
    """Return the time of day, after the date unless that is today's."""
    return time[11:19] if time[:10] == now[:10] else time[:16].replace("T", " ")


def _limits(sources: Sequence[ReadSource]) -> Iterator[str]:
    if logs := [source for source in sources if source.error is None]:
        yield tr(
            "Logs read: {count} (each up to {lines:,} lines, {size} MiB, {seconds:g} s).",
            count=len(logs),
            lines=LOG_LINES,
            size=MAX_LOG_BYTES >> 20,
            seconds=LOG_SECONDS,
        )


def _failed_reads(sources: Sequence[ReadSource]) -> Iterator[str]:
    for error in filter(None, dict.fromkeys(source.error for source in sources)):
        names = abbreviate([source.name for source in sources if source.error == error], 1)
        yield tr("Not read: {names} ({why}).", names=names, why=error)
