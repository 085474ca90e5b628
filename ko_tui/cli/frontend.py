"""The terminal as the front end of a query: results on standard output, all else on standard error."""

from __future__ import annotations

import codecs
import sys
import threading
from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager, suppress
from typing import TextIO

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.progress import tracking
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, Result
from ko_tui.cli import messages, output
from ko_tui.cli.signals import cancel_on_signal
from ko_tui.command_line.queries import CommandEntry
from ko_tui.command_line.query_loader import load_renderer
from ko_tui.errors import KoError
from ko_tui.render.formats import structured_text
from ko_tui.render.page import Page
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import visible

MAX_EARLY = 8  # problems that are printed before the result


class MessageFrontend(Frontend):
    """Prints messages only. It serves until the arguments are parsed."""

    def note(self, text: str) -> None:
        messages.note(text)

    def detail(self, text: str) -> None:
        messages.detail(text)

    def report(self, error: KoError) -> None:
        messages.report(error)

    def progress(self, text: str = "") -> None:
        messages.progress(text)


class TerminalFrontend(MessageFrontend):
    """Prints the output of one query. ``yes`` is the value of ``--yes``."""

    def __init__(
        self, command: CommandEntry, query: Query[Result], options: SessionOptions, yes: str
    ) -> None:
        self.cancel = Cancel()
        self.options = options
        self._command = command
        self._query = query
        self._yes = yes
        self._stdout = _ByteWriter(sys.stdout)
        self._stderr = _ByteWriter(sys.stderr)
        self._printing = threading.Lock()
        self._reads_terminal = False  # a line of progress would then overwrite what the user types
        self._early = _EarlyProblems()

    def tracking(self) -> AbstractContextManager[None]:
        """Return a context in which long work shows its progress. Between the parts of a stream, only steps do."""
        is_plain = sys.stderr.isatty() and not self._query.streams and self._query.uses_cluster(self.options)
        default = N_("Working for {seconds} s") if is_plain else ""
        return tracking(self.cancel, self._show_progress, default=default)

    def _show_progress(self, text: str) -> None:
        with suppress(OSError):  # the terminal may be gone
            if text:
                self._early.print_new()
            self.progress("" if self._reads_terminal else text and text + tr(" (ctrl+c stops)"))

    @property
    def shows_early(self) -> bool:
        is_for_person = self.is_terminal and sys.stderr.isatty() and not self._query.prints_json
        return is_for_person and not self._query.streams

    def show_early(self, titles: Iterable[str]) -> None:
        if self.shows_early:
            self._early.add(titles)

    def confirm(self, effect: str, *, target: str, aliases: Sequence[str] = ()) -> None:
        given = target if self._yes and self._yes in aliases else self._yes
        messages.confirm(effect, target=target, given=given)

    def ask(self, prompt: str) -> str | None:
        return messages.ask(prompt)

    def interruptible(self, message: str) -> AbstractContextManager[object]:
        return cancel_on_signal(self.cancel, message)

    def emit(self, item: object) -> None:
        self.show(item)

    def update(self, result: Result) -> None:
        self.clear()
        self.show(result, max_rows=max(0, output.terminal_size()[1] - 1))

    def clear(self) -> None:
        if self.is_terminal and not self._query.prints_json:
            print("\x1b[H\x1b[2J", end="", flush=True)

    def write(self, data: bytes) -> None:
        self.progress()
        self._stdout.write(data)

    def write_error(self, data: bytes) -> None:
        self.progress()
        self._stderr.write(data)

    @property
    def stdin(self) -> TextIO:
        self._reads_terminal = sys.stdin.isatty()
        return sys.stdin

    @property
    def is_terminal(self) -> bool:
        return sys.stdout.isatty()

    def show(self, value: object, *, json_indent: int | None = None, max_rows: int = 0) -> None:
        """Print a result or an item of a stream, in the format of ``-o`` or by the command's renderer."""
        self.progress()
        if self._early.printed:
            messages.detail("")
        with self._printing:
            if self._query.prints_json:
                print(structured_text(value, self._query, json_indent=json_indent))
            else:
                is_wide = self._query.output_format == "wide" and not max_rows
                page = Page(0 if is_wide else output.terminal_size()[0], self.options)
                output.print_blocks(
                    load_renderer(self._command)(value, self._query, page),
                    fold=not is_wide,
                    max_rows=max_rows,
                )
            sys.stdout.flush()


class _EarlyProblems:
    """The problems that precede a result. They are printed with the progress, so a quick command has none."""

    def __init__(self) -> None:
        self.printed = 0  # lines
        self._titles: list[str] = []

    def add(self, titles: Iterable[str]) -> None:
        self._titles = list(dict.fromkeys((*self._titles, *titles)))

    def print_new(self) -> None:
        titles = self._titles
        if not titles:
            return
        lines = [tr("Found so far (preliminary; the result names the causes):")]
        lines += (f"  {title}" for title in titles[:MAX_EARLY])
        if len(titles) > MAX_EARLY:
            lines.append("  ...")
        for line in lines[self.printed :]:
            messages.detail(line)
        self.printed = len(lines)


class _ByteWriter:
    """Writes bytes as they come: unchanged to a pipe, and with control characters escaped to a terminal."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")

    def write(self, data: bytes) -> None:
        if self._stream.isatty():
            self._stream.write(visible(self._decoder.decode(data)))
        else:
            self._stream.buffer.write(data)
        self._stream.flush()
