"""Collecting the control plane's state: everything at once, each query limited in time, failures listed."""

from __future__ import annotations

import math
import re
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import starmap
from typing import TYPE_CHECKING, Any, cast

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import max_flows
from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.cluster.node_state import interfaces_down, misplaced_tunnel_addresses
from ko_tui.backend.cluster.pods import CENTRAL, is_ready, node_of, tool_container, why_not_running
from ko_tui.backend.cluster.routes import parse_links
from ko_tui.backend.cluster.row_query import RowQuery
from ko_tui.backend.cluster.runner import CommandRun, kubectl_line
from ko_tui.backend.cluster.switch_ports import SwitchPort, switch_ports
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.daemon_logs import TAIL, LogLine, read_daemon_logs
from ko_tui.backend.operations.env_check import mtu_facts
from ko_tui.backend.operations.members import leader_endpoints, probe_members
from ko_tui.backend.operations.restore.journal import HELPER_APP as HELPER_PODS
from ko_tui.backend.operations.restore.journal import PUT_BACK, is_busy, journal_path, load
from ko_tui.backend.source import (
    EVENTS,
    NODES,
    PODS,
    Cancel,
    ContainerNotFoundError,
    ForbiddenError,
    NotInSnapshotError,
    PodRef,
    advice_for_inconclusive,
    is_inconclusive,
)
from ko_tui.backend.status.components import (
    HealthTrends,
    cluster_now,
    components,
    leases,
    remember,
    scheduled_seconds,
)
from ko_tui.backend.status.custom_resources import missing_rows, read_objects
from ko_tui.backend.status.findings import WAITING_LONG, evaluate_health
from ko_tui.backend.status.findings_databases import is_unknown
from ko_tui.backend.status.model import (
    ChassisHealth,
    Fault,
    Health,
    LeaderEndpoint,
    NorthdHealth,
    RestoreHealth,
    WaitingPod,
)
from ko_tui.backend.status.ports import disabled_ports, interface_faults, read_ports, read_services
from ko_tui.catalog import text_for
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.i18n import tr
from ko_tui.ovn.explain.logs import MAX_QUOTED, LogMessage, group_messages
from ko_tui.ovn.output.daemon_errors import why_silent
from ko_tui.ovn.output.northd_status import parse_northd
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.util.escaping import utc_time
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.cluster.cache import Cached


SECONDS = 8.0
NODES_ASKED = 200  # with more nodes, only their rows in the databases are read
TUNNELS_AGE = 60.0  # seconds for which a node's tunnels are used again
_ENCAP = regex(r'ovn-encap-(ip|type)="?([^"},]+|[^"]+(?="))')
LOG_SECONDS = 3600.0  # so many lines within so many seconds are a finding
REPEATED = 3
_SWITCH_LOG = (
    "tail",
    "-n",
    str(TAIL),
    "/var/log/openvswitch/ovs-vswitchd.log",
)  # it is in no container's log
ANY = "flow"  # remote_ip of a tunnel that each packet gives its own destination
_COLUMNS = {  # of the southbound database
    "Chassis": ("name", "hostname", "encaps", "other_config", "transport_zones"),
    "Encap": ("_uuid", "ip", "type"),
    "Chassis_Private": ("name", "nb_cfg", "nb_cfg_timestamp"),
    "SB_Global": ("nb_cfg",),
}
_NETWORK_EVENT = regex("Address|Network|OVNPort|Vlan")  # reasons that kube-ovn-controller gives
TUNNEL_DEVICE = "ovn.kubernetes.io/tunnel_interface"  # annotation of a node
LEADER_LABELS = ("ovn-nb-leader", "ovn-sb-leader", "ovn-northd-leader")


@background_work()
def collect_health(
    cluster: Cluster,
    *,
    deep: bool = True,
    nodes: Collection[str] = (),
    subnet: str = "",
    packets: bool = False,
    logs: bool = True,
    cancel: Cancel | None = None,
) -> Health:
    """Return the present state with its findings; ``deep`` queries each node too, at most NODES_ASKED.

    With ``nodes`` it is the state of these nodes, however many, and of the control plane; with ``subnet`` that of no
    other subnet; with ``packets`` only of what packets pass; without ``logs`` no log is read. Failures are listed in
    ``partial``; only an unreachable cluster raises.
    """
    health = Health(time.time(), cluster.namespace)
    recorder = CommandRecorder(cluster)
    cluster = cast("Cluster", recorder)
    central = cluster.app_pods(CENTRAL, max_age=2.0)
    health.central_namespace = next((pod.namespace for pod in central), cluster.namespace)
    for label in LEADER_LABELS:
        marked = [(p.name, is_ready(p)) for p in central if p.labels.get(label) == "true"]
        health.labels[label] = marked
    silent: dict[str, KoError] = {}
    jobs: list[tuple[str, Callable[[], None]]] = [
        ("chassis", lambda: health.chassis.extend(chassis(cluster, nodes, deep=deep, cancel=cancel))),
        ("tunnels", lambda: silent.update(read_interfaces(cluster, health, nodes, cancel) if deep else {})),
        ("ports", lambda: health.faults.extend(disabled_ports(cluster))),
        ("ports", lambda: read_ports(cluster, health, subnet, cancel)),
        (tr("Kube-OVN objects"), lambda: read_objects(cluster, health, cancel)),
        (tr("Kube-OVN objects"), lambda: health.faults.extend(missing_rows(cluster, cancel))),
        (tr("BFD sessions"), lambda: health.faults.extend(bfd_down(cluster))),
        ("northd", lambda: health.northd.extend(northd(cluster, central))),
    ]
    if not packets:
        jobs += [
            (tr("northbound members"), lambda: read_members(cluster, health, "nb")),
            (tr("southbound members"), lambda: read_members(cluster, health, "sb")),
            ("components", lambda: health.components.extend(components(cluster))),
            ("leases", lambda: health.leases.extend(leases(cluster, cancel))),
            (
                tr("leader endpoints"),
                lambda: health.endpoints.extend(starmap(LeaderEndpoint, leader_endpoints(cluster).items())),
            ),
            (tr("stray chassis"), lambda: health.faults.extend(stray_chassis(cluster))),
            ("nodes", lambda: node_conditions(cluster, health)),
            ("restore", lambda: setattr(health, "restore", restore(cluster))),
            (tr("waiting pods"), lambda: health.waiting.extend(waiting(cluster))),
            (tr("load balancers"), lambda: read_services(cluster, health, cancel)),
            (tr("MAC bindings"), lambda: _count_bindings(cluster, health)),
            (tr("logical flows"), lambda: _count_flows(cluster, health)),
        ]
        if deep and logs:
            jobs.append(("logs", lambda: health.faults.extend(repeated_messages(cluster, nodes, cancel))))
    for (name, _), answer in map_parallel(jobs, lambda job: job[1](), cancel=cancel):
        if isinstance(answer, KoError):
            health.unread[name] = answer.what
    health.chassis = [
        _unasked(one.node, silent[one.node], one) if one.node in silent and not one.problem else one
        for one in health.chassis
    ]
    if deep and cluster.live and not nodes and len(health.chassis) > NODES_ASKED:
        health.not_asked = tr(
            "the {count:,} nodes themselves (limit: {nodes_asked}); ko-tui env-check reads each",
            count=len(health.chassis),
            nodes_asked=NODES_ASKED,
        )
    both = (health.members.get("nb"), health.members.get("sb"))
    health.blind = "chassis" in health.unread or any(not members or is_unknown(members) for members in both)
    health.commands = recorder.commands()
    health.put_in_order()
    history = HealthTrends()
    if nodes:
        health.keep(nodes, subnet)
    else:
        history = cluster.cache.get("health-history", HealthTrends, max_age=math.inf).value
        health.timeline = remember(cluster, health) if cluster.live else None
    history.note(health)
    aimed = cluster.options.add_cluster_flags_in
    health.findings = [replace(f, next_step=aimed(f.next_step)) for f in evaluate_health(health, history)]
    history.note_findings(len(health.findings))
    health.series = history.all_series()
    return health


def read_members(cluster: Cluster, health: Health, database: DatabaseName) -> None:
    """Add a database's members. Raises Forbidden when this user may ask none: that says nothing of how they are."""
    answers = probe_members(cluster, database)
    if answers and all(m.forbidden for m in answers):
        if len(answers) == 1:
            raise ForbiddenError(answers[0].problem)
        raise ForbiddenError(
            tr("{problem} (and {count} more)", problem=answers[0].problem, count=len(answers) - 1)
        )
    health.members[database] = answers


def northd(cluster: Cluster, central: Sequence[KubeObject]) -> list[NorthdHealth]:
    def ask(pod: KubeObject) -> NorthdHealth:
        argv = ("ovn-appctl", "-T", "5", "-t", "ovn-northd", "status")
        run = cluster.run(tool_container(pod), argv, timeout=SECONDS)
        status = parse_northd(run.stdout, run.stderr)
        return NorthdHealth(pod.name, node_of(pod), status.state, status.problem)

    answers = list(map_parallel(central, ask))
    refused = [answer for _, answer in answers if isinstance(answer, ForbiddenError)]
    if refused and len(refused) == len(answers):
        raise refused[0]
    states = []
    for pod, answer in answers:
        if isinstance(answer, KoError):
            advice = advice_for_inconclusive(answer)
            answer = NorthdHealth(pod.name, node_of(pod), "", _problem(answer, pod), advice)
        states.append(answer)
    return sorted(states, key=lambda n: n.pod)


def _problem(error: KoError, pod: KubeObject) -> str:
    """Return an error in the words of :func:`probe_members`, so that one cause is recognised as one."""
    if isinstance(error, ContainerNotFoundError) and (why := why_not_running(pod)):
        return why
    return f"{error.title}: {error.what}" if is_inconclusive(error) else error.what


def _unasked(node: str, error: KoError, known: ChassisHealth | None = None) -> ChassisHealth:
    """Return the state of a node that did not answer a question, beside what is ``known`` of it."""
    known = known or ChassisHealth(node, True)
    return replace(known, problem=error.what, unreached=advice_for_inconclusive(error))


def chassis(
    cluster: Cluster, nodes: Collection[str] = (), *, deep: bool, cancel: Cancel | None = None
) -> list[ChassisHealth]:
    """Return every Kubernetes node, or ``nodes``, with its chassis row, and its own answer when ``deep``."""
    names = list(nodes) or [n.name for n in _nodes(cluster)]
    to_ask = names if deep and (nodes or len(names) <= NODES_ASKED) else []
    # The tables and the nodes at once: on a slow cluster each question counts.
    questions = [("table", table) for table in _COLUMNS] + [("node", node) for node in to_ask]
    tables: dict[str, list[Row]] = {}
    answers: dict[str, ChassisHealth] = {}

    def ask(question: tuple[str, str]) -> list[Row] | ChassisHealth:
        kind, name = question
        return _rows(cluster, name) if kind == "table" else _ask_node(cluster, name)

    for (_, name), answer in map_parallel(questions, ask, cancel=cancel):
        if isinstance(answer, list):
            tables[name] = answer
        elif isinstance(answer, ChassisHealth):
            answers[name] = answer
        elif name in _COLUMNS:
            raise answer
        else:
            answers[name] = _unasked(name, answer)
    if len(tables) < len(_COLUMNS):
        return []  # cancelled
    by_host = _by_host(tables["Chassis"])
    encaps = {str(row["_uuid"]): str(row["ip"]) for row in tables["Encap"]}
    reached = {str(row["name"]): int(row["nb_cfg"] or 0) for row in tables["Chassis_Private"]}
    newest = next((int(row["nb_cfg"] or 0) for row in tables["SB_Global"]), None)
    applied = [
        int(row["nb_cfg_timestamp"] or 0) for row in tables["Chassis_Private"] if row["nb_cfg"] == newest
    ]
    # For how long the first node has had the newest configuration; the column is in ms.
    age = max(0.0, cluster_now(cluster) - min(applied) / 1000) if all(applied) and applied else 0.0
    chassis_states = []
    for name in names:
        node = answers.get(name, ChassisHealth(name, True))
        row = by_host.get(name)
        if row is None:
            chassis_states.append(replace(node, registered=False))
            continue
        at = reached.get(str(row["name"]))
        lag = None if newest is None or at is None else max(0, newest - at)
        tunnel = next((encaps.get(str(u), "") for u in many(row["encaps"])), "")
        chassis_states.append(replace(node, tunnel_ip=tunnel, lag=lag, stuck=age if lag else 0.0))
    return chassis_states


class CommandRecorder:
    """Stands for ``cluster``; each command's line is in ``lines``, also when it failed: that one more than others."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.lines: set[str] = set()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._cluster, name)

    def run(self, pod: PodRef, argv: Sequence[str], **options: Any) -> CommandRun:
        """See Connection.run."""
        self.lines.add(kubectl_line(pod, tuple(argv)))
        return self._cluster.run(pod, argv, **options)

    def run_on_leader(self, *arguments: Any, **options: Any) -> Any:
        """See Connection.run_on_leader, whose commands run here."""
        return Cluster.run_on_leader(cast(Cluster, self), *arguments, **options)

    def rows(
        self, database: DatabaseName, table: str, columns: Sequence[str] = (), **options: Any
    ) -> Cached[list[Row]]:
        """See Connection.rows. They are the leader's; who leads is known when they have been had."""
        answer = self._cluster.rows(database, table, columns, **options)
        if self._cluster.live:
            try:
                leader = self._cluster.leader(database)
            except KoError:  # it has gone since
                return answer
            query = RowQuery(database, table, tuple(columns))
            argv = query.dump_argv() if leader.cut_off else query.argv(leader_only=leader.certain)
            self.lines.add(kubectl_line(leader.pod, argv))
        return answer

    def commands(self) -> list[str]:
        """Return the commands sorted by pod, after those that read the API."""
        if not self._cluster.live:
            return []
        namespace = self._cluster.namespace
        return [
            f"kubectl get -n {namespace} pods,deployments,daemonsets,leases,endpointslices -o yaml",
            "kubectl get nodes -o yaml",
            "kubectl get subnets.kubeovn.io,ovn-eips.kubeovn.io,iptables-eips.kubeovn.io -o yaml",
            "kubectl get pods -A --field-selector status.phase=Pending",
            *sorted(self.lines),
        ]


def restore(cluster: Cluster) -> RestoreHealth | None:
    """Return an unfinished restore, from this machine's journals or its pods in the cluster; None for none."""
    path = journal_path(cluster.info)
    journal = load(path) if cluster.live else None
    if journal is not None and not journal.ended and journal.events:
        from ko_tui.backend.operations.restore.plan import progress_text
        from ko_tui.backend.operations.restore.progress import next_steps

        step = PUT_BACK if journal.begun(PUT_BACK) else journal.following
        down = journal.begun("stop") and ("start" not in journal.done or journal.begun(PUT_BACK))
        began = journal.events[0].time
        if is_busy(path):
            return RestoreHealth(
                "here", tr("Wait for it: ko-tui nb restore --status"), step, began, progress_text(journal)
            )
        return RestoreHealth(
            "stopped", next_steps(journal), step, began, progress_text(journal), central_stopped=down
        )
    pods = cluster.app_pods(HELPER_PODS, max_age=2.0)
    if pods:
        names = tuple(sorted(p.name for p in pods))
        return RestoreHealth(
            "elsewhere", tr("Ask who is running it; see ko-tui nb restore --status there."), pods=names
        )
    return None


def _rows(cluster: Cluster, table: str) -> list[Row]:
    return cluster.rows("sb", table, _COLUMNS[table], max_age=3.0).value


def _remote(row: Row) -> bool:
    """Return whether a chassis belongs to another cluster (OVN interconnection)."""
    return (row["other_config"] or {}).get("is-remote") == "true"


def _by_host(rows: Sequence[Row]) -> dict[str, Row]:
    """Return this cluster's chassis by host name, with and without its domain."""
    own = [row for row in rows if not _remote(row)]
    return {str(row["hostname"]).partition(".")[0]: row for row in own} | {
        str(row["hostname"]): row for row in own
    }


def read_interfaces(
    cluster: Cluster, health: Health, nodes: Collection[str] = (), cancel: Cancel | None = None
) -> dict[str, KoError]:
    """Add the tunnels that all nodes, or ``nodes``, lack to another, and what is wrong with their other interfaces.

    Returns the nodes that did not answer. In a cluster of more than NODES_ASKED none is read. Raises
    NotInSnapshotError.
    """
    names = [n.name for n in _nodes(cluster)]
    by_host = _by_host(_rows(cluster, "Chassis"))
    if len(names) > NODES_ASKED:
        return {}
    chassis = {name: by_host[name] for name in names if name in by_host}
    encaps = {str(row["_uuid"]): row for row in _rows(cluster, "Encap")}
    zones = {node: frozenset(map(str, many(row["transport_zones"]))) for node, row in chassis.items()}
    known = {node.name: node.annotations for node in _nodes(cluster)}

    def of_tunnels(column: str) -> dict[str, set[str]]:
        own = {
            node: [encaps.get(str(uuid), {}) for uuid in many(row["encaps"])] for node, row in chassis.items()
        }
        return {node: {str(row.get(column, "")) for row in rows} for node, rows in own.items()}

    ends = of_tunnels("ip")
    types = of_tunnels("type")

    def look(node: str) -> tuple[Sequence[SwitchPort], Mapping[str, str], list[Fault]]:
        down = cluster.pool.submit(interfaces_down, cluster, node)
        listed = switch_ports(cluster, node, seconds=5)
        faults = list(_own_addresses(cluster, node, listed.run.stdout, known[node]))
        return listed.ports, down.result(), faults

    def ask(node: str) -> tuple[Sequence[SwitchPort], Mapping[str, str], list[Fault]]:
        return cluster.cache.get(("interfaces", node), lambda: look(node), max_age=TUNNELS_AGE).value

    silent: dict[str, KoError] = {}
    claims: dict[str, list[str]] = {}  # port -> nodes
    down: dict[str, str] = {}  # port -> interface
    for node, found in map_parallel([n for n in nodes or names if n in chassis], ask, cancel=cancel):
        if isinstance(found, NotInSnapshotError):
            raise found
        if isinstance(found, KoError):
            silent[node] = found
            continue
        ports, idle, faults = found
        health.faults += faults
        health.faults += [Fault("node.interface", node, name) for name, port in idle.items() if not port]
        down |= {port: name for name, port in idle.items() if port}
        for lsp in {port.lsp for port in ports if port.lsp and port.number > 0}:
            claims.setdefault(lsp, []).append(node)
        tunnels = _tunnels(ports)
        if not tunnels.get(ANY, "none"):
            continue
        for other, own in ends.items():
            apart = zones[node] != zones[other] and not zones[node] & zones[other]
            if other == node or apart or any(tunnels.get(address) == "" for address in own):
                continue
            error = next((tunnels[address] for address in own if address in tunnels), "")
            both = "" if types[node] & types[other] else f"{min(types[node])}/{min(types[other])}"
            tunnel = tr("{node} to {other} ({address})", node=node, other=other, address=min(own, default=""))
            tunnel += f": {both or error}" if both or error else ""
            facts = {
                "about": node,
                "node": node,
                "other": other,
                "types": both,
                "pod": cluster.ovs(node).name,
            }
            health.faults.append(Fault("chassis.tunnel", tunnel, "", "types" if both else "", facts))
    health.faults += interface_faults(cluster, claims, down, cancel)
    return silent


def _tunnels(ports: Iterable[SwitchPort]) -> dict[str, str]:
    """Return remote address -> why the tunnel does not work, "" when it does."""
    tunnels: dict[str, str] = {}
    for port in ports:
        if port.remote and (port.number > 0 or port.remote not in tunnels):
            error = port.error or tr("it has no OpenFlow port")
            tunnels[port.remote] = "" if port.number > 0 else error
    return tunnels


def _own_addresses(
    cluster: Cluster, node: str, settings: str, annotations: Mapping[str, str]
) -> Iterator[Fault]:
    """Yield the addresses of a node's tunnels, by the ``settings`` of ovn-controller, and in the join subnet that none
    of its devices has; and a device whose MTU is too small for tunnels."""
    encap = dict(_ENCAP.findall(settings))
    run = cluster.run(cluster.ovs(node), ("ip", "addr", "show"), timeout=SECONDS)
    links = parse_links(require_success(run).stdout)
    nics = {address: link.name for link in links for address in link.addresses}
    joined = annotations.get("ovn.kubernetes.io/ip_address", "").split(",")
    if missing := [one for one in joined if one and one not in nics]:
        yield Fault("node.address", node, ", ".join(missing))
    ends = list(filter(None, encap.get("ip", "").split(",")))
    device = annotations.get(TUNNEL_DEVICE, "")
    if wrong := misplaced_tunnel_addresses(ends, nics, device):
        right = next((one for one in nics if nics[one] == device), tr("none"))
        seen: str = ", ".join(wrong)
        if device:
            seen = tr("{seen}; {device} has {address}", seen=seen, device=device, address=right)
        yield Fault("chassis.address", node, seen)
    for address in nics.keys() & set(ends).difference(wrong):
        sizes = mtu_facts(links, nics[address], encap.get("type", "geneve").partition(",")[0])
        if sizes["inner"] > sizes["highest"]:
            yield Fault("mtu.ovn0", node, text_for("checks.mtu.ovn0.evidence", **sizes), facts=sizes)


def node_messages(cluster: Cluster, node: str) -> list[LogMessage]:
    """Return the kinds of messages that a node logged within LOG_SECONDS, the weightiest first. Raises KoError."""

    def read() -> list[LogMessage]:
        tail = ""
        since = utc_time(cluster_now(cluster) - LOG_SECONDS)
        with suppress(
            NotInSnapshotError, PolicyRefusal
        ):  # first: its time limit ends the wait for a silent node
            tail = cluster.run(cluster.ovs(node), _SWITCH_LOG, timeout=SECONDS).stdout
        lines = [LogLine(text, "ovs-vswitchd", text) for text in tail.splitlines()]
        lines += [line for log in read_daemon_logs(cluster, node).values() for line in log]
        return group_messages(filter(None, (line.message() for line in lines if line.time >= since)))

    return cluster.cache.get(("messages", node), read, max_age=TUNNELS_AGE).value


def repeated_messages(cluster: Cluster, nodes: Collection[str], cancel: Cancel | None) -> Iterator[Fault]:
    """Yield the critical messages that nodes logged repeatedly; unreadable logs are skipped."""
    names = nodes or [n.name for n in _nodes(cluster)]
    lately = utc_time(cluster_now(cluster) - 600)
    asked = names if len(names) <= NODES_ASKED else ()
    for node, found in map_parallel(asked, lambda node: node_messages(cluster, node), cancel=cancel):
        for one in () if isinstance(found, KoError) else found:
            if one.key and one.weight == "bad" and one.count >= REPEATED:
                means = one.meaning
                step = one.next_step
                key = "log.repeated" if one.last > lately else "log.earlier"
                seen = tr(
                    "{count} times, last at {time} UTC: {text}",
                    count=one.count,
                    time=one.last[11:],
                    text=one.text[:MAX_QUOTED],
                )
                yield Fault(key, node, seen, one.key, {"node": node, "means": means, "step": step})


def bfd_down(cluster: Cluster) -> Iterator[Fault]:
    """Yield the next hops whose BFD session is down, so that OVN does not use routes to them, or that no route uses."""
    rows = cluster.rows("sb", "BFD", ("logical_port", "dst_ip", "status"), max_age=TUNNELS_AGE).value
    keys = {"down": "bfd.down", "admin_down": "bfd.unused"}
    for row in (row for row in rows if row["status"] in keys):
        yield Fault(
            keys[str(row["status"])], str(row["dst_ip"]), str(row["logical_port"]), facts={"about": ""}
        )


def _nodes(cluster: Cluster) -> Sequence[KubeObject]:
    """Listed once for a look."""
    return cluster.cache.get("nodes", lambda: cluster.source.list(NODES).items, max_age=2.0).value


def node_conditions(cluster: Cluster, health: Health) -> None:
    """Add the nodes that are not ready, with the reason, and those with DiskPressure, MemoryPressure or PIDPressure."""
    for node in _nodes(cluster):
        if not node.annotations.get("ovn.kubernetes.io/port_name"):
            health.faults.append(Fault("node.no_port", node.name, "", facts={"node": node.name}))
        for condition in node.status.get("conditions") or []:
            kind = str(condition.get("type"))
            status = condition.get("status")
            if kind.endswith("Pressure") and status == "True":
                health.node_pressure.setdefault(kind, []).append(node.name)
            if kind == "Ready" and status != "True":
                why = str(condition.get("message") or condition.get("reason") or "")
                health.not_ready[node.name] = why.rstrip(".")


def stray_chassis(cluster: Cluster) -> Iterator[Fault]:
    """Yield the host names of chassis that match no Kubernetes node or occur twice."""
    nodes = {n.name for n in _nodes(cluster)}
    counts = Counter(str(row["hostname"]) for row in _rows(cluster, "Chassis") if not _remote(row))
    for host, count in counts.items():
        if count > 1 or not nodes & {host, host.partition(".")[0]}:
            seen = tr("{count} times", count=count) if count > 1 else ""
            yield Fault("chassis.stray", host, seen, facts={"about": ""})


def waiting(cluster: Cluster) -> list[WaitingPod]:
    """Return scheduled pods without an address: kube-ovn-controller has not handled them yet."""
    pods = []
    for pod in cluster.source.list(PODS, field_selector="status.phase=Pending").items:
        addressed = any(key.endswith(".kubernetes.io/ip_address") for key in pod.annotations)
        if addressed or not node_of(pod) or pod.spec.get("hostNetwork") or pod.metadata.deletion_timestamp:
            continue
        pods.append(WaitingPod(pod.key, node_of(pod), scheduled_seconds(cluster, pod)))
    pods.sort(key=lambda pod: -pod.seconds)
    if pods and pods[0].seconds > WAITING_LONG:  # the events of one tell enough
        pods[0] = replace(pods[0], cause=last_event(cluster, pods[0].pod))
    return pods


def last_event(cluster: Cluster, pod: str) -> str:
    """Return what kube-ovn-controller last reported about a pod's network; "" for nothing."""
    namespace, _, name = pod.partition("/")
    try:
        events = cluster.source.list(
            EVENTS, namespace=namespace, field_selector=f"involvedObject.name={name},type=Warning"
        ).items
    except KoError:
        return ""
    told = [e for e in events if _NETWORK_EVENT.search(e.reason)]
    return max(told, key=lambda e: e.metadata.creation_timestamp).message if told else ""


def _ask_node(cluster: Cluster, node: str) -> ChassisHealth:
    ovs = cluster.ovs(node)
    status = ("ovn-appctl", "-T", "5", "-t", "ovn-controller", "connection-status")
    controller = cluster.run(ovs, status, timeout=SECONDS)
    counted = cluster.run(ovs, ("ovs-ofctl", "--timeout=5", "dump-aggregate", "br-int"), timeout=SECONDS)
    flows = re.search(r"flow_count=(\d+)", counted.stdout)
    connection = controller.stdout.strip()
    if controller.exit_code != 0:
        connection = why_silent(controller.stdout, controller.stderr)
    problem = (
        "" if flows else tr("ovs-vswitchd: {problem}", problem=why_silent(counted.stdout, counted.stderr))
    )
    count = int(flows[1]) if flows else None
    return ChassisHealth(node, True, controller=connection, flows=count, problem=problem, pod=ovs.name)


def _count_bindings(cluster: Cluster, health: Health) -> None:
    health.mac_bindings = len(cluster.rows("sb", "MAC_Binding", ("_uuid",), max_age=60.0).value)


def _count_flows(cluster: Cluster, health: Health) -> None:
    """Estimate the flows of a live cluster: counting them blocks the southbound leader of a large one for seconds."""
    if cluster.live:
        health.logical_flows = max_flows(cluster)
        health.flows_estimated = True
        return
    from ko_tui.backend.flows.logical import flow_counts  # slow to import; this runs beside other queries

    health.logical_flows = sum(flow_counts(cluster).value.values())
