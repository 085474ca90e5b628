"""Findings on the control plane, the most serious first: rules without side effects on the collected state."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from ko_tui.backend.cluster.databases import SCHEMA
from ko_tui.backend.cluster.pods import CENTRAL, CONTROLLER, NO_OVS
from ko_tui.backend.finding import RANK, Finding, Severity, make_finding
from ko_tui.backend.status import findings_databases as databases
from ko_tui.backend.status.components import HealthTrends
from ko_tui.backend.status.custom_resources import custom_resources
from ko_tui.backend.status.findings_databases import all_silent, has_leader, lost_with_nodes, missed_members
from ko_tui.backend.status.model import CONNECTED, ChassisHealth, Fault, Health, listed
from ko_tui.catalog import has_text
from ko_tui.i18n import tr
from ko_tui.ovn.output.daemon_errors import NOT_RUNNING
from ko_tui.ovn.output.daemon_errors import STUCK as HANGS
from ko_tui.util.regex import regex

MANY = {"growth.mac_binding": 20_000, "growth.logical_flow": 1_000_000}
LEASE_STALE = 60.0  # seconds; kube-ovn-controller renews every few
WAITING_LONG = 60.0  # seconds that a pod may wait for its address
GROWTH = 1.5  # how much more than at first is worth a word ...
GROWN_BY = {"mac_bindings": 1_000, "logical_flows": 10_000}  # ... when it is also more by that many
ELECTIONS_MANY = 3


def evaluate_health(health: Health, history: HealthTrends | None = None) -> list[Finding]:
    """Return all findings, the most serious first; ``history`` includes the present state."""
    findings = [finding for rule in RULES for finding in rule(health)]
    if history is not None:
        findings += changes(health, history)
    return sorted(findings, key=lambda f: RANK[f.severity])


def passed(health: Health) -> Iterator[Finding]:
    """Return what is healthy by itself, for a list of all checks."""
    for component in health.components:
        if not component.short:
            yield make_finding(
                f"component.{component.name}",
                "ok",
                name=component.name,
                available=component.available,
                wanted=component.wanted,
            )
    for each in health.endpoints:
        if len(each.addresses) == 1:
            yield make_finding("endpoint.count", "ok", services=each.service, evidence=each.addresses[0])
    for database, members in health.members.items():
        for member in filter(lambda m: m.is_healthy, members):
            name = SCHEMA[database]
            role = member.status.role
            yield make_finding(
                "raft.status", "ok", about=member.pod, name=name, role=role or member.status.kind
            )
    for node in health.chassis:
        if node.well and node.node not in health.not_ready:
            yield make_finding(
                "node.not_ready", "ok", about=node.node, node=node.node, address=node.tunnel_ip
            )
    if "ports" not in health.unread and not any(f.key.startswith("port.") for f in health.findings):
        yield make_finding("port.unbound", "ok")


def controllers(health: Health) -> Iterator[Finding]:
    ill = any(finding.severity is Severity.CRITICAL for finding in databases.check_raft(health))
    healthy = "databases_healthy" if health.members and not ill else ""
    gone = [c.name for c in health.components if c.short and not c.available]  # that is told
    for lease in health.leases:
        facts = {
            "name": lease.name,
            "holder": lease.holder or tr("no pod"),
            "namespace": health.namespace,
        }
        stale = lease.age is not None and lease.age > max(LEASE_STALE, 4 * lease.duration)
        if stale and lease.name not in gone:
            yield make_finding("controller.blind", healthy, age=lease.age, **facts)
        if lease.behind:
            yield make_finding("clock.skew", behind=_span(lease.behind), **facts)
    # Pods without an address: with healthy databases kube-ovn-controller may have lost its connection.
    late = sorted((p for p in health.waiting if p.seconds > WAITING_LONG), key=lambda p: -p.seconds)
    if not late:
        return
    first = late[0]
    names = listed([p.pod for p in late], ", ")
    renewed = any(lease.age is not None and lease.age <= LEASE_STALE for lease in health.leases)
    namespace, _, name = first.pod.partition("/")
    cause = f"{first.pod}: {first.cause}"
    yield make_finding(
        "controller.pods_wait",
        "cause" if first.cause else healthy if renewed else "",
        about=first.pod,
        count=len(late),
        seconds=_span(first.seconds),
        pods=(f"{names}; {cause}" if len(late) > 1 else cause) if first.cause else names,
        namespace=namespace,
        pod=name,
    )


def _span(seconds: float) -> str:
    return f"{seconds:.0f} s" if seconds < 120 else tr("{seconds:.0f} min", seconds=seconds / 60)


def versions(health: Health) -> Iterator[Finding]:
    tags = {c.name: [image.rpartition(":")[2] for image in c.images] for c in health.components if c.images}
    different = {tag for of in tags.values() for tag in of}
    if len(different) > 1:
        by_component = ", ".join(f"{name} {'/'.join(of)}" for name, of in tags.items())
        yield make_finding("version.skew", versions=len(different), components=by_component)


def growth(health: Health) -> Iterator[Finding]:
    for key, number in zip(MANY, (health.mac_bindings, health.logical_flows), strict=True):
        if number is not None and number > MANY[key]:
            yield make_finding(key, _estimated(health), number=number, limit=MANY[key])


def _estimated(health: Health) -> str:
    """Return the case of findings on the number of logical flows."""
    return "estimated" if health.flows_estimated else ""


def changes(health: Health, history: HealthTrends) -> Iterator[Finding]:
    """Find what grew or changed since the first remembered look."""
    for name, least in GROWN_BY.items():
        grown = history.change(name)
        if grown is None or grown.last < grown.first * GROWTH or grown.last - grown.first < least:
            continue
        yield make_finding(
            f"growth.{name}_fast",
            _estimated(health),
            more=grown.last - grown.first,
            seconds=_span(grown.seconds),
            first=grown.first,
            last=grown.last,
        )
    for database in health.members:
        terms = history.change(f"{database}_term")
        if terms is not None and terms.rises >= ELECTIONS_MANY:
            yield make_finding(
                "raft.elections",
                elections=terms.rises,
                database=database.upper(),
                seconds=_span(terms.seconds),
                first=terms.first,
                last=terms.last,
            )


# -- Nodes and Kube-OVN's workloads; one finding a problem, however many nodes have it --


NB_CFG_LAG = 2
STUCK = 60.0  # seconds that a node may need for a configuration that others have
_PLACE = regex(r" in \S+/\S+(?= (?:within|was) )")  # a pod's name, where the reason is the same for all


def nodes(health: Health) -> Iterator[Finding]:
    """Find nodes that are not ready, not reachable or under pressure, with what follows from that."""
    yield from _unreached(health)
    for pressure, names in health.node_pressure.items():
        nodes = ", ".join(names)
        yield make_finding(
            "node.pressure", pressure, pressure=pressure, count=len(names), node=names[0], nodes=nodes
        )
    if not health.not_ready:
        return
    ill = list(health.not_ready.items())
    reasons = _reasons(health)
    databases = lost_with_nodes(health)
    yield make_finding(
        "node.not_ready",
        "databases" if databases else "",
        "unreached" if all(node in reasons for node, _ in ill) else "",
        "network" if any("network" in why.lower() for _, why in ill) else "",
        about=ill[0][0],
        count=len(ill),
        node=ill[0][0],
        seen=seen(ill),
        databases=databases,
        namespace=health.namespace,
    )


def chassis(health: Health) -> Iterator[Finding]:
    """Find problems of ovn-controller, ovs-vswitchd and the nodes' chassis rows."""
    missing = [c.node for c in health.chassis if not c.registered]
    if missing:
        every = "all" if len(missing) == len(health.chassis) else ""
        yield make_finding("chassis.missing", every, count=len(missing), nodes=listed(missing, ", "))
    # A DaemonSet without all its pods is a finding of its own.
    pods_reported = any(c.name.startswith("ovs-ovn") and c.short for c in health.components)
    silent = [
        (c.node, c.problem)
        for c in health.chassis
        if c.problem
        and not (
            c.unreached or c.node in health.not_ready or (pods_reported and c.problem.startswith(NO_OVS))
        )
    ]
    answering = [c for c in health.chassis if not c.problem]
    cut_off = [(c.node, c.controller) for c in answering if c.controller not in ("", CONNECTED)]
    if not has_leader(health, "sb"):  # then nobody is connected to it, and that is told
        cut_off = [(node, state) for node, state in cut_off if state.startswith(NOT_RUNNING)]
    down = all(state.startswith(NOT_RUNNING) for _, state in cut_off)
    hangs = all(state.endswith(HANGS) for _, state in cut_off)
    stuck = [c for c in answering if is_stuck(health, c)]
    found_by_key: dict[str, list[tuple[str, str]]] = {
        "chassis.silent": silent,
        "chassis.disconnected": cut_off,
        "chassis.no_flows": [
            (c.node, "0 flows") for c in answering if c.controller in ("", CONNECTED) and c.flows == 0
        ],
        "chassis.stuck": [
            (
                c.node,
                tr(
                    "connected, but no change applied for {minutes:.0f} min (nb_cfg lag {lag})",
                    minutes=c.stuck / 60,
                    lag=c.lag,
                ),
            )
            for c in stuck
        ],
        "chassis.lag": [
            (c.node, tr("nb_cfg lag {lag}", lag=c.lag))
            for c in health.chassis
            if c.lag is not None and c.lag > NB_CFG_LAG and c not in stuck
        ],
    }
    for key, ill in found_by_key.items():
        if ill:
            case = "down" if down else "hangs" if hangs else ""
            node = ill[0][0]
            most = max(c.lag or 0 for c in health.chassis)
            facts = {"most": most, "log": _log(health, node), "pod": health.ovs_pod(node)}
            yield finding([Fault(key, name, state, case, facts) for name, state in ill], health.namespace)


def is_stuck(health: Health, chassis: ChassisHealth) -> bool:
    """Return whether ovn-controller is connected, and has not applied for a while what other nodes have."""
    connected = (
        chassis.controller == CONNECTED and not chassis.problem and chassis.node not in health.not_ready
    )
    return connected and chassis.stuck > STUCK


def faults(health: Health) -> Iterator[Finding]:
    """Find what was seen wrong with single objects; one finding a key and case. What is not ready is told."""
    told = health.not_ready.keys() | {one.name for one in health.unready}
    stuck = {c.node for c in health.chassis if is_stuck(health, c)}  # they make no tunnels
    wrong = [
        fault
        for fault in health.faults
        if has_text(f"checks.{fault.key}.title")  # others are told of the object alone
        and fault.places.isdisjoint(told | stuck if fault.key == "chassis.tunnel" else told)
    ]
    wrong.sort(key=lambda fault: (fault.key, fault.case, fault.name))  # they came in any order
    for key, case in dict.fromkeys((fault.key, fault.case) for fault in wrong):
        those = [fault for fault in wrong if (fault.key, fault.case) == (key, case)]
        yield finding(those, health.namespace)


def finding(faults: Sequence[Fault], namespace: str = "") -> Finding:
    """Return the finding on objects with the same fault."""
    first = faults[0]
    count = len(faults)
    facts = dict.fromkeys(("name", "node", "about", "where"), first.name) | {"namespace": namespace}
    if count > 1:
        facts["where"] = tr("{count} nodes", count=count)
    evidence = seen([(fault.name, fault.seen) for fault in faults])
    return make_finding(
        first.key, first.case, count=count, kind=first.case, seen=evidence, **(facts | first.facts)
    )


def components(health: Health) -> Iterator[Finding]:
    for component in health.components:
        if not component.short or (component.name == CENTRAL and not component.wanted):
            continue
        missing = component.wanted - component.available
        of_nodes = component.available and 0 < missing <= len(health.not_ready)
        if of_nodes or (component.name == CENTRAL and all_silent(health)):
            continue  # that is told
        pod, why = component.down or ("", "")
        yield make_finding(
            f"component.{component.name}",
            "" if component.available else "none",
            "" if component.wanted else "stopped",
            "spare" if component.name in (CENTRAL, CONTROLLER) and component.available else "",
            "down" if pod else "",
            "" if component.kind else "absent",
            name=component.name,
            available=component.available,
            wanted=component.wanted,
            updated=component.updated,
            restarts=component.restarts,
            namespace=health.central_namespace if component.name == CENTRAL else health.namespace,
            pod=pod,
            why=why,
        )


def _unreached(health: Health) -> Iterator[Finding]:
    told = {member.node for member in missed_members(health)} - {
        c.node for c in health.chassis if c.unreached
    }
    reasons = {n: why for n, why in _reasons(health).items() if n not in health.not_ready.keys() | told}
    if reasons:
        steps = [c.unreached for c in (*health.chassis, *health.central()) if c.node in reasons]
        yield make_finding(
            "node.unreached",
            "databases" if health.blind else "",
            about=next(iter(reasons)),
            count=len(reasons),
            node=next(iter(reasons)),
            seen=seen(list(reasons.items())),
            unreached=next(filter(None, steps)),
        )


def _reasons(health: Health) -> dict[str, str]:
    """Return the nodes whose pods no command reached, and why."""
    reasons = {c.node: c.problem for c in health.chassis if c.unreached}
    reasons |= {m.node: m.problem.partition(": ")[2] for m in health.central() if m.unreached}
    return {node: _PLACE.sub("", why).rstrip(".") for node, why in reasons.items()}


def _log(health: Health, node: str) -> str:
    """Return how to see the log of a node; its pod is not always known."""
    if not (pod := health.ovs_pod(node)):
        return tr(
            "kubectl get pods -n {namespace} -o wide --field-selector spec.nodeName={node}",
            namespace=health.namespace,
            node=node,
        )
    return tr(
        "kubectl logs -n {namespace} {pod} may show why. If it does not recover, delete that "
        "pod: its DaemonSet restarts Open vSwitch and ovn-controller.",
        namespace=health.namespace,
        pod=pod,
    )


def seen(nodes: Sequence[tuple[str, str]]) -> str:
    """Return what each node reported, once when all report the same; only their names when that is ""."""
    words = {state for _, state in nodes}
    if len(nodes) == 1 or words == {""}:
        return nodes[0][1] or listed([node for node, _ in nodes], ", ")
    if len(words) == 1:
        names = listed([node for node, _ in nodes], ", ")
        return tr("{words}: {value}", words=words.pop(), value=names)
    return listed([f"{node}: {state}" if state else node for node, state in nodes])


RULES: tuple[Callable[[Health], Iterator[Finding]], ...] = (
    databases.restore,
    databases.stopped,
    databases.check_raft,
    nodes,
    databases.labels,
    databases.northd,
    controllers,
    components,
    chassis,
    faults,
    databases.endpoints,
    versions,
    growth,
    custom_resources,
)
