"""The frame of every full screen: bars, command line, filter, help, copying, saving, and how errors are shown."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from textual import events, on
from textual._styles_cache import StylesCache
from textual.app import ComposeResult
from textual.containers import Vertical
from textual.timer import Timer
from textual.widget import Widget

from ko_tui.errors import KoError, PolicyRefusal, UsageError
from ko_tui.i18n import N_, plural, tr
from ko_tui.render.lines import FRAME, Line, Piece, Tone, cut, glyphs
from ko_tui.screens.age import age_piece, as_of, is_old
from ko_tui.screens.idle_keys import idle_key_reason
from ko_tui.screens.links import datapath_of
from ko_tui.screens.registry import commands_here, help_lines, make_screen
from ko_tui.screens.worker import WorkerScreen, may_retry
from ko_tui.util.clock import now
from ko_tui.widgets.bars import Banner, CrumbBar, KeyBar, ModeBar, age_words
from ko_tui.widgets.commands import BY_MODE, EVERYWHERE, Command, bindings, by_colon
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.line_view import LineView, TextView
from ko_tui.widgets.past_banner import past_banners
from ko_tui.widgets.prompt import Candidates, PromptLine
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from textual.app import App

    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.request import TraceRequest
    from ko_tui.ovn.explain.model import ObjectRef
    from ko_tui.screens.demo_guide import Step
    from ko_tui.screens.links import ObjectLookup
    from ko_tui.widgets.search import LineSearch


RETRY_SECONDS = (5, 10, 20, 30)
AGE_TICK = 5.0
SILENT_S = (
    3.5  # without a word from the API server: told at the next tick, within ten seconds of the question
)
FILTER_SHOWN = 24  # cells of a filter that are shown where one is
FREE_KEYS = frozenset("12345678q") | {"colon", "slash", "question_mark", "escape", "ctrl+p"}  # need no rows
ALLOW_WRITE = tr("Start ko-tui with --allow-write. Changes ask for confirmation first.")
_SAVED = {False: tr("snapshot"), True: tr("past")}
ACTING = frozenset({"go", "command_line", "save", "copy"})


class BaseScreen(WorkerScreen):
    """A full screen within a mode. Subclasses give :meth:`body` and say what they show."""

    commands: ClassVar[tuple[Command, ...]] = ()
    BINDINGS = bindings(EVERYWHERE)
    HORIZONTAL_BREAKPOINTS = [(0, "-narrow"), (110, "-wide")]
    mode = ""
    enter = ""  # what Enter on a line does, in a word
    crumb = ""  # the title that follows the mode's own
    passing = False  # a text about another screen: closed when its place is opened again
    topic = ""  # of the question for what is shown
    doing = ""  # what is being done while it is answered
    leads_on = False  # its first load opens another screen
    file_suffixes: ClassVar[tuple[str, ...]] = (".txt",)  # that :save writes

    def __init_subclass__(cls, **options: Any) -> None:
        if "commands" in vars(cls) and "BINDINGS" not in vars(cls):
            cls.BINDINGS = bindings(cls.commands)
        super().__init_subclass__(**options)

    def __init__(self) -> None:
        super().__init__()
        self.taken_at = 0.0
        self.came_from = ""  # the mode to which Esc goes back
        self.visited = False  # with words that may lead further, from another place
        self.filtered_here = False  # a filter was typed: Esc clears it first
        self.count_text = ""
        self.paused = False
        self._next_load: Timer | None = None
        self._retry: Timer | None = None
        self._retry_left = 0
        self._retries = 0
        self._retries_itself = False
        self._trouble: KoError | None = None
        self.reason_told = False  # in the place of what is not there: the banner need not say it again
        self._begun = False
        self._loaded = False  # the first load has begun
        self._told_problems: set[str] = set()
        self._live = False  # whether what is shown can change; not known until the session is open

    def _post_register(self, app: App[Any]) -> None:
        super()._post_register(app)
        # A new screen is styled as it is mounted; without this Textual reads every style sheet again for it,
        # and styles it again when its width is told.
        self._css_update_count = app._css_update_count
        self._classes |= self._get_breakpoint_classes(app.size.width, self.HORIZONTAL_BREAKPOINTS)
        self.ko.key_order.hold(self, frozenset() if self.leads_on else FREE_KEYS)

    @property
    def cluster_name(self) -> str:
        """Return the context or file that is open, "" before one is."""
        return self.session.info.label if self.session is not None else ""

    def note_trace(self, request: TraceRequest, verdict: str, **more: str) -> None:
        """Keep a trace of this cluster among the recent ones."""
        self.ko.trace_history.add(request.line(), verdict=verdict, cluster=self.cluster_name, **more)

    # -- what subclasses say --------------------------------------------------------------------------------

    def body(self) -> Iterable[Widget]:
        """Yield the widgets between the bars."""
        return ()

    def hints(self) -> Sequence[tuple[str, str]]:
        """Return keys that the focused widget handles itself, with their effect; first in the key bar."""
        if isinstance(self.focused, SidePane):
            return (("j k", tr("scroll")), ("tab", tr("back to the list")))
        return (("enter", self.enter),) if self.enter else ()

    def typing_hints(self) -> Sequence[tuple[str, str]]:
        """Return the keys that are shown instead while a line is being typed."""
        return self.query_one(PromptLine).hints()

    def crumbs(self) -> Sequence[str]:
        """Return the titles that follow the mode's own."""
        return (tr(self.crumb),)

    def facts(self) -> list[Piece]:
        """Return what is shown at the right of the title line, before the facts of the connection."""
        words = self.count_text
        view = self.list_view() if self.is_mounted else None
        if isinstance(view, LineTable) and view.narrowed and words[:1].isdigit() and " of " not in words:
            words = tr("{count:,} of {words}", count=len(view.kept), words=words)
            if view.closest and view.behind:
                words = tr("{name}: {text}", name=view.behind, text=words)
            elif view.closest:
                words = tr("none matches; {words} closest", words=words)
        return [(words, "")] if words else []

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> Any:
        """Return what is shown; called in a thread. ``fresh`` bypasses caches."""

    def arrived(self, answer: Any) -> None:
        """Show what :meth:`fetch` returned."""

    def progressed(self, part: Any) -> None:
        """Show a part of the answer, or tell how far it is: what :meth:`fetch` gave to :meth:`heard`."""
        self.tell(part)

    def every(self) -> float:
        """Return after how many seconds what is shown is refreshed by itself; 0: never."""
        return 0

    def load(self, *, fresh: bool = False) -> None:
        """Query what is shown. While it is refreshed by itself, nothing tells of it."""
        if self.topic and (fresh or self.topic not in self.tasks):
            label = self.doing if fresh or not self.taken_at else ""
            self.run_task(self.topic, partial(self.fetch, fresh=fresh), self._fetched, label=label,
                     failed=self._not_fetched, progress=self.progressed)  # fmt: skip

    def _fetched(self, answer: Any) -> None:
        self.arrived(answer)
        self._refresh_later()

    def _not_fetched(self, error: KoError) -> None:
        self.show_trouble(error)
        self._refresh_later()

    def apply_args(self, words: str) -> None:
        """Show what the arguments of a ``:`` command name: on most screens a filter."""
        self.filter_changed(words.removeprefix("/"))

    def lead_to(self, screen: BaseScreen) -> None:
        """Open the screen that the words of a command name: Esc goes back from there to where they were typed."""
        if self.visited:
            screen.came_from = self.came_from
            self.came_from = ""
            screen.visited = True
            self.visited = False
        self.app.push_screen(screen)

    @property
    def pane(self) -> SidePane:
        """Return the pane that explains the current line, of screens that have one."""
        return self.query_one(SidePane)

    @property
    def view(self) -> TextView:
        """Return the text, of screens that have one."""
        return self.query_one(TextView)

    def list_view(self) -> LineView | None:
        """Return the list that ``/``, n and y work on: the focused one, else the first."""
        if isinstance(self.focused, LineView):
            return self.focused
        found = self.query(LineView)
        return found.first() if found else None

    def copy_text(self) -> str:
        """Return what ``y`` copies: the line under the cursor."""
        view = self.list_view()
        return view.copied(view.cursor) if view is not None and view.line_count() else ""

    def save_text(self) -> str:
        """Return what ``s`` saves: all that the list holds."""
        view = self.list_view()
        return view.as_text() if view is not None else ""

    def file_text(self, path: Path) -> str:
        """Return what is written to ``path``, in the form that its suffix names."""
        return self.save_text()

    def exact_commands(self) -> list[str]:
        """Return the commands that were run for what is shown, as lines for a shell."""
        return []

    def current_object(self) -> ObjectLookup:
        """Return the object behind the current line, or what finds it in a thread."""
        return None

    def show_details(self) -> None:
        """Show more about the current line; called when the cursor moves."""

    def open_line(self) -> None:
        """Open what the current line stands for."""
        self.answer_key(tr("This line cannot be opened."))

    def raw_text(self) -> tuple[str, str]:
        """Return what the tools printed, and the language it is in (see render.highlight)."""
        return "", "plain"

    # -- life -----------------------------------------------------------------------------------------------

    def compose(self) -> ComposeResult:
        if not self.ko.dashboard:  # there one goes nowhere
            yield ModeBar(self.mode)
        yield CrumbBar()
        yield from past_banners(self.ko.session_holder.earlier, can_return=not self.ko.dashboard)
        yield Banner()
        with Vertical(id="body"):
            yield from self.body()
        yield Candidates()
        yield PromptLine()
        yield KeyBar()

    def on_mount(self) -> None:
        if self._begun:  # Textual calls this of every class that has it, and subclasses call it too
            return
        self._begun = True
        self.set_class(glyphs().line == "-", "-ascii")
        self.update_title()
        self.screen_layout_refresh_signal.subscribe(self, self._behind_a_window)
        self.set_interval(AGE_TICK, self.update_title)
        if self.AUTO_FOCUS != "":
            self.focus_list()  # at once: by the first load somebody may be typing
        # The first paint comes before the first question: asking imports the cluster's side.
        self.set_timer(self.ko.timing.first_paint, self._load_first)

    def _load_first(self) -> None:
        if not self.taken_at:  # else a command has asked for it already
            self.load()
        self._loaded = True
        self.release_keys()

    def release_keys(self) -> None:
        """Let in the keys that were typed for what the first load shows, once that is there."""
        if self._loaded and all(task.shown for task in self.tasks.values()):
            self.ko.key_order.release(self)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        """Refuse keys that act on a dashboard, which may hang on a wall, and the pause of what never refreshes."""
        if action == "pause" and not self._live:
            return False
        return not (self.ko.dashboard and action in ACTING)

    def _behind_a_window(self, _screen: object) -> None:
        """Redraw a window that opened before this screen was laid out: it shows what is behind it."""
        if self.is_attached and self.app.screen_stack and self.app.screen is not self:
            self.app.screen.refresh()

    def on_screen_resume(self) -> None:
        self.update_title()
        self.call_after_refresh(self.query_one(KeyBar).lay_out)
        if self.typing:  # a line that was opened below a dialog
            self.set_focus(self.query_one(PromptLine).field)
        else:
            self.done_typing()
        if self._next_load is not None:
            self._refresh()

    def on_screen_suspend(self) -> None:
        """Clear an old error, and free memory while another screen is shown."""
        self.ko.key_order.release(self)
        for prompt in self.query(PromptLine):
            prompt.clear_answer()
        for view in self.query(LineView):
            view._styles_cache.clear()  # the lines that Textual keeps

    def on_unmount(self) -> None:
        self.ko.key_order.release(self)
        for topic in list(self.tasks):
            self.cancel_task(topic)
        # Textual remembers colours by widget, and so keeps a thousand removed widgets with all lines they drew.
        StylesCache.get_inner_outer.cache_clear()

    def tasks_changed(self) -> None:
        self.release_keys()
        if self.is_attached:
            self.update_title()

    def update_title(self) -> None:
        """Update the title line; it costs nothing when it says the same."""
        if not self.is_attached or not self.is_current or not self.children:  # leaving
            return
        session = self.session
        live = session is not None and session.live
        if live != self._live:
            self._live = live
            self.refresh_bindings()
        waiting = tr("no cluster") if self.ko.session_holder.refused else tr("connecting") + glyphs().ellipsis
        label = session.info.label if session is not None else waiting
        title = tr(BY_MODE[self.mode].title) if self.mode in BY_MODE else ""
        facts: list[Piece] = [(tr(words), tone) for words, tone in self.facts()]
        if self.busy:
            stops = "" if all(q.stopping for q in self.tasks.values()) else tr(" (ctrl+c stops)")
            facts = [(f"{tr(self.busy[-1])}{glyphs().ellipsis}{stops}", "warn"), *facts[:1]]
        elif age := age_words(as_of(session, self.taken_at)):
            facts.append(age_piece(age, old=is_old(session, self.taken_at)))
        self.set_class(is_old(session, self.taken_at), "-old")
        spare: list[Piece] = []
        if session is not None:
            if session.options.mode == "allow-write":
                facts.append((tr("may write"), "warn"))
            else:
                spare.append((tr("read-only"), "dim"))
            if not session.live:
                spare.append((tr(_SAVED[session.is_past]), "accent"))
            for problem, fact in (
                (session.runner.audit_problem, tr("not logged")),
                (session.info.warning, tr("incomplete file")),
            ):
                if problem:
                    facts.insert(0, (fact, "bad"))
                    if problem not in self._told_problems:
                        self._told_problems.add(problem)
                        self.tell(problem, "bad")
        kept = self.narrowed_by()
        paused = tr("paused") if self.paused else ""
        crumbs = [*self.crumbs(), paused, f"/{cut(kept, FILTER_SHOWN)}" if kept else ""]
        self.query_one(CrumbBar).place([label, title, *crumbs], facts, spare)
        self.query_one(Banner).tell(self._banner_line())

    def _banner_line(self) -> Line:
        """Return why a query failed, or that the API server is slow, long before the request times out."""
        error = self._trouble
        session = self.session
        warn = f" {glyphs().warn} "
        if error is not None:
            when = ""
            if self._retry is not None:
                left = tr("Retrying in {left} s (r: retry now).", left=self._retry_left)
                when = f"  {tr(left if self._retry_left > 0 else 'Retrying now.')}"
            reason = "" if self.reason_told else f"  {tr(error.what)} {tr(error.next_step)}"
            return [(warn, "bad"), (tr(error.title), "bad"), (when, "warn"), (reason, "")]
        seconds = session.source.silent_for if session is not None and self.busy else 0.0
        if seconds < SILENT_S:
            return ()
        silent = tr("The API server has not responded for {seconds:.0f} s; still waiting.", seconds=seconds)
        return [(warn, "warn"), (silent, "warn")]

    def had(self, count: str, taken_at: float | None = None) -> None:
        """Show the count and time of a new result, and clear the error."""
        self.count_text = count
        self.taken_at = now() if taken_at is None else taken_at
        self.end_trouble()
        self.update_title()

    # -- refreshing by itself -------------------------------------------------------------------------------

    def _refresh_later(self) -> None:
        """Load again after some time; while paused or behind another screen, once that is over."""
        if self._next_load is not None:
            self._next_load.stop()
        if seconds := self.every():
            self._next_load = self.set_timer(seconds, self._refresh)

    def _refresh(self) -> None:
        if self.is_current and not self.paused:
            self.load()

    def action_pause(self) -> None:
        self.paused = not self.paused
        self.update_title()
        self._refresh()

    # -- other screens --------------------------------------------------------------------------------------

    async def action_go(self, mode: str) -> None:
        """Go to a mode as it was left, without what lay over it; from within that mode to its first screen."""
        origin = self.app.current_mode
        if origin != mode:
            await self.app.switch_mode(mode)
        while len(self.app.screen_stack) > 1 and (origin == mode or self._lies_over(mode)):
            await self.app.pop_screen()
        if origin != mode and isinstance(first := self.app.screen_stack[0], BaseScreen):
            first.came_from = origin  # what is open there is closed before

    def _lies_over(self, mode: str) -> bool:
        """Return whether the open screen hides those of a mode: a text, or a screen of another place."""
        top = self.app.screen
        return isinstance(top, BaseScreen) and (top.passing or top.mode != mode)

    async def visit(self, mode: str, words: str) -> None:
        """Go to a mode; with words, to its first screen, which gets them."""
        origin = self.app.current_mode
        if origin != mode or not words:
            await self.action_go(mode)
        if not words:
            return
        while len(self.app.screen_stack) > 1:
            await self.app.pop_screen()
        screen = self.app.screen
        if isinstance(screen, BaseScreen):
            screen.visited = origin != mode
            screen.filtered_here = False
            self.ko.key_order.hold(screen)
            screen.call_later(screen.apply_args, words)  # another visit may still be building it
            screen.call_later(screen.release_keys)

    def begin_visit(self, mode: str, words: str) -> None:
        """Visit without waiting; keys pressed from now on are meant for that screen."""
        visit = self.ko.key_order.holding(self.visit(mode, words))
        self.app.run_worker(visit, group="visit", exit_on_error=False)

    def show_text(
        self, title: str, text: str = "", language: str = "plain", *, lines: Sequence[Line] | None = None
    ) -> None:
        """Show a text, or lines, on a screen of its own."""
        self.app.push_screen(make_screen("text", self.mode, title, text, language, lines=lines))

    async def action_back(self) -> None:
        """Clear a filter that was typed here; without one, go back to where one came from."""
        if self.filter_text() and (self.filtered_here or not self.came_from):
            self.filter_changed("")
        elif self.came_from:
            mode = self.came_from
            self.came_from = ""
            with self.app.batch_update():  # what a command has opened is closed
                while self.visited and len(self.app.screen_stack) > 1:
                    await self.app.pop_screen()
                await self.app.switch_mode(mode)
        elif len(self.app.screen_stack) > 1:
            await self.app.pop_screen()
        else:
            self.answer_key(tr("This is the first screen. Press q to quit."))

    def action_leave(self) -> None:
        if not self.ko.settings.ask_before_quit:
            self.app.exit(0)
            return
        from ko_tui.screens.dialogs import Choice

        def decided(answer: bool | None) -> None:
            if answer:
                self.app.exit(0)

        self.app.push_screen(
            Choice(N_("Quit ko-tui?"), N_("Enter or q: quit. Esc: cancel."), also="q"), decided
        )

    def action_stop(self) -> None:
        """Cancel what is running here (ctrl+c)."""
        stopped = [q.label or topic for topic, q in list(self.tasks.items()) if self.cancel_task(topic)]
        ending = [q.label for q in self.tasks.values() if q.stopping]
        if ending:
            words = tr("Stopping {ending} and cleaning up…", ending=", ".join(ending))
        elif stopped:
            words = tr("Stopped: {stopped}.", stopped=", ".join(stopped))
        else:
            words = tr("No running task. Press q to quit.")
        self.tell(words, "warn")

    # -- the command line -----------------------------------------------------------------------------------

    def action_command_line(self, text: str = "") -> None:
        from ko_tui.screens.completion import completer
        from ko_tui.screens.demo_guide import offered_lines

        self.query_one(PromptLine).open(
            ":",
            text,
            history=[*self.ko.command_history.lines(), *offered_lines(self)],
            completer=completer(self, self.file_suffixes),
        )

    def run_line(self, text: str) -> None:
        """Run what was typed behind ``:``."""
        from ko_tui.screens.command_line import run_command, run_word

        text = text.strip().removeprefix("ko-tui ").removeprefix("kubectl ko ").lstrip()
        name, _, words = text.partition(" ")
        if not name:
            return
        if name in self.ko.settings.aliases:
            name, _, words = f"{self.ko.settings.aliases[name]} {words}".strip().partition(" ")
            text = f"{name} {words}"
        here = commands_here(self)
        command = by_colon(name, [c for _, c in here]) or by_colon(name, EVERYWHERE)
        try:
            if command is None:
                run_word(self, name, text)
            else:
                self.ko.command_history.add(text)
                node = next((n for n, c in here if c.id == command.id), self)
                run_command(self, node, command, name, words.strip())
        except UsageError as error:
            self.show_failure(error)

    def guide(self, step: Step, destination: str = "") -> None:
        """Tell the next step towards the faults of the demo; after a result, towards the next one."""
        from ko_tui.screens.demo_guide import guide_words

        destination = destination or self.ko.guided_to
        in_demo = self.session is not None and self.session.options.demo
        if in_demo and (words := guide_words(step, destination)):
            self.tell(words, "accent")
            self.ko.guided_to = destination

    # -- help, copies, texts --------------------------------------------------------------------------------

    def action_help(self) -> None:
        self.show_text("help", lines=help_lines(self, self.mode))

    def action_copy(self) -> None:
        text = self.copy_text()
        if text:
            self.tell(self.ko.copy(text), "good")
        else:
            self.tell(tr("No text to copy."), "warn")

    def action_save(self) -> None:
        """Have the path of the new file confirmed or changed on the command line."""
        if not self.save_text():
            self.tell(tr("No text to save."), "warn")
            return
        from ko_tui.util.files import short_path

        name = f"ko-tui-{self.mode}-{time.strftime('%Y%m%d-%H%M%S')}{self.file_suffixes[0]}"
        self.action_command_line(f"save {short_path(self.ko.save_folder / name)}")

    def take_save(self, words: str) -> None:
        """Write what is shown to a new file; an existing one is never overwritten."""
        from ko_tui.util.files import write_file

        path = Path(words).expanduser().absolute()
        if os.path.exists(path):  # noqa: PTH110  # False for a name that is too long: writing it tells that
            self.tell(tr("File exists. Choose another with :save FILE: {path}", path=path), "bad")
            return
        try:
            write_file(path, self.file_text(path).encode("utf-8", "replace"))
        except OSError as error:
            self.tell(
                tr(
                    "Cannot write ({strerror}). Choose another with :save FILE: {path}",
                    strerror=error.strerror,
                    path=path,
                ),
                "bad",
            )
        else:
            self.ko.save_folder = path.parent
            self.tell(tr("Saved to {path}", path=path), "good")

    def action_exact(self) -> None:
        commands = self.exact_commands()
        if not commands:
            self.tell(tr("No command was run for this view."), "warn")
            return
        if self.session is not None:
            commands = [self.session.options.add_cluster_flags(line) for line in commands]
        self.app.push_screen(make_screen("commands", self.mode, commands))

    def action_raw(self) -> None:
        text, language = self.raw_text()
        if text:
            self.show_text("raw", text, language)
        else:
            self.tell(tr("No raw output for this view."), "warn")

    def action_object(self) -> None:
        """Show the object behind the current line."""
        self.open_object(self.current_object())

    def open_object(self, found: ObjectLookup) -> None:
        """Show an object as YAML, or the northbound row if there is none."""

        def question(session: Session, _cancel: Cancel) -> tuple[str, str] | None:
            from ko_tui.backend.cluster.manifests import read_manifest

            thing = found(session) if callable(found) else found
            return read_manifest(session, thing) if thing is not None else None

        def arrived(answer: tuple[str, str] | None) -> None:
            if answer is None:
                self.tell(tr("No object behind this line."), "warn")
            else:
                self.show_text(*answer)

        if found is None:
            arrived(None)
        else:
            self.run_task("object-yaml", question, arrived, label=tr("finding the object"), opens=True)

    def open_trace(self, request: TraceRequest) -> None:
        """Trace a packet and show the result."""
        self.run_task(
            "trace",
            lambda session, cancel: session.trace(session.plan(request), cancel=cancel),
            lambda result: self.app.push_screen(make_screen("trace result", result)),
            label=tr("tracing"),
            opens=True,
        )

    def visit_logical(self, match: str, stage: str, uuid: str) -> None:
        """Go to the logical flow ``uuid`` of ``stage``, in the datapath that the OpenFlow ``match`` names."""

        def arrived(datapath: str) -> None:
            if datapath:
                self.begin_visit("pipeline", f"{datapath} {stage} /{uuid}")
            else:
                self.tell(tr("The datapath of this flow is not known."), "warn")

        find = lambda session, _cancel: datapath_of(session, match, stage)  # noqa: E731
        self.run_task("jump", find, arrived, label=tr("looking for its datapath"), opens=True)

    def current_node(self) -> str:
        """Return the node of the current line; "" when there is none."""
        return ""

    def current_port(self) -> str:
        """Return the logical port of the current line's pod; "" when there is none."""
        return ""

    def action_logs(self) -> None:
        """Follow the logs of the daemons that connect pods on the current line's node."""
        if node := self.current_node():
            self.app.push_screen(make_screen("logs", self.mode, node, self.current_port()))
        else:
            self.tell(tr("No node on this line."), "warn")

    def action_refresh(self) -> None:
        if self.session is not None:
            self.session.cache.renew()
        self.load(fresh=True)

    def action_check(self) -> None:
        if self.ko.settings.network_tests:
            self.app.push_screen(make_screen("network tests"))
        else:
            self.action_command_line("check ")

    def take_check(self, words: str) -> None:
        """Open the results of a file of connectivity tests; the status screen checks it from now on."""
        self.ko.settings.network_tests = words
        self.app.push_screen(make_screen("network tests"))

    def on_paste(self, event: events.Paste) -> None:
        """Explain text of several lines that is pasted, also into a field."""
        if len(event.text.strip().splitlines()) > 1:
            event.stop()
            if self.query_one(PromptLine).sign:
                self.query_one(PromptLine).action_close()
            self.explain_text(event.text)

    def action_explain(self) -> None:
        self.action_command_line("explain ")

    def take_explain(self, words: str) -> None:
        """Explain the text of a file."""
        try:
            self.explain_text(Path(words).expanduser().read_text("utf-8", "replace"))
        except OSError as error:
            self.tell(tr("Cannot read {name}: {problem}", name=words, problem=error.strerror or ""), "bad")

    def explain_text(self, text: str) -> None:
        """Show what OVN, Open vSwitch or a node printed in words, with the names of this cluster."""
        width = self.size.width - FRAME

        def question(session: Session, _cancel: Cancel) -> tuple[list[Line], Mapping[str, ObjectRef]]:
            from ko_tui.backend.flows.text_names import resolve_names
            from ko_tui.render.explanation import Known, explained_lines

            known = Known(*resolve_names(session, text), width)
            return explained_lines(text, known), known.objects

        def explained(answer: tuple[list[Line], Mapping[str, ObjectRef]]) -> None:
            if answer[0]:
                self.app.push_screen(make_screen("explanation", self.mode, text, *answer))
            else:
                self.tell(tr("This text cannot be explained."), "warn")

        self.run_task("explain", question, explained, label=tr("explaining"), opens=True)

    def action_pick_namespace(self) -> None:
        self.action_command_line("ns ")

    def take_pick_namespace(self, words: str) -> None:
        """Show the rows of a namespace in Pods; with ``all`` those of every one."""
        self.begin_visit("pods", "/" if words == "all" else f"-n {words}")

    # -- settings -------------------------------------------------------------------------------------------

    def action_pick_theme(self) -> None:
        self.app.action_change_theme()

    def take_pick_theme(self, words: str) -> None:
        if words and self.ko.choose_theme(words):
            self.tell(tr("Theme: {words}.", words=words), "good")
        else:
            names = ", ".join(["ansi", *sorted(self.app.available_themes)])
            self.tell(tr("Unknown theme: {words}. Themes: {names}", words=words, names=names), "warn")

    def action_at(self) -> None:
        """Show the present again; ask for a time when that is shown."""
        if self.ko.session_holder.earlier is None:
            self.action_command_line("at ")
        else:
            self.ko.change_time(None)

    def take_at(self, words: str) -> None:
        """Show the OVN databases of an earlier time on all screens."""

        def question(session: Session, cancel: Cancel) -> Session:
            from ko_tui.backend.history.past_state import cluster_at

            return cluster_at(self.ko.session_holder.present or session, words, cancel=cancel)

        self.run_task("at", question, self.ko.change_time, label=tr("reading the log of the databases"))

    def action_pick_context(self) -> None:
        if self.ko.reopen is None:
            self.tell(tr("Usage: :ctx NAME"), "warn")
        else:  # their names are offered there
            self.action_command_line("ctx ")

    def take_pick_context(self, words: str) -> None:
        if not words or self.ko.reopen is None:
            self.action_pick_context()
            return
        from ko_tui.screens.completion import names_of

        def listed(names: list[str]) -> None:
            self.ko.completion_names["context"] = names
            if words in names:
                self.ko.change_context(words)
            else:
                self.tell(
                    tr("Unknown context: {words}. Contexts: {names}", words=words, names=", ".join(names)),
                    "warn",
                )

        # Looked up before the open one is closed; a kubeconfig that cannot be read says so when opened.
        self.run_task(
            "contexts",
            partial(names_of, "context"),
            listed,
            failed=lambda _error: self.ko.change_context(words),
        )

    def action_toggle_mouse(self) -> None:
        ours = self.ko.toggle_mouse()
        self.tell(
            tr("Mouse support on.") if ours else tr("Mouse support off: select text with the terminal."),
            "good",
        )

    # -- messages and trouble -------------------------------------------------------------------------------

    def tell(self, words: str, tone: Tone = "") -> None:
        """Show a message at the foot, once the screen is built: another screen may have sent it."""
        self.tell_pieces([(tr(words), tone)])

    def tell_pieces(self, line: Line) -> None:
        if self.is_mounted:
            self.query_one(PromptLine).tell(line)
        else:
            self.call_later(self.tell_pieces, line)

    def answer_key(self, words: str) -> None:
        """Tell why a key has no effect; the message before it returns when the cursor moves."""
        self.query_one(PromptLine).interject([(tr(words), "warn")])

    def show_failure(self, error: KoError) -> None:
        """Show at the foot why a command failed; as a text what has no room there, or would not be seen."""
        line: Line = [(f"{glyphs().bad} {tr(error.what)}", "bad"), (f" {tr(error.next_step)}", "")]
        if self.is_current and not self.typing and self.query_one(PromptLine).words.has_room(line):
            self.tell_pieces(line)
        else:
            self.show_text(error.title, lines=[line[:1], [("", "")], line[1:]])

    def may_write(self, refusal: str, advice: str = ALLOW_WRITE) -> bool:
        """Return whether changes are allowed; show the ``refusal`` when they are not."""
        if self.session is not None and self.session.options.mode == "allow-write":
            return True
        self.show_failure(PolicyRefusal(refusal, advice))
        return False

    def confirm(self, lines: Sequence[Line], target: str, then: Callable[[], object]) -> None:
        """Call ``then`` once ``target`` was typed below the lines that tell what will change."""
        from ko_tui.screens.dialogs import TypedConfirmation

        def decided(answer: bool | None) -> None:
            if answer:
                then()
            else:
                self.tell(tr("No changes were made."))

        self.app.push_screen(TypedConfirmation(lines, target), decided)

    def show_trouble(self, error: KoError, *, retry_in: int = 0) -> None:
        """Show in the banner why a query failed, keep what is there, and load again after errors that may pass.

        ``retry_in``: seconds until what failed tries again by itself."""
        self._trouble = error
        # The banner has one line; where nothing is shown yet is room for all of it.
        said = (
            tr("{title}.", title=error.title),
            error.what,
            error.next_step,
            "" if self.ko.session_holder.earlier else tr("Press r to retry."),
        )
        self.reason_told = False
        self.show_reason([tr(part) for part in said if part])
        self._stop_retry()
        self._retries_itself = bool(retry_in)
        if retry_in or may_retry(error):
            self._retry_left = retry_in or RETRY_SECONDS[min(self._retries, len(RETRY_SECONDS) - 1)]
            self._retries += 1
            self._retry = self.set_interval(1.0, self._count_down)
        self.update_title()

    def show_reason(self, said: Sequence[str]) -> None:
        """Show why there is nothing in its place, one paragraph each."""
        view = self.list_view()
        if isinstance(view, LineTable) and not view.rows:
            self.reason_told = True
            view.empty = "\n\n".join(said)
            view.lines_changed()
        elif isinstance(view, TextView) and not self.taken_at:
            self.reason_told = True
            view.show_lines([[(part, "")] for one in said for part in (one, "")], fold=True)

    def _count_down(self) -> None:
        self._retry_left -= 1
        if self._retry_left <= 0 and not self._retries_itself:
            self._stop_retry()
            self.load()
        self.update_title()

    def _stop_retry(self) -> None:
        if self._retry is not None:
            self._retry.stop()
            self._retry = None

    def end_trouble(self) -> None:
        self._trouble = None
        self._retries = 0
        self._stop_retry()

    def stray_key(self, event: events.Key) -> bool:
        """Give a key to the open prompt, whose field a click took the focus from; return whether there was one.

        Without a prompt, tell why a key that has no command here does nothing."""
        prompt = next(iter(self.query(PromptLine)), None)  # not there yet when the place is only being made
        if prompt is None:
            return False
        if not prompt.sign:
            if reason := idle_key_reason(self, event, dashboard=self.ko.dashboard):
                self.answer_key(reason)
            return False
        if event.key == "escape":
            prompt.close(submitted=False)
        elif event.is_printable and event.character:
            prompt.insert(event.character)
            self.set_focus(prompt.field)
        else:
            return False
        return True

    # -- the list ---------------------------------------------------------------------------------------------

    def on_line_view_moved(self, event: LineView.Moved) -> None:
        event.stop()
        if event.view.has_focus:  # output that arrives in another view moves its cursor too
            self.query_one(PromptLine).clear_answer(event.time)
        if event.view is self.list_view():
            self.show_details()

    def on_line_view_chosen(self, event: LineView.Chosen) -> None:
        event.stop()
        self.open_line()

    # -- the filter -----------------------------------------------------------------------------------------

    def action_filter(self) -> None:
        self.query_one(PromptLine).open("/", self.filter_text())

    def filter_text(self) -> str:
        """Return the filter in use."""
        view = self.list_view()
        return "" if view is None else getattr(view, "typed", "") or view.filter.text

    def narrowed_by(self) -> str:
        """Return the filter that hides rows, for the title line; a text only marks what matches."""
        view = self.list_view() if self.is_mounted else None
        return self.filter_text() if isinstance(view, LineTable) else ""

    def filter_changed(self, text: str) -> None:
        """Set the list's filter. A table shows what is left at once; a text is searched in slices."""
        view = self.list_view()
        if view is None:
            return
        understood = view.set_filter(text)
        self.query_one(PromptLine).understood(understood.problem)
        if view.finding is None:  # another row may be under the cursor
            self.show_details()
        if understood.problem:
            self.tell(understood.problem, "warn")
        self.update_title()
        if view.finding is not None:
            self.look(view, view.finding)

    def look(self, view: LineView, finding: LineSearch) -> None:
        """Go to the first match and tell how many there are; a long search continues between keys."""
        jumped = False

        def looked_at_all() -> bool:
            nonlocal jumped
            done = finding.look()
            first = next(filter(view.selectable, finding.from_start()), None)
            if first is not None and not jumped:
                jumped = True
                view.move_to(first)
            self.tell_found(len(finding.hits), done)
            return done

        async def go_on() -> None:
            while view.finding is finding and not looked_at_all():
                await asyncio.sleep(0)

        if not looked_at_all():
            self.run_worker(go_on(), group="finding", exclusive=True)

    def tell_found(self, hits: int, done: bool) -> None:
        found = plural(hits, "{count:,} line matches", "{count:,} lines match") + ("" if done else " so far")
        prompt = self.query_one(PromptLine)
        prompt.understood(prompt.problem, found)
        self.tell(
            tr("{found}; n next, N previous", found=found) if hits else tr("{found}.", found=found),
            "" if hits else "warn",
        )

    @on(PromptLine.Changed)
    def _prompt_typed(self, event: PromptLine.Changed) -> None:
        event.stop()
        if event.sign == "/":
            self.filtered_here = True
            self.filter_changed(event.text)

    @property
    def typing(self) -> bool:
        return bool(self.query_one(PromptLine).sign)

    @on(PromptLine.Submitted)
    def _prompt_submitted(self, event: PromptLine.Submitted) -> None:
        event.stop()
        self.focus_list()
        self.done_typing()
        if event.sign == "/":
            self.filter_changed(event.text)
        elif event.sign == ":":
            self.run_line(event.text)
        else:
            self.prompt_submitted(event.sign, event.text)

    @on(PromptLine.Closed)
    def _prompt_closed(self, event: PromptLine.Closed) -> None:
        event.stop()
        if event.sign == "/":
            self.filter_changed("")
        if not self.typing:  # it may be open again
            self.focus_list()
        self.done_typing()

    def prompt_submitted(self, sign: str, text: str) -> None:
        """Take what was typed behind a sign of the screen's own."""

    def focus_list(self) -> None:
        view = self.list_view()
        if view is not None:
            self.set_focus(view)
