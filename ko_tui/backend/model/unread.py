"""The error for a fact that the model does not have."""

from __future__ import annotations

from ko_tui.errors import ClusterError
from ko_tui.i18n import N_


class UnreadError(ClusterError):
    """A fact could not be read or predicted. ``reason`` is a sentence."""

    title = N_("Cannot be checked")

    def __init__(self, reason: str, *, is_error: bool = False) -> None:
        super().__init__(reason)
        self.reason = reason
        self.is_error = is_error
