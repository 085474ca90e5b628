"""The error for a fact that the model does not have."""

from __future__ import annotations


class UnreadError(Exception):
    """A fact could not be read or predicted. ``reason`` is a sentence."""

    def __init__(self, reason: str, *, is_error: bool = False) -> None:
        super().__init__(reason)
        self.reason = reason
        self.is_error = is_error
