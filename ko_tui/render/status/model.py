"""What the Status screen shows: a summary, and one list of problems, drops and changes."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from ko_tui.backend.commands.status.consequences import CLUSTER_KEYS
from ko_tui.render.changes import change_rows
from ko_tui.render.folding import fold, folded, packed
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece
from ko_tui.render.status import problem_list, problems
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.connections import connection_summary
from ko_tui.render.status.drops import drop_rows, drops_note, no_drops_line
from ko_tui.render.status.observations import StatusObservations
from ko_tui.render.status.signs import is_problem, sign, signed
from ko_tui.render.status.summary import Figure, age_lines, figures
from ko_tui.texts.i18n import join, tr

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.responsiveness import Daemon
    from ko_tui.backend.commands.drops.counters import RuleDrops
    from ko_tui.backend.commands.status.overview import Overview, RecentChanges
    from ko_tui.ovn.explain.changes.northbound import ObjectChange

MAX_CHANGES = 20


class StatusItem(NamedTuple):
    """A problem, a drop or a change; with none of them, the heading of the ``section`` "drops" or "changes"."""

    section: str
    key: Hashable = None
    problem: problems.ListedProblem | None = None
    drops: RuleDrops | None = None
    change: ObjectChange | None = None


class StatusModel:
    """The last overview with its problems, and what was observed before it."""

    def __init__(self, overview: Overview) -> None:
        self.observations = StatusObservations()
        self.assessment = problems.Assessment(overview, ())
        self.changes: RecentChanges | None = None  # None if the log was not read
        self.is_old = False  # the overview may no longer be true
        self.unresponsive: Collection[Daemon] = frozenset()  # in reads since the overview began

    def add(self, overview: Overview, dns_age: str = "") -> None:
        """Add the result of a query. ``dns_age`` is "" unless its trace to DNS is old."""
        self.assessment = problems.assess(overview, self.observations, dns_age)

    @property
    def entries(self) -> Sequence[problems.ListedProblem]:
        """The problems, the worst first, and then the notes."""
        return sorted(self.assessment.entries, key=lambda entry: not is_problem(entry.check.severity))

    def headline(self) -> Headline:
        """Return the state and its reason."""
        headline = problems.headline_of(self.assessment, old=self.is_old)
        labels = [label for daemon, label in _labels().items() if daemon in self.unresponsive]
        if headline.state in ("ok", "checking") and labels:
            return Headline("unknown", tr("The last read has failed: {parts}", parts=join(", ", labels)))
        return headline

    def tab_mark(self) -> str:
        """Return the sign of the state and the number of problems, for the tab; "" if it is healthy."""
        state = self.headline().state
        count = "" if self.is_old else self.assessment.problems or ""
        return f"{sign(state)[0]}{count}" if is_problem(state) or state == "checking" else ""

    def figures(self) -> list[Figure]:
        """Return the figures of the control plane and the nodes. One is unknown if its last read has failed."""
        read = {figure.label: figure for figure in figures(self.assessment.overview.health)}
        if "northd" in read and read["northd"].state == "ok":
            read["northd"] = Figure("northd", "", "ok")
        for daemon, label in _labels().items():
            if daemon in self.unresponsive and label in read and read[label].state in ("ok", "info"):
                del read[label]
        labels = ("NB", "SB", "northd", tr("components"), tr("nodes"))
        return [read.get(label, Figure(label, "", "unknown")) for label in labels]

    def has_ticks(self) -> bool:
        """Return whether the result is complete and current."""
        return not self.is_old

    def summary(self, width: int, *, has_banner: bool = False) -> list[Line]:
        """Return the headline, unless a banner shows it, and the figures. Failed connections are in the list."""
        parts = [] if has_banner else [signed(*self.headline())]
        for label, value, state in self.figures():
            parts.append(
                signed(state if state != "ok" or self.has_ticks() else "info", f"{label} {value}".strip())
            )
        health = self.assessment.overview.health
        is_listed = any(entry.check.key in CLUSTER_KEYS.values() for entry in self.assessment.entries)
        allowed = [] if is_listed or self.assessment.dns_age else connection_summary(health.connections)
        return [*packed(parts, width), *folded([*allowed, *age_lines(health)], width)]

    def blocks(self, width: int, height: int, selected: int = 0) -> list[tuple[StatusItem, Sequence[Line]]]:
        """Return each item of the list with its lines."""
        entries = self.entries
        items = (StatusItem("problems", entry.subject, problem=entry) for entry in entries)
        others = [
            (item, fold(line, width)) for item, line in self.drops_and_changes(width, max(2, height // 5))
        ]
        blocks = problem_list.entry_blocks(
            entries, width, height, selected, sum(len(rows) for _, rows in others)
        )
        return [*zip(items, blocks, strict=True), *others]

    def drops_and_changes(self, width: int, max_drops: int) -> Iterator[tuple[StatusItem, Line]]:
        """Yield the rules that drop packets now and the last changes, each below its heading."""
        overview = self.assessment.overview
        drops = overview.drops
        remark = [] if drops.listed else no_drops_line(drops)
        title = tr("Dropping at the last result") if self.is_old else tr("Dropping now")
        yield StatusItem("drops"), _heading(title, remark, drops_note(drops, max_drops))
        for (trend, _), row in zip(drops.listed[:max_drops], drop_rows(drops, width), strict=False):
            yield StatusItem("drops", trend.drops.key, drops=trend.drops), row
        changes = self.changes.listed[:MAX_CHANGES] if self.changes else ()
        why_empty = tr("No changes in the log.") if self.changes else tr("The log was not read.")
        note = tr("without port bindings") if self.changes and self.changes.lacks_bindings else ""
        yield (
            StatusItem("changes"),
            _heading(tr("Changed"), [] if changes else signed("info", why_empty), note),
        )
        for change, row in zip(changes, change_rows(changes, overview.time), strict=True):
            yield StatusItem("changes", (change.time, change.object.path), change=change), row


def _labels() -> dict[Daemon, str]:
    return {"nb": "NB", "sb": "SB", "northd": "northd", "node": tr("nodes")}


def _heading(title: str, remark: Line, note: str) -> Line:
    rule: Piece = (f"{glyphs().line * 2} ", "dim")
    return [rule, (f"{title} ", "head"), *remark, (f" {note}".rstrip(), "dim")]
