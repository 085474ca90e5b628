"""Explain tracked connections, and a single value of ``ct_state``."""

from collections.abc import Iterator, Mapping

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.values import describe_ct_state, parse_ct_state
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

CT_STATE = regex(r"\A\s*(?:ct_state\s*[=(:]\s*)(\S+?)\)?\s*\Z|\A\s*((?:[+-][a-z]{3,4}){1,8})\s*\Z")
"""A text that is only ``ct_state=VALUE``, or only flags such as ``+new-est``."""
_EXCLUSIVE_FLAGS = (("new", "est"), ("inv", "est"), ("inv", "new"))


def explain_ct_state(output: ToolOutput) -> ExplainedState | None:
    """Explain one value of ``ct_state``. Return None if the text has no valid flags."""
    match = CT_STATE.match(output.text)
    if match is None:
        return None
    value = match[1] or match[2]
    flags = parse_ct_state(value)
    if not flags:
        return None
    rows = []
    for name, is_set in flags.items():
        if meaning := meaning_of("fields", f"ct.{name}"):
            rows.append(f"{name}: {meaning.yes if is_set else meaning.no}")
    summary = tr("ct_state {value}: {text}.", value=value, text=describe_ct_state(flags))
    return ExplainedState(summary, list(_impossible_flags(flags)), rows)


def _impossible_flags(flags: Mapping[str, bool]) -> Iterator[str]:
    for first, second in _EXCLUSIVE_FLAGS:
        if flags.get(first) and flags.get(second):
            yield tr("{first} and {second} are never set together.", first=first, second=second)
    if flags.get("trk") is False and any(flags.values()):
        yield tr(
            "Without trk, no other flag is set: the packet has not passed through the connection tracker."
        )
