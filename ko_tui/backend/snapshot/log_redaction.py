"""Remove the words from a log or an event that could be names.

A log can name objects that no longer exist, which the redactor does not know. So only known words are kept.
"""

from __future__ import annotations

import re
from functools import cache

from ko_tui.backend.snapshot.redaction import ADDRESSES, name_parts, vocabulary
from ko_tui.ovn.explain.log_catalogue import fixed_texts
from ko_tui.util.regex import regex

MASK = "x"
# The parts of a log line's head, and what log_ending.py and failed_pods.py look for.
_OWN_WORDS = (
    "go klog emer err warn info dbg exiting killing kubectl metadata generatename "
    "liveness readiness startup probe retrieve container logs apis watch"
)
_TIME_OR_NUMBER = regex(r"[IWEF]\d{4}|\d\dT\d\d|\d{1,9}Z|\d{1,7}")
_DASHED_ADDRESS = r"\d{1,3}(?:-\d{1,3}){3}"  # as in host names
_ADDRESS_OR_WORD = regex(rf"(?P<address>{ADDRESSES})|{_DASHED_ADDRESS}|[^\W_]+")


def with_known_words(text: str) -> str:
    """Return a text with MASK for each word that is not public. Addresses stay, for the redactor to replace."""
    return _ADDRESS_OR_WORD.sub(_masked, text)


def _masked(match: re.Match[str]) -> str:
    word = match[0]
    is_public = match["address"] or word.lower() in _public_words() or _TIME_OR_NUMBER.fullmatch(word)
    return word if is_public else MASK


@cache
def _public_words() -> frozenset[str]:
    words = (word.lower() for text in (*fixed_texts(), _OWN_WORDS) for word in name_parts(text))
    return vocabulary() | frozenset(words)
