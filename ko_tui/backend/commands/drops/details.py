"""Details of one dropping rule, which are read only when it is selected."""

from __future__ import annotations

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import NETWORK_POLICIES
from ko_tui.backend.commands.drops.counters import RuleDrops
from ko_tui.backend.commands.drops.rules import DESTINATION_ADDRESS, CookieRows
from ko_tui.backend.model.flows.logical import datapaths, stage_name
from ko_tui.backend.model.flows.openflow import port_names
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.explanations import describe_rules
from ko_tui.backend.network.policies.selected_pods import selected_pods
from ko_tui.ovn.explain.flow import explain_flow
from ko_tui.ovn.explain.model import ExplainedFlow
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.dump_flows import logical_keys
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.regex import regex

_DESTINATION_PORT = regex(r"\b(tcp|udp|sctp)\.dst == (\d+)")


class DropDetails(Struct, frozen=True):
    """The logical flow of a rule, and what the NetworkPolicy or port security behind it allows."""

    flow: ExplainedFlow | None = None
    match: str = ""
    allows: tuple[str, ...] = ()  # the rules of the NetworkPolicy
    pods: tuple[str, ...] = ()  # that the NetworkPolicy selects
    addresses: tuple[str, ...] = ()  # that port security allows, as ovn-nb(5) writes them


def drop_details(cluster: Cluster, cookie: str, owner: ObjectRef | None) -> DropDetails:
    """Return the details of the rule with this cookie and owner, from a report. Raises ClusterError."""
    rows = CookieRows.of(cluster)
    if port := rows.ports.get(cookie):
        return DropDetails(addresses=_allowed_addresses(cluster, port))
    flow = None
    stage = ""
    match = ""
    if (row := rows.logical_flows.get(cookie)) is not None:
        stage = stage_name(row)
        match = str(row["match"])
        flow = explain_flow(stage, match, str(row["actions"]), priority=int(row["priority"]))
    policy = (owner.owner or owner) if owner else None
    if policy is None or policy.kind != "NetworkPolicy":
        return DropDetails(flow, match)
    item = cluster.source.get(NETWORK_POLICIES, policy.namespace, policy.name)
    direction = "ingress" if stage.startswith("ls_out") else "egress"
    allows = describe_rules(decode_policy(policy.kind, item), direction)
    return DropDetails(flow, match, tuple(allows), tuple(selected_pods(cluster, policy)))


def trace_form_line(cluster: Cluster, drops: RuleDrops) -> str:
    """Return what a rule's match reveals of its packets, as input for the trace form: ``only to prod/api tcp 80``.

    Returns "" if it reveals neither end. Raises ClusterError.
    """
    source, destination = _matched_endpoints(cluster, drops.flow.match)
    if address := DESTINATION_ADDRESS.search(drops.logical_match):
        destination = address[1]
    port = _DESTINATION_PORT.search(drops.logical_match)
    transport = f" {port[1]} {port[2]}" if port else ""
    if not source:
        return f"only to {destination}{transport}" if destination else ""
    if destination in ("", source):
        return f"only from {source}{transport}"
    return f"edit {source} {destination}{transport}"


def _allowed_addresses(cluster: Cluster, port: str) -> tuple[str, ...]:
    rows = cluster.rows("nb", "Logical_Switch_Port", ("port_security",), where=(f"name={port}",)).value
    return tuple(str(entry) for row in rows for entry in many(row["port_security"]))


def _matched_endpoints(cluster: Cluster, match: str) -> tuple[str, str]:
    """Return the endpoints of the logical input and output port in an OpenFlow match; "" for one that it lacks."""
    ports = port_names(cluster, datapaths(cluster).value)
    keys = logical_keys(match)
    endpoints = {endpoint.lsp: endpoint.key for endpoint in cluster.inventory().endpoints if endpoint.lsp}

    def endpoint_in(register: str) -> str:
        return endpoints.get(ports.get((keys.get("metadata", -1), keys.get(register, 0)), ""), "")

    return endpoint_in("reg14"), endpoint_in("reg15")
