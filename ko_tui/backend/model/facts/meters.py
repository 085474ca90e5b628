"""The owner of a logical flow with ``set_meter``, and the packets that its meter drops on a node.

ovn-controller creates one OpenFlow meter for each such flow (lib/actions.c). It counts all traffic of the QoS rule.
"""

import re

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.model.facts.nodes import node_fact
from ko_tui.backend.model.facts.switch_ports import BRIDGE
from ko_tui.backend.model.flows.logical import datapaths, flow_rows
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import ClusterError
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.datapaths import datapath_groups
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import pause

SECONDS_BETWEEN_READS = 1.0


class MeterDrops(Struct, frozen=True):
    """The ``packets`` that have reached a meter, how many it has ``dropped``, and whether that rose in a second."""

    packets: int
    dropped: int
    is_rising: bool


def meter_owner(model: Model, flow_uuid: str) -> ObjectRef | None:
    """Return the QoS row behind a logical flow, with its object as ``owner``; None if it is unknown."""
    owners = read_or(None, flow_objects, model.cluster, [flow_uuid])
    return owners.get(flow_uuid) if owners else None


def meter_switches(model: Model, flow_uuid: str) -> list[str]:
    """Return the switches that share the meter of a logical flow: equal QoS rules become one flow. Raises KoError."""
    cluster = model.cluster
    rows = flow_rows(cluster, [flow_uuid], ("logical_dp_group",))
    groups = datapath_groups(cluster.database("sb"))
    members = {uuid for row in rows for uuid in groups.get(row["logical_dp_group"] or "", ())}
    return [datapath.name for datapath in datapaths(cluster).value if datapath.uuid in members]


@node_fact
def meter_drops(cluster: Cluster, node: str, flow_uuid: str) -> MeterDrops:
    """Return the counters of the meter of a logical flow, by the first 8 digits of its UUID. Raises UnreadError."""

    def read_numbers(pattern: str, command: str, *selection: str) -> list[int]:
        argv = ("ovs-ofctl", "--timeout=5", "-O", "OpenFlow15", command, BRIDGE, *selection)
        numbers = re.search(pattern, require_success(cluster.run(cluster.ovs(node), argv, timeout=10)).stdout)
        if numbers is None:
            raise ClusterError(tr("Node {node} has no meter for the flow {uuid}.", node=node, uuid=flow_uuid))
        return list(map(int, numbers.groups()))

    [meter] = read_numbers(r"\bmeter:(\d+)", "dump-flows", f"cookie=0x{flow_uuid}/-1")
    counters = rf"\bmeter:{meter} .*packet_in_count:(\d+) .*\n0: packet_count:(\d+) "
    packets, before = read_numbers(counters, "meter-stats")
    if not before:
        return MeterDrops(packets, 0, is_rising=False)
    pause(SECONDS_BETWEEN_READS if cluster.live else 0)
    # A snapshot keeps one output of each command, so the second read is another command.
    packets, dropped = read_numbers(counters, "meter-stats", f"meter={meter}")
    return MeterDrops(packets, dropped, is_rising=dropped > before)
