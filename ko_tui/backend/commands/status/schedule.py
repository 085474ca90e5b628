"""Decide which nodes a status queries, and when an open screen queries a node or ovn-central again.

The databases and the objects are read for every node. Commands run only on the nodes that look wrong there, and on a
share of the others. An open screen keeps what it has read, and renews it in turns at a fixed rate.
"""

import random
import threading
from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.session_state import state_since_refresh
from ko_tui.util.clock import now

MAX_NODES = 16  # that one status queries
MAX_SUSPECTS = 12  # of these; the rest is a sample of the others
SMALL_CLUSTER = 10  # nodes, up to which each has its turn within TURN_SECONDS, and all pingers are read
TURN_SECONDS = 48.0  # with the wait for the next refresh, a fault shows within a minute
SAMPLED_PINGERS = 2  # that each status reads in a larger cluster; every pinger tests all nodes
CENTRAL_COMMANDS = 5  # in one exec, for each pod
KEPT_SECONDS = 1800.0  # after which a node counts as not queried again
SAMPLE_SECONDS = 60.0  # for which repeated commands take the same sample, so that they use the cache

# The queries of nodes each minute. One takes two execs, or up to seven where commands cannot share an exec.
_SLOW_RATE = 4.6
_MAX_RATE = 21.0  # including the repeated queries of nodes with a problem
_REFRESHES = 6  # each minute
# The commands that an idle screen runs in ovn-central each minute: at least, more for each node, and at most.
_CENTRAL_RATE = (2.5, 0.1, 12.0)
_MAX_PAUSE = 30.0  # seconds of a pause that are made up for
_SEED = random.random()


class NodeChoice(Struct, frozen=True):
    """The nodes to query now, and those whose last results are ``kept``."""

    due: Sequence[str] = ()
    kept: Collection[str] = frozenset()


class _Turns:
    """Gives items their turns, the oldest first, at a fixed rate."""

    def __init__(self) -> None:
        self.read_at: dict[str, float] = {}
        self._last_turn = now()

    def take(self, costs: Mapping[str, int], per_minute: float) -> list[str]:
        """Return the items whose turn has come, so that their ``costs`` add up to ``per_minute``."""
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

    def __init__(self, *, shares_execs: bool = True) -> None:
        self._shares_execs = shares_execs
        self.node_count = 0
        self._lock = threading.Lock()
        self._nodes = _Turns()
        self._central = _Turns()
        self._central_version: Hashable = None
        self._node_versions: Mapping[str, object] = {}
        self._suspects: Collection[str] = ()
        self._pinger_turn = 0
        self._troubled_nodes: list[str] = []
        self._dropping_nodes: list[str] = []
        self._central_is_troubled = False
        self.started_at = now()  # of the last status

    def central_parts(
        self, costs: Mapping[str, int], version: Hashable, *, has_failed: bool = False
    ) -> Collection[str]:
        """Return the parts of ovn-central to query now.

        All are due if its pods have another ``version``, had a problem, or if a read there ``has_failed``.
        """
        with self._lock:
            is_urgent = has_failed or self._central_is_troubled or version != self._central_version
            least, per_node, most = _CENTRAL_RATE
            rate = min(most, least + per_node * self.node_count)
            due = list(costs) if is_urgent else self._central.take(costs, rate)
            self._central_version = version
            self._central.read_at |= dict.fromkeys(due, now())
            return due

    def choose_pingers(self, nodes: Sequence[str]) -> Sequence[str]:
        """Return the nodes whose pingers are read before :meth:`choose_nodes`."""
        if len(nodes) <= SMALL_CLUSTER:
            return nodes
        with self._lock:
            self._pinger_turn += SAMPLED_PINGERS
            return [nodes[(self._pinger_turn + step) % len(nodes)] for step in range(SAMPLED_PINGERS)]

    def choose_nodes(
        self, versions: Mapping[str, object], suspects: Sequence[str], failed: Collection[str] = ()
    ) -> NodeChoice:
        """Return the nodes to query.

        A node is due at once if it is a new suspect, has another value in ``versions``, or seemed healthy and has
        ``failed`` a read.
        """
        with self._lock:
            read_at = self._nodes.read_at
            suspects = [node for node in dict.fromkeys(suspects) if node in versions]
            due = self._urgent_nodes(versions, suspects)
            due += sorted((versions.keys() & failed).difference(due, self._troubled_nodes))
            for node in list(read_at):  # an urgent node that is not queried now has no valid result
                if node in due or node not in versions or now() - read_at[node] > KEPT_SECONDS:
                    del read_at[node]
            if len(versions) > MAX_NODES:
                due = due[:MAX_SUSPECTS]
            others = _shuffled(versions.keys() - due)
            if self._node_versions:
                troubled = {*suspects, *self._troubled_nodes, *self._dropping_nodes}
                self._dropping_nodes = []
                due += self._take_turns(others, troubled, len(versions))
            else:
                due += others[: MAX_NODES - len(due)]
            self._suspects = set(suspects)
            choice = NodeChoice(due, read_at.keys() - due)
            read_at |= dict.fromkeys(due, now())
            self._node_versions = versions
            self.node_count = len(versions)
            return choice

    def _urgent_nodes(self, versions: Mapping[str, object], suspects: Sequence[str]) -> list[str]:
        known = {*self._suspects, *self._troubled_nodes}
        before = self._node_versions or versions
        changed = (node for node in versions if before.get(node) != versions[node])
        return list(dict.fromkeys((*changed, *(node for node in suspects if node not in known))))

    def _take_turns(self, nodes: Sequence[str], troubled: Collection[str], total: int) -> list[str]:
        """Return as many troubled nodes as the rate leaves room for, and the others whose turn has come."""
        # A larger cluster needs more of its execs to follow the databases.
        rate = max(_SLOW_RATE, min(total, SMALL_CLUSTER**2 / max(total, 1)) * 60 / TURN_SECONDS)
        room = int((_MAX_RATE - rate) / _REFRESHES)
        if not self._shares_execs:
            rate = _SLOW_RATE
            room = 1
        oldest_first = sorted(nodes, key=lambda node: self._nodes.read_at.get(node, 0.0))
        repeated = [node for node in oldest_first if node in troubled][:room]
        return repeated + self._nodes.take({node: 1 for node in nodes if node not in repeated}, rate)

    def record_trouble(self, nodes: Collection[str], *, central: bool) -> None:
        """Record what had a problem. It is queried more often, so that its recovery is seen."""
        with self._lock:
            self._troubled_nodes = sorted(nodes)
            self._central_is_troubled = central

    def record_drops(self, nodes: Iterable[str]) -> None:
        """Record the nodes whose drops need another reading. The next status treats them as troubled."""
        with self._lock:
            self._dropping_nodes = list(nodes)

    @property
    def oldest_seconds(self) -> float:
        """The age of the oldest result that is kept."""
        with self._lock:
            return now() - min(
                (*self._nodes.read_at.values(), *self._central.read_at.values()), default=now()
            )


def session_schedule(cluster: Cluster) -> Schedule:
    """Return the schedule that lasts as long as the session. A refresh by the user restarts it."""
    return state_since_refresh(cluster, Schedule, shares_execs=cluster.runner.runs_batches)


def _shuffled(nodes: Collection[str]) -> list[str]:
    """Return nodes in an order that differs between runs, so that repeated checks come to every node."""
    ordered = sorted(nodes)
    random.Random(_SEED + now() // SAMPLE_SECONDS).shuffle(ordered)
    return ordered
