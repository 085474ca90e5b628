"""Name the ACLs that the sets of connections cannot judge: these cover only a first packet and its reply."""

from __future__ import annotations

from collections.abc import Iterable

from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.texts.i18n import abbreviate, tr
from ko_tui.util.regex import regex

_CHANGING_FIELD = regex(r"(?<![\w$@.])(?:ct\.(?:new|est)|ct_state|tcp\.flags)\b")
_MAX_NAMED = 3


def unchecked_later_packets(matches: Iterable[str]) -> list[Finding]:
    """Return a finding if one of these matches of ACLs has a field that changes during a connection."""
    changing = sorted(set(filter(_CHANGING_FIELD.search, matches)))
    title = tr(
        "Not checked: the later packets of connections, for the ACLs {matches}. Trace these connections.",
        matches=abbreviate(changing, _MAX_NAMED),
    )
    return (
        [Finding(Severity.UNKNOWN, "later_packets", title, facts={"matches": changing})] if changing else []
    )
