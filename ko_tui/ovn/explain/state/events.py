"""Explain pasted logs with the packets that ACLs logged, and the kubelet's events about pods without a network."""

from __future__ import annotations

from collections import Counter

from msgspec.structs import replace

from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.explain.logs import explain_log, parse_line
from ko_tui.ovn.explain.state.model import ExplainedState, ToolOutput
from ko_tui.ovn.ovs_flow import summarize_flow
from ko_tui.util.regex import regex

SANDBOX_FAILURE = regex(r"(?i)failed to set ?up .*\bnetwork\b|request ip return \d+")
_POD = regex(r"\bpod ([\w.-]+/[\w.-]+)")
# The errors of kube-ovn-cni: pkg/daemon/handler.go, and ovs_linux.go for the gateway.
_CNI_ERRORS = {
    "no address allocated": N_(
        "{pod}: kube-ovn-controller has not given it an address. Find the reason: ko-tui why {pod}"
    ),
    "route is not ready": N_(
        "{pod}: kube-ovn-controller has not finished its routes. Find the reason: ko-tui why {pod}"
    ),
    "not ready after": N_(
        "{pod}: the gateway of its subnet does not respond. Check the subnet's gateway, and "
        "the port: ko-tui why {pod}"
    ),
    "resolve MAC address": N_(
        "{pod}: the gateway of its underlay subnet does not answer ARP. Check the VLAN and the "
        "physical network: ko-tui map"
    ),
}
_OTHER_CNI_ERROR = N_("{pod}: find the first missing step to its network: ko-tui why {pod}")
_CNI_ERROR = regex("|".join(_CNI_ERRORS))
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


def explain_sandbox_events(output: ToolOutput) -> ExplainedState:
    """Explain ``FailedCreatePodSandBox`` events, with one row for each pod and error."""
    rows = dict.fromkeys(
        map(_explain_sandbox_event, filter(SANDBOX_FAILURE.search, output.text.splitlines()))
    )
    return ExplainedState(
        tr("kube-ovn-cni has not connected {count} pod(s).", count=len(rows)), rows=list(rows)
    )


def _explain_sandbox_event(line: str) -> str:
    error = _CNI_ERROR.search(line)
    pod = _POD.search(line)
    message = None if error else parse_line(line)
    if message and message.key and message.weight == "bad":
        explanation = join(" ", (message.meaning, message.next_step))
        return join(": ", (pod[1], explanation)) if pod else explanation
    template = _CNI_ERRORS[error[0]] if error else _OTHER_CNI_ERROR
    return tr(template, pod=pod[1] if pod else "NAMESPACE/POD")
