"""The rules for what keys do: each compares views, or reads the declaration of a command."""

import re
from collections.abc import Iterator
from itertools import zip_longest

from ko_tui.widgets.commands import Command
from tests.integration.screens.crawler.view import Finding, View

GENERAL_KEYS = frozenset({"enter", "tab", "escape", "up", "down", "left", "right"})
"""Their object depends on the screen."""
OWNED_VERBS = {"sort": "S", "unfold": "z", "fold": "z", "edit": "e", "swap": "b"}
SYNONYMS = {"z": {"hide", "all", "complete"}, "e": {"type"}}
FILLERS = frozenset({"a", "an", "the", "it", "its", "or", "and", "of", "to", "in", "as", "is", "by", "show"})


def _words(text: str) -> list[str]:
    return [re.sub(r"(s|ing)$", "", word) for word in re.findall(r"\w+", text.lower()) if word not in FILLERS]


def one_meaning(command: Command) -> Iterator[Finding]:
    """Yield a command that does not describe itself with a word of its key's meaning, or does another key's job."""
    if command.shortcut is None or (key := command.shortcut.keys.split(",")[0]) in GENERAL_KEYS:
        return
    meaning = command.shortcut.meaning
    said = _words(f"{command.summary} {command.label}")
    expected = {*_words(meaning), *SYNONYMS.get(key, ())} - ({"hide"} if key != "z" else set())
    if OWNED_VERBS.get(said[0], key) != key or not expected.intersection(said):
        yield Finding("keys", f"{key} has a second meaning", command.id, f"{command.summary}; not: {meaning}")


def _difference(first: View, second: View) -> str:
    """Return the first line in which the lists of two views differ, or ""."""
    for one, other in zip(first.panes, second.panes, strict=False):
        for line, other_line in zip_longest(one.lines + one.rows, other.lines + other.rows, fillvalue=""):
            if line.split() != other_line.split():
                return f"{one.name}: {line.strip()!r}, then {other_line.strip()!r}"
    return ""


def two_states(before: View, after_two: View) -> Iterator[Finding]:
    """Yield a finding unless unfolding twice restores the number of rows."""
    first, last = (
        [len(pane.lines) for pane in view.panes if pane.kind == "list"] for view in (before, after_two)
    )
    if first != last:
        yield Finding("counts", "z has more than two states", before.screen, f"rows: {first}, then {last}")


def same_rows(at_once: View, with_pauses: View) -> Iterator[Finding]:
    """Yield a finding if the rows of a filter depend on how it was typed."""
    if difference := _difference(at_once, with_pauses):
        yield Finding("filter", "the rows depend on how it was typed", at_once.screen, difference)


def undone(before: View, key: str, after_escape: View) -> Iterator[Finding]:
    """Yield a finding unless Esc has led back to where a key was pressed."""
    was, now = ((view.screen, *view.place, view.focus, view.cursor) for view in (before, after_escape))
    if was != now:
        yield Finding("keys", f"Esc does not undo {key}", before.screen, f"{was}, then {now}")


def keeps_filter(before: View, key: str, after: View) -> Iterator[Finding]:
    """Yield a finding if a key has changed the filter of its screen, other than the part that it toggles."""
    stayed = (before.screen, before.place[:1]) == (after.screen, after.place[:1])
    kept = before.filter.replace("--problems", "").strip() if key == "exclamation_mark" else before.filter
    if stayed and key not in ("escape", "enter") and kept not in after.filter:
        yield Finding("keys", f"{key} drops the filter", before.screen, before.filter)


def keeps_namespace(namespace: str, before: View, key: str, after: View) -> Iterator[Finding]:
    """Yield a finding if the titles of a screen no longer name the namespace."""
    was, now = (
        namespace in " ".join([*view.place, *(pane.label for pane in view.panes)]) for view in (before, after)
    )
    if before.screen == after.screen and was and not now:
        yield Finding("keys", f"{key} drops the namespace", before.screen, namespace)


def keeps_fields(before: View, edited: str, after: View) -> Iterator[Finding]:
    """Yield the filled fields, other than ``edited``, whose value is no longer in the form.

    The defaults of a destination may go with it.
    """
    changed = {edited, *(before.defaults if edited == "destination" else ())}
    for name, value in before.fields.items():
        is_kept = any(value in other for other in after.fields.values())  # it may be completed, or swapped
        if name not in changed and name in after.fields and not is_kept:
            yield Finding("keys", "a filled field is cleared", f"{before.screen} {name}", value)
