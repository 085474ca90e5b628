"""Explain a log, Kubernetes events or a ``ct_state``: a summary, what looks wrong, then each row."""

from collections.abc import Callable
from textwrap import dedent

from msgspec.structs import replace

from ko_tui.ovn.explain.clues import topic_of
from ko_tui.ovn.explain.logs.messages import plain_messages
from ko_tui.ovn.explain.logs.other_lines import OtherLines
from ko_tui.ovn.explain.outputs import ct_state, events, kubernetes_events
from ko_tui.ovn.explain.outputs.fragments import explain_fragment
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.output.sections import sections

EXPLAINERS: dict[str, Callable[[ToolOutput], ExplainedState | None]] = {
    "ct_state": ct_state.explain_ct_state,
    "events": kubernetes_events.explain_events,
    "log": events.explain_pasted_log,
}
MAX_SEARCHED = 50_000  # characters at the end of a text of no known kind


def explain_state(text: str, kind: str = "", command: str = "") -> ExplainedState | None:
    """Explain one output. Return None if its kind is unknown, or if it has no rows.

    ``kind`` is a key of ``EXPLAINERS``; without one it is detected. ``command`` printed the text.
    """
    if kind not in EXPLAINERS:
        kinds = (section.kind for section in sections(text) if section.kind in EXPLAINERS)
        kind = next(kinds, "") or kind_of_free_text(text) or ("log" if quotes_message(text) else "")
    if not kind:
        return explain_fragment(text)
    explained = EXPLAINERS[kind](ToolOutput(text if kind == "log" else dedent(text), command))
    if explained is None:
        return explain_fragment(text)
    return replace(explained, kind=explained.kind or kind)


def kind_of_free_text(text: str) -> str:
    """Return the kind of a text that ``sections`` does not recognize: ``ct_state`` or ""."""
    return "ct_state" if ct_state.CT_STATE.match(text) else ""


def quotes_message(text: str) -> bool:
    """Return whether a text has a known log message without its time and source."""
    others = OtherLines()
    messages = plain_messages(text[-MAX_SEARCHED:], others=others)
    return any(
        message.key or message.root_cause or topic_of("", message.text) for message in messages
    ) or any(others.problems())
