"""Messages and questions on standard error, beside the result on standard output."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable

from ko_tui.errors import KoError, NotConfirmed
from ko_tui.i18n import tr
from ko_tui.util.escaping import visible


def note(text: str) -> None:
    """Print a message after the name of the program."""
    print(f"ko-tui: {visible(tr(text))}", file=sys.stderr, flush=True)


def note_left(problems: Iterable[str]) -> None:
    """Print what a command could not remove from the cluster."""
    for left in problems:
        note(tr("left in the cluster: {left}; ko-tui --allow-write cleanup removes it", left=left))


def report(error: KoError) -> None:
    """Print an expected error: title, what happened, what to do next."""
    note(tr("{name}: {text}", name=tr(error.title), text=tr(error.what)))
    if error.next_step:
        print(f"  {visible(tr(error.next_step))}", file=sys.stderr)


def counter(text: str) -> Callable[[int, int], None]:
    """Return a function that shows a text with {done} and {count} as the line of progress."""
    return lambda done, count: progress(tr(text, done=done, count=count))


def progress(text: str = "") -> None:
    """Replace the line of progress on a terminal; "" removes it."""
    if sys.stderr.isatty():
        print(f"\r\x1b[K{visible(tr(text))}", end="", file=sys.stderr, flush=True)


def detail(text: str) -> None:
    """Print a message without the name of the program."""
    print(visible(text), file=sys.stderr, flush=True)


def ask(prompt: str) -> str | None:
    """Return the line that the user types after a prompt; None without a terminal."""
    if not sys.stdin.isatty():
        return None
    print(visible(prompt), end="", file=sys.stderr, flush=True)
    return sys.stdin.readline().strip()


def confirm(what: str, *, target: str, given: str = "") -> None:
    """Say ``what`` will happen and ask for ``target`` to be typed. Raises NotConfirmed.

    ``given`` is the value of ``--yes``: it must be the target's name. Without a terminal and without ``--yes``
    nothing is done.
    """
    said = "\n".join(map(tr, what.split("\n"))) if "\n" in what else tr(what)  # a part of a Phrase is none
    print(f"{tr('This will change the cluster:')}\n  {visible(said)}", file=sys.stderr)
    if given:
        if given != target:
            raise NotConfirmed(
                tr("--yes names {given!r}, but the target is {target!r}.", given=given, target=target),
                tr("Use --yes {target}.", target=target),
            )
        return
    if not sys.stdin.isatty():
        raise NotConfirmed(
            tr("Confirmation needs a terminal."), tr("Confirm with --yes {target}.", target=target)
        )
    print(tr("Type {target} to continue: ", target=visible(target)), end="", file=sys.stderr, flush=True)
    if sys.stdin.readline().strip() != target:
        raise NotConfirmed(tr("The typed name does not match."))


def agreed(given: bool) -> Callable[[int, str], bool]:
    """Return what asks before a large log is read: yes when ``given``, no without a terminal."""

    def ask(size: int, pod: str) -> bool:
        if given or not sys.stdin.isatty():
            return given
        text = tr("The log on {pod} has {size:.0f} MB. Read it? [y/N]", pod=visible(pod), size=size / 1e6)
        print(text, end=" ", file=sys.stderr, flush=True)
        return sys.stdin.readline().strip().lower() in ("y", "yes")

    return ask
