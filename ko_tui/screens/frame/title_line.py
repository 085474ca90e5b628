"""The title line of a screen: where the user is, and how current the content is."""

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Piece, cut
from ko_tui.screens.frame.age import age_piece, content_time, is_old
from ko_tui.screens.frame.content import ContentScreen
from ko_tui.texts.i18n import tr
from ko_tui.widgets.bars import CrumbBar, age_text
from ko_tui.widgets.commands import BY_MODE
lazy from ko_tui.backend.access.cluster.connection import Cluster

TICK_SECONDS = 5.0  # between updates of the age
MAX_FILTER_CELLS = 24


class TitleLine:
    """Fills the CrumbBar of a screen."""

    def __init__(self, screen: ContentScreen) -> None:
        self._screen = screen
        self._reported_problems: set[str] = set()

    def start(self) -> None:
        """Show the title, and keep its age current."""
        self._screen.update_title()
        self._screen.set_interval(TICK_SECONDS, self._screen.update_title)

    def draw(self, *, paused: bool) -> None:
        """Draw the line, and dim the screen if its content is old."""
        screen = self._screen
        session = screen.session
        screen.set_class(is_old(session, screen.taken_at), "-old")
        facts = self._content_facts()
        optional = screen.spare_facts()
        if session is not None:
            facts = [*self._problem_facts(session), *facts]
            if session.paused_for:
                facts.insert(0, (tr("API server busy") if session.busy_for else tr("slow reads"), "warn"))
            if session.options.mode == "allow-write":
                facts.append((tr("read-write"), "warn"))
            else:
                optional.append((tr("read-only"), "dim"))
            if not session.live:
                optional.append((tr("snapshot"), "accent"))
        screen.query_one(CrumbBar).show(self._crumbs(paused), facts, optional)

    def _crumbs(self, paused: bool) -> list[str]:
        screen = self._screen
        row_filter = screen.hiding_filter()
        return [
            self._cluster_label(),
            tr(BY_MODE[screen.mode].title) if screen.mode in BY_MODE else "",
            *screen.crumbs(),
            tr("paused") if paused else "",
            f"/{cut(row_filter, MAX_FILTER_CELLS)}" if row_filter else "",
        ]

    def _cluster_label(self) -> str:
        if self._screen.session is not None:
            return self._screen.session.info.label
        if self._screen.ko.session_holder.open_failed:
            return tr("no cluster")
        return tr("connecting") + glyphs().ellipsis

    def _content_facts(self) -> list[Piece]:
        """Return the screen's facts and their age; while a labelled task runs, its label and the first fact."""
        screen = self._screen
        facts: list[Piece] = [(tr(text), tone) for text, tone in screen.facts()]
        if activity := self._activity():
            return [(activity, "warn"), *facts[:1]]
        if age := age_text(content_time(screen.session, screen.taken_at)):
            facts.append(age_piece(age, old=is_old(screen.session, screen.taken_at)))
        return facts

    def _activity(self) -> str:
        """Return what the newest task with a label or with progress does, or ""."""
        tasks = self._screen.tasks.values()
        newest = next((task for task in reversed(tasks) if task.label or task.activity), None)
        if newest is None:
            return ""
        label = newest.activity or tr(newest.label)
        if newest.stopping:
            label = tr("stopping {activity}", activity=tr(newest.label))
        hint = "" if all(task.stopping for task in tasks) else tr(" (ctrl+c stops)")
        return f"{label}{glyphs().ellipsis}{hint}"

    def _problem_facts(self, session: Cluster) -> list[Piece]:
        """Return a fact for each problem of the session, and show its full text once."""
        problems = (
            (session.runner.audit_problem, tr("not logged")),
            *((warning.text, warning.label) for warning in session.info.warnings),
        )
        facts: list[Piece] = []
        for problem, fact in problems:
            if not problem:
                continue
            facts.insert(0, (fact, "bad"))
            if problem not in self._reported_problems:
                self._reported_problems.add(problem)
                self._screen.notices.show(problem, "bad")
        return facts
