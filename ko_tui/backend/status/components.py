"""Kube-OVN's workloads and leases, and the history of what the control plane counts."""

from __future__ import annotations

import datetime
import hashlib
import itertools
import math
import time
from collections import deque
from typing import TYPE_CHECKING

import msgspec
from msgspec import Struct

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import CENTRAL, OVS_LABELS, node_of, restarts, why_not_running
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.rollout import rollout_of
from ko_tui.backend.source import DAEMONSETS, DEPLOYMENTS, LEASES, Cancel, NotFoundError, Resource
from ko_tui.backend.status.findings_databases import has_leader, leads
from ko_tui.backend.status.model import ComponentHealth, Health, LagPeriod, LeaderTerm, LeaseHealth, Timeline
from ko_tui.i18n import tr
from ko_tui.util.clock import now
from ko_tui.util.files import locked, replace_file, state_path

if TYPE_CHECKING:
    from ko_tui.backend.cluster.connection import Cluster


COMPONENTS = (
    (DEPLOYMENTS, "ovn-central", CENTRAL),
    (DEPLOYMENTS, "kube-ovn-controller", "kube-ovn-controller"),
    (DEPLOYMENTS, "kube-ovn-monitor", "kube-ovn-monitor"),
    (DAEMONSETS, "ovs-ovn", "ovs"),
    (DAEMONSETS, "ovs-ovn-dpdk", "ovs-dpdk"),
    (DAEMONSETS, "kube-ovn-cni", "kube-ovn-cni"),
    (DAEMONSETS, "kube-ovn-pinger", "kube-ovn-pinger"),
)
SAMPLES = 60
NEEDED = frozenset({"ovn-central", "kube-ovn-controller", "ovs-ovn", "kube-ovn-cni"})
DOUBTFUL_S = 30.0  # older than that: is it renewed all the same, by a clock that is behind?
RENEWED_S = 10.0  # within the first a holder renews, or does not
PAUSE_S = 0.5


def components(cluster: Cluster) -> list[ComponentHealth]:
    """Return Kube-OVN's workloads in order, without those that this cluster need not have. Raises KoError kinds."""
    by_name: dict[str, ComponentHealth] = {}
    for (_, name, _), answer in map_parallel(COMPONENTS, lambda each: _component(cluster, *each)):
        if isinstance(answer, ComponentHealth):
            by_name[name] = answer
        elif not isinstance(answer, NotFoundError):
            raise answer
    exists = any(component.kind for component in by_name.values())  # else Kube-OVN is in another namespace
    return [by_name[name] for _, name, _ in COMPONENTS if name in by_name and exists]


def _component(cluster: Cluster, resource: Resource, name: str, app: str) -> ComponentHealth:
    try:
        workload = cluster.source.get(resource, cluster.namespace, name)
    except NotFoundError:
        if name not in NEEDED or cluster.app_pods(*(OVS_LABELS if app == "ovs" else (app,))):
            raise
        return ComponentHealth(name, "", 1, 0, 0, 0)
    state = rollout_of(workload, resource)
    pods = cluster.app_pods(app)
    images = {str(c.get("image")) for p in pods for c in p.spec.get("containers") or [] if c.get("image")}
    return ComponentHealth(
        name,
        "Deployment" if resource == DEPLOYMENTS else "DaemonSet",
        state.desired,
        state.available,
        state.updated,
        sum(restarts(p) for p in pods),
        tuple(sorted(images)),
        next(
            (
                (p.name, tr("{why}, on {node}", why=why, node=node_of(p)))
                for p in pods
                if (why := why_not_running(p))
            ),
            None,
        ),
    )


def leases(cluster: Cluster, cancel: Cancel | None = None) -> list[LeaseHealth]:
    """Return the leader election of kube-ovn-controller, if it has one."""
    name = "kube-ovn-controller"
    try:
        spec = cluster.source.get(LEASES, cluster.namespace, name).spec
    except NotFoundError:
        return []
    renewed = str(spec.get("renewTime") or "")
    behind = 0.0
    age = seconds_since(cluster, renewed) if renewed else None
    if cluster.live and age is not None and age > DOUBTFUL_S and _goes_on(cluster, name, renewed, cancel):
        age, behind = 0.0, age
    holder = str(spec.get("holderIdentity") or "")
    return [LeaseHealth(name, holder, age, int(spec.get("leaseDurationSeconds") or 15), behind)]


def _goes_on(cluster: Cluster, name: str, renewed: str, cancel: Cancel | None) -> bool:
    """Return whether the lease is renewed while we wait. An unchanged one is not waited for twice."""
    pause = cancel or Cancel()
    seen = cluster.cache.get(("lease", name, renewed), time.monotonic, max_age=math.inf).value
    while time.monotonic() - seen < RENEWED_S and not pause.wait(PAUSE_S):
        if str(cluster.source.get(LEASES, cluster.namespace, name).spec.get("renewTime") or "") != renewed:
            return True
    return False


def cluster_now(cluster: Cluster) -> float:
    """Return the time by the API server's clock, in time.time() seconds; of a saved cluster when it was saved."""
    if cluster.live or not cluster.info.taken_at:
        return now() + cluster.source.clock_ahead
    return datetime.datetime.fromisoformat(cluster.info.taken_at).timestamp()


def seconds_since(cluster: Cluster, text: str) -> float:
    """Return the age of an RFC 3339 time in seconds."""
    return max(0.0, cluster_now(cluster) - datetime.datetime.fromisoformat(text).timestamp())


def scheduled_seconds(cluster: Cluster, pod: KubeObject) -> float:
    """Return for how long a pod has been on its node, in seconds; 0 when unknown."""
    conditions = pod.status.get("conditions") or []
    since = next((c.get("lastTransitionTime") for c in conditions if c.get("type") == "PodScheduled"), None)
    since = since or pod.metadata.creation_timestamp
    return seconds_since(cluster, str(since)) if since else 0.0


class Trend(Struct, frozen=True):
    """A value at the first look that is remembered and at the last one, ``seconds`` apart; ``rises`` is at how many
    looks it was more than at the one before."""

    first: float
    last: float
    seconds: float
    rises: int = 0


class HealthTrends:
    """The last looks, oldest first. Names: ``mac_bindings``, ``logical_flows``, ``findings``, ``nb_term``, ``sb_term``,
    ``disconnections``, and ``openflow/NODE``."""

    def __init__(self, samples: int = SAMPLES) -> None:
        self._looks: deque[tuple[float, dict[str, float]]] = deque(maxlen=samples)

    def __len__(self) -> int:
        return len(self._looks)

    def note(self, health: Health, at: float | None = None) -> None:
        """Remember a look, made now unless ``at`` names another time."""
        self._looks.append((now() if at is None else at, _values(health)))

    def note_findings(self, count: int) -> None:
        """Add the number of findings to the last look."""
        self._looks[-1][1]["findings"] = count

    def series(self, name: str) -> tuple[float, ...]:
        """Return the known values, oldest first."""
        return tuple(values[name] for _, values in list(self._looks) if name in values)

    def change(self, name: str) -> Trend | None:
        """Return the change from the first look to the last; None with fewer than two."""
        known = [(at, values[name]) for at, values in list(self._looks) if name in values]
        if len(known) < 2:
            return None
        rises = sum(after > before for (_, before), (_, after) in itertools.pairwise(known))
        return Trend(known[0][1], known[-1][1], known[-1][0] - known[0][0], rises)

    def all_series(self) -> dict[str, tuple[float, ...]]:
        """Return the values by name."""
        names = dict.fromkeys(name for _, values in list(self._looks) for name in values)
        return {name: self.series(name) for name in names}


def _values(health: Health) -> dict[str, float]:
    values: dict[str, float] = {}
    if health.mac_bindings is not None:
        values["mac_bindings"] = health.mac_bindings
    if health.logical_flows is not None:
        values["logical_flows"] = health.logical_flows
    for database, members in health.members.items():
        # A member that is cut off counts terms for itself alone, and nobody elects anybody in them.
        terms = [m.status.term for m in members if leads(m)]
        if terms:
            values[f"{database}_term"] = max(terms)
    disconnections = [
        m.status.disconnections for of in health.members.values() for m in of if m.status.kind == "clustered"
    ]
    if disconnections:
        values["disconnections"] = sum(disconnections)
    for chassis in health.chassis:
        if chassis.flows is not None:
            values[f"openflow/{chassis.node}"] = chassis.flows
    return values


# -- Leader changes and nb_cfg lag of the last day, in one file that all processes on this machine share --
#
# It is written from what each status query collects anyway. Without a usable file the history lasts as long as the
# process.


DAY = 86_400.0  # seconds
GAP = 300.0  # seconds between two queries after which the time between them is unknown
STEP = 60.0  # seconds: of several values within them, the largest is kept
MOST = 720  # lags of a cluster that are kept; leaders are fewer
NAME = "status.json"


Timelines = dict[str, Timeline]
_FILE = msgspec.json.Decoder(Timelines)


def remember(cluster: Cluster, health: Health) -> Timeline:
    """Add a status query to the history of its cluster, and return that history."""
    name = hashlib.sha256(f"{cluster.info.label}\n{cluster.info.server}".encode()).hexdigest()[:16]
    own: Timelines = cluster.cache.get("timelines", dict, max_age=float("inf")).value
    path = state_path() / NAME
    try:
        with locked(path, wait=True) as free:
            timelines = _load(path.read_bytes()) if path.exists() else {}
            known = max(filter(None, (own.get(name), timelines.get(name))), key=_last, default=None)
            own[name] = timelines[name] = extended(known, health)
            recent = {key: one for key, one in timelines.items() if _last(one) > health.taken_at - DAY}
            if free:
                replace_file(path, msgspec.json.encode(recent))
    except OSError:
        own[name] = extended(own.get(name), health)
    return own[name]


def _load(content: bytes) -> Timelines:
    """Return what a file holds; nothing when it is damaged."""
    try:
        return _FILE.decode(content)
    except msgspec.DecodeError:
        return {}


def _last(timeline: Timeline) -> float:
    return max([timeline.began, *(one.until for one in timeline.lags[-1:])])


def extended(timeline: Timeline | None, health: Health) -> Timeline:
    """Return a history with one more query, without what is older than a day."""
    now = health.taken_at
    timeline = timeline or Timeline(now)
    leaders = dict(timeline.leaders)
    for database, members in health.members.items():
        before = leaders.get(database, ())
        new = LeaderTerm(now, "", 0)
        if leader := next((m for m in members if leads(m)), None):
            won = leader.status.election_won_ms or 0
            new = LeaderTerm(now - won / 1000, leader.pod, leader.status.term)
        elif has_leader(health, database):  # by one that did not respond
            continue
        if not before or (before[-1].pod, before[-1].term) != (new.pod, new.term):
            before = [*before, new]
        # The one that led when the day began is kept too.
        old = sum(one.since <= now - DAY for one in before)
        leaders[database] = before[max(0, old - 1) :][-MOST:]
    lags = [one for one in timeline.lags if now - DAY < one.until <= now + STEP]
    known = [(one.lag, one.node) for one in health.chassis if one.lag is not None]
    if known:
        lag, node = max(known, key=lambda one: one[0])
        lags = _with_lag(lags, now, lag, node if lag else "")[-MOST:]
    return Timeline(max(timeline.began, now - DAY), leaders, lags)


def _with_lag(lags: list[LagPeriod], now: float, lag: int, node: str) -> list[LagPeriod]:
    last = lags[-1] if lags else None
    if last is None or now - last.until > GAP:
        return [*lags, LagPeriod(now, now, lag, node)]
    until = max(now, last.until)
    if (last.lag, last.node) == (lag, node):
        return [*lags[:-1], LagPeriod(last.since, until, lag, node)]
    if now - last.since < STEP:
        worst = (lag, node) if lag > last.lag else (last.lag, last.node)
        return [*lags[:-1], LagPeriod(last.since, until, *worst)]
    return [*lags, LagPeriod(now, now, lag, node)]
