"""The leader changes and the nb_cfg lag of the last day, in one file that all processes on this machine share.

It is written from what each status query collects anyway. Without a usable file, the timeline lasts only as long as the
process.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence

import msgspec

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.commands.status.model import Health, LagPeriod, LeaderTerm, Timeline
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.network.control_plane.raft_state import leads
from ko_tui.util.decoders import json_decoder
from ko_tui.util.files import locked, replace_file, state_path

FILE_NAME = "status.json"
DAY = 86_400.0  # seconds
MAX_GAP = 300.0  # seconds; the time between two queries that are further apart is unknown
RESOLUTION = 60.0  # seconds; of several lags within this time, only the largest is kept
MAX_ENTRIES = 720  # lags of a cluster, and leaders of a database

_Timelines = dict[str, Timeline]
_DECODER = json_decoder(_Timelines)


class _SessionTimelines(dict[str, Timeline]):
    """The timelines by cluster, in case their file cannot be written."""


def record_timeline(cluster: Cluster, health: Health) -> Timeline:
    """Add a status to the timeline of its cluster, and return that timeline."""
    cluster_id = hashlib.sha256(f"{cluster.info.label}\n{cluster.info.server}".encode()).hexdigest()[:16]
    in_memory = session_state(cluster, _SessionTimelines)
    path = state_path() / FILE_NAME
    try:
        with locked(path, wait=True) as has_lock:
            saved = _decode(path.read_bytes()) if path.exists() else {}
            candidates = filter(None, (in_memory.get(cluster_id), saved.get(cluster_id)))
            newest = max(candidates, key=_last_query, default=None)
            in_memory[cluster_id] = saved[cluster_id] = extend_timeline(newest, health)
            if has_lock:
                replace_file(path, msgspec.json.encode(_queried_since(saved, health.taken_at - DAY)))
    except OSError:
        in_memory[cluster_id] = extend_timeline(in_memory.get(cluster_id), health)
    return in_memory[cluster_id]


def _decode(content: bytes) -> _Timelines:
    """Return the timelines in a file; none if it is damaged."""
    try:
        return _DECODER.decode(content)
    except msgspec.DecodeError:
        return {}


def _queried_since(timelines: _Timelines, since: float) -> _Timelines:
    return {
        cluster_id: timeline for cluster_id, timeline in timelines.items() if _last_query(timeline) > since
    }


def _last_query(timeline: Timeline) -> float:
    return max(timeline.began, timeline.lags[-1].until) if timeline.lags else timeline.began


def extend_timeline(timeline: Timeline | None, health: Health) -> Timeline:
    """Return a timeline with one more status, and without what is older than a day."""
    now = health.taken_at
    timeline = timeline or Timeline(now)
    leaders = dict(timeline.leaders)
    for database in health.plane.members:
        if current := _current_leader(health, database):
            leaders[database] = _with_leader(leaders.get(database, ()), current, now)
    lags = [period for period in timeline.lags if now - DAY < period.until <= now + RESOLUTION]
    if largest := _largest_lag(health):
        lags = _with_lag(lags, largest)[-MAX_ENTRIES:]
    return Timeline(max(timeline.began, now - DAY), leaders, lags)


def _current_leader(health: Health, database: DatabaseName) -> LeaderTerm | None:
    """Return the leader, with an empty ``pod`` if there is none; None if the leader did not respond."""
    if leader := next(filter(leads, health.plane.members[database]), None):
        elected = health.taken_at - (leader.status.election_won_ms or 0) / 1000
        return LeaderTerm(elected, leader.pod, leader.status.term)
    return None if health.plane.has_leader(database) else LeaderTerm(health.taken_at, "", 0)


def _with_leader(terms: Sequence[LeaderTerm], current: LeaderTerm, now: float) -> Sequence[LeaderTerm]:
    if not terms or (terms[-1].pod, terms[-1].term) != (current.pod, current.term):
        terms = [*terms, current]
    expired = sum(term.since <= now - DAY for term in terms)
    # The last of the expired terms stays: it is the leader at the start of the day.
    return terms[max(0, expired - 1) :][-MAX_ENTRIES:]


def _largest_lag(health: Health) -> LagPeriod | None:
    lags = {chassis.node: chassis.lag for chassis in health.chassis if chassis.lag is not None}
    if not lags:
        return None
    node = max(lags, key=lags.__getitem__)
    return LagPeriod(health.taken_at, health.taken_at, lags[node], node if lags[node] else "")


def _with_lag(periods: list[LagPeriod], new: LagPeriod) -> list[LagPeriod]:
    """Return the periods with a new one, which extends the last if it is equal or within RESOLUTION."""
    if not periods or new.since - periods[-1].until > MAX_GAP:
        return [*periods, new]
    *earlier, last = periods
    if (last.lag, last.node) != (new.lag, new.node) and new.since - last.since >= RESOLUTION:
        return [*periods, new]
    larger = new if new.lag > last.lag else last
    return [*earlier, LagPeriod(last.since, max(new.until, last.until), larger.lag, larger.node)]
