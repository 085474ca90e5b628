"""The console: runs the tools of kubectl ko that the policy allows, and searches and compares their output."""

from __future__ import annotations

import codecs
import shlex
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar

from textual import on
from textual.binding import Binding
from textual.timer import Timer
from textual.widget import Widget

from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import N_, plural, tr
from ko_tui.render.highlight import colour_for
from ko_tui.render.lines import Line, Piece, glyphs
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.completion import BRIDGE, SPOKEN, WATCH, completions, language_of, learn, node_of
from ko_tui.screens.confirmation import confirm_change
from ko_tui.util.escaping import visible
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import PLACES, Command, bindings
from ko_tui.widgets.input_history import History
from ko_tui.widgets.line_view import TextView
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.prompt import PromptLine

if TYPE_CHECKING:
    from ko_tui.backend.cluster.runner import CommandRun
    from ko_tui.backend.cluster.tool_calls import ToolCall
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel

# -- Differences between two outputs of the same command, word by word --


# Clocks run in every line of a dump; they are no news (ovs-ofctl(8), ovs-dpctl(8)).
_CLOCK = regex(
    r"\b(?:duration|idle_age|hard_age|used|timeout|xid)[=:]\s?[\w.]+|last \w+ [\d.]+ ?m?s ago|Elections? .* ago"
)
_NUMBER = regex(r"\d[\d.:a-fx]*")
_BETWEEN = " ,;{}()[]"
_LABEL = regex(r"^\s*[\w-]+\s+: ")
_WORD = regex(r"[ ,;{}()\[\]]+|[^ ,;{}()\[\]]+")


def differences(before: Sequence[str], now: Sequence[str]) -> tuple[list[Line], int, int]:
    """Return ``now`` with its changed words marked, the number of new or changed lines, and of those that are gone."""
    # Lines that did not change are matched first; only the others are compared with each other.
    same = Counter(map(_quiet, before)) & Counter(map(_quiet, now))
    same_before = same.copy()
    older = [text for text in before if not _take(same_before, text)]
    gone = set(range(len(older)))
    alike: dict[str, deque[int]] = defaultdict(deque)  # numbers of older lines
    for number, text in enumerate(older):
        for key in {_shape(text), _label(text)}:
            alike[key].append(number)
    lines: list[Line] = []
    changed = 0
    for text in now:
        if _take(same, text):
            lines.append([("  ", ""), (text, "")])
            continue
        changed += 1
        if (number := _first(alike[_shape(text)], gone)) < 0 and _label(text):
            number = _first(alike[_label(text)], gone)
        if number >= 0:
            gone.discard(number)
            lines.append([(f"{glyphs().changed} ", "change"), *_marked(older[number], text)])
        else:
            lines.append([("+ ", "change"), (text, "change")])
    return lines, changed, len(gone)


def _first(numbers: deque[int], gone: set[int]) -> int:
    """Return the first of the numbers that is in ``gone``, -1 when none is; drop those before it."""
    while numbers and numbers[0] not in gone:
        numbers.popleft()
    return numbers[0] if numbers else -1


def _take(counts: Counter[str], text: str) -> bool:
    """Return whether a line is counted, and count it no longer."""
    counts[_quiet(text)] -= 1
    return counts[_quiet(text)] >= 0


def _label(text: str) -> str:
    """Return the column of a row such as ``options : ...``; "" for other lines."""
    label = _LABEL.match(text)
    return label[0] if label is not None else ""


def _quiet(text: str) -> str:
    return _CLOCK.sub("", text)


def _shape(text: str) -> str:
    """Return the line without its numbers: lines of the same shape differ in numbers alone."""
    return _NUMBER.sub("#", _quiet(text))


def _marked(before: str, now: str) -> Iterator[Piece]:
    older = _WORD.findall(before)
    newer = _WORD.findall(now)
    for number, word in enumerate(newer):
        changed = word[0] not in _BETWEEN and (number >= len(older) or older[number] != word)
        yield word, "change" if changed and not _CLOCK.fullmatch(word) else ""


SIGN = "> "
WATCH_SECONDS = 5.0
SHELL = frozenset({"|", ">", ">>", "<", "&", "&&", "||", ";"})
WELCOME = (
    tr("Type a tool and its arguments; Tab completes, Up goes back in history."),
    "",
    tr("  nbctl show                        NB database, on the leader"),
    tr("  sbctl list Chassis                SB database, on the leader"),
    tr("  vsctl NODE show                   Open vSwitch of a node"),
    tr("  ofctl NODE dump-flows br-int      OpenFlow flows of a node"),
    tr("  dpctl NODE dump-conntrack         conntrack entries of a node"),
    tr("  appctl NODE ofproto/trace br-int  daemons of a node"),
    tr("  watch COMMAND                     repeat a command and mark changes"),
    "",
    tr("Changes need --allow-write. Press i to type, Esc to scroll the output."),
)


class OpenLineScreen(BaseScreen):
    """A screen whose line for commands opens by itself."""

    @on(PromptLine.Changed)
    def _leave_by_tab_key(self, event: PromptLine.Changed) -> None:
        """Go to a tab whose key is typed on the empty line: no command begins so."""
        place = next((place for place in PLACES if place.key and place.key == event.text), None)
        if event.sign == SIGN and place is not None:
            self.query_one(PromptLine).close(submitted=False)
            self.navigator.begin_visit(place.mode, "")


class ConsoleScreen(OpenLineScreen):
    """The output of the last command above, the line for the next one below."""

    mode = "console"
    commands: ClassVar[tuple[Command, ...]] = (
        Command("console.type", "i", N_("Type a command"), N_("type"), action="type"),
        Command("console.again", "a", N_("Run the last command again"), N_("again"), action="again"),
        Command(
            "console.explain",
            "d",
            N_("Explain the output, or show it as printed"),
            N_("explain"),
            action="explain",
        ),
        Command(
            "console.filter",
            "slash",
            N_("Find in the output; n next, N previous"),
            N_("/find"),
            action="filter",
        ),
    )
    BINDINGS = [
        *bindings(commands),
        Binding("pageup", "page(-1)", show=False),  # while a command is being typed
        Binding("pagedown", "page(1)", show=False),
    ]

    def __init__(self) -> None:
        super().__init__()
        self.run: CommandRun | None = None
        self.last = ""
        self._repeat: list[str] | None = None  # output of a repeated command; None: it is in the view
        self._started = False  # output of the last command may be there
        self._printed: list[str] | None = None  # the output, while it is shown in words
        self._watch: Timer | None = None
        self._before: list[str] = []  # lines of the watched command's last run
        self._changes = ""

    def body(self) -> Iterable[Widget]:
        yield ListPanel(TextView("\n".join(map(tr, WELCOME)), prose=True, id="output"), title=tr("Output"))

    @property
    def typed(self) -> History:
        if not hasattr(self, "_typed_before"):
            self._typed_before = History("console", most=self.ko.settings.history_lines)
        return self._typed_before

    def set_up(self) -> None:
        self.call_after_refresh(self._invite)

    def _invite(self) -> None:
        """Open the command line at once, unless a command was given on the way here."""
        if not self.last:
            self.action_type()

    def load(self, *, fresh: bool = False) -> None:
        if fresh and self.last:
            self.start(self.last)
        elif not fresh:
            for kind in ("node", "datapath"):
                learn(self, kind)

    def crumbs(self) -> Sequence[str]:
        return (self.last,)

    def facts(self) -> list[Piece]:
        watching: list[Piece] = [(tr("watching"), "warn")] if self._watch is not None else []
        return [*watching, *super().facts()]

    # -- typing ---------------------------------------------------------------------------------------------------

    def action_type(self) -> None:
        prompt = self.query_one(PromptLine)
        if not prompt.sign:
            prompt.open(SIGN, history=self.typed.lines(), completer=self._complete)

    def action_page(self, step: int) -> None:
        """Scroll the output by a page."""
        self.view.action_page(step)

    def _complete(self, text: str) -> list[tuple[str, str]]:
        if not text and self.last:
            return []  # the output needs the room
        node = node_of(text)
        key = f"bridge {node}"
        if node in self.ko.completion_names.get("node", ()) and key not in self.ko.completion_names:
            self.ko.completion_names[key] = [BRIDGE]  # asked once; OVN's own is always there

            def arrived(bridges: list[str]) -> None:
                self.ko.completion_names[key] = bridges or [BRIDGE]
                self.query_one(PromptLine).offer_again()

            self.run_task(key, lambda s, c: _bridges(s, c, node), arrived)
        return completions(text, self.ko.completion_names)

    def open_line(self) -> None:
        self.action_type()

    def apply_args(self, words: str) -> None:
        prompt = self.query_one(PromptLine)
        if prompt.sign == SIGN:
            prompt.close(submitted=False)
        self.start(words)

    def prompt_submitted(self, sign: str, text: str) -> None:
        line = text.strip()
        if sign == SIGN and line.startswith(":"):  # typed as on the other places, where no line is open
            self.run_line(line[1:])
        elif sign == SIGN and line:
            self.start(line)
            if self._watch is None:  # the next command can be typed at once
                self.action_type()

    def action_again(self) -> None:
        if self.last:
            self.start(self.last)
        else:
            self.notices.explain_key(tr("No command was run yet. Press i to type one."))

    # -- explaining -----------------------------------------------------------------------------------------------

    def action_explain(self) -> None:
        """Show the output in words, or again as it was printed."""
        if self._printed is not None:
            printed = self._printed
            self._printed = None
            self.view.show_texts(printed)
            return
        if self.run is None or self._watch is not None or "tool" in self.tasks:
            self.notices.show(tr("Run a command first, then press d to explain its output."))
            return
        printed = self.view.texts
        command = " ".join(self.run.argv)
        width = self.view.size.width

        def question(session: Session, _cancel: Cancel) -> list[Line]:
            from ko_tui.backend.flows.text_names import resolve_names
            from ko_tui.render.explanation import Known, explained_lines

            text = "\n".join(printed)
            return explained_lines(text, Known(*resolve_names(session, text), width), command)

        self.run_task("explain", question, partial(self._explained, printed), label=tr("explaining"))

    def _explained(self, printed: list[str], lines: list[Line]) -> None:
        if not lines:
            self.notices.show(tr("This output cannot be explained."))
            return
        self._printed = printed
        self.view.show_lines(lines, fold=True)
        self.notices.show(tr("Explained. Press d to see the output itself."))

    # -- running --------------------------------------------------------------------------------------------------

    def start(self, line: str) -> None:
        """Run a line; ``watch`` in front runs it again and again."""
        self._stop_watch()
        self.typed.add(line)
        self.last = line
        watched = SPOKEN.sub("", line.removeprefix(f"{WATCH} ").strip())
        self._before = []
        self._changes = ""
        self._started = False
        self._begin(watched)
        if line.startswith(f"{WATCH} "):
            self._watch = self.set_interval(WATCH_SECONDS, lambda: self._begin(watched, again=True))
        self.update_title()

    def _begin(self, line: str, *, again: bool = False, confirmed: bool = False) -> None:
        if again and (self.tasks or self.app.screen is not self):
            return
        try:
            words = shlex.split(line)
        except ValueError as error:
            self._refused(UsageError(tr("The line cannot be split into words: {error}.", error=error)))
            return
        if sign := next((w for w in words if w in SHELL), ""):
            self._refused(
                UsageError(
                    tr("This is not a shell: {sign} does not work here.", sign=sign),
                    tr("Press / to search the output, s to save it to a file."),
                )
            )
            return
        self._repeat = [] if again else None
        self._started = True
        self._printed = None
        self.cancel_task("explain")
        self.view.colour = colour_for(language_of(words))
        if not again:
            self.view.show_text("")
        decoder = codecs.getincrementaldecoder("utf-8")("replace")

        watching = self.last.startswith(f"{WATCH} ")

        def question(session: Session, cancel: Cancel) -> CommandRun | ToolCall:
            from ko_tui.backend.cluster.tool_calls import prepare_call
            from ko_tui.backend.cluster.tools import run_tool

            call = prepare_call(words, session.options.mode)
            if call.decision.writes and watching:
                raise UsageError(tr("Only read-only commands can be repeated."))
            if call.decision.writes and not confirmed:
                return call

            def take(part: bytes) -> None:
                self.report_progress(cancel, decoder.decode(part))

            return run_tool(session, call, cancel=cancel, on_stdout=take, on_stderr=take)

        self.run_task(
            "tool",
            question,
            partial(self._answered, line),
            label="" if again else tr("running"),
            on_error=self._refused,
            on_progress=self._more if self._repeat is None else self._repeat.append,
        )

    def _more(self, text: str) -> None:
        view = self.view
        whole = text.split("\n")
        if view.texts:
            view.texts[-1] += whole[0]
            whole = whole[1:]
        view.add_texts(whole, follow=False)
        self.count_text = plural(len(view.texts), "{count:,} line", "{count:,} lines")

    def _answered(self, line: str, answer: CommandRun | ToolCall) -> None:
        from ko_tui.backend.cluster.runner import CommandRun

        if isinstance(answer, CommandRun):
            self._ran(answer)
        else:
            self._confirm(line, answer)

    def _confirm(self, line: str, call: ToolCall) -> None:
        """Run a command that changes something, once its target was typed."""
        target = call.node or call.tool.word
        where = tr("on node {node}", node=call.node) if call.node else tr("on the database leader")
        lines: list[Line] = [
            [(tr("This will change the cluster, {where}:", where=where), "warn")],
            [("", "")],
            [(visible(" ".join(call.argv)), "strong")],
        ]

        self.view.show_text(tr("No changes were made."))  # until it is confirmed
        confirm_change(self, lines, target, lambda: self._begin(line, confirmed=True))

    def _ran(self, run: CommandRun) -> None:
        self.run = run
        lines = self._output() or [tr("(no output)")]
        if self._watch is not None:
            self._show_watched(lines)
        else:
            self.view.show_texts(lines)
        code = "" if run.exit_code == 0 else tr(", exit status {status}", status=run.exit_code)
        self.mark_loaded(plural(len(lines), "{count:,} line", "{count:,} lines") + code)
        changes = "  " + self._changes if self._watch is not None and self._changes else ""
        self.notices.show_line(
            [
                (f"{run.pod if run.pod.namespace else run.pod.name}  {run.duration_ms:.0f} ms", "dim"),
                (tr(code), "bad"),
                (tr(changes), "change"),
            ]
        )
        if not self.query_one(PromptLine).sign:
            self.set_focus(self.view)  # at once: a line may be opened next

    def _output(self) -> list[str]:
        """Return the lines of the running command, not a copy of them: there may be millions."""
        lines = self.view.texts if self._repeat is None else "".join(self._repeat).split("\n")
        while lines and not lines[-1].strip():
            lines.pop()
        return lines

    def _show_watched(self, lines: list[str]) -> None:
        """Show the output with the words marked that changed since the last run."""
        if not self._before:
            self.view.show_lines([[("  ", ""), (text, "")] for text in lines], stay=True)
        else:
            marked, changed, gone = differences(self._before, lines)
            self.view.show_lines(marked, stay=True)
            self._changes = tr("{changed:,} changed", changed=changed) if changed or gone else ""
            self._changes += tr(", {gone:,} gone", gone=gone) if gone else ""
        self._before = lines

    def _refused(self, error: KoError) -> None:
        self._stop_watch()
        output = self._output() if self._started else []
        lines: list[Line] = [[(tr(error.title), "bad")], [(visible(tr(error.what)), "")]]
        if error.next_step:
            lines.append([(visible(tr(error.next_step)), "dim")])
        if output:
            lines += [[("", "")], [(tr("Earlier output (incomplete):"), "warn")]]
            lines += [[(text, "")] for text in output]
        self.view.show_lines(lines, fold=not output)
        self.mark_loaded("")

    def _stop_watch(self) -> None:
        if self._watch is not None:
            self._watch.stop()
            self._watch = None

    def action_stop(self) -> None:
        self._stop_watch()
        super().action_stop()

    async def action_back(self) -> None:
        if self._watch is not None:
            self._stop_watch()
            self.cancel_task("tool")  # else its answer would take the place of what was marked
            self.update_title()
            self.notices.show(tr("Stopped watching."))
            return
        await super().action_back()

    def exact_commands(self) -> list[str]:
        return [self.run.kubectl()] if self.run is not None else []

    def raw_text(self) -> tuple[str, str]:
        printed = self._printed or self._before
        return "\n".join(printed) if printed else self.view.as_text(), "plain"


def _bridges(session: Session, cancel: Cancel, node: str) -> list[str]:
    from ko_tui.backend.cluster.tool_calls import prepare_call
    from ko_tui.backend.cluster.tools import run_tool

    run = run_tool(session, prepare_call(["vsctl", node, "list-br"]), cancel=cancel)
    return run.stdout.split() if run.exit_code == 0 else []
