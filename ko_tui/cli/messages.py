"""Messages and questions on standard error, beside the result on standard output."""

import errno
import os
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from ko_tui.errors import KoError, NotConfirmed
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible
lazy from ko_tui.render.folding import wrapped


class _ProgressLine:
    """The state of the line of progress, which another thread draws, and of the rows ``above`` it."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.is_shown = False
        self.above: Sequence[str] = ()


_line = _ProgressLine()


def note(text: str) -> None:
    """Print a message after the name of the program."""
    detail(f"ko-tui: {tr(text)}")


def detail(text: str) -> None:
    """Print a message without the name of the program. A closed terminal must not stop a cleanup."""
    try:
        with _without_progress():
            print(visible(text), file=sys.stderr, flush=True)
    except OSError as error:
        if error.errno != errno.EIO:
            raise


def report(error: KoError) -> None:
    """Print an expected error: its title unless that adds no information, what happened, and the next step."""
    what = tr(error.what)
    is_generic = tr(error.title) in (tr("Invalid request"), tr("Not found"))
    note(what if is_generic else tr("{name}: {text}", name=tr(error.title), text=what))
    if error.next_step:
        detail(f"  {tr(error.next_step)}")


def progress(text: str = "", above: Sequence[str] = ()) -> None:
    """Replace the line of progress on a terminal, and the lines ``above`` it; "" removes them all.

    The line is cut, and the others are wrapped, since only whole rows can be replaced.
    """
    if not sys.stderr.isatty():
        return
    rows = _wrapped_rows(above) if text and above else ()
    with _line.lock:
        if text or _line.is_shown:
            row = f"\r\x1b[K{_cut_to_row(visible(tr(text)))}"
            print(_replacing_rows(_line.above, rows), row, sep="", end="", file=sys.stderr, flush=True)
        _line.is_shown = bool(text)
        _line.above = rows


def _wrapped_rows(lines: Sequence[str]) -> Sequence[str]:
    """Return the rows of some lines, as far as the cursor can return to the first."""
    rows = [row for line in lines for row in wrapped(visible(line), _columns() - 1)]
    return tuple(rows[: (os.get_terminal_size(sys.stderr.fileno()).lines or 24) - 1])


def _replacing_rows(old: Sequence[str], new: Sequence[str]) -> str:
    """Return the output that replaces the rows above the cursor (ECMA-48: CUU, ED and EL)."""
    if old == new:
        return ""
    erase = f"\r\x1b[{len(old)}A\x1b[J" if old else "\r\x1b[K"
    return erase + "".join(f"{row}\n" for row in new)


def _columns() -> int:
    return os.get_terminal_size(sys.stderr.fileno()).columns or 80


def _cut_to_row(text: str) -> str:
    return text[: (_columns() - 1) // (1 if text.isascii() else 2)]


@contextmanager
def _without_progress() -> Iterator[None]:
    """Remove the line of progress, and keep it away while a block uses the terminal."""
    with _line.lock:
        progress()
        yield


def lend_terminal(use: Callable[[], None]) -> None:
    """Call a function that uses the terminal, without a line of progress."""
    with _without_progress():
        use()


def ask(prompt: str) -> str | None:
    """Return the line that the user types after a prompt; None without a terminal."""
    if not sys.stdin.isatty():
        return None
    with _without_progress():
        print(visible(prompt), end="", file=sys.stderr, flush=True)
        return sys.stdin.readline().strip()


def confirm(effect: str, *, target: str, given: str = "") -> None:
    """Print the effect of a change, and have the user type ``target``. Raises NotConfirmed.

    ``given`` is the value of ``--yes``, which replaces the question and must equal ``target``.
    """
    lines = wrapped(tr(effect), _columns() - 3) if sys.stderr.isatty() else tr(effect).split("\n")
    detail("\n  ".join([tr("This will change the cluster:"), *lines]))
    if given:
        if given != target:
            raise NotConfirmed(
                tr("--yes names {given!r}, but the target is {target!r}.", given=given, target=target),
                tr("Use --yes {target}.", target=target),
            )
        return
    answer = ask(tr("Type {target} to continue: ", target=target))
    if answer is None:
        raise NotConfirmed(
            tr("Confirmation needs a terminal."), tr("Confirm with --yes {target}.", target=target)
        )
    if answer != target:
        raise NotConfirmed(tr("The typed name does not match."))


def agree(question: str, *, default: bool = False) -> bool | None:
    """Return the answer to a yes-or-no question; None without a terminal."""
    answer = ask(f"{question} {'[Y/n]' if default else '[y/N]'} ")
    if answer is None:
        return None
    return {"y": True, "yes": True, "n": False, "no": False}.get(answer.lower(), default)


def confirm_large_read(size: int, pod: str) -> bool:
    """Return whether the user agrees to read a log of ``size`` bytes; False without a terminal."""
    return bool(agree(tr("The log on {pod} is {size:.0f} MB. Read it?", pod=pod, size=size / 1e6)))
