"""Explain the output of a tool that prints state: a summary, what looks wrong, then each row.

To support another output, add the form of its lines to ``ovn/output`` and its function to ``EXPLAINERS``.
"""

from __future__ import annotations

from collections.abc import Callable
from textwrap import dedent

from msgspec.structs import replace

from ko_tui.ovn.explain.clues import topic_of
from ko_tui.ovn.explain.logs.messages import plain_messages
from ko_tui.ovn.explain.logs.other_lines import OtherLines
from ko_tui.ovn.explain.outputs import (
    conntrack,
    counters,
    descriptions,
    events,
    kubernetes_events,
    load_balancers,
    raft,
    records,
    routers,
    show,
    switches,
)
from ko_tui.ovn.explain.outputs.fragments import explain_fragment, with_known_lines
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.output.sections import sections
from ko_tui.texts.i18n import tr

EXPLAINERS: dict[str, Callable[[ToolOutput], ExplainedState | None]] = {
    "acls": switches.explain_acls,
    "cluster_status": raft.explain_cluster_status,
    "connections": conntrack.explain_connections,
    "conntrack_statistics": counters.explain_conntrack_statistics,
    "coverage": counters.explain_coverage,
    "ct_state": conntrack.explain_ct_state,
    "datapaths": counters.explain_datapaths,
    "descriptions": descriptions.explain_descriptions,
    "events": kubernetes_events.explain_events,
    "groups": load_balancers.explain_groups,
    "load_balancers": load_balancers.explain_load_balancers,
    "log": events.explain_pasted_log,
    "nat": routers.explain_nat,
    "nb_show": show.explain_northbound,
    "ovs_show": show.explain_vswitch,
    "policies": routers.explain_policies,
    "qos": switches.explain_qos,
    "records": records.explain_records,
    "routes": routers.explain_static_routes,
    "sb_show": show.explain_southbound,
}
MAX_SEARCHED = 50_000  # characters at the end of a text of no known kind
_WITH_KNOWN_LINES = ("descriptions", "records")
_INVENTORIES = ("nb_show", "ovs_show", "sb_show")


def explain_state(text: str, kind: str = "", command: str = "") -> ExplainedState | None:
    """Explain one output. Return None if its kind is unknown, or if it has no rows.

    ``kind`` is a key of ``EXPLAINERS``; without one it is detected. ``command`` is the command that printed the text:
    if it filters the output, a missing row is not reported.
    """
    if kind not in EXPLAINERS:
        kinds = (section.kind for section in sections(text) if section.kind in EXPLAINERS)
        kind = next(kinds, "") or kind_of_free_text(text) or ("log" if quotes_message(text) else "")
    if not kind:
        return explain_fragment(text)
    output = ToolOutput(
        text if kind == "log" else dedent(text),
        is_partial="|" in command,
        command=command,
    )
    explained = EXPLAINERS[kind](output)
    return explain_fragment(text) if explained is None else _completed(explained, kind, text)


def _completed(state: ExplainedState, kind: str, text: str) -> ExplainedState:
    """Return an explanation with its kind, its known lines, and a next step if it only lists objects."""
    if kind in _WITH_KNOWN_LINES:
        state = with_known_lines(state, text)
    if kind in _INVENTORIES and not state.problems:
        note = tr(
            "This output alone does not show whether traffic passes. Test it: ko-tui why SOURCE DESTINATION"
        )
        state = replace(state, rows=[*state.rows, note])
    return replace(state, kind=state.kind or kind)


def kind_of_free_text(text: str) -> str:
    """Return the kind of a text that ``sections`` does not recognize: ``descriptions``, ``ct_state`` or ""."""
    if descriptions.HEADING.search(text) and not quotes_message(text):
        return "descriptions"
    return "ct_state" if conntrack.CT_STATE.match(text) else ""


def quotes_message(text: str) -> bool:
    """Return whether a text has a known log message without its time and source."""
    others = OtherLines()
    messages = plain_messages(text[-MAX_SEARCHED:], others=others)
    return any(
        message.key or message.root_cause or topic_of("", message.text) for message in messages
    ) or any(others.problems())
