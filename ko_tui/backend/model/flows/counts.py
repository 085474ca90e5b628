"""Count the packets of logical flows: the sum of their OpenFlow flows on a few nodes, with one exec for each."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.facts.drop_counters import EARLIER_DROPS
from ko_tui.backend.model.facts.northd import ovn_version
from ko_tui.backend.model.flows.logical import DatapathInfo, datapaths
from ko_tui.backend.model.flows.openflow import DUMP_FLOWS, ovs_nodes
from ko_tui.backend.model.flows.shared import shared_flows
from ko_tui.backend.model.flows.subjects import nodes_of_match
from ko_tui.backend.model.node_limit import MAX_NODES
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import KoError
from ko_tui.ovn.layout.openflow_tables import table_numbers
from ko_tui.ovn.output.dump_flows import Rate, Traffic, logical_keys, parse_dump, rates, total_traffic
from ko_tui.util.clock import now

_DUMP_SECONDS = 15


class CountedFlows(NamedTuple):
    """The logical flows of a datapath, given by name or UUID: those of one ``table``, such as ("egress", 6), or all.

    ``nodes`` are the nodes to read. Without any, they are chosen.
    """

    datapath: str
    table: tuple[str, int] | None = None
    nodes: tuple[str, ...] = ()


class NodeReading(NamedTuple):
    """The OpenFlow flows of one node."""

    rates: Sequence[Rate] = ()
    taken_at: float = 0.0  # by clock.now()


class FlowCounts(Struct, frozen=True):
    """One reading of the counters. ``nodes`` has those that were read, and ``error`` why another was not."""

    nodes: Mapping[str, NodeReading] = {}
    total_nodes: int = 0
    error: str | None = None
    places: Mapping[
        str, Sequence[tuple[str, int]]
    ] = {}  # by cookie: the node and index of each OpenFlow flow
    sharing: Mapping[
        str, Collection[str]
    ] = {}  # by cookie: the cookies with which it has an OpenFlow flow in common

    def of(self, uuids: Iterable[str]) -> Traffic | None:
        """Return the packets of some logical flows together; None if no node that was read has any of them."""
        cookies = {uuid[:8] for uuid in uuids}
        traffic = total_traffic([rate for _, rate in self.openflow(cookies)])
        is_shared = any(not cookies.issuperset(self.sharing.get(cookie, ())) for cookie in cookies)
        return traffic and replace(traffic, is_shared=is_shared)

    def by_node(self, uuids: Iterable[str]) -> Counter[str]:
        """Return the packets of some logical flows on each node that has any of these flows."""
        packets = Counter[str]()
        for node, rate in self.openflow(uuids):
            packets[node] += rate.flow.packets or 0
        return packets

    def cookies(self, tables: Collection[int]) -> set[str]:
        """Return the cookies of the flows in some OpenFlow tables."""
        flows = (rate.flow for reading in self.nodes.values() for rate in reading.rates)
        return {flow.cookie for flow in flows if flow.table in tables and flow.cookie.strip("0")}

    def openflow(self, uuids: Iterable[str]) -> list[tuple[str, Rate]]:
        """Return each OpenFlow flow of some logical flows once, with its node."""
        places = {place for uuid in uuids for place in self.places.get(uuid[:8], ())}
        return [(node, self.nodes[node].rates[index]) for node, index in places]


def count_packets(
    cluster: Cluster,
    flows: CountedFlows,
    previous: FlowCounts | None = None,
    *,
    match: str = "",
    cancel: Cancel | None = None,
) -> FlowCounts:
    """Return the packets of logical flows, with their rates since ``previous``. Raises ClusterError.

    If not all nodes can be read, those of the ports in ``match`` are.
    """
    all_nodes = ovs_nodes(cluster)
    datapath = next(
        (each for each in datapaths(cluster).value if flows.datapath in (each.name, each.uuid)), None
    )
    if datapath is None:
        return FlowCounts(total_nodes=len(all_nodes))
    nodes = flows.nodes or all_nodes
    if cluster.live and len(nodes) > MAX_NODES:
        nodes = (flows.nodes or nodes_of_match(cluster, match, datapath))[:MAX_NODES]
    selector = openflow_selector(cluster, datapath, flows.table)
    counts = _read_nodes(cluster, nodes, selector, previous.nodes if previous else {}, cancel)
    return _with_places(cluster, counts)


def datapath_packets(cluster: Cluster, cancel: Cancel) -> tuple[Counter[int], FlowCounts]:
    """Return the packets that entered each datapath, by its tunnel key, and the reading. Raises ClusterError.

    Of many nodes, those with the most ports are read.
    """
    nodes = ovs_nodes(cluster)
    if cluster.live and len(nodes) > MAX_NODES:
        ports = Counter(endpoint.node for endpoint in cluster.inventory().endpoints)
        nodes = sorted(nodes, key=lambda node: -ports[node])[:MAX_NODES]
    counts = _read_nodes(
        cluster, nodes, f"table={table_numbers(ovn_version(cluster))['ingress']}", {}, cancel
    )
    packets = Counter[int]()
    for reading in counts.nodes.values():
        for rate in reading.rates:
            packets[logical_keys(rate.flow.match).get("metadata", -1)] += rate.flow.packets or 0
    return packets, counts


def _read_nodes(
    cluster: Cluster,
    nodes: Sequence[str],
    selector: str,
    earlier: Mapping[str, NodeReading],
    cancel: Cancel | None,
) -> FlowCounts:
    def read(node: str) -> NodeReading:
        return _read_node(cluster, node, selector, earlier.get(node, NodeReading()), cancel)

    results = dict(map_parallel(nodes, read, cancel=cancel))
    readings = {node: result for node, result in results.items() if not isinstance(result, KoError)}
    error = next((result.what for result in results.values() if isinstance(result, KoError)), None)
    return FlowCounts(readings, len(ovs_nodes(cluster)), error)


def openflow_selector(cluster: Cluster, datapath: DatapathInfo, table: tuple[str, int] | None) -> str:
    """Return the OpenFlow match for a logical table of a datapath, or for all its tables."""
    metadata = f"metadata={datapath.tunnel_key:#x}"
    return (
        f"table={table_numbers(ovn_version(cluster))[table[0]] + table[1]},{metadata}" if table else metadata
    )


def _read_node(
    cluster: Cluster, node: str, selector: str, earlier: NodeReading, cancel: Cancel | None
) -> NodeReading:
    """Return the selected flows. A snapshot has an earlier reading, and so rates, only of those that drop."""
    pod = cluster.ovs(node)
    run = require_success(cluster.run(pod, (*DUMP_FLOWS, selector), timeout=_DUMP_SECONDS, cancel=cancel))
    flows = list(parse_dump(run.stdout))
    if not cluster.live and (saved := read_or(None, cluster.run, pod, EARLIER_DROPS)):
        return NodeReading(rates(list(parse_dump(saved.stdout)), flows, saved.duration_ms / 1000))
    return NodeReading(rates([rate.flow for rate in earlier.rates], flows, now() - earlier.taken_at), now())


def _with_places(cluster: Cluster, counts: FlowCounts) -> FlowCounts:
    shared = shared_flows(cluster)
    places = defaultdict(list)
    sharing = defaultdict[str, set[str]](set)
    for node, reading in counts.nodes.items():
        for index, rate in enumerate(reading.rates):
            cookies = (rate.flow.cookie, *shared.of_openflow(rate.flow))
            for cookie in cookies:
                places[cookie].append((node, index))
                if len(cookies) > 1:
                    sharing[cookie].update(cookies)
    return replace(counts, places=places, sharing=sharing)
