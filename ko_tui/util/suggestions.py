"""Suggest the correct spelling of a mistyped word."""

from collections.abc import Iterable
lazy from difflib import get_close_matches

from ko_tui.texts.i18n import tr


def most_similar(word: str, candidates: Iterable[str], cutoff: float = 0.65) -> str:
    """Return the candidate that is most similar to ``word``; "" if none has the similarity ``cutoff``, from 0 to 1."""
    return next(iter(get_close_matches(word, candidates, 1, cutoff)), "")


def did_you_mean(suggestion: str) -> str:
    """Return a suggestion as a question; "" for none."""
    return suggestion and tr("Did you mean {near}?", near=suggestion)


def correction(word: str, candidates: Iterable[str], otherwise: str) -> str:
    """Return the question for the most similar candidate; ``otherwise`` if none is similar."""
    return did_you_mean(most_similar(word, candidates)) or otherwise
