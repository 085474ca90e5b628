"""The differences between two outputs of the same command, word by word."""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece
from ko_tui.util.regex import regex

# These values change in every dump, so they do not count (ovs-ofctl(8), ovs-dpctl(8)).
_CLOCK = regex(
    r"\b(?:duration|idle_age|hard_age|used|timeout|xid)[=:]\s?[\w.]+|last \w+ [\d.]+ ?m?s ago|Elections? .* ago"
)
_NUMBER = regex(r"\d[\d.:a-fx]*")
_COLUMN = regex(r"^\s*[\w-]+\s+: ")
_SEPARATORS = " ,;{}()[]"
_TOKEN = regex(r"[ ,;{}()\[\]]+|[^ ,;{}()\[\]]+")


class OutputDiff(NamedTuple):
    """The new output with its changes marked, the number of new or changed lines, and that of removed ones."""

    lines: list[Line]
    changed: int
    removed: int


def differences(old: Sequence[str], new: Sequence[str]) -> OutputDiff:
    """Compare two outputs. The order of their lines does not matter."""
    common = Counter(map(_without_clocks, old)) & Counter(map(_without_clocks, new))
    common_in_old = common.copy()
    unmatched = _UnmatchedLines([text for text in old if not _consume(common_in_old, text)])
    lines: list[Line] = []
    changed = 0
    for text in new:
        if _consume(common, text):
            lines.append([("  ", ""), (text, "")])
            continue
        changed += 1
        if (previous := unmatched.pop_similar(text)) is not None:
            lines.append([(f"{glyphs().changed} ", "change"), *_mark_changes(previous, text)])
        else:
            lines.append([("+ ", "change"), (text, "change")])
    return OutputDiff(lines, changed, len(unmatched.remaining))


class _UnmatchedLines:
    """The old lines that have no identical new line, indexed by shape and by column."""

    def __init__(self, texts: Sequence[str]) -> None:
        self.remaining = dict(enumerate(texts))
        self._indexes: dict[str, deque[int]] = defaultdict(deque)
        for index, text in enumerate(texts):
            for key in {_shape(text), _column(text)}:
                self._indexes[key].append(index)

    def pop_similar(self, text: str) -> str | None:
        """Remove and return the first line of the same shape, else of the same column."""
        similar = self._pop(_shape(text))
        if similar is None and (column := _column(text)):
            return self._pop(column)
        return similar

    def _pop(self, key: str) -> str | None:
        indexes = self._indexes[key]
        while indexes:
            if (text := self.remaining.pop(indexes.popleft(), None)) is not None:
                return text
        return None


def _consume(counts: Counter[str], text: str) -> bool:
    """Count a line down, and return whether one was left."""
    key = _without_clocks(text)
    counts[key] -= 1
    return counts[key] >= 0


def _column(text: str) -> str:
    """Return the start of a database row's line, such as ``options : ``; "" for other lines."""
    column = _COLUMN.match(text)
    return column[0] if column is not None else ""


def _without_clocks(text: str) -> str:
    return _CLOCK.sub("", text)


def _shape(text: str) -> str:
    """Return a line without its numbers."""
    return _NUMBER.sub("#", _without_clocks(text))


def _mark_changes(old: str, new: str) -> Iterator[Piece]:
    old_tokens = _TOKEN.findall(old)
    for index, token in enumerate(_TOKEN.findall(new)):
        differs = index >= len(old_tokens) or old_tokens[index] != token
        is_marked = differs and token[0] not in _SEPARATORS and not _CLOCK.fullmatch(token)
        yield token, "change" if is_marked else ""
