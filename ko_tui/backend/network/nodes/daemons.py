"""Check ovs-vswitchd and ovn-controller of a node."""

from collections.abc import Iterator

from ko_tui.backend.access.cluster.pods import KubeOvnNotFoundError, OvsNotReadyError
from ko_tui.backend.access.source import is_inconclusive
from ko_tui.backend.model.facts.nodes import (
    CONNECTED,
    NoResponse,
    bridge,
    chassis_of,
    controller_status,
    flow_count,
    in_userspace,
    is_controller_paused,
    lag_seconds,
    last_rejected_flow,
    ovs_pod_name,
)
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Capability, DaemonProblem, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError, read_if_available
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.texts.i18n import N_

MAX_NB_CFG_LAG = 2
STUCK_SECONDS = 60.0  # the time that a node may take to apply a configuration that others have
NEED_FLOWS = (MessageKey.GATEWAY_SILENT, MessageKey.INTERFACE_NOT_READY)
"""What kube-ovn-cni logs on a node without flows."""
NEEDS_FLOWS = Capability.NODE | Capability.SWITCH | Capability.FLOWS
"""What a problem requires that goes once ovn-controller has installed its flows."""
_READ_LOG = N_(
    "kubectl logs -n {namespace} {pod} may show why. Also check its CPU and memory limits, and "
    "/var/log/openvswitch on {node}."
)


class NotSaved(Problem, frozen=True):
    key = "node.not_saved"
    requires = Capability.NODE
    severity = Severity.UNKNOWN
    title = N_("The snapshot has no output from node {node}")
    many = N_("The snapshot has no output from {count} nodes")
    impact = N_("The state of OVN and Open vSwitch there is unknown; they may be healthy.")
    advice = N_("Select the nodes with --nodes when you save a snapshot.")

    def affects(self, path: PacketPath) -> bool:
        return True


class Silent(DaemonProblem, frozen=True):
    key = "chassis.silent"
    stops = Capability.SWITCH
    requires = Capability.NODE | Capability.SWITCH
    packet_effect = Effect.MAY_STOP
    title = N_("Node {node} does not respond")
    many = N_("{count} nodes do not respond")
    brief = N_("its node does not respond")
    evidence = "{why}"
    impact = N_(
        "Existing connections continue, except on a userspace datapath (DPDK). New ones may fail, and "
        "changes do not reach the node."
    )
    advice = N_("kubectl get pods -n {namespace} -o wide --field-selector spec.nodeName={node}")
    why: str


class OvsPodNotReady(Silent, frozen=True):
    pass


class SwitchSilent(Silent, frozen=True):
    title = N_("ovs-vswitchd on {node} does not respond")
    advice = _READ_LOG
    pod: str


class SwitchStopped(SwitchSilent, frozen=True):
    title = N_("ovs-vswitchd on {node} is not running")
    impact = N_("Existing connections continue, but new ones may fail.")


class UserspaceSwitchStopped(SwitchStopped, frozen=True):
    packet_effect = Effect.STOPS
    impact = N_("Pods there have no network.")


class DatabaseUnreachable(SwitchSilent, frozen=True):
    """Without its database, ovs-vswitchd stops responding to OpenFlow (seen with Open vSwitch 3.1)."""

    title = N_("The Open vSwitch database on {node} does not accept connections")
    many = N_("The Open vSwitch database on {count} nodes does not accept connections")


class NoFlows(DaemonProblem, frozen=True):
    key = "chassis.no_flows"
    stops = Capability.FLOWS
    requires = NEEDS_FLOWS
    severity = Severity.CRITICAL
    packet_effect = Effect.STOPS
    title = N_("br-int on {node} has no flows")
    many = N_("br-int on {count} nodes has no flows")
    brief = N_("its node has no flows")
    impact = N_("All pod traffic there is dropped.")
    advice = N_("Read the log of ovn-controller on {node}: /var/log/ovn/ovn-controller.log")


class Disconnected(DaemonProblem, frozen=True):
    key = "chassis.disconnected"
    stops = Capability.FLOWS
    requires = Silent.requires | Capability.SOUTHBOUND
    packet_effect = Effect.MAY_STOP
    title = N_("ovn-controller on {node} is not connected")
    many = N_("ovn-controller on {count} nodes is not connected")
    brief = N_("changes do not reach its node")
    evidence = "{status}"
    impact = N_("The flows there may be stale, and new pods get no network.")
    advice = N_("Read its log: kubectl logs -n {namespace} {pod}")
    status: str
    pod: str


class ControllerSilent(Disconnected, frozen=True):
    title = N_("ovn-controller on {node} does not respond")
    many = N_("ovn-controller on {count} nodes does not respond")
    advice = _READ_LOG


class ControllerStopped(Disconnected, frozen=True):
    requires = Silent.requires
    title = N_("ovn-controller on {node} is not running")
    many = N_("ovn-controller on {count} nodes is not running")
    advice = _READ_LOG


class Paused(Problem, frozen=True):
    key = "chassis.paused"
    stops = Capability.FLOWS
    packet_effect = Effect.MAY_STOP
    title = N_("ovn-controller on {node} is paused")
    many = N_("ovn-controller on {count} nodes is paused")
    brief = Disconnected.brief
    impact = Disconnected.impact
    advice = N_("Resume it: kubectl exec -n {namespace} {pod} -- ovn-appctl -t ovn-controller debug/resume")
    pod: str


class Stuck(DaemonProblem, frozen=True):
    key = "chassis.stuck"
    stops = Capability.FLOWS
    requires = NEEDS_FLOWS
    packet_effect = Effect.MAY_STOP
    title = N_("ovn-controller on {node} is stuck")
    many = N_("ovn-controller on {count} nodes is stuck")
    brief = Disconnected.brief
    evidence = N_("connected, but no change applied for {minutes:.0f} min (nb_cfg lag {lag})")
    impact = Disconnected.impact
    advice = N_(
        "Look for a version mismatch or long poll intervals in its log: kubectl logs -n {namespace} {pod}"
    )
    lag: int
    minutes: int
    pod: str


class Behind(Problem, frozen=True):
    key = "chassis.lag"
    requires = NEEDS_FLOWS
    title = N_("Node {node} is {lag} configurations behind")
    many = N_("{count} nodes are several configurations behind")
    evidence = N_("nb_cfg lag {lag}")
    impact = N_("Recent changes are not in effect there yet.")
    advice = N_("Check the load of ovn-controller and ovs-vswitchd on {node}.")
    lag: int


class FlowsRejected(Problem, frozen=True):
    key = "chassis.flows_rejected"
    severity = Severity.CRITICAL
    packet_effect = Effect.MAY_STOP
    title = N_("ovn-controller ({own}) cannot parse flows of ovn-northd ({central}) on {node}")
    many = N_("ovn-controller ({own}) cannot parse flows of ovn-northd ({central}) on {count} nodes")
    brief = N_("flows are missing on its node")
    evidence = "{error}"
    impact = N_("These flows are missing there, so packets may be lost.")
    advice = N_(
        "Run the same release in ovs-ovn and ovn-central. List the images: kubectl get -n {namespace} "
        "daemonsets,deployments -o wide"
    )
    error: str
    own: str
    central: str


@NodeSubject.check
def check_switch(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that ovs-vswitchd and its database respond, and that br-int has flows."""
    try:
        flows = flow_count(model, node.name)
        if isinstance(flows, NoResponse):
            problem = _silent_switch(model, node, flows)
            daemon = "ovsdb-server" if isinstance(problem, DatabaseUnreachable) else "ovs-vswitchd"
            yield with_log(model, problem, daemon, "process")
        elif flows == 0:
            yield with_log(model, NoFlows(node), "ovn-controller", "connection", "work", "process")
        else:
            bridge(model, node.name)
    except UnreadError as error:
        if isinstance(error.cause, KubeOvnNotFoundError):
            raise
        if error.is_not_saved:
            yield NotSaved(node)
        elif isinstance(error.cause, OvsNotReadyError):
            yield with_log(model, OvsPodNotReady(node, error.reason), "ovn-controller", "process")
        elif error.node and error.is_error and error.cause and not is_inconclusive(error.cause):
            yield Silent(node, error.reason)
        else:
            raise


def _database_error(model: Model, node: str) -> str:
    """Return the error of ovs-vsctl if it cannot connect to ovsdb-server; otherwise ""."""
    try:
        bridge(model, node)
    except UnreadError as error:
        if "database connection failed" in error.reason:
            return error.reason
    return ""


def _silent_switch(model: Model, node: NodeSubject, silence: NoResponse) -> Silent:
    pod = ovs_pod_name(model, node.name)
    if not silence.is_stopped:
        why = _database_error(model, node.name)
        return DatabaseUnreachable(node, why, pod) if why else SwitchSilent(node, silence.why, pod)
    if in_userspace(model, node.name):
        return UserspaceSwitchStopped(node, silence.why, pod)
    return SwitchStopped(node, silence.why, pod)


@NodeSubject.check
def check_controller(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that ovn-controller responds, and is connected to the southbound database."""
    status = controller_status(model, node.name)
    if status == CONNECTED or isinstance(flow_count(model, node.name), NoResponse):
        return
    pod = ovs_pod_name(model, node.name)
    if not isinstance(status, NoResponse):
        yield with_log(model, Disconnected(node, status, pod), "ovn-controller", "connection")
    elif status.is_stopped:
        yield with_log(model, ControllerStopped(node, status.why, pod), "ovn-controller", "process")
    else:
        yield with_log(model, ControllerSilent(node, status.why, pod), "ovn-controller", "process")


@NodeSubject.check
def check_not_paused(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that ovn-controller is not paused."""
    if read_if_available(False, is_controller_paused, model, node.name):
        yield Paused(node, ovs_pod_name(model, node.name))


@NodeSubject.check
def check_lag(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that ovn-controller applies the configuration (nb_cfg) that other nodes have."""
    chassis = chassis_of(model, node.name)
    if chassis is None or not chassis.lag:
        return
    seconds = lag_seconds(model)
    if (
        seconds > STUCK_SECONDS
        and model.may_query(node.name)
        and controller_status(model, node.name) == CONNECTED
    ):
        yield with_log(
            model,
            Stuck(node, chassis.lag, round(seconds / 60), ovs_pod_name(model, node.name)),
            "ovn-controller",
            "work",
        )
    elif chassis.lag > MAX_NB_CFG_LAG:
        yield Behind(node, chassis.lag)


@NodeSubject.check
def check_release(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that ovn-controller accepts the flows of an ovn-northd from another release."""
    if flow := read_if_available(None, last_rejected_flow, model, node.name):
        yield FlowsRejected(node, flow.error, flow.own, flow.central)
