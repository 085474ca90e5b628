"""Choose the engine of a trace: ovn-trace or the simulator."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import max_flows
from ko_tui.backend.cluster.endpoints import Endpoint, node_endpoint, pod_endpoints, service_endpoint
from ko_tui.backend.cluster.lookup import (
    NotTraceable,
    find_destination,
    find_endpoint,
    find_source,
    list_or_empty,
    pods_of,
    service_ports,
)
from ko_tui.backend.cluster.node_state import prefetch_node_state, unresponsive_controllers
from ko_tui.backend.cluster.pods import node_is_ready
from ko_tui.backend.cluster.port_bindings import PortBindings, port_bindings
from ko_tui.backend.cluster.services import backend_nodes
from ko_tui.backend.diagnosis.endpoints import decided_by_ends
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import ENDPOINT_SLICES, NODES, PODS, SERVICES, kube_ovn
from ko_tui.backend.trace.model import FieldReason, TracePlan
from ko_tui.backend.trace.nat_gateway import object_of_dnat, read_nat_rules
from ko_tui.backend.trace.next_hop import ChosenMac, NoDestinationMac, choose_mac
from ko_tui.backend.trace.request import Engine, TraceRequest, check_request
from ko_tui.catalog import text_for
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.nat_rules import Flow, translating_rule
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import (
    DEFAULT_SOURCE_PORT,
    IP_PROTOCOLS,
    PORT_PROTOCOLS,
    Packet,
    Protocol,
    is_address,
    link_local,
    split_port,
    with_port,
)


class EngineProposal(NamedTuple):
    engine: Engine
    flows: int | None  # rows of Logical_Flow at most, None when that is not known
    why: str  # a sentence


def propose_engine(cluster: Cluster, threshold: int) -> EngineProposal:
    """Return the engine that suits the size of the cluster: ovn-trace reads the whole southbound database each time.

    ``threshold`` in logical flows, 0 for ovn-trace always. Never raises.
    """
    if not cluster.live:
        return EngineProposal("local", None, tr("Snapshots are always traced by ko-tui."))
    try:
        flows = max_flows(cluster)
    except KoError:
        flows = None
    if flows is None:
        return EngineProposal("ovn-trace", None, tr("The size of the southbound database is not known."))
    size = tr("The southbound database has at most {flows:,} logical flows", flows=flows)
    if not threshold or flows <= threshold:
        return EngineProposal("ovn-trace", flows, tr("{size}.", size=size))
    return EngineProposal(
        "local",
        flows,
        tr("{size}; ovn-trace would read them all each time, in the pod that leads.", size=size),
    )
