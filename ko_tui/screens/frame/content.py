"""The content of a screen: the attributes and methods that each screen overrides."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar
lazy from pathlib import Path

from ko_tui.render.lines import Line, Piece
from ko_tui.screens.frame.worker import WorkerScreen
from ko_tui.screens.registry import commands_of
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
from ko_tui.widgets.action_groups import with_row_commands
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.side_pane import SidePane
from ko_tui.widgets.text_view import TextView
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.screens.frame.links import ObjectLookup
lazy from ko_tui.widgets.commands import Command
lazy from ko_tui.widgets.menu import Action, Menu


class ContentScreen(WorkerScreen):
    """What a screen shows, as its loader, title line, exporter and other parts see it.

    The defaults suit a screen with one list. Derive from ``BaseScreen``, which adds those parts.
    """

    crumb = ""  # the title after that of the mode
    topic = ""  # of the task that runs ``fetch``; "" if there is nothing to fetch
    activity = ""  # the label of that task
    waits_longer = True  # see ``run_task``
    transient = False  # a text about another screen, closed when its mode is opened again
    counts_rows = True  # ``count_text`` begins with the number of rows, so a filter can prefix "3 of"
    legend: ClassVar[Mapping[str, str]] = {}  # for help: the meaning of each Unicode sign, marked with N_
    file_suffixes: ClassVar[tuple[str, ...]] = (".txt",)  # that :save can write, the default first

    def __init__(self) -> None:
        super().__init__()
        self.taken_at = 0.0  # when the content was read, by ``clock.now``; 0 before the first result
        self.count_text = ""  # such as "12 items"
        self.load_started = False
        self.came_from = ""  # the mode to which Esc returns
        self.opened_by_command = False  # a command in another mode opened it, with arguments
        self.is_own_filter = False  # the filter is not that of the jump that led here

    def load(self, *, fresh: bool = False) -> None:
        """Start to load the content. ``fresh`` bypasses caches."""
        raise NotImplementedError

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Any:
        """Read the content and return it. Runs in a thread."""

    def show_result(self, result: Any) -> None:
        """Show what :meth:`fetch` returned."""

    def show_progress(self, progress: Any) -> None:
        """Show what :meth:`fetch` passed to :meth:`report_progress`; by default a text."""
        self.notices.show(progress)

    def show_load_error(self, paragraphs: Sequence[str]) -> bool:
        """Show why loading failed in place of the content, if there is none. Return whether it was shown."""
        view = self.list_view()
        if view is not None and view.has_no_rows() and view.empty_text() is not None:
            view.load_error = "\n\n".join(paragraphs)
            view.lines_changed()
            return True
        if isinstance(view, TextView) and not self.taken_at:
            view.show_lines(paragraph_lines(paragraphs), stay=True, fold=True)
            return True
        return False

    def refresh_interval(self) -> float:
        """Return the seconds between automatic refreshes; 0 for none."""
        return 0

    def hidden_interval(self) -> float:
        """Return the seconds between refreshes behind another screen; 0 for none."""
        return 0

    def idle_interval(self) -> float:
        """Return the minimum seconds between automatic refreshes while no key is pressed; see ``pacing.py``."""
        return 0

    def release_keys(self) -> None:
        """Deliver the keys that were typed ahead, once the first load has something to show."""
        if self.load_started and all(task.has_partial_result for task in self.tasks.values()):
            self.ko.key_order.release(self)

    def update_title(self) -> None:
        """Update the title line and the banner. This is cheap if they do not change."""
        raise NotImplementedError

    def crumbs(self) -> Sequence[str]:
        """Return the titles that follow the title of the mode."""
        return (tr(self.crumb),)

    def spare_facts(self) -> list[Piece]:
        """Return the facts that the title line shows only if all its titles fit."""
        return []

    def facts(self) -> list[Piece]:
        """Return the facts at the right of the title line, which come before those of the session."""
        text = self.count_text
        view = self.list_view() if self.is_mounted else None
        if text and self.counts_rows and isinstance(view, LineTable) and view.narrowed and view.rows:
            text = _filtered_count(view, text)
        return [(text, "")] if text else []

    @property
    def pane(self) -> SidePane:
        """The pane that explains the current line, on screens that have one."""
        return self.query_one(SidePane)

    @property
    def view(self) -> TextView:
        """The text, on screens that have one."""
        return self.query_one(TextView)

    def list_view(self) -> LineView | None:
        """Return the list that filtering and copying apply to: the focused one, else the first."""
        if isinstance(self.focused, LineView):
            return self.focused
        return next((view for view in self.query(LineView) if view.can_focus), None)

    def focus_list(self) -> None:
        """Focus the screen's list, if it has one."""
        if (view := self.list_view()) is not None:
            self.set_focus(view)

    def show_details(self) -> None:
        """Show more about the current line. Called when the cursor moves."""

    def row_menu(self) -> Menu | None:
        """Return the menu of the selected row; None without a row. This runs for each step of the cursor."""
        return None

    def row_card(self) -> Menu | None:
        """Return :meth:`row_menu` with all row commands. Call this one, and override that one."""
        menu = self.row_menu()
        return menu and with_row_commands(menu, commands_of(self))

    def general_actions(self) -> Sequence[Action]:
        """Return the commands that belong to no row, if this screen has its own names for them."""
        return ()

    def menu_opened(self) -> None:
        """Start to read the facts that only the menu of a row needs."""

    def offers(self, command: Command) -> bool:
        """Return whether a command can work now. Menus and the key bar leave out the others."""
        applies = command.when is None or command.when(self)
        return bool(applies and self.check_action(command.does.partition("(")[0], ()))

    def useless_commands(self) -> list[str]:
        """Return the ids of the general commands that have nothing to show for this screen."""
        has = {
            "app.raw": type(self).raw_text is not ContentScreen.raw_text,
            "app.exact": bool(self.exact_commands()),
            "app.context": self.ko.reopen is not None,
        }
        return [command for command, has_content in has.items() if not has_content]

    def apply_args(self, args: str) -> None:
        """Show what the arguments of a ``:`` command select; by default they are a filter."""
        self.filter_changed(args.removeprefix("/"))

    def filter_changed(self, text: str) -> None:
        """Apply a filter; "" clears it."""
        raise NotImplementedError

    def back_clears_filter(self) -> bool:
        """Return whether Esc clears the filter. After a jump that found something, it undoes the jump instead."""
        view = self.list_view()
        return bool(self.filter_text()) and (self.is_own_filter or view is None or view.has_no_rows())

    def filter_text(self) -> str:
        """Return the current filter, as it was typed."""
        view = self.list_view()
        return "" if view is None else getattr(view, "typed", "") or view.filter.text

    def hiding_filter(self) -> str:
        """Return the filter if it hides rows. In a text, a filter only highlights its matches."""
        view = self.list_view() if self.is_mounted else None
        return self.filter_text() if isinstance(view, LineTable) else ""

    def current_object(self) -> ObjectLookup:
        """Return the object behind the current line, or a function that finds it."""
        return None

    def current_node(self) -> str:
        """Return the node of the current line, or ""."""
        return ""

    def current_port(self) -> str:
        """Return the logical port of the current line's pod, or ""."""
        return ""

    def copy_text(self) -> str:
        """Return the text to copy; by default the line under the cursor."""
        view = self.list_view()
        return view.copied(view.cursor) if view is not None and view.line_count() else ""

    def save_text(self) -> str:
        """Return the text to save; by default the whole list."""
        view = self.list_view()
        return view.as_text() if view is not None else ""

    def file_text(self, path: Path) -> str:
        """Return the content of a saved file, in the format of its suffix. A snapshot's text starts with its date."""
        info = self.session.info if self.session else None
        if info is None or not info.taken_at:
            return self.save_text()
        origin = tr("Snapshot {name}, taken {time}", name=info.label, time=info.taken_at)
        return f"# {one_line(origin)}\n{self.save_text()}"

    def exact_commands(self) -> list[str]:
        """Return the shell commands that produce the content."""
        return []

    def raw_text(self) -> tuple[str, str]:
        """Return the unprocessed output of the tools, and its language for ``render.highlight``."""
        return "", "plain"


def paragraph_lines(paragraphs: Sequence[str]) -> list[Line]:
    """Return paragraphs as lines, with an empty line after each."""
    return [[(text, "")] for paragraph in paragraphs for text in (paragraph, "")]


def _filtered_count(table: LineTable[Any], total: str) -> str:
    """Return a count such as "3 of 12 items" for a filtered table."""
    count = tr("{count:,} of {rows}", count=len(table.matching), rows=total)
    if table.closest and table.behind:
        return tr("{name}: {text}", name=table.behind, text=count)
    if table.closest:
        return tr("no match; {count} closest", count=count)
    return count
