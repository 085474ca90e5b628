"""The filter of the Pods screen."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.finding import Finding

# What the kinds of row are called in a filter (-k pod), and to a person.
KINDS = {
    "": tr("all kinds"),
    "pod": tr("pods"),
    "nic": tr("attachment NICs"),
    "vm": tr("VMs"),
    "node": tr("nodes"),
    "svc": tr("Services"),
}
KIND_CELLS = {
    "pod": "pod",
    "attachment": "nic",
    "vm": "vm",
    "node": "node",
    "service": "svc",
    "address": "ip",
}
_OPTION = regex(
    r"\s*(?:(?P<flag>--problems)(?!\S)|(?P<name>-[nlk]|--by)(?:\s+(?:'(?P<quoted>[^']*)'?|(?P<plain>\S*))|$))\s*"
)
_WELL = ("ok", "info", "skipped")


@dataclass(frozen=True, slots=True)
class Wanted:
    """A filter: ``-n NAMESPACE``, ``-l SELECTOR`` and ``-k KIND`` as kubectl has them, ``--problems`` and ``--by`` as
    ``ko-tui pods`` has them, then words to search for."""

    namespace: str = ""
    selector: str = ""
    kind: str = ""
    words: str = ""
    problems: bool = False
    by: str = ""

    def test(
        self, uids: frozenset[str] | None, states: Mapping[str, Finding]
    ) -> Callable[[Endpoint], bool] | None:
        """Return the test for a row; ``uids``: the objects with the labels of the selector, None if not known."""
        if not (self.namespace or self.kind or self.problems or uids is not None):
            return None
        return lambda e: (
            self.namespace in ("", e.namespace)
            and self.kind in ("", KIND_CELLS.get(e.kind))
            and (uids is None or e.uid in uids)
            and (not self.problems or (e.key in states and states[e.key].severity not in _WELL))
        )

    def __str__(self) -> str:
        options = {"-n": self.namespace, "-l": self.selector, "-k": self.kind}
        given = (f"{name} {shlex.quote(value)}" for name, value in options.items() if value)
        return " ".join(filter(None, [*given, "--problems" if self.problems else "", self.words]))


def read_wanted(text: str) -> Wanted:
    """Return the filter that was typed; options come before the words."""
    found: dict[str, str] = {}
    while option := _OPTION.match(text):
        found[option["name"] or option["flag"]] = option["quoted"] or option["plain"] or ""
        text = text[option.end() :]
    namespace, selector, kind, by = (found.get(name, "") for name in ("-n", "-l", "-k", "--by"))
    return Wanted(namespace, selector, kind, text, "--problems" in found, by)


def row_pattern(words: str) -> str:
    """Return an expression for ``NAMESPACE/NAME`` as one for a row, whose text is ``KIND NAMESPACE NAME ...``."""
    if words.startswith("^"):
        words = rf"^(?:\w+\s+)?{words[1:]}"
    if words.endswith("$") and not words.endswith("\\$"):
        words = rf"{words[:-1]}(?:\s|$)"
    return words.replace("/", "[/ ]")
