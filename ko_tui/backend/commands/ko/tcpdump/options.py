"""Translate the options of tcpdump(8) into those of ``ko-tui tcpdump``."""

from collections import deque
from collections.abc import Iterator, Sequence
from typing import Literal, get_args

from ko_tui.errors import PolicyRefusal, UsageError
from ko_tui.texts.i18n import tr

TimeFormat = Literal["clock", "none", "epoch", "delta", "date", "since"]
"""In the order in which tcpdump selects them by the number of ``-t`` options."""

_FLAGS = {"e": "--macs", "x": "--hex", "X": "--hex", "A": "--hex", "h": "--help"}
_WITH_VALUE = {"c": "--count", "s": "--snaplen", "w": "--write", "i": "--interface", "Q": "--direction"}
# These are always in effect here, or concern tcpdump's own output format.
_IGNORED_LETTERS = "nlUpKNObfuHq#vSt"
_IGNORED_LONG_OPTIONS = (
    "--packet-buffered",
    "--immediate-mode",
    "--no-promiscuous-mode",
    "--number",
    "--no-optimize",
    "--dont-verify-checksums",
    "--absolute-tcp-sequence-numbers",
)
_UNSUPPORTED_FORMAT_LETTERS = "vS"
_FORBIDDEN = {
    "z": "runs a program",
    "Z": "changes the user",
    **dict.fromkeys("rFV", "reads a file in the pod"),
    **dict.fromkeys("GCW", "writes files in the pod"),
}


def translate_options(given: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the arguments for ko-tui's parser, and the given format options that ko-tui does not support.

    Raises PolicyRefusal for an option that is never allowed, and UsageError for an unknown one.
    """
    args: list[str] = []
    letters: list[str] = []
    remaining = deque(given)
    while remaining and remaining[0] != "--":
        word = remaining.popleft()
        if _is_short_option(word):
            for letter, translation in _read_short_options(word, remaining):
                letters.append(letter)
                args += translation
        elif word not in _IGNORED_LONG_OPTIONS:
            args.append(word)
    unsupported = [f"-{letter}" for letter in _UNSUPPORTED_FORMAT_LETTERS if letter in letters]
    return [*_time_option(letters.count("t")), *args, *remaining], unsupported


def _is_short_option(word: str) -> bool:
    return word.startswith("-") and not word.startswith("--") and word != "-"


def _read_short_options(word: str, remaining: deque[str]) -> Iterator[tuple[str, list[str]]]:
    """Yield each letter of a word such as ``-nnc5`` with its translation. A value may be taken from ``remaining``."""
    for position, letter in enumerate(word[1:], 1):
        if letter not in _WITH_VALUE:
            yield letter, _translate_flag(letter)
            continue
        attached_value = word[position + 1 :]
        if not attached_value and not remaining:
            raise UsageError(tr("-{letter} needs a value.", letter=letter), tr("See ko-tui tcpdump --help."))
        yield letter, [f"{_WITH_VALUE[letter]}={attached_value or remaining.popleft()}"]
        return


def _translate_flag(letter: str) -> list[str]:
    if letter in _FLAGS:
        return [_FLAGS[letter]]
    if letter in _IGNORED_LETTERS:
        return []
    if letter in _FORBIDDEN:
        raise PolicyRefusal(
            tr(
                "tcpdump -{letter} {never}; ko-tui is read-only and never allows it.",
                letter=letter,
                never=_FORBIDDEN[letter],
            ),
            tr("Use -w FILE to write a local file, or -w - to write to a pipe."),
        )
    raise UsageError(
        tr("tcpdump option -{letter} is not allowed; ko-tui is read-only.", letter=letter),
        tr("See ko-tui tcpdump --help; -w - pipes the packets to your own tcpdump."),
    )


def _time_option(count: int) -> list[str]:
    formats = get_args(TimeFormat)
    if count >= len(formats):
        raise UsageError(tr("-t may be given five times at most."), tr("See ko-tui tcpdump --help."))
    return [f"--time={formats[count]}"] if count else []
