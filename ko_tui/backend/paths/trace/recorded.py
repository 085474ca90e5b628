"""Find a connection among those that a snapshot has recorded."""

import shlex
from collections.abc import Mapping

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.recorded import ConnectionKey, RecordedConnection, RecordedPackets
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.errors import UsageError
from ko_tui.ovn.packet import with_port
from ko_tui.texts.i18n import tr


def connection_key(plan: TracePlan) -> ConnectionKey:
    """Return what identifies the connection of a plan."""
    request = plan.request
    protocol = str(plan.packet.protocol)
    return ConnectionKey(
        plan.client.key, plan.dialled, protocol, request.src_port, request.backend, plan.receiver
    )


def recorded_connections(cluster: Cluster) -> list[RecordedConnection]:
    """Return all connections of a snapshot, those that failed first."""
    return sorted(getattr(cluster.source, "recorded", {}).values(), key=lambda item: not item.has_failed)


def recorded_connection(cluster: Cluster, plan: TracePlan) -> RecordedConnection | None:
    """Return the recording of a connection. A live cluster has none."""
    connections: Mapping[ConnectionKey, RecordedConnection] = getattr(cluster.source, "recorded", {})
    key = connection_key(plan)
    if plan.gateway_addresses and key not in connections:  # 0.3.0 saved an EIP under the target of its DNAT
        key = replace(key, target=with_port(plan.packet.ip_dst, plan.packet.dst_port or None))
    return connections.get(key) if plan.request.is_ordinary else None


def has_whole_path(cluster: Cluster, plan: TracePlan) -> bool:
    """Return whether the nodes can be read for a connection, now or from its recording."""
    return cluster.live or recorded_connection(cluster, plan) is not None


def has_stacks(cluster: Cluster) -> bool:
    """Return False for a saved cluster without the routes and firewalls of any host."""
    return getattr(cluster.source, "has_stacks", True)


def may_skip_unsaved(cluster: Cluster, plan: TracePlan) -> bool:
    """Return whether a trace continues past the parts that a snapshot lacks.

    It does not if the recording has failed or has a gap, since the cause may be in those parts.
    """
    recording = recorded_connection(cluster, plan)
    return not cluster.live and (recording is None or bool(recording.works))


def recorded_packets(cluster: Cluster, plan: TracePlan) -> RecordedPackets:
    """Return what was tried and counted. For a host name, a probe counts only if it has looked up that name."""
    connection = recorded_connection(cluster, plan)
    packets = connection.packets if connection else RecordedPackets()
    lookup = packets.probe.lookup if packets.probe else None
    if plan.request.hostname in ("", lookup and lookup.hostname):
        return packets
    return replace(packets, probe=None)


def how_to_record(plan: TracePlan, *options: str) -> str:
    """Return the advice to save a snapshot with this connection."""
    argv = ["ko-tui", "snapshot", "save", "FILE", "--connection", plan.request.line(), *options]
    return tr("Record it on the live cluster: {command}", command=shlex.join(argv))


def packets_not_recorded(plan: TracePlan) -> UsageError:
    """Return the error for a probe or a capture that a snapshot lacks."""
    return UsageError(
        tr("This snapshot has no packets of this connection."),
        how_to_record(plan, "--probe"),
        title=tr("Not recorded"),
    )


def time_text(at: str) -> str:
    """Return the time of a recording as it is shown."""
    return at.replace("T", " ").replace("Z", " UTC")
