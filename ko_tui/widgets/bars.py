"""The fixed lines of every screen: modes, where one is, trouble, and the keys that matter here."""

from __future__ import annotations

from collections.abc import Sequence

from rich.cells import cell_len, set_cell_size
from textual.binding import Binding
from textual.content import Content
from textual.widgets import Static

from ko_tui.i18n import tr
from ko_tui.render.lines import Line, Piece, fold, glyphs, plain
from ko_tui.util.clock import now
from ko_tui.util.escaping import one_line
from ko_tui.widgets.commands import BY_MODE, PLACES
from ko_tui.widgets.side_pane import content

HELP = "app.help"
CURRENT_TAB = "$block-cursor-foreground on $block-cursor-background bold"
LEAST_CRUMBS = 14  # cells that are kept for saying where one is
LEAST_LABEL = 12  # and for the name of the cluster, when it has to be cut


class Bar(Static):
    """One line that is drawn again only when its text changes."""

    def __init__(self, *, id: str | None = None, classes: str | None = None) -> None:
        super().__init__("", id=id, classes=classes, markup=False)
        self.shown: Line = ()

    @property
    def room(self) -> int:
        """Return its width, or before the first layout what it will be: else the first frame shows a cut line."""
        return self.size.width or self.app.size.width

    def say(self, line: Line) -> None:
        safe = [(one_line(text), tone) for text, tone in line]
        if safe != self.shown:
            self.shown = safe
            self.update(content([safe]), layout=False)


class FoldedBar(Bar):
    """A text over the whole width, in up to three lines."""

    MOST = 3

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self._rows = 1
        self._folded_to = 0

    def has_room(self, line: Line) -> bool:
        """Return whether all of a text can be shown."""
        return len(fold(line, self.app.size.width - 1, hanging=1)) <= self.MOST

    def say(self, line: Line) -> None:
        safe = [(one_line(text), tone) for text, tone in line]
        width = self.app.size.width
        if safe == self.shown and width == self._folded_to:
            return
        self.shown = safe
        self._folded_to = width
        rows = fold(safe, width, hanging=1)
        if len(rows) > self.MOST:
            last = set_cell_size(plain(rows[self.MOST - 1]), width - 2).rstrip()
            rows = [*rows[: self.MOST - 1], [(last + glyphs().ellipsis, safe[-1][1])]]
        if len(rows) != self._rows:
            self._rows = len(rows)
            self.styles.height = len(rows)
        self.update(content(rows), layout=False)

    def on_resize(self) -> None:
        self.say(self.shown)


class ModeBar(Bar):
    """``1 Status  2 Pods ...`` with the one that is open marked."""

    def __init__(self, mode: str) -> None:
        super().__init__()
        self.mode = mode

    def on_mount(self) -> None:
        self.lay_out()

    def on_resize(self) -> None:
        self.lay_out()

    def lay_out(self) -> None:
        here = BY_MODE.get(self.mode)
        tabs = [(place.key, place.tab or place.title) for place in PLACES if place.key]
        current = next((key for key, title in tabs if here and title == (here.tab or here.title)), "")
        labels = {key: f" {key} {tr(title)} " for key, title in tabs}
        if sum(map(cell_len, labels.values())) > self.room:
            labels = {key: label if key == current else f" {key} " for key, label in labels.items()}
        shown = (
            Content(label).stylize(CURRENT_TAB)
            if key == current
            else Content(label).stylize("$text-muted", 1, 2)
            for key, label in labels.items()
        )
        self.update(Content().join(shown), layout=False)


class CrumbBar(Bar):
    """Where one is on the left; count, age and mode of the connection on the right."""

    def __init__(self) -> None:
        super().__init__()
        self.crumbs: Sequence[str] = ()
        self.facts: Line = ()
        self.spare: Line = ()

    def place(self, crumbs: Sequence[str], facts: Line, spare: Line = ()) -> None:
        """Show the cluster, the title and the way down to this screen; ``facts`` by weight, ``spare`` if they fit."""
        self.crumbs = crumbs
        self.facts = facts
        self.spare = spare
        self.lay_out()

    def on_resize(self) -> None:
        self.lay_out()

    def lay_out(self) -> None:
        width = self.room
        sign = f" {glyphs().crumb} "
        facts = self._safe(self.facts)
        spare = self._safe(self.spare)
        left = [one_line(c) for c in self.crumbs if c]

        def too_long() -> bool:
            return cell_len(sign.join(left)) + cell_len(plain(self._joined([*facts, *spare]))) + 2 > width

        if too_long() and len(left) > 2:
            del left[1]  # the line above says it
        while too_long() and spare:
            spare.pop()
        if too_long() and left:
            over = cell_len(sign.join(left)) + cell_len(plain(self._joined(facts))) + 2 - width
            left[0] = self._cut(left[0], max(LEAST_LABEL, cell_len(left[0]) - over))
        while too_long() and len(left) > 2:
            del left[1]
        while len(facts) > 1 and width - cell_len(plain(self._joined(facts))) < LEAST_CRUMBS:
            # What matters most comes first; a warning goes last.
            facts.remove(next((f for f in reversed(facts) if f[1] not in ("warn", "bad")), facts[-1]))
        right = self._joined([*facts, *spare])
        text = self._cut(sign.join(left), max(8, width - cell_len(plain(right)) - 2))
        gap = max(1, width - cell_len(text) - cell_len(plain(right)) - 2)
        head, separator, tail = text.rpartition(sign)
        pieces: list[Piece] = [(" " + head + separator, "dim"), (tail, "strong"), (" " * gap, "")]
        self.say([*pieces, *right])

    @staticmethod
    def _safe(line: Line) -> list[Piece]:
        return [(one_line(text), tone) for text, tone in line]

    @staticmethod
    def _joined(facts: list[Piece]) -> list[Piece]:
        """Return the facts with a dot between each two."""
        dot: Piece = (f" {glyphs().dot} ", "dim")
        return [piece for number, fact in enumerate(facts) for piece in ((dot, fact) if number else (fact,))]

    @staticmethod
    def _cut(text: str, room: int) -> str:
        """Return as much of a text as ``room`` cells hold."""
        return text if cell_len(text) <= room else set_cell_size(text, room - 1).rstrip() + glyphs().ellipsis


class Banner(FoldedBar):
    """Trouble that does not stop the work: what it is, and what happens next. Hidden when there is none."""

    def on_mount(self) -> None:
        self.display = False

    def tell(self, line: Line) -> None:
        self.say(line)
        self.display = bool(line)


class KeyBar(Bar):
    """The keys of this place that have a label, as many as there is room for."""

    def on_mount(self) -> None:
        self.screen.bindings_updated_signal.subscribe(self, self._changed)
        self.call_after_refresh(self.lay_out)

    def _changed(self, _: object) -> None:
        self.lay_out()

    def on_resize(self) -> None:
        self.lay_out()

    def lay_out(self) -> None:
        if not self.is_attached or not self.app.screen_stack or self.screen is not self.app.screen:
            return
        actions: set[str] = set()  # with more than one key they are shown once
        pieces: list[Piece] = []
        room = self.room
        # While something is typed every other key is a letter.
        typing: Sequence[tuple[str, str]] = getattr(self.screen, "typing_hints", tuple)()
        hints: Sequence[tuple[str, str]] = typing or getattr(self.screen, "hints", tuple)()
        for key, words in hints:
            label = tr(words)
            pieces += [(" ", ""), (key, "head"), (f" {label} ", "dim")]
            room -= cell_len(key + label) + 3
        active = () if typing else self.screen.active_bindings.values()
        shown = [a.binding for a in active if a.binding.show and a.enabled]
        # The keys of this screen go first, then those of its list; those of all screens take the room that is left.
        # Help keeps its room: it lists the keys that have none.
        own = [command.id for command in getattr(self.screen, "commands", ())]
        help_key = next((b for b in shown if b.id == HELP), None)
        reserved = self._cells(help_key) if help_key is not None else 0
        room -= reserved
        for binding in sorted(
            shown,
            key=lambda b: ((b.id or "").startswith("app."), own.index(b.id) if b.id in own else len(own)),
        ):
            if binding.action in actions:
                continue
            actions.add(binding.action)
            if binding is help_key:
                room += reserved
            need = self._cells(binding)
            if need > room:
                continue
            room -= need
            key, rest = self._words(binding)
            pieces += [(" ", ""), (key, "head"), (f"{rest} ", "dim")]
        self.say(pieces)

    def _words(self, binding: Binding) -> tuple[str, str]:
        """Return the key as it is bound now, and its label without the key when it begins with it."""
        key = self.app.get_key_display(binding)
        label = tr(binding.description)
        return key, label[len(key) :] if label.startswith(key) and not key.isalnum() else f" {label}"

    def _cells(self, binding: Binding) -> int:
        """Return the cells that a binding takes, with a space on either side."""
        return cell_len("".join(self._words(binding))) + 2


SKEW_S = 60.0


def age_words(taken_at: float, at: float | None = None) -> str:
    """Return ``12 s ago``, rounded so that it seldom changes; ``taken_at`` is a time of ``clock.now``, 0 is never."""
    if not taken_at:
        return ""
    seconds = (now() if at is None else at) - taken_at
    if seconds < -SKEW_S:  # another machine recorded it, and the clocks differ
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
