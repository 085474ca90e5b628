"""The filter of the Pods screen."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ko_tui.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint

KIND_CELLS = {
    "pod": "pod",
    "attachment": "nic",
    "vm": "vm",
    "node": "node",
    "service": "svc",
    "address": "ip",
}
_OPTION = regex(r"\s*-(?P<name>[nlk])(?:\s+(?:'(?P<quoted>[^']*)'?|(?P<plain>\S*))|$)\s*")


@dataclass(frozen=True, slots=True)
class Wanted:
    """A filter: ``-n NAMESPACE``, ``-l SELECTOR`` and ``-k KIND`` as kubectl has them, then words to search for."""

    namespace: str = ""
    selector: str = ""
    kind: str = ""
    words: str = ""

    def test(self, uids: frozenset[str] | None) -> Callable[[Endpoint], bool] | None:
        """Return the test for a row; ``uids``: the objects with the labels of the selector, None if not known."""
        if not (self.namespace or self.kind or uids is not None):
            return None
        return lambda e: (
            self.namespace in ("", e.namespace)
            and self.kind in ("", KIND_CELLS.get(e.kind))
            and (uids is None or e.uid in uids)
        )

    def __str__(self) -> str:
        options = {"-n": self.namespace, "-l": self.selector, "-k": self.kind}
        given = (f"{name} {shlex.quote(value)}" for name, value in options.items() if value)
        return " ".join([*given, *([self.words] if self.words else [])])


def read_wanted(text: str) -> Wanted:
    """Return the filter that was typed; options come before the words."""
    found: dict[str, str] = {}
    while option := _OPTION.match(text):
        found[option["name"]] = option["quoted"] or option["plain"] or ""
        text = text[option.end() :]
    return Wanted(found.get("n", ""), found.get("l", ""), found.get("k", ""), text)
