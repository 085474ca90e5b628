"""``--at TIME``: the cluster at an earlier time."""

from __future__ import annotations

import time

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.model.database_log.log import read_database_logs
from ko_tui.backend.model.database_log.past_state import cluster_at
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.render.database_log import clock_notes, moment_text
from ko_tui.texts.i18n import tr


def open_past(cluster: Cluster, at: str, frontend: Frontend) -> Cluster:
    """Return the cluster at an earlier time, after notes on that time and on doubtful clocks. Raises KoError."""
    past = cluster_at(cluster, at)
    moment = moment_text(cluster_now(past), time.time())
    frontend.note(tr("--at {time}: OVN databases of that time, Kubernetes objects of now", time=moment))
    for text in dict.fromkeys(text for log in read_database_logs(past) for text in clock_notes(log)):
        frontend.note(text)
    return past
