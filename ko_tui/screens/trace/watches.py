"""The keys of the trace screen that follow a register or field along the path."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ko_tui.backend.paths.debugger.rivals import count_testers
from ko_tui.ovn.explain.dataflow import (
    find_next_reader,
    find_setter,
    is_read,
    is_register,
    names_read,
    share_bits,
    values_first,
)
from ko_tui.ovn.language.match import Compare
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.trace.watches import Watch
from ko_tui.screens.trace.verdict import VerdictScreen
from ko_tui.texts.i18n import plural, tr
from ko_tui.widgets.rail_view import RailView

MAX_PINNED = 3
WATCH_SIGN = "watch: "


class Watches:
    """The marked name, and the pinned ones. Each has a column of the path."""

    def __init__(self, screen: VerdictScreen, view: RailView) -> None:
        self._screen = screen
        self._view = view
        self._pinned: list[str] = []
        self._followed: str | None = None
        self._followed_at = -1  # the index of a stage
        self._tested_at = -1  # the same, if it was followed to flows that lost

    @property
    def marked(self) -> str | None:
        """The name that was followed to the selected stage, else the first that this stage uses."""
        return (
            self._followed
            if self._followed_at == self._view.current_number
            else next(iter(self._names()), None)
        )

    @property
    def testing(self) -> str | None:
        """The name that the listed rivals must test."""
        return self._followed if self._tested_at == self._view.current_number else None

    def _names(self) -> list[str]:
        """Return the registers of the selected stage, its fields, and then the other fields of the packet."""
        stage = self._view.current
        if stage is None:
            return []
        registers = (register.name for register in (*stage.reads, *values_first(stage)))
        fields = (name for name in (*stage.changed, *stage.packet) if not is_register(name))
        return list(dict.fromkeys((*registers, *names_read(stage.stage.match), *fields)))

    def action_next_register(self) -> None:
        """Show the column of the marked name; if it has one, mark the next."""
        is_shown = self._followed_at == self._view.current_number
        if names := self._names():
            position = names.index(self.marked) + 1 if is_shown and self.marked in names else 0
            self._follow(names[position % len(names)])

    def action_watch(self) -> None:
        self._screen.prompt.open(WATCH_SIGN, completer=self._choices)

    def _choices(self, text: str) -> list[tuple[str, str]]:
        """Return the names that contain a text, with their meanings: the marked one comes first."""
        stages = [*filter(None, [self._view.current]), *self._view.rail.stages]
        titles = {
            each.name: each.title for stage in reversed(stages) for each in (*stage.reads, *stage.registers)
        }
        names = dict.fromkeys(filter(None, (self.marked, *self._pinned, *self._names(), *titles)))
        return [
            (name, tr("unpin") if name in self._pinned else titles.get(name, ""))
            for name in names
            if text in name
        ]

    def choose(self, text: str) -> None:
        """Pin or unpin a name, or else the first choice that contains the text."""
        self.take_watch(text if _is_field(text) else next((name for name, _ in self._choices(text)), text))

    def take_watch(self, name: str) -> None:
        if _is_field(name):
            self._toggle(name)
        else:
            self._screen.notices.warn(
                tr("Unknown register or field: {name}. Examples: reg0[7], ip4.dst.", name=name)
            )

    def _toggle(self, name: str) -> None:
        """Pin a name in place of those that overlap it, or unpin it."""
        others = [other for other in self._pinned if not share_bits(name, other)]
        is_new = name not in self._pinned
        self._pinned = [*others, name][-MAX_PINNED:] if is_new else others
        self._follow(name if is_new else None)

    def clear(self) -> None:
        """Remove all columns."""
        self._pinned = []
        self._follow(None)

    def restore(self) -> None:
        """Show the pinned columns for the stages of a new trace."""
        self._follow(None)

    def action_setter(self) -> None:
        self._follow(self.marked, self._go_to_setter)

    def action_reader(self) -> None:
        self._follow(self.marked, self._go_to_reader)

    def _go_to_setter(self, watch: Watch) -> None:
        stage = find_setter(watch.stages, self._view.current_number, watch.name)
        self._go_to(stage, tr("No earlier stage of this pipeline sets {register}.", register=watch.name))

    def _go_to_reader(self, watch: Watch) -> None:
        index = find_next_reader(watch.stages, self._view.current_number, watch.name, watch.testers)
        self._go_to(index, tr("No later stage of this pipeline reads {register}.", register=watch.name))
        if index is None or is_read(
            watch.name, watch.stages[index].stage.match, watch.stages[index].stage.actions
        ):
            return
        self._tested_at = index
        tables = watch.testers[index]
        self._screen.notices.show(
            plural(
                sum(tables.values()),
                "1 flow of {tables} tests {name}, and lost. [{key}] select it",
                "{count:,} flows of {tables} test {name}; all lost. [{key}] select one",
                tables=", ".join(tables),
                name=watch.name,
                key=self._view.keys.get("why", ""),
            )
        )

    def _go_to(self, stage: int | None, refusal: str) -> None:
        if stage is None:
            self._screen.notices.show(refusal)
        else:
            self._screen.notices.clear()
            self._followed_at = stage
            self._view.go_to(stage)

    def _follow(self, name: str | None, then: Callable[[Watch], None] | None = None) -> None:
        """Mark a name at the selected stage, show the columns, and then pass its own to ``then``."""
        view = self._view
        result = self._screen.result
        stages = view.rail.stages
        known = {watch.name: watch for watch in view.watches}
        names = list(dict.fromkeys(filter(None, (*self._pinned, name)))) if stages else []
        self._followed = name
        self._followed_at = view.current_number if name else -1
        self._tested_at = -1

        def count(*_: object) -> list[Watch]:
            return [
                known.get(each) or Watch(each, stages, count_testers(result, stages, each)) for each in names
            ]

        def show(watches: Sequence[Watch]) -> None:
            view.show_watches(watches, self._pinned)
            if then and name:
                then(watches[names.index(name)])
            self._screen.show_details()

        self._screen.cancel_task("watches")
        if known.keys() >= set(names):
            show(count())
        else:
            self._screen.run_task("watches", count, show, opens_screen=True)  # later keys wait for it


def _is_field(name: str) -> bool:
    return isinstance(parse_or_none(f"{name} == 0", DEFAULT), Compare) or name in ("inport", "outport")
