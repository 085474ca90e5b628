"""The state of the control plane as data."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Literal

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.finding import RANK, Finding, Severity
from ko_tui.backend.operations.members import RaftMember, describe_unreached
from ko_tui.i18n import encode_phrase, join, tr
from ko_tui.util.escaping import utc_time

NAMED = 10  # things that a finding names
NOT_READ = tr("the databases could not be read")
CONNECTED = "connected"  # ovn-controller's word for a southbound database that it hears
# The status of a monitoring plugin, as Nagios and its kin read it.
EXIT = {Severity.CRITICAL: 2, Severity.WARNING: 1, Severity.UNKNOWN: 3, Severity.INFO: 0}


def listed(texts: Sequence[str], between: str = "; ") -> str:
    return join(between, texts[:NAMED]) + (" ..." if len(texts) > NAMED else "")


class NorthdHealth(Struct, frozen=True):
    """``state``: active, standby, paused, or "" when it did not answer (then ``problem`` says why)."""

    pod: str
    node: str
    state: str
    problem: str = ""
    unreached: str = ""  # nothing is known of it: what to do about that


class ComponentHealth(Struct, frozen=True):
    """A workload of Kube-OVN's. ``kind`` is its kind in Kubernetes; ``images`` what its pods run."""

    name: str
    kind: str
    wanted: int
    available: int
    updated: int
    restarts: int
    images: tuple[str, ...] = ()
    down: tuple[str, str] | None = None  # a pod whose container does not run, and why

    @property
    def short(self) -> bool:
        """Return whether pods are missing. Some components need one even when scaled to 0, or selected by no node."""
        needed = self.name in ("ovn-central", "kube-ovn-controller", "kube-ovn-cni")
        return self.available < (self.wanted or int(needed))


class LeaseHealth(Struct, frozen=True):
    """A leader election of a controller; ``age`` in seconds since it was renewed, None when unknown."""

    name: str
    holder: str
    age: float | None
    duration: int = 15
    behind: float = 0.0  # seconds that its holder's clock is behind the API server's


class ChassisHealth(Struct, frozen=True):
    """A node as OVN sees it. ``lag`` is how many configurations it is behind; ``controller`` is ovn-controller's own
    word (connected), ``flows`` the number of flows in br-int; None or "" when it was not asked. ``pod`` is the one
    that was asked: Open vSwitch and ovn-controller run in it."""

    node: str
    registered: bool
    tunnel_ip: str = ""
    lag: int | None = None
    controller: str = ""
    flows: int | None = None
    problem: str = ""
    pod: str = ""
    unreached: str = ""  # no command came to the node, which may be well: what to do about that
    stuck: float = 0.0  # seconds for which other nodes have a configuration that this one has not

    @property
    def well(self) -> bool:
        """Return whether the node is registered and connected."""
        return self.registered and not self.problem and self.controller in ("", CONNECTED)

    @property
    def controller_state(self) -> str:
        """Return ``controller`` without the reason, which the findings give."""
        return self.controller.partition(":")[0].removesuffix(" in time")


class Fault(msgspec.Struct, frozen=True):
    """An object that the check ``key`` finds wrong. ``seen`` is the evidence, with ``name`` where several are wrong.

    ``case`` and ``facts`` choose and fill the other texts.
    """

    key: str
    name: str
    seen: str
    case: str = ""
    facts: dict[str, Any] = {}

    @property
    def places(self) -> set[str]:
        """Return the object, and the nodes that it concerns."""
        return {self.name, *(str(self.facts[one]) for one in ("node", "other") if one in self.facts)}


class LeaderEndpoint(Struct, frozen=True):
    service: str
    addresses: tuple[str, ...]


class WaitingPod(Struct, frozen=True):
    """A pod that is on a node and has no address yet; ``seconds`` since it was put there, ``cause`` by its events."""

    pod: str
    node: str
    seconds: float
    cause: str = ""


class UnreadyObject(msgspec.Struct, frozen=True):
    """An object of Kube-OVN that is not ready, or whose last change failed; ``reason`` is "" when none is known.

    ``refers_to`` names the EIP or gateway that it uses, which is ``missing`` when it does not exist.
    """

    kind: str
    name: str
    reason: str = ""
    refers_to: str = ""
    nodes: tuple[str, ...] = ()  # where it is not ready
    missing: bool = False
    serves: str = ""  # what a NAT rule translates: an address, a network or a subnet's name


class RestoreHealth(Struct, frozen=True):
    """A restore of the northbound database that has not ended.

    ``state``: "here" (a ko-tui of this machine is at it), "stopped" (it was begun on this machine, and nothing is at
    it) or "elsewhere" (only its ``pods`` in the cluster are seen). ``way`` is how to go on.
    """

    state: Literal["here", "stopped", "elsewhere"]
    way: str
    step: str = ""
    began: str = ""
    progress: str = ""
    central_stopped: bool = False
    pods: tuple[str, ...] = ()


class LeaderTerm(msgspec.Struct, frozen=True, array_like=True):
    """The leader of a database from ``since`` (time.time() seconds) on, in a Raft ``term``; no ``pod``: none led."""

    since: float
    pod: str
    term: int


class LagPeriod(msgspec.Struct, frozen=True, array_like=True):
    """The largest ``nb_cfg`` lag of all nodes from ``since`` to ``until``, and the node that has it; "" for none."""

    since: float
    until: float
    lag: int
    node: str


class Timeline(msgspec.Struct, frozen=True):
    """The history of one cluster, oldest first. ``began`` is its first query within the last day."""

    began: float
    leaders: Mapping[DatabaseName, Sequence[LeaderTerm]] = {}
    lags: Sequence[LagPeriod] = ()

    def to_json(self) -> dict[str, Any]:
        """Return it with UTC times."""
        leaders = {
            database: [{"since": utc_time(one.since), "pod": one.pod, "term": one.term} for one in of]
            for database, of in self.leaders.items()
        }
        lags = [
            {"since": utc_time(one.since), "until": utc_time(one.until), "lag": one.lag, "node": one.node}
            for one in self.lags
        ]
        return {"began": utc_time(self.began), "leaders": leaders, "nb_cfg_lag": lags}


class Health(Struct):
    """Everything at one moment (time.time() seconds)."""

    taken_at: float
    namespace: str = "kube-system"  # Kube-OVN's own
    central_namespace: str = ""  # another one only when ovn-central runs in another cluster
    members: dict[DatabaseName, list[RaftMember]] = field(default_factory=dict)
    labels: dict[str, list[tuple[str, bool]]] = field(default_factory=dict)  # label -> (pod, ready)
    northd: list[NorthdHealth] = field(default_factory=list)
    components: list[ComponentHealth] = field(default_factory=list)
    leases: list[LeaseHealth] = field(default_factory=list)
    chassis: list[ChassisHealth] = field(default_factory=list)
    faults: list[Fault] = field(default_factory=list)
    endpoints: list[LeaderEndpoint] = field(default_factory=list)
    waiting: list[WaitingPod] = field(default_factory=list)
    unready: list[UnreadyObject] = field(default_factory=list)
    not_ready: dict[str, str] = field(default_factory=dict)  # nodes by Kubernetes' own word, and why
    node_pressure: dict[str, list[str]] = field(default_factory=dict)  # DiskPressure and its kind -> nodes
    restore: RestoreHealth | None = None
    mac_bindings: int | None = None
    logical_flows: int | None = None
    flows_estimated: bool = False  # logical_flows is an upper bound for the rows of Logical_Flow
    findings: list[Finding] = field(default_factory=list)
    unread: dict[str, str] = field(default_factory=dict)  # what could not be read, and why
    not_asked: str = ""  # what a large cluster is not asked for
    blind: bool = False  # the databases could not be read: their state is unknown
    timeline: Timeline | None = None  # of a live cluster
    series: dict[str, tuple[float, ...]] = field(default_factory=dict)  # what was counted at the last looks
    commands: list[str] = field(default_factory=list)  # what was run for it, as lines for a shell

    def __post_init__(self) -> None:
        self.central_namespace = self.central_namespace or self.namespace

    @property
    def severity(self) -> Severity | None:
        """Return the worst severity of the findings; None for none."""
        return min((f.severity for f in self.findings), key=RANK.__getitem__, default=None)

    @property
    def unknown(self) -> bool:
        """Return whether something unread may be worse than the findings."""
        worst = self.severity
        return worst is not Severity.CRITICAL and (
            self.blind or (bool(self.unread) and worst is not Severity.WARNING)
        )

    @property
    def not_read(self) -> list[tuple[str, str]]:
        """Return what could not be read, and why; one reason often stands for several things."""
        whys = dict.fromkeys(self.unread.values())
        return sorted(
            (", ".join(n for n in sorted(self.unread) if self.unread[n] == why), why) for why in whys
        )

    @property
    def partial(self) -> list[str]:
        """Return what was not read, with the reason."""
        parts = [f"{names}: {why}" for names, why in self.not_read]
        return sorted([*parts, self.not_asked] if self.not_asked else parts)

    @property
    def exit_code(self) -> int:
        """Return 0 healthy, 1 warning, 2 critical, 3 unknown."""
        return 3 if self.unknown else EXIT[self.severity] if self.severity else 0

    @property
    def headline(self) -> str:
        """Return the state in one line: the first finding, or that there is none."""
        if self.unknown:
            silent = filter(None, map(describe_unreached, self.members.values()))
            return tr("unknown: {why}", why=next(silent, "") or next(iter(self.partial), NOT_READ))
        if self.findings:
            worst = self.findings[0]
            more = len(self.findings) - 1
            first = tr("{severity}: {finding}", severity=tr(worst.severity), finding=worst.title)
            return tr("{first} (and {count} more)", first=first, count=more) if more else first
        return tr("healthy")

    def central(self) -> list[RaftMember | NorthdHealth]:
        """Return the databases and ovn-northd of every pod."""
        return [*self.northd, *(member for members in self.members.values() for member in members)]

    def keep(self, names: Collection[str], subnet: str) -> None:
        """Forget what concerns other nodes alone, and with ``subnet`` other subnets."""
        self.not_ready = {node: why for node, why in self.not_ready.items() if node in names}
        self.faults = [one for one in self.faults if one.facts.get("node", "") in ("", *names)]
        pressure = {kind: [n for n in nodes if n in names] for kind, nodes in self.node_pressure.items()}
        self.node_pressure = {kind: nodes for kind, nodes in pressure.items() if nodes}
        if subnet:
            self.faults = [one for one in self.faults if one.key != "subnet.full" or one.name == subnet]
            self.unready = [one for one in self.unready if one.kind != "Subnet" or one.name == subnet]

    def ovs_pod(self, node: str) -> str:
        """Return the pod where Open vSwitch and ovn-controller of a node run; "" when it is not known."""
        return next((c.pod for c in self.chassis if c.node == node), "")

    def put_in_order(self) -> None:
        """Sort what parallel reads have added, so that the same state is always shown the same way."""
        self.members = dict(sorted(self.members.items()))
        self.unread = dict(sorted(self.unread.items()))
        self.faults.sort(key=lambda fault: (fault.key, fault.name))

    def to_json(self) -> dict[str, Any]:
        """Return all that was collected, without the raw outputs."""
        plain = msgspec.to_builtins(replace(self, members={}), enc_hook=encode_phrase)
        own = {"timeline", "series", "commands", "unread", "not_asked", "blind"}
        return {
            "severity": "unknown" if self.unknown else str(self.severity or "ok"),
            "headline": self.headline,
            "partial": self.partial,
            **{name: value for name, value in plain.items() if name not in own},
            "taken_at": utc_time(self.taken_at),
            "members": {name: [m.facts() for m in members] for name, members in self.members.items()},
            "history": self.timeline.to_json() if self.timeline else None,
        }
