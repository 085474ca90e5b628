"""Explain pasted logs with the packets that ACLs logged."""

from collections import Counter

from msgspec.structs import replace

from ko_tui.ovn.explain.logs.summary import explain_log
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.ovs_flow import summarize_flow
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_LOGGED_PACKET = regex(
    r'acl_log\([^)]*\)\|\w+\|name="(?P<name>[^"]*)", verdict=(?P<verdict>\w+), severity=(?P<severity>\w+)'
    r"(?:, direction=(?P<direction>[\w-]+))?: (?P<flow>.*)"
)


def explain_pasted_log(output: ToolOutput) -> ExplainedState:
    """Explain a log. Packets that ACLs logged are listed after the other messages."""
    is_packet = ["|acl_log(" in line for line in output.text.splitlines()]
    if all(is_packet):
        return _explain_acl_log(output.text)
    # A script that runs with "set -x" prints each command, and that line looks like a prompt.
    messages = explain_log(f"+ {output.command}\n{output.text}" if output.command else output.text)
    if any(is_packet):
        return replace(messages, rows=[*messages.rows, *_explain_acl_log(output.text).rows])
    return messages


def _explain_acl_log(text: str) -> ExplainedState:
    counts = Counter(
        (entry["verdict"], entry["name"], summarize_flow(entry["flow"], source_port=False))
        for entry in _LOGGED_PACKET.finditer(text)
    )
    refused = sum(count for (verdict, _, _), count in counts.items() if verdict in ("drop", "reject"))
    rows = [
        tr("{count} x {verdict} by {name}: {packet}", count=count, verdict=verdict, name=name, packet=packet)
        for (verdict, name, packet), count in counts.most_common()
    ]
    return ExplainedState(
        tr(
            "Packets logged by ACLs: {count}, of which {refused} refused.",
            count=counts.total(),
            refused=refused,
        ),
        rows=rows,
        kind="acl_log",
    )
