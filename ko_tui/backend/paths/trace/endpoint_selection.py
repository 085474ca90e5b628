"""Find whether the endpoint of a Service depends only on the client's address.

Upstream OVN hashes each connection. The OVN of Kube-OVN 1.14 and 1.15 is patched to hash only the source address
(dist/images/Dockerfile.base), which shows in the OpenFlow groups of a node, but not in the logical flows.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.flows.groups import node_groups
from ko_tui.backend.model.packet_findings import info_note
from ko_tui.backend.paths.trace.crashed_checks import trace_check
from ko_tui.backend.paths.trace.model import TraceResult
from ko_tui.i18n import tr
from ko_tui.ovn.output.listings import OpenFlowGroup
from ko_tui.util.regex import regex

_SOURCE_FIELDS = {4: "ip_src", 6: "ipv6_src"}
_ADDRESS_FIELDS = {"ip_src", "ipv6_src", "ip_dst", "ipv6_dst"}  # the same in all connections to a Service
_HASH_FIELDS = regex(r'\bct_lb\w*\(.*hash_fields="([^"]*)"')


@trace_check
def with_selection_note(
    cluster: Cluster, result: TraceResult, *, cancel: Cancel | None = None
) -> TraceResult:
    """Return a trace to a Service with a note if all connections of its sender go to the same endpoint."""
    plan = result.plan
    if plan.proxied or plan.request.backend or plan.request.ct or len(result.service_endpoints) < 2:
        return result
    fields = _fields_in_flows(result) or _fields_on_node(cluster, result, cancel)
    if _SOURCE_FIELDS[plan.packet.family] not in fields or not _ADDRESS_FIELDS.issuperset(fields):
        return result
    text = tr(
        "The endpoint is selected by a hash of the source address only, so all connections from {source} go to "
        "the same one. It may not be the one shown.",
        source=plan.packet.ip_src,
    )
    note = info_note("source_hash", text, fields=sorted(fields))
    diagnosis = result.packet_diagnosis.without_notes({"random_endpoint"}).followed_by(note)
    return replace(result, packet_diagnosis=diagnosis)


def _fields_in_flows(result: TraceResult) -> Collection[str]:
    """Return the ``selection_fields`` of the load balancer on the packet's path."""
    actions = (action for step in result.flows.stages for action in step.stage.actions)
    return next((match[1].split(",") for match in map(_HASH_FIELDS.search, actions) if match), ())


def _fields_on_node(cluster: Cluster, result: TraceResult, cancel: Cancel | None) -> Collection[str]:
    """Return the fields that the sender's node hashes for the Service; none if they are not known."""
    node = result.plan.source.node
    groups = node_groups(cluster, node, cancel)
    return hashed_fields(groups, result.service_endpoints) if groups else ()


def hashed_fields(groups: Sequence[OpenFlowGroup], endpoints: Collection[str]) -> Collection[str]:
    """Return the fields of the groups that balance over exactly these endpoints; none if the groups disagree."""
    fields = {group.hash_fields for group in groups if set(group.backends) == set(endpoints)}
    return fields.pop() if len(fields) == 1 else ()
