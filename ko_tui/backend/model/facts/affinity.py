"""The endpoint that session affinity has selected for a client, from the flow that its node has learned.

Source: the action commit_lb_aff in ovn-sb(5). The flow outlasts a failed health check of its endpoint.
"""

from collections.abc import Sequence
from ipaddress import ip_address

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.model.facts.nodes import TIMEOUT, node_fact
from ko_tui.backend.model.model import Model
from ko_tui.ovn.layout.openflow_tables import table_numbers
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_dump
from ko_tui.ovn.ovs_flow import match_fields, matched_transport
from ko_tui.ovn.packet import Packet, with_port
from ko_tui.ovn.versions import nearest
from ko_tui.util.regex import regex

_LOAD = regex(r"load:(0x[0-9a-f]+|0)->NXM_NX_(?:(REG\d)\[\]|XXREG\d\[(0|64)\.\.\d+\]|REG\d\[\d+\.\.\d+\])")


def learned_endpoint(model: Model, node: str, packet: Packet, release: str) -> str:
    """Return the ``ADDRESS:PORT`` that a client is kept on; "" if it has none yet. Raises UnreadError."""
    table = table_numbers(nearest(release)).get("lb_affinity")
    if table is None:
        return ""
    prefix = "ipv6" if packet.family == 6 else "nw"
    wanted = {f"{prefix}_src": packet.ip_src, f"{prefix}_dst": packet.ip_dst, "tp_dst": str(packet.dst_port)}
    for flow in _table_flows(model, node, table):
        if (
            matched_transport(flow.match) == packet.protocol
            and wanted.items() <= match_fields(flow.match).items()
        ):
            return _loaded_endpoint(flow.actions)
    return ""


def _loaded_endpoint(actions: str) -> str:
    address = port = 0
    for value, whole, shift in _LOAD.findall(actions):
        if whole or shift:
            address |= int(value, 16) << int(shift or 0)
        else:
            port = int(value, 16)
    return with_port(str(ip_address(address)), port) if address and port else ""


@node_fact
def _table_flows(cluster: Cluster, node: str, table: int) -> Sequence[OpenFlow]:
    argv = ("ovs-ofctl", "--timeout=5", "dump-flows", "br-int", f"table={table}")
    return list(parse_dump(require_success(cluster.run(cluster.ovs(node), argv, timeout=TIMEOUT)).stdout))
