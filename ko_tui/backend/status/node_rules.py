"""Rules for nodes and their chassis. A problem is one finding, however many nodes have it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.status.faults import join_first, make_fault, merge_faults, summarize
from ko_tui.backend.status.model import CONNECTED, ChassisHealth, Health
from ko_tui.backend.status.raft_rules import redundancy_effect
from ko_tui.backend.status.raft_state import lost_servers
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

MAX_NB_CFG_LAG = 2
STUCK_SECONDS = 60.0  # the time that a node may take to apply a configuration that others have
_POD_IN_ERROR = regex(r" in \S+/\S+(?= (?:within|was) )")


def check_unreached_nodes(health: Health) -> Iterator[Finding]:
    """Yield one finding for the nodes that no command reached, unless another finding explains that."""
    lost = {member.node for server in lost_servers(health.members) for member in server.silent_members}
    lost -= {chassis.node for chassis in health.chassis if chassis.unreached}
    explained = lost | health.not_ready.keys() | set(_unsaved_nodes(health))
    errors = {node: error for node, error in _unreached_errors(health).items() if node not in explained}
    if not errors:
        return
    first = next(iter(errors))
    yield make_finding(
        "node.unreached",
        "databases" if health.databases_unknown else "",
        about=first,
        count=len(errors),
        node=first,
        seen=summarize(list(errors.items())),
        unreached=_first_advice(health, errors),
    )


def check_unsaved_nodes(health: Health) -> Iterator[Finding]:
    """Yield one finding for the nodes that a snapshot has no output of. That is not a fault of the cluster."""
    if nodes := _unsaved_nodes(health):
        yield make_finding("node.not_saved", about=nodes[0], count=len(nodes), node=nodes[0])


def _unsaved_nodes(health: Health) -> list[str]:
    return [chassis.node for chassis in health.chassis if chassis.failure == "not_saved"]


def _unreached_errors(health: Health) -> dict[str, str]:
    """Return the error for each node with a pod that no command reached."""
    errors = {chassis.node: chassis.problem for chassis in health.chassis if chassis.unreached}
    errors |= {northd.node: northd.error for northd in health.northd if northd.unreached}
    errors |= {member.node: member.status.problem for member in health.all_members if member.unreached}
    # This only shortens the evidence: without the pod's name, the same error on many nodes is written once.
    return {node: _POD_IN_ERROR.sub("", error).rstrip(".") for node, error in errors.items()}


def _first_advice(health: Health, nodes: Mapping[str, str]) -> str:
    advice = [chassis.unreached for chassis in health.chassis if chassis.node in nodes]
    advice += [northd.unreached for northd in health.northd if northd.node in nodes]
    advice += [member.unreached for member in health.all_members if member.node in nodes]
    return next(filter(None, advice))


def check_node_pressure(health: Health) -> Iterator[Finding]:
    """Yield a finding for each kind of pressure, such as DiskPressure."""
    for pressure, nodes in health.node_pressure.items():
        yield make_finding(
            "node.pressure",
            pressure,
            pressure=pressure,
            count=len(nodes),
            node=nodes[0],
            nodes=", ".join(nodes),
        )


def check_node_readiness(health: Health) -> Iterator[Finding]:
    """Yield one finding for the nodes that are not ready, with the effect on the databases that run there."""
    if not health.not_ready:
        return
    first = next(iter(health.not_ready))
    effect = _effect_on_databases(health)
    # The kubelet reports "container runtime network not ready" if the CNI plugin is missing.
    lacks_network = any("network" in message.lower() for message in health.not_ready.values())
    yield make_finding(
        "node.not_ready",
        "databases" if effect else "",
        "unreached" if health.not_ready.keys() <= _unreached_errors(health).keys() else "",
        "network" if lacks_network else "",
        about=first,
        count=len(health.not_ready),
        node=first,
        seen=summarize(list(health.not_ready.items())),
        databases=effect,
        namespace=health.namespace,
    )


def _effect_on_databases(health: Health) -> str:
    """Return what the nodes that are not ready mean for the databases; "" if no member is lost there."""
    lost = [
        server
        for server in lost_servers(health.members)
        if any(member.node in health.not_ready for member in server.silent_members)
    ]
    return redundancy_effect(lost) if lost else ""


def check_registration(health: Health) -> Iterator[Finding]:
    """Yield one finding for the nodes without a chassis."""
    if nodes := [chassis.node for chassis in health.chassis if not chassis.registered]:
        case = "all" if len(nodes) == len(health.chassis) else ""
        yield make_finding(
            "chassis.missing", case, count=len(nodes), nodes=join_first(nodes, ", "), objects=nodes
        )


def check_silent_nodes(health: Health) -> Iterator[Finding]:
    """Yield one finding for the nodes whose Open vSwitch does not respond, unless another finding explains that."""
    daemonset_lacks_pods = any(
        component.name.startswith("ovs-ovn") and component.lacks_pods for component in health.components
    )

    def is_explained(chassis: ChassisHealth) -> bool:
        if chassis.unreached or chassis.node in health.not_ready:
            return True
        return daemonset_lacks_pods and chassis.failure == "no_pod"

    silent = {
        chassis.node: chassis.problem
        for chassis in health.chassis
        if chassis.problem and not is_explained(chassis)
    }
    yield from _chassis_finding(health, "chassis.silent", silent)


def check_controller_connections(health: Health) -> Iterator[Finding]:
    """Yield one finding for the nodes whose ovn-controller is not connected to the southbound database."""
    affected = [chassis for chassis in health.chassis if chassis.is_disconnected and not chassis.problem]
    if not health.has_leader("sb"):  # then none can be connected, and the database has its own finding
        affected = [chassis for chassis in affected if chassis.failure == "not_running"]
    failures = {chassis.failure for chassis in affected}
    case = {"not_running": "down", "stuck": "hangs"}.get(failures.pop(), "") if len(failures) == 1 else ""
    seen = {chassis.node: chassis.controller for chassis in affected}
    yield from _chassis_finding(health, "chassis.disconnected", seen, case)


def check_flow_counts(health: Health) -> Iterator[Finding]:
    """Yield one finding for the connected nodes whose br-int has no flows."""
    connected = (chassis for chassis in health.chassis if not chassis.problem and not chassis.is_disconnected)
    empty = {chassis.node: "0 flows" for chassis in connected if chassis.flows == 0}
    yield from _chassis_finding(health, "chassis.no_flows", empty)


def check_config_lag(health: Health) -> Iterator[Finding]:
    """Yield one finding for the nodes that no longer apply changes, and one for those that are only behind."""
    stuck = {}
    behind = {}
    for chassis in health.chassis:
        if is_stuck(health, chassis):
            stuck[chassis.node] = tr(
                "connected, but no change applied for {minutes:.0f} min (nb_cfg lag {lag})",
                minutes=chassis.stuck / 60,
                lag=chassis.lag,
            )
        elif (chassis.lag or 0) > MAX_NB_CFG_LAG:
            behind[chassis.node] = tr("nb_cfg lag {lag}", lag=chassis.lag)
    yield from _chassis_finding(health, "chassis.stuck", stuck)
    yield from _chassis_finding(health, "chassis.lag", behind)


def is_stuck(health: Health, chassis: ChassisHealth) -> bool:
    """Return whether ovn-controller is connected, but has not applied for STUCK_SECONDS what other nodes have."""
    is_connected = chassis.controller == CONNECTED and not chassis.problem
    return is_connected and chassis.node not in health.not_ready and chassis.stuck > STUCK_SECONDS


def _chassis_finding(health: Health, key: str, seen: Mapping[str, str], case: str = "") -> Iterator[Finding]:
    """Yield the finding ``key`` for the nodes in ``seen``, if there are any. Its advice is about the first."""
    if not seen:
        return
    pod = health.ovs_pod(next(iter(seen)))
    advice = _log_advice(health, next(iter(seen)), pod)
    largest_lag = max(chassis.lag or 0 for chassis in health.chassis)
    faults = [
        make_fault(
            key, node, text, case=case, most=largest_lag, log=advice, pod=pod, namespace=health.namespace
        )
        for node, text in seen.items()
    ]
    yield merge_faults(faults)


def _log_advice(health: Health, node: str, pod: str) -> str:
    if not pod:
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
