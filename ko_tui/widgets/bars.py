"""The fixed lines of every screen: tabs, breadcrumbs, the error banner, and the key bar."""

from collections.abc import Sequence
from typing import NamedTuple

from rich.cells import cell_len, set_cell_size
from textual.events import MouseDown
from textual.widgets import Static, Tab, Tabs

from ko_tui.render.folding import fold
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, plain
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now
from ko_tui.util.escaping import one_line
from ko_tui.widgets.commands import BY_MODE, SCREEN_MODES
from ko_tui.widgets.content import content
from ko_tui.widgets.keymap import key_text
from ko_tui.widgets.shortcuts import Shortcut

MIN_WARNING_WIDTH = 24  # of one that is cut
MIN_CRUMBS_WIDTH = 14
MIN_CLUSTER_WIDTH = 12
MIN_FILTER_WIDTH = 16


class Bar(Static):
    """One line that is drawn again only when its text changes."""

    shown: Line = ()

    @property
    def room(self) -> int:
        """Its width. Before the first layout it is the app's, so that the first frame is not cut."""
        return self.size.width or self.app.size.width

    def set_line(self, line: Line) -> None:
        if (safe := _one_line(line)) != self.shown:
            self.shown = safe
            self.draw()

    def draw(self) -> None:
        self.update(content([self.shown]), layout=False)


class FoldedBar(Bar):
    """A text over the whole width, in up to three lines."""

    MAX_LINES = 3

    def has_room(self, line: Line) -> bool:
        """Return whether all of a text can be shown."""
        return len(fold(line, self.app.size.width - 1, hanging=1)) <= self.MAX_LINES

    def draw(self) -> None:
        width = self.app.size.width
        rows = fold(self.shown, width, hanging=1)
        if len(rows) > self.MAX_LINES:
            last = set_cell_size(plain(rows[self.MAX_LINES - 1]), width - 2).rstrip()
            rows = [*rows[: self.MAX_LINES - 1], [(last + glyphs().ellipsis, self.shown[-1][1])]]
        self.styles.height = len(rows)
        self.update(content(rows), layout=False)

    on_resize = draw


class ModeBar(Tabs, can_focus=False):
    """``1 Status  2 Pods ...``. Each screen has its own, on which the tab of its mode stays active."""

    def __init__(self, mode: str) -> None:
        tabs = [tab for tab in SCREEN_MODES if tab.key]
        super().__init__(*(Tab(f"{tab.key} {tr(tab.title)}", id=f"tab-{tab.mode}") for tab in tabs))
        title = BY_MODE[mode].tab or BY_MODE[mode].title if mode in BY_MODE else None
        self._own_tab = next((f"tab-{tab.mode}" for tab in tabs if tab.title == title), "")

    def mark_status(self, mark: str) -> None:
        """Show the number of problems in the tab of Status. That screen has it in its summary, and keeps the room."""
        mark = " " * cell_len(mark) if getattr(self.screen, "topic", "") == "health" else mark
        label = f"{BY_MODE['status'].key} {tr(BY_MODE['status'].title)}{' ' if mark else ''}{mark}"
        for tab in self.query("#tab-status").results(Tab):
            if tab.label_text != label:
                tab.label = label

    def validate_active(self, active: str) -> str:
        return self._own_tab

    def on_tab_clicked(self, event: Tab.Clicked) -> None:
        event.prevent_default()
        self.app.call_later(self.app.run_action, f"screen.go({str(event.tab.id).removeprefix('tab-')!r})")


class CrumbBar(Bar):
    """Breadcrumbs on the left; the count, the age and the mode of the connection on the right."""

    crumbs: Sequence[str] = ()
    facts: Line = ()
    spare: Line = ()

    def show(self, crumbs: Sequence[str], facts: Line, spare: Line = ()) -> None:
        """Show breadcrumbs and ``facts``, the most important first. ``spare`` facts are only shown if all fits."""
        self.crumbs = crumbs
        self.facts = facts
        self.spare = spare
        self.lay_out()

    def lay_out(self) -> None:
        width = self.room
        facts = _one_line(self.facts)
        spare = _one_line(self.spare)
        crumbs = [one_line(crumb) for crumb in self.crumbs if crumb]
        _shorten(crumbs, facts, spare, width)
        _drop_facts(facts, width - MIN_CRUMBS_WIDTH)
        right = _with_dots([*facts, *spare])
        room = width - cell_len(plain(right)) - 2
        text = _cut(_crumb_separator().join(crumbs), max(8, room))
        parents, separator, current = text.rpartition(_crumb_separator())
        gap = " " * max(1, room - cell_len(text))
        self.set_line([(" " + parents + separator, "dim"), (current, "strong"), (gap, ""), *right])

    on_resize = lay_out


def _shorten(crumbs: list[str], facts: list[Piece], spare: list[Piece], width: int) -> None:
    """Remove and cut crumbs and spare facts, the least useful first, until the line fits."""

    def excess() -> int:
        return (
            cell_len(_crumb_separator().join(crumbs))
            + cell_len(plain(_with_dots([*facts, *spare])))
            + 2
            - width
        )

    if excess() > 0 and len(crumbs) > 2:
        del crumbs[1]  # The tab above shows it.
    while excess() > 0 and spare:
        spare.pop()
    if excess() > 0 and crumbs:
        crumbs[0] = _cut(crumbs[0], max(MIN_CLUSTER_WIDTH, cell_len(crumbs[0]) - excess()))
    if excess() > 0 and len(crumbs) > 2 and crumbs[-1].startswith("/"):  # a filter
        crumbs[-1] = _cut(crumbs[-1], max(MIN_FILTER_WIDTH, cell_len(crumbs[-1]) - excess()))
    while excess() > 0 and len(crumbs) > 2:
        del crumbs[1]


def _drop_facts(facts: list[Piece], width: int) -> None:
    """Remove facts from the end until they fit. Warnings go last, a long one is cut, and one fact always stays."""
    while len(facts) > 1 and (excess := cell_len(plain(_with_dots(facts))) - width) > 0:
        text, tone = last = next(
            (fact for fact in reversed(facts) if fact[1] not in ("warn", "bad")), facts[-1]
        )
        if tone == "warn" and cell_len(text) - excess >= MIN_WARNING_WIDTH:
            facts[-1] = (_cut(text, cell_len(text) - excess), tone)
            return
        facts.remove(last)


def _crumb_separator() -> str:
    return f" {glyphs().crumb} "


def _one_line(line: Line) -> list[Piece]:
    return [(one_line(text), tone) for text, tone in line]


def _with_dots(facts: list[Piece]) -> list[Piece]:
    dot: Piece = (f" {glyphs().dot} ", "dim")
    return [piece for fact in facts for piece in (dot, fact)][1:]


def _cut(text: str, width: int) -> str:
    return text if cell_len(text) <= width else set_cell_size(text, width - 1).rstrip() + glyphs().ellipsis


class Banner(FoldedBar):
    """A problem that does not block the screen, and what happens next. Hidden if there is none."""

    def show_message(self, line: Line) -> None:
        self.set_line(line)
        self.display = bool(line)


class KeyHint(NamedTuple):
    """An entry of the key bar. A click on it presses ``key``."""

    key: str
    line: Line


class KeyBar(Bar):
    """The hints of the screen, and its shortcuts that have a label, as many as fit.

    Textual's Footer has a widget for each key, so every change of its keys would lay out the screen.
    """

    ALLOW_SELECT = False
    entries: Sequence[KeyHint] = ()

    def on_mount(self) -> None:
        self.screen.bindings_updated_signal.subscribe(self, lambda _: self.lay_out())

    def lay_out(self) -> None:
        """Show the keys that apply now."""
        if self.is_attached and self.screen.is_active:
            self.entries = self._entries()
            self.set_line([piece for entry in self.entries for piece in entry.line])

    on_resize = lay_out

    def on_mouse_down(self, event: MouseDown) -> None:
        keys = [entry.key for entry in self.entries for _ in range(cell_len(plain(entry.line)))]
        if event.x < len(keys):
            self.app.simulate_key(keys[event.x])

    def _entries(self) -> list[KeyHint]:
        # While the user types, all other keys are text.
        typing_hints: Sequence[tuple[str, str]] = getattr(self.screen, "typing_hints", tuple)()
        hints: Sequence[tuple[str, str]] = typing_hints or getattr(self.screen, "hints", tuple)()
        entries = [_entry("escape" if key == "esc" else key, key, label) for key, label in hints]
        labelled = {} if typing_hints else self._labelled_keys()
        last = (
            [labelled.pop("help")] if "help" in labelled else []
        )  # it lists the others, so it always has room
        for entry in labelled.values():
            texts = [plain(other.line) for other in (entry, *entries, *last)]
            if texts[0] not in texts[1:] and cell_len("".join(texts)) <= self.app.size.width:
                entries.append(entry)
        return [*entries, *last]

    def _labelled_keys(self) -> dict[str, KeyHint]:
        """Return an entry for each shortcut of the screen, by its id."""
        shortcuts: Sequence[tuple[Shortcut, str, str]] = getattr(self.screen, "labelled_shortcuts", tuple)()
        return {shortcut.id: _entry(key, key_text(key), label) for shortcut, key, label in shortcuts}


def _entry(key: str, shown_key: str, label: str) -> KeyHint:
    """Return an entry of the key bar."""
    shown_key = adapt_glyphs(shown_key) or " "
    label = adapt_glyphs(one_line(tr(label)))
    label = (
        label.removeprefix(shown_key)
        if label.startswith(shown_key) and not shown_key.isalnum()
        else f" {label}"
    )
    return KeyHint(key, [(f" {shown_key}", "head"), (f"{label} ", "dim")])


CLOCK_SKEW_SECONDS = 60.0


def age_text(taken_at: float, at: float | None = None) -> str:
    """Return ``12 s ago``, rounded so that it seldom changes; ``taken_at`` is a time of ``clock.now``, 0 is never."""
    if not taken_at:
        return ""
    seconds = (now() if at is None else at) - taken_at
    if seconds < -CLOCK_SKEW_SECONDS:  # another machine recorded it, and the clocks differ
        return tr("age unknown")
    if seconds < 5:
        return tr("now")
    if seconds < 60:
        return tr("{seconds} s ago", seconds=int(seconds // 5 * 5))
    if seconds < 3600:
        return tr("{minutes} min ago", minutes=int(seconds // 60))
    hours = int(seconds // 3600)
    if hours < 48:
        return tr("{hours} h ago", hours=hours)
    return tr("{days} d ago", days=hours // 24)
