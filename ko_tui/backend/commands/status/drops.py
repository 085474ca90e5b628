"""The rules that drop packets now. Their counters are read when the status queries a node."""

from collections.abc import Mapping, Sequence
from typing import Literal

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.drops.counters import RuleDrops, hottest_first, load_rules, node_drops
from ko_tui.backend.commands.drops.details import DroppedTraffic, dropped_traffic
from ko_tui.backend.commands.drops.rules import RuleResolver
from ko_tui.backend.commands.status.schedule import session_schedule
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.drop_counters import NodeCounters
from ko_tui.backend.model.session_state import Explanations, session_state
from ko_tui.backend.model.unread import read_or
from ko_tui.util.clock import now

MAX_LISTED = 20
KEPT_RATES = 12
HIGH_FACTOR = 4  # times the average rate of a rule
MIN_RATE = 0.2  # packets per second; a starting pod has fewer of its multicast packets dropped
MIN_BURST = 10  # packets; fewer are never more than usual

# In seconds.
ACTIVE_IDLE = 60  # since the last packet, up to which a rule drops now
MIN_INTERVAL = 3.0  # between two readings that give a rate
RENEWAL_AGE = 120.0  # after which a node that drops is queried out of turn
MAX_AGE = 300.0  # after which a reading is not of the present
USUAL_AGE = 3600.0  # for which a rule must have dropped packets

Novelty = Literal["new", "high", "", "usual"]
"""How drops compare with the history of their rule; "" if that is not known. The most notable is first."""
_ORDER: tuple[Novelty, ...] = ("new", "high", "", "usual")


class DropTrend(Struct, frozen=True):
    """A rule over the last readings of its node."""

    drops: RuleDrops
    rates: tuple[float, ...] = ()  # packets per second, the oldest first
    since: float = 0.0  # the Unix time of the first reading with drops; 0 if no quiet one came before
    average: float | None = None  # its rate before that reading; None for a counter without an age

    @property
    def is_active(self) -> bool:
        drops = self.drops
        if drops.idle is None:
            return drops.growing
        return drops.idle <= ACTIVE_IDLE and drops.new != 0

    @property
    def novelty(self) -> Novelty:
        drops = self.drops
        rate = drops.per_second or 0.0
        if 0 < drops.seconds < USUAL_AGE or drops.packets < rate * USUAL_AGE:
            return "new" if drops.is_foreign or (rate or self.average or 0.0) >= MIN_RATE else ""
        if not rate or self.average is None:
            return "new" if self.since and rate >= MIN_RATE else ""
        return "high" if rate > HIGH_FACTOR * self.average and (drops.new or 0) >= MIN_BURST else "usual"


class CurrentDrops(Struct, frozen=True):
    """The most notable of ``count`` rules that drop packets, on ``nodes_read`` of the ``nodes``."""

    listed: Sequence[tuple[DropTrend, DroppedTraffic]] = ()
    count: int = 0
    nodes: int = 0
    nodes_read: int = 0
    age: float | None = None  # seconds, of the oldest reading; None for a saved cluster
    covers_kernels: bool = False  # that takes two readings of each node, and all its tools


class _NodeTrends(Struct, frozen=True):
    counters: NodeCounters
    trends: Sequence[DropTrend]
    has_rates: bool

    @property
    def age(self) -> float:
        return now() - self.counters.read_at

    @property
    def active(self) -> list[DropTrend]:
        return [trend for trend in self.trends if trend.is_active]


class _History(Struct):
    by_node: dict[str, _NodeTrends] = field(default_factory=dict)
    traffic: Explanations[DroppedTraffic] = field(default_factory=Explanations)


def current_drops(cluster: Cluster, counters: Mapping[str, NodeCounters], nodes: int) -> CurrentDrops:
    """Return what drops now, from the last ``counters`` of some of the ``nodes`` and those before them."""
    history = session_state(cluster, _History)
    history.by_node = by_node = {
        node: _updated(cluster, node, reading, history.by_node.get(node))
        for node, reading in counters.items()
        if now() - reading.read_at <= MAX_AGE or not cluster.live
    }
    session_schedule(cluster).record_drops(node for node, state in by_node.items() if _is_due(state))
    active = sorted((trend for state in by_node.values() for trend in state.active), key=_notable_first)
    history.traffic.keep_only(trend.drops.key for trend in active)
    return CurrentDrops(
        [(trend, _traffic(cluster, history, trend.drops)) for trend in active[:MAX_LISTED]],
        count=len(active),
        nodes=nodes,
        nodes_read=len(by_node),
        age=max((state.age for state in by_node.values() if cluster.live), default=None),
        covers_kernels=all(
            state.has_rates and state.counters.failed_tools == () for state in by_node.values()
        ),
    )


def _updated(cluster: Cluster, node: str, counters: NodeCounters, last: _NodeTrends | None) -> _NodeTrends:
    if last and (counters.read_at - last.counters.read_at < MIN_INTERVAL or not cluster.live):
        return last
    if last and last.age > MAX_AGE:
        last = None
    rules = RuleResolver(cluster)
    load_rules(rules, {node: counters})
    before = {trend.drops.key: trend for trend in last.trends} if last else {}
    rows = node_drops(node, counters, last.counters if last else None, rules)
    trends = [
        next_trend(row, before.get(row.key), cluster_now(cluster))
        for row in rows
        if not row.routine and not row.is_size_check
    ]
    return _NodeTrends(counters, trends, has_rates=last is not None)


def next_trend(drops: RuleDrops, before: DropTrend | None, time: float) -> DropTrend:
    """Return the trend of a rule after a reading at a Unix ``time``."""
    average = (drops.packets - (drops.new or 0)) / drops.seconds if drops.seconds else None
    if drops.per_second is None:
        return DropTrend(drops, average=average)
    was_quiet = not before.is_active if before else drops.new == drops.packets
    first_rates = (0.0,) if was_quiet else ()
    rates = (*(before.rates if before else first_rates), drops.per_second)[-KEPT_RATES:]
    if before and before.is_active and time - (before.since or time) < USUAL_AGE:
        return DropTrend(drops, rates, before.since, before.average if before.since else average)
    return DropTrend(drops, rates, time if was_quiet else 0.0, average)


def _is_due(state: _NodeTrends) -> bool:
    return bool(state.active) and (not state.has_rates or state.age > RENEWAL_AGE)


def _notable_first(trend: DropTrend) -> tuple[object, ...]:
    return not trend.drops.is_foreign, _ORDER.index(trend.novelty), hottest_first(trend.drops)


def _traffic(cluster: Cluster, history: _History, drops: RuleDrops) -> DroppedTraffic:
    return history.traffic.of(drops.key, lambda: read_or(DroppedTraffic(), dropped_traffic, cluster, drops))
