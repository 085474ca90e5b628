"""Shorten the texts of a column so that those which differ still do."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from itertools import groupby

from rich.cells import cell_len

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import cut
from ko_tui.util.regex import regex

MIN_START = 8  # cells
_TOKEN = regex(r"[\da-zA-Z]+\W*|.")  # a word or a part of a name or address, with the separator after it


def distinct_cuts(texts: Collection[str], width: int, keeps_end: Container[str] = ()) -> dict[str, str]:
    """Return each of some different texts in ``width`` cells.

    A text loses its end, unless it is in ``keeps_end``. If it then looks like another, it keeps the parts that differ.
    """
    tokens = {text: tuple(_TOKEN.findall(text)) for text in texts}
    cuts = {text: _with_end(text, width) if text in keeps_end else cut(text, width) for text in texts}
    for group in _alike(cuts):
        cuts |= _at_forks(group, [tokens[text] for text in group], width)
    for group in _alike(cuts):  # now like a text of another group
        cuts |= _at_forks(group, tokens.values(), width)
    return cuts


def _with_end(text: str, width: int) -> str:
    """Return a list of conditions with its last one whole, if that leaves room for the start of the first."""
    start, _, last = text.rpartition(", ")
    room = width - cell_len(last) - 1
    if cell_len(text) <= width or room < MIN_START:
        return cut(text, width)
    return f"{cut(f'{start},', room)} {last}"


def _alike(cuts: Mapping[str, str]) -> list[list[str]]:
    texts = defaultdict[str, list[str]](list)
    for text, short in cuts.items():
        texts[short].append(text)
    return [group for group in texts.values() if len(group) > 1]


def _at_forks(texts: Iterable[str], others: Iterable[tuple[str, ...]], width: int) -> dict[str, str]:
    """Return each text with the tokens at which it first differs from each of the ``others``."""
    followers = defaultdict[tuple[str, ...], set[tuple[str, ...]]](set)
    for tokens in others:
        for index in range(len(tokens) + 1):
            followers[tokens[:index]].add(tokens[index : index + 1])
    cuts = {}
    for text in texts:
        own = tuple(_TOKEN.findall(text))
        forks = {min(index, len(own) - 1) for index in range(len(own) + 1) if len(followers[own[:index]]) > 1}
        cuts[text] = _around(own, forks, width)
    return cuts


def _around(tokens: Sequence[str], needed: Collection[int], width: int) -> str:
    """Return the ``needed`` tokens, the last first, and as many of those near them and at the start as fit."""
    if cell_len(whole := "".join(tokens)) <= width:
        return whole

    def rank(index: int) -> tuple[float, int]:
        return min(index + 0.5, *(abs(index - each) for each in needed)), -index

    kept: set[int] = set()
    for index in sorted(range(len(tokens)), key=rank):
        is_near = index in needed or index == 0 or not kept.isdisjoint((index - 1, index + 1))
        if is_near and (not kept or cell_len(_joined(tokens, {*kept, index})) <= width):
            kept.add(index)
    return cut(_joined(tokens, kept), width, middle=True)


def _joined(tokens: Sequence[str], kept: Container[int]) -> str:
    runs = groupby(range(len(tokens)), key=kept.__contains__)
    return "".join(
        "".join(tokens[index] for index in run) if is_kept else glyphs().ellipsis for is_kept, run in runs
    )
