"""Decide which nodes a status queries, and when an open screen queries a node or ovn-central again.

The databases and the objects are read for every node. Commands run only on the nodes that look wrong there, and on a
share of the others. An open screen keeps what it has read, and renews it in turns at a fixed rate.
"""

from __future__ import annotations

import math
import random
import threading
from collections.abc import Collection, Hashable, Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.util.clock import now

MAX_NODES = 16  # that one status queries
MAX_SUSPECTS = 12  # of these; the rest is a sample of the others
# Costs are in commands, so that the limits also hold where each command needs its own exec.
NODE_COMMANDS = 5  # in two execs
CENTRAL_COMMANDS = 5  # in one exec, for each pod
KEPT_SECONDS = 1800.0  # after which a node counts as not queried again
SAMPLE_SECONDS = 60.0  # for which repeated commands take the same sample, so that they use the cache

# The commands that an idle screen runs each minute: at least, more for each node, and at most.
_NODE_RATE = (3.0, 0.2, 23.0)
_CENTRAL_RATE = (2.5, 0.1, 12.0)
_MAX_PAUSE = 30.0  # seconds of a pause that are made up for
_SEED = random.random()


class NodeChoice(Struct, frozen=True):
    """The nodes to query now, and those whose last results are ``kept``."""

    due: Sequence[str] = ()
    kept: Collection[str] = frozenset()


class _Turns:
    """Gives items their turns, the oldest first, at a rate of commands."""

    def __init__(self, rate: tuple[float, float, float]) -> None:
        self.read_at: dict[str, float] = {}
        self._rate = rate
        self._last_turn = now()

    def take(self, costs: Mapping[str, int], nodes: int) -> list[str]:
        """Return the items whose turn has come. ``costs`` has their commands, and ``nodes`` the cluster's size."""
        least, per_node, most = self._rate
        per_minute = min(most, least + per_node * nodes)
        due = []
        for item in sorted(costs, key=lambda item: self.read_at.get(item, 0.0)):
            turn = self._last_turn + 60 * costs[item] / per_minute
            if turn > now():
                break
            self._last_turn = max(turn, now() - _MAX_PAUSE)
            due.append(item)
        return due


class Schedule:
    """What was queried and when. The first status of a schedule queries as much as a command does. Thread-safe."""

    def __init__(self) -> None:
        self.began = now()
        self.node_count = 0
        self._lock = threading.Lock()
        self._nodes = _Turns(_NODE_RATE)
        self._central = _Turns(_CENTRAL_RATE)
        self._central_version: Hashable = None
        self._node_versions: Mapping[str, Hashable] = {}
        self._troubled_nodes: list[str] = []
        self._central_is_troubled = False

    def central_parts(self, costs: Mapping[str, int], version: Hashable) -> Collection[str]:
        """Return the parts of ovn-central to query now: all if its pods have another ``version``, or had a problem."""
        with self._lock:
            is_urgent = self._central_is_troubled or version != self._central_version
            due = list(costs) if is_urgent else self._central.take(costs, self.node_count)
            self._central_version = version
            self._central.read_at |= dict.fromkeys(due, now())
            return due

    def choose_nodes(self, versions: Mapping[str, Hashable], suspects: Sequence[str]) -> NodeChoice:
        """Return the nodes to query. ``versions`` has a value for each node that changes when its pod does."""
        with self._lock:
            read_at = self._nodes.read_at
            is_first = not self._node_versions
            changed = [node for node in versions if self._node_versions.get(node) != versions[node]]
            urgent = [node for node in dict.fromkeys((*self._troubled_nodes, *suspects)) if node in versions]
            for node in list(read_at):
                if node not in versions or now() - read_at[node] > KEPT_SECONDS:
                    del read_at[node]
            for node in (*changed, *urgent):  # if it is not queried now, its result is no longer valid
                read_at.pop(node, None)
            due = list(dict.fromkeys((*urgent, *(() if is_first else changed))))
            if len(versions) > MAX_NODES:
                due = due[:MAX_SUSPECTS]
            others = _shuffled(versions.keys() - due)
            if is_first:
                due += others[: MAX_NODES - len(due)]
            else:
                due += self._nodes.take(dict.fromkeys(others, NODE_COMMANDS), len(versions))
            choice = NodeChoice(due, read_at.keys() - due)
            read_at |= dict.fromkeys(due, now())
            self._node_versions = versions
            self.node_count = len(versions)
            return choice

    def record_trouble(self, nodes: Collection[str], *, central: bool) -> None:
        """Record what had a problem. It is queried with every status, so that its recovery is seen."""
        with self._lock:
            self._troubled_nodes = sorted(nodes)
            self._central_is_troubled = central

    @property
    def oldest_seconds(self) -> float:
        """The age of the oldest result that is kept."""
        with self._lock:
            return now() - min(
                (*self._nodes.read_at.values(), *self._central.read_at.values()), default=now()
            )


def session_schedule(cluster: Cluster) -> Schedule:
    """Return the schedule that lasts as long as the session. A refresh by the user restarts it."""
    cached = cluster.cache.peek("status schedule")
    if cached is not None and cached.value.began < cluster.cache.renewed_at:
        cluster.cache.forget("status schedule")
    return cluster.cache.get("status schedule", Schedule, max_age=math.inf).value


def _shuffled(nodes: Collection[str]) -> list[str]:
    """Return nodes in an order that differs between runs, so that repeated checks come to every node."""
    ordered = sorted(nodes)
    random.Random(_SEED + now() // SAMPLE_SECONDS).shuffle(ordered)
    return ordered
