"""Explain ``cluster/status`` of an OVSDB server."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.ovn.explain.outputs.conflicts import shared_keys
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.output.cluster_status import RaftServer, RaftStatus, parse_status, quorum
from ko_tui.texts.i18n import format_duration, tr

SILENT_ELECTION_TIMERS = 2
"""A member that sent nothing for this many election timers counts as silent: the leader polls it more often."""
RECENT_ELECTION_MS = 10 * 60_000


def explain_cluster_status(output: ToolOutput) -> ExplainedState | None:
    """Explain the status of a Raft member. Return None if the database is not clustered."""
    status = parse_status(output.text[output.text.index("Name: ") :])
    if status.kind != "clustered":
        return None
    if status.is_joining:
        return _explain_joining(status)
    if not status.is_leader and "Leader:" not in output.text:
        summary = tr(
            "Raft status of {name}, cut off before its leader and members. Check them: ko-tui status",
            name=status.name,
        )
        return ExplainedState(summary, list(_membership_problems(status)))
    problems = [*_membership_problems(status), *_quorum_problems(status), *_progress_problems(status)]
    return ExplainedState(_summary(status), problems, [_row(server, status) for server in status.servers])


def _explain_joining(status: RaftStatus) -> ExplainedState:
    summary = tr(
        "{name}: this server ({nick}) is not a member yet. It is trying to join through {hosts}.",
        name=status.name,
        nick=status.nick,
        hosts=", ".join(status.hosts_for_joining) or "?",
    )
    if status.has_connection:
        problem = tr(
            "It is connected, but has not been added. Either the others have no leader, or their cluster ID "
            "differs. In Kube-OVN, an old .hdr file beside the database keeps an old ID."
        )
    else:
        problem = tr(
            "It is connected to none of them. Check that they are running, that their addresses match "
            "NODE_IPS, and that TCP 6643 and 6644 are open."
        )
    return ExplainedState(summary, [problem], [tr("The other servers may have a leader: ko-tui status")])


def _summary(status: RaftStatus) -> str:
    values = {"name": status.name, "nick": status.nick, "count": len(status.servers), "term": status.term}
    if status.is_leader:
        return tr("{name}: this server ({nick}) leads a Raft cluster of {count}, term {term}.", **values)
    if status.leader_nick:
        return tr(
            "{name}: this server ({nick}) follows leader {leader} in a Raft cluster of {count}, term {term}.",
            leader=status.leader_nick,
            **values,
        )
    return tr(
        "{name}: this server ({nick}) has no leader. Writes fail, and reads return stale data.", **values
    )


def _membership_problems(status: RaftStatus) -> Iterator[str]:
    if status.status not in ("cluster member", ""):
        yield tr('Status is "{status}", not "cluster member".', status=status.status)
    addresses = ((server.address, _nick(server, status)) for server in status.servers)
    for address, nicks in shared_keys(addresses).items():
        yield tr(
            "Members {nicks} share one address, {address}: only one of them exists. The others are stale and "
            "still count towards quorum. To see which: ko-tui status",
            nicks=nicks,
            address=address,
        )


def _quorum_problems(status: RaftStatus) -> Iterator[str]:
    silent = [server for server in status.peers if _is_silent(server, status)]
    for server in silent:
        if server.last_message_ms is None:
            yield tr(
                "Member {nick} ({address}) has never responded.", nick=server.nick, address=server.address
            )
        else:
            yield tr(
                "Member {nick} ({address}) has been silent for {age}.",
                nick=server.nick,
                address=server.address,
                age=format_duration(server.last_message_ms / 1000),
            )
    members = len(status.servers)
    alive = members - len(silent)
    if silent and alive < quorum(members):
        yield tr("Quorum is lost: {alive} of {count} members respond.", alive=alive, count=members)
    elif silent and alive == quorum(members):
        yield tr("If one more member fails, quorum is lost.")


def _progress_problems(status: RaftStatus) -> Iterator[str]:
    if status.not_applied or status.not_committed:
        yield tr(
            "Log entries not yet committed: {not_committed}; not yet applied: {not_applied}.",
            not_committed=status.not_committed,
            not_applied=status.not_applied,
        )
    election_ms = status.election_won_ms if status.is_leader else status.election_started_ms
    if election_ms is not None and election_ms < RECENT_ELECTION_MS:
        reason = f" ({status.election_reason})" if status.election_reason else ""
        yield tr(
            "The last election was {age} ago{reason}.", age=format_duration(election_ms / 1000), reason=reason
        )


def _is_silent(server: RaftServer, status: RaftStatus) -> bool:
    """Return whether a member is silent. Only the leader prints message times; a follower prints its connections."""
    if not status.is_leader:
        return bool(status.connections) and not status.connected(server.nick)
    if server.last_message_ms is None:
        return not server.match_index
    return server.last_message_ms > SILENT_ELECTION_TIMERS * (status.election_timer_ms or 1000)


def _nick(server: RaftServer, status: RaftStatus) -> str:
    return status.nick if server.is_self else server.nick


def _row(server: RaftServer, status: RaftStatus) -> str:
    nick = _nick(server, status)
    if not status.leader_nick:  # without a leader, the roles are unknown
        row = f"{nick}: {server.address}"
    elif nick == status.leader_nick:
        row = tr("{nick} at {address}: leader", nick=nick, address=server.address)
    else:
        row = tr("{nick} at {address}: follower", nick=nick, address=server.address)
    behind = 0 if server.match_index is None else status.log_next - 1 - server.match_index
    if behind > 0 and not server.is_self:
        row += tr(", {count} log entries behind", count=behind)
    return row
