"""Explain the output of a tool that prints state: a summary, what looks wrong, then each row.

To support another output, add the form of its lines to ``ovn/output`` and its function to ``EXPLAINERS``.
"""

from __future__ import annotations

from collections.abc import Callable
from textwrap import dedent

from msgspec.structs import replace

from ko_tui.ovn.explain.logs import plain_messages
from ko_tui.ovn.explain.state import (
    conntrack,
    events,
    firewall,
    kernel,
    load_balancers,
    raft,
    records,
    routers,
    show,
    switches,
)
from ko_tui.ovn.explain.state.model import ExplainedState, ToolOutput
from ko_tui.ovn.output.sections import sections
from ko_tui.util.regex import regex

EXPLAINERS: dict[str, Callable[[ToolOutput], ExplainedState | None]] = {
    "acls": switches.explain_acls,
    "cluster_status": raft.explain_cluster_status,
    "connections": conntrack.explain_connections,
    "ct_state": conntrack.explain_ct_state,
    "devices": kernel.explain_devices,
    "groups": load_balancers.explain_groups,
    "host_routes": kernel.explain_kernel_routes,
    "host_rules": kernel.explain_routing_rules,
    "iptables": firewall.explain_firewall,
    "load_balancers": load_balancers.explain_load_balancers,
    "log": events.explain_pasted_log,
    "nat": routers.explain_nat,
    "nb_show": show.explain_northbound,
    "neighbours": kernel.explain_neighbours,
    "nft": firewall.explain_firewall,
    "ovs_show": show.explain_vswitch,
    "policies": routers.explain_policies,
    "qos": switches.explain_qos,
    "records": records.explain_records,
    "routes": routers.explain_static_routes,
    "sandbox": events.explain_sandbox_events,
    "sb_show": show.explain_southbound,
}
MAX_SEARCHED = 50_000  # characters at the end of a text of no known kind
_FILTERED_COMMAND = regex(r"\||-t +(?!nat)|\b(?:table|dev|get|to) |-6 ")


def explain_state(text: str, kind: str = "", command: str = "") -> ExplainedState | None:
    """Explain one output. Return None if its kind is unknown, or if it has no rows.

    ``kind`` is a key of ``EXPLAINERS``; without one it is detected. ``command`` is the command that printed the text:
    if it filters the output, a missing row is not reported.
    """
    if kind not in EXPLAINERS:
        kinds = (section.kind for section in sections(text) if section.kind in EXPLAINERS)
        kind = next(kinds, "") or kind_of_free_text(text) or ("log" if quotes_message(text) else "")
    if not kind:
        return None
    output = ToolOutput(
        text if kind == "log" else dedent(text),
        is_partial=bool(_FILTERED_COMMAND.search(command)),
        command=command,
    )
    explained = EXPLAINERS[kind](output)
    return replace(explained, kind=explained.kind or kind) if explained is not None else None


def kind_of_free_text(text: str) -> str:
    """Return the kind of a text that ``sections`` does not recognize: ``sandbox``, ``ct_state`` or ""."""
    if events.SANDBOX_FAILURE.search(text):
        return "sandbox"
    return "ct_state" if conntrack.CT_STATE.match(text) else ""


def quotes_message(text: str) -> bool:
    """Return whether a text has a known log message without its time and source."""
    return any(plain_messages(text[-MAX_SEARCHED:]))
