"""Find a connection among those that a snapshot has recorded."""

from __future__ import annotations

import shlex
from collections.abc import Mapping

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.recorded import ConnectionKey, RecordedConnection, RecordedPackets
from ko_tui.backend.model.packet_findings import info_note, verdict_finding, warning_note
from ko_tui.backend.paths.trace.model import TracePlan, TraceResult
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.verdict import Verdict

RECORDED = "recorded"
RECORDED_FAILURE = "recorded.failure"
RECORDED_DIFFERS = "recorded.differs"
RECORDED_OUTDATED = "recorded.outdated"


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
    """Return the recording of a connection. A live cluster, an earlier time and a changed copy have none."""
    connections: Mapping[ConnectionKey, RecordedConnection] = getattr(cluster.source, "recorded", {})
    return connections.get(connection_key(plan)) if plan.request.is_ordinary else None


def has_whole_path(cluster: Cluster, plan: TracePlan) -> bool:
    """Return whether the nodes can be read for a connection, now or from its recording."""
    return cluster.live or recorded_connection(cluster, plan) is not None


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


def as_recorded(result: TraceResult, at: str) -> TraceResult:
    """Return a trace with the time at which its last part was recorded."""
    earlier = result.packet_diagnosis
    findings = (finding for finding in earlier.findings if finding.key not in (RECORDED, RECORDED_FAILURE))
    note = info_note(RECORDED, tr("Recorded at {time}.", time=time_text(at)), at=at)
    return replace(result, packet_diagnosis=replace(earlier, findings=(*findings, note)), recorded_at=at)


def checked_replay(result: TraceResult, connection: RecordedConnection) -> TraceResult:
    """Return a replayed trace. It is not checked if the live one or the real packets had another result."""
    if result.works not in (None, connection.works):
        title = tr(
            "The recording gives another result than the live cluster did. Redaction, a failed read or a change "
            "while saving can cause that."
        )
        result = result.decided_by(verdict_finding(RECORDED_DIFFERS, Verdict.UNKNOWN, title))
    result = as_recorded(result, connection.at)
    if result.works and connection.packets.show_failure:
        title = tr("The path shows no fault, but the recorded packets were lost.")
        advice = info_note(RECORDED, tr("Show them with --probe."))
        result = result.with_later_notes(advice)
        return result.with_verdict(verdict_finding(RECORDED_FAILURE, Verdict.UNKNOWN, title))
    return result


def unless_outdated(
    result: TraceResult, replayed: TraceResult, path_works: bool | None, have_arrived: bool
) -> TraceResult:
    """Return the trace with its ``replayed`` packets, unless they contradict another path than they were sent on."""
    probe = result.packets.probe
    read = as_recorded(result, result.recorded_at)
    is_same_path = path_works is (probe.path_works if probe else read.works)
    agrees = replayed.works is read.works and not (have_arrived and read.works is False)
    if (is_same_path or agrees) and not result.diagnosis.find({RECORDED_DIFFERS}):
        return replayed
    title = tr(
        "The packets of {time} are ignored: the path had another result then.",
        time=time_text(replayed.recorded_at),
    )
    diagnosis = result.packet_diagnosis.without_notes({RECORDED, RECORDED_OUTDATED})
    return replace(result, packet_diagnosis=diagnosis.followed_by(warning_note(RECORDED_OUTDATED, title)))
