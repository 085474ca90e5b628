"""What the match of a dropping rule reveals of its packets."""

from collections.abc import Mapping

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import RuleDrops
from ko_tui.backend.commands.drops.rules import DESTINATION_ADDRESS
from ko_tui.backend.model.facts.port_bindings import port_with_key
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.names.lookup import endpoint_of_port, owners_of_address
from ko_tui.ovn.output.dump_flows import logical_keys
from ko_tui.ovn.ovs_flow import match_fields, matched_transport
from ko_tui.util.regex import regex

_DESTINATION_PORT = regex(r"\b(tcp|udp|sctp)\.dst == (\d+)")
_NETWORK = regex(r"[0-9a-f]*[.:][0-9a-f.:]+/.+")


class DroppedTraffic(Struct, frozen=True):
    """What the match of a rule reveals of its packets. An end is an endpoint, an address, a network, or ""."""

    source: str = ""
    destination: str = ""
    protocol: str = ""
    port: str = ""


def trace_form_line(cluster: Cluster, drops: RuleDrops) -> str:
    """Return what a rule's match reveals of its packets, as input for the trace form: ``only to prod/api tcp 80``.

    Returns "" if it reveals neither end. Raises ClusterError.
    """
    traffic = dropped_traffic(cluster, drops)
    source, destination = (
        "" if _NETWORK.fullmatch(end) else end for end in (traffic.source, traffic.destination)
    )
    transport = f" {traffic.protocol} {traffic.port}".rstrip()
    if not source:
        return f"only to {destination}{transport}" if destination else ""
    if destination in ("", source):
        return f"only from {source}{transport}"
    return f"edit {source} {destination}{transport}"


def dropped_traffic(cluster: Cluster, drops: RuleDrops) -> DroppedTraffic:
    """Return what the OpenFlow flow of a rule and its logical flow match on. Raises ClusterError."""
    match = drops.flow.match
    fields = match_fields(match)
    source = _port_endpoint(cluster, match, "reg14") or _address_owner(cluster, fields, "src")
    destination = _port_endpoint(cluster, match, "reg15") or _address_owner(cluster, fields, "dst")
    if address := DESTINATION_ADDRESS.search(drops.logical_match):
        destination = destination or address[1]
    if protocol := matched_transport(match):
        number = fields.get("tp_dst", "")
        return DroppedTraffic(source, destination, protocol, number if number.isdecimal() else "")
    port = _DESTINATION_PORT.search(drops.logical_match)
    return DroppedTraffic(source, destination, *(port.groups() if port else ()))


def _port_endpoint(cluster: Cluster, match: str, register: str) -> str:
    """Return the endpoint of the logical input (reg14) or output port (reg15) in an OpenFlow match, or ""."""
    keys = logical_keys(match)
    if register not in keys:
        return ""
    uuids = (item.uuid for item in datapaths(cluster).value if item.tunnel_key == keys.get("metadata"))
    uuid = next(uuids, "")
    port = port_with_key(cluster, uuid, keys[register]) if uuid else ""
    endpoint = endpoint_of_port(cluster, port) if port else None
    return endpoint.key if endpoint else ""


def _address_owner(cluster: Cluster, fields: Mapping[str, str], end: str) -> str:
    """Return the only pod with the address at the "src" or "dst" end of a match, or else that address."""
    address = fields.get(f"nw_{end}") or fields.get(f"ipv6_{end}", "")
    owners = owners_of_address(cluster, address, "") if address and "/" not in address else []
    return owners[0].key if len(owners) == 1 else address
