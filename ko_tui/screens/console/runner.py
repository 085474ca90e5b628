"""Running the commands of the console, once or repeatedly, and showing their output."""

import codecs
import shlex
from functools import partial

from textual.timer import Timer

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.sent_writes import reporting_writes
from ko_tui.backend.access.cluster.tool_calls import ToolCall, prepare_call
from ko_tui.backend.commands.ko.tools.run import run_tool
from ko_tui.errors import KoError, UsageError
from ko_tui.render.highlight import colour_for
from ko_tui.render.lines import BLANK, Line
from ko_tui.screens.console.completion import WATCH, output_language
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.confirmation import confirm_change
from ko_tui.screens.frame.pacing import busy_seconds
from ko_tui.screens.frame.prompt.words import PROGRAM_PREFIX
from ko_tui.screens.frame.text import line_count_text
from ko_tui.syntax.plugin_aliases import expand_alias
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel

WATCH_SECONDS = 5.0
WARNING_SECONDS = 60.0
SHELL_OPERATORS = frozenset({"|", ">", ">>", "<", "&", "&&", "||", ";"})


class ToolRunner:
    """Runs a command line, and streams its output into the text of a screen."""

    def __init__(self, screen: BaseScreen) -> None:
        self._screen = screen
        self.last_run: CommandRun | None = None
        self._started = False  # the view may hold output of the current command
        self._buffer: list[str] | None = None  # collects a repeated run, which is shown only when complete
        self._watch_timer: Timer | None = None

    @property
    def watching(self) -> bool:
        """Whether a command is being repeated."""
        return self._watch_timer is not None

    def start(self, line: str) -> None:
        """Run a line. If it begins with ``watch``, repeat it."""
        self.stop_watching()
        watch = line.startswith(f"{WATCH} ")
        command = PROGRAM_PREFIX.sub("", line.removeprefix(f"{WATCH} ").strip())
        self._started = False
        self._run(command, watch=watch)
        if watch:
            self._watch_timer = self._screen.set_interval(WATCH_SECONDS, partial(self._repeat, command))

    def stop_watching(self) -> None:
        """Stop repeating the command."""
        if self._watch_timer is not None:
            self._watch_timer.stop()
            self._watch_timer = None

    def _repeat(self, command: str) -> None:
        if (
            not self._screen.tasks
            and self._screen.app.screen is self._screen
            and not busy_seconds(self._screen)
        ):
            self._run(command, watch=True, repeated=True)

    def _run(
        self, command: str, *, watch: bool = False, repeated: bool = False, confirmed: bool = False
    ) -> None:
        screen = self._screen
        try:
            argv = _split(command)
        except UsageError as error:
            self._show_error(error)
            return
        self._buffer = [] if repeated else None
        self._started = True
        screen.view.colour = colour_for(output_language(argv))
        if not repeated:
            screen.view.show_text("")
        screen.run_task(
            "tool",
            partial(self._execute, argv, watch=watch, confirmed=confirmed),
            partial(self._finished, command),
            label="" if repeated else tr("running"),
            on_error=self._show_error,
            on_progress=self._append if self._buffer is None else self._buffer.append,
        )

    def _execute(
        self, argv: list[str], session: Cluster, cancel: Cancel, *, watch: bool, confirmed: bool
    ) -> CommandRun | ToolCall:
        """Run a command in a thread. One that changes the cluster is returned for confirmation instead."""
        call = prepare_call(argv, session.options.mode)
        if call.decision.writes and watch:
            raise UsageError(tr("Only read-only commands can be repeated."))
        if call.decision.writes and not confirmed:
            return call
        decoder = codecs.getincrementaldecoder("utf-8")("replace")

        def report(chunk: bytes) -> None:
            self._screen.report_progress(cancel, decoder.decode(chunk))

        # A notification also appears after the task was cancelled, whose result is then dropped.
        warn = partial(self._screen.app.notify, severity="warning", markup=False, timeout=WARNING_SECONDS)
        with reporting_writes(session.runner.sent_writes, lambda text: warn(visible(text))):
            return run_tool(session, call, cancel=cancel, on_stdout=report, on_stderr=report)

    def _append(self, chunk: str) -> None:
        view = self._screen.view
        texts = chunk.split("\n")
        if view.texts:
            view.texts[-1] += texts.pop(0)
        view.add_texts(texts, follow=False)
        self._screen.count_text = line_count_text(len(view.texts))

    def _finished(self, command: str, result: CommandRun | ToolCall) -> None:
        if isinstance(result, CommandRun):
            self._show_run(result)
        else:
            self._confirm(command, result)

    def _confirm(self, command: str, call: ToolCall) -> None:
        where = tr("on node {node}", node=call.node) if call.node else tr("on the database leader")
        effects: list[Line] = [
            [(tr("This will change the cluster, {where}:", where=where), "warn")],
            BLANK,
            [(visible(shlex.join(call.argv)), "strong")],
        ]
        self._screen.view.show_text(tr("No changes were made."))  # stays if the dialog is cancelled
        confirm_change(
            self._screen, effects, call.node or call.tool.word, partial(self._run, command, confirmed=True)
        )

    def _show_run(self, run: CommandRun) -> None:
        screen = self._screen
        self.last_run = run
        texts = self._output() or [tr("(no output)")]
        screen.view.show_texts(texts, stay=self._buffer is not None)
        status = "" if run.exit_code == 0 else tr(", exit status {status}", status=run.exit_code)
        screen.mark_loaded(line_count_text(len(texts)) + status)
        pod = run.pod if run.pod.namespace else run.pod.name
        screen.notices.show_line([(f"{pod}  {run.duration_ms:.0f} ms", "dim"), (status, "bad")])
        if not screen.typing:
            screen.set_focus(screen.view)  # not with focus(), which would follow a prompt that opens next

    def _output(self) -> list[str]:
        """Return the lines of the current command. They are not copied, since there may be millions."""
        texts = self._screen.view.texts if self._buffer is None else "".join(self._buffer).split("\n")
        while texts and not texts[-1].strip():
            texts.pop()
        return texts

    def _show_error(self, error: KoError) -> None:
        self.stop_watching()
        output = self._output() if self._started else []
        lines: list[Line] = [[(tr(error.title), "bad")], [(visible(tr(error.what)), "")]]
        if error.next_step:
            lines.append([(visible(tr(error.next_step)), "dim")])
        if output:
            lines += [BLANK, [(tr("Earlier output (incomplete):"), "warn")]]
            lines += [[(text, "")] for text in output]
        self._screen.view.show_lines(lines, fold=not output)
        self._screen.mark_loaded("")


def _split(command: str) -> list[str]:
    """Return the arguments of a command. Raises UsageError for unbalanced quotes and shell operators."""
    try:
        argv = shlex.split(command)
    except ValueError as error:
        raise UsageError(tr("The line cannot be split into words: {error}.", error=error)) from None
    for argument in argv:
        if argument in SHELL_OPERATORS:
            raise UsageError(
                tr("This is not a shell: {sign} does not work here.", sign=argument),
                tr("Press / to search the output, or type :save to save it."),
            )
    return expand_alias(argv) if argv[:1] == ["exec"] else argv
