"""The terminal as the front end of a query: results on standard output, all else on standard error."""

import codecs
import sys
import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import BinaryIO, TextIO

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.progress import tracking
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, Result
from ko_tui.cli import messages, output
from ko_tui.cli.signals import cancel_on_signal
from ko_tui.command_list import CommandEntry
from ko_tui.errors import KoError
from ko_tui.render.formats import structured_text
from ko_tui.render.page import Page
from ko_tui.syntax.query_loader import load_renderer
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import visible

MAX_EARLY = 8  # lines that are shown before the result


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
        self._early: Sequence[str] = ()
        self._progress_text = ""

    @contextmanager
    def tracking(self) -> Iterator[None]:
        """Show the progress of long work. Between the parts of a stream, only steps do.

        The result replaces what was shown early. If the work ends without one, that stays on the terminal.
        """
        is_plain = sys.stderr.isatty() and not self._query.streams and self._query.uses_cluster(self.options)
        try:
            with tracking(
                self.cancel, self._show_progress, default=N_("Working for {seconds} s") if is_plain else ""
            ):
                yield
        except BaseException:
            for line in self._early:
                messages.detail(line)
            raise

    def _show_progress(self, text: str) -> None:
        self._progress_text = text
        with suppress(OSError):  # the terminal may be gone
            messages.progress(
                "" if self._reads_terminal else text and text + tr(" (ctrl+c stops)"), self._early
            )

    @property
    def shows_early(self) -> bool:
        is_for_person = self.is_terminal and sys.stderr.isatty() and not self._query.prints_json
        return is_for_person and not self._query.streams

    def show_early(self, lines: Iterable[str]) -> None:
        if self.shows_early and (shown := list(lines)):
            more = ["..."] if shown[MAX_EARLY:] else []
            # The label is in the first line, which stays on the terminal if the user presses Enter meanwhile.
            first = tr("Preliminary: {text}", text=shown[0])
            self._early = [first, *(f"  {line}" for line in (*shown[1:MAX_EARLY], *more))]
            self._show_progress(self._progress_text or tr("Working"))

    def confirm(self, effect: str, *, target: str, aliases: Sequence[str] = ()) -> None:
        given = target if self._yes and self._yes in aliases else self._yes
        messages.confirm(effect, target=target, given=given)

    def ask(self, prompt: str) -> str | None:
        return messages.ask(prompt)

    def agree(self, question: str, *, default: bool = False) -> bool | None:
        return None if self._yes or not sys.stderr.isatty() else messages.agree(question, default=default)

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
    def stdin(self) -> BinaryIO:
        self._reads_terminal = sys.stdin.isatty()
        return sys.stdin.buffer

    @property
    def is_terminal(self) -> bool:
        return sys.stdout.isatty()

    def show(self, value: object, *, json_indent: int | None = None, max_rows: int = 0) -> None:
        """Print a result or an item of a stream, in the format of ``-o`` or by the command's renderer."""
        self.progress()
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
