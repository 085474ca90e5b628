"""The leader changes of the last hour, from what each status query of a session collects anyway."""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.commands.status.model import Health, LeaderTerm, Timeline
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.network.control_plane.raft_state import leads

KEPT_SECONDS = 3600.0
MAX_GAP = 300.0  # seconds; the time between two queries that are further apart is unknown


class _SessionTimeline:
    last: Timeline | None = None


def record_timeline(cluster: Cluster, health: Health) -> Timeline:
    """Add a status to the timeline of its session, and return that timeline."""
    session = session_state(cluster, _SessionTimeline)
    session.last = extend_timeline(session.last, health)
    return session.last


def extend_timeline(timeline: Timeline | None, health: Health) -> Timeline:
    """Return a timeline with one more status, and without what is older than an hour."""
    now = health.taken_at
    timeline = timeline or Timeline(now, now, now)
    leaders = dict(timeline.leaders)
    for database in health.plane.members:
        if current := _current_leader(health, database):
            leaders[database] = _with_leader(leaders.get(database, ()), current, now)
    is_continued = now - timeline.watched_until <= MAX_GAP
    return Timeline(timeline.began, timeline.watched_since if is_continued else now, now, leaders)


def _current_leader(health: Health, database: DatabaseName) -> LeaderTerm | None:
    """Return the leader, with an empty ``pod`` if there is none; None if the leader did not respond."""
    if leader := next(filter(leads, health.plane.members[database]), None):
        elected = health.taken_at - (leader.status.election_won_ms or 0) / 1000
        return LeaderTerm(elected, leader.pod, leader.status.term)
    return None if health.plane.has_leader(database) else LeaderTerm(health.taken_at, "", 0)


def _with_leader(terms: Sequence[LeaderTerm], current: LeaderTerm, now: float) -> Sequence[LeaderTerm]:
    if not terms or (terms[-1].pod, terms[-1].term) != (current.pod, current.term):
        terms = [*terms, current]
    expired = sum(term.since <= now - KEPT_SECONDS for term in terms)
    # The last of the expired terms stays: it is the leader at the start of the hour.
    return terms[max(0, expired - 1) :]
