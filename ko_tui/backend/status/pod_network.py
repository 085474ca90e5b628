"""Find out why a pod has no network: check each step from the pod to its interface, up to the first that is missing.

Sources: kube-ovn pkg/controller/pod.go (address, port, IP object and annotations, in this order) and
pkg/daemon/handler.go (the interface); ovn-sb(5), Port_Binding.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import split_addresses
from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, logical_port
from ko_tui.backend.cluster.pods import CNI, CONTROLLER, OvsNotReadyError, tool_container, why_not_running
from ko_tui.backend.cluster.switch_ports import interface_of
from ko_tui.backend.finding import Finding, Report, Severity, make_finding
from ko_tui.backend.source import KUBE_OVN_KINDS, NAMESPACES, NODES, PODS, SUBNETS, PodRef
from ko_tui.backend.status.custom_resources import full_subnet, unready_object
from ko_tui.backend.status.faults import fault_name
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.object_rules import check_faults, check_unready_objects
from ko_tui.backend.status.ports import ENDED_PHASES, disabled_ports
from ko_tui.backend.status.waiting_pods import last_network_event
from ko_tui.backend.views import DEFAULT_PROVIDER, Node, Pod, Subnet
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.util.regex import regex

IPS = KUBE_OVN_KINDS["IP"]
LOG_LINES = 2000  # of each log that is searched for the pod
_ERROR_LINE = regex(r"[EF]\d{4} ")  # klog: severity, then month and day


def pod_network(cluster: Cluster, nic: Endpoint, *other_nics: Endpoint) -> Report:
    """Return the steps to a pod's network that are done, and the first that is not. Raises ClusterError.

    A missing step is followed by the last line about the pod in the log of the component that is responsible for it.
    """
    pod = Pod(cluster.source.get(PODS, nic.namespace, nic.name))
    if why := _why_not_in_ovn(nic):
        return Report(nic.key, [make_finding("pod.outside", name=nic.key, why=why)])
    done: dict[Finding, Finding] = {}  # by the step without its facts: some are the same for every NIC
    try:
        for component, step in _steps(cluster, pod, (_with_port(pod, nic), *other_nics)):
            if step.severity is not Severity.OK:
                return Report(
                    _title(nic, step), [*done.values(), step, *_component_notes(cluster, component, pod)]
                )
            done.setdefault(replace(step, facts={}), step)
    except KoError as error:
        step = _unreadable_step(pod, error)
        return Report(_title(nic, step), [*done.values(), step])
    return Report(tr("{pod} has a network. All steps are done:", pod=nic.key), list(done.values()))


def _why_not_in_ovn(nic: Endpoint) -> str:
    """Return why a NIC is not meant to have a logical port; "" if it is."""
    if nic.host_network:
        return nic.why_untraceable or tr("it uses the network of its node (hostNetwork)")
    if nic.phase in ENDED_PHASES or (nic.ips and not nic.lsp):
        return nic.why_untraceable or tr("it is being deleted")
    return ""


def _with_port(pod: Pod, nic: Endpoint) -> Endpoint:
    """Return a NIC with the name that its logical port has, or will get."""
    if nic.lsp:
        return nic
    vms = (
        owner.name for owner in pod.raw.metadata.owner_references if owner.kind == "VirtualMachineInstance"
    )
    return replace(nic, lsp=logical_port(next(vms, nic.name), nic.namespace, nic.provider))


def _title(nic: Endpoint, failed: Finding) -> str:
    if failed.severity is Severity.UNKNOWN:
        return tr("The network of {pod} could not be checked: {cause}", pod=nic.key, cause=failed.title)
    return tr("{pod} has no network: {cause}", pod=nic.key, cause=failed.title)


def _unreadable_step(pod: Pod, error: KoError) -> Finding:
    """Return a step that could not be read. It is unknown, unless the error explains why the pod has no address.

    A running pod keeps its network while the databases, or the container of Open vSwitch, cannot be read.
    """
    is_cause = isinstance(error, OvsNotReadyError) and not pod.ip
    return make_finding("pod.part", "" if is_cause else "unknown", why=error.what, advice=error.next_step)


def _steps(cluster: Cluster, pod: Pod, nics: Sequence[Endpoint]) -> Iterator[tuple[str, Finding]]:
    """Yield each step with the component that is responsible for it. A step is read only when it is needed."""
    yield "", _scheduling_step(cluster, pod, nics[0])
    for nic in nics:
        for step in _controller_steps(cluster, pod, nic):
            yield CONTROLLER, step
    for nic in nics:
        yield CNI, _interface_step(cluster, nic)
        yield CNI, _binding_step(cluster, nic)
    yield CNI, make_finding("pod.started", "ok" if pod.ip else "", node=nics[0].node, address=pod.ip)


def _scheduling_step(cluster: Cluster, pod: Pod, nic: Endpoint) -> Finding:
    if not nic.node:
        scheduled = pod.condition("PodScheduled")
        return make_finding(
            "pod.node", name=nic.name, namespace=nic.namespace, why=scheduled.message if scheduled else ""
        )
    node = Node(cluster.source.get(NODES, "", nic.node))
    if node.is_ready:
        return make_finding("pod.node", "ok", node=nic.node)
    ready = node.condition("Ready")
    return make_finding("pod.node", "lost", node=nic.node, why=ready.message if ready else "")


def _controller_steps(cluster: Cluster, pod: Pod, nic: Endpoint) -> Iterator[Finding]:
    subnets, step = _find_subnets(cluster, nic)
    yield step
    ports = cluster.rows("nb", "Logical_Switch_Port", ("name",), where=(f'name="{nic.lsp}"',)).value
    annotations = {
        f"{nic.provider}.kubernetes.io/{name}": pod.ovn_annotation(name, nic.provider)
        for name in ("allocated", "routed")
    }
    if not ports and not any(annotations.values()):
        yield from _subnet_problems(cluster, subnets)
        yield from _address_conflicts(cluster, subnets, nic)
    yield make_finding("port.missing", "ok" if ports else "", name=nic.key, seen=nic.lsp)
    yield from (fault for fault in disabled_ports(cluster) if fault_name(fault) == nic.lsp)
    ip_objects = cluster.source.list(IPS, field_selector=f"metadata.name={nic.lsp}").items
    yield _written_step(cluster, nic, f"ips.kubeovn.io/{nic.lsp}", exists=bool(ip_objects))
    for name, value in annotations.items():
        yield _written_step(cluster, nic, name, exists=bool(value))


def _written_step(cluster: Cluster, nic: Endpoint, name: str, *, exists: bool) -> Finding:
    return make_finding(
        "pod.written", "ok" if exists else "", name=name, pod=nic.key, namespace=cluster.namespace
    )


def _find_subnets(cluster: Cluster, nic: Endpoint) -> tuple[list[Subnet], Finding]:
    """Return the subnets that a NIC may get its address from, and the step that checks that there is one."""
    namespace = cluster.source.get(NAMESPACES, "", nic.namespace)
    names = nic.switch or namespace.annotations.get(f"{nic.provider}.kubernetes.io/logical_switch", "")
    all_subnets = map(Subnet, cluster.source.list(SUBNETS).items)
    if names:
        subnets = [subnet for subnet in all_subnets if subnet.name in names.split(",")]
        return subnets, make_finding("pod.subnet", "ok" if subnets else "missing", name=names)
    subnets = [subnet for subnet in all_subnets if subnet.provider == nic.provider != DEFAULT_PROVIDER]
    return subnets, _attachment_subnet_step(nic, subnets)


def _attachment_subnet_step(nic: Endpoint, subnets: Sequence[Subnet]) -> Finding:
    if not subnets:
        return make_finding("pod.subnet", namespace=nic.namespace)
    return make_finding("pod.subnet", "ok", name=", ".join(subnet.name for subnet in subnets))


def _subnet_problems(cluster: Cluster, subnets: Sequence[Subnet]) -> Iterator[Finding]:
    """Yield the subnets that are not ready, and a finding if all of them are full."""
    unready = list(filter(None, (unready_object(cluster, "Subnet", subnet.raw) for subnet in subnets)))
    full = list(filter(None, map(full_subnet, subnets)))
    health = Health(0.0, cluster.namespace, unready=unready, faults=full if len(full) == len(subnets) else [])
    yield from check_unready_objects(health)
    yield from check_faults(health)


def _address_conflicts(cluster: Cluster, subnets: Sequence[Subnet], nic: Endpoint) -> Iterator[Finding]:
    """Yield the other pods that have the address which the NIC's annotation requests."""
    if not nic.ips:
        return
    names = {subnet.name for subnet in subnets}
    for ip in cluster.source.list(IPS).items:
        taken = set(nic.ips).intersection(split_addresses(str(ip.spec.get("ipAddress"))))
        if taken and ip.spec.get("subnet") in names and ip.name != nic.lsp:
            owner = f"{ip.spec.get('namespace')}/{ip.spec.get('podName')}"
            yield make_finding("pod.address", name=min(taken), owner=owner, ip=ip.name)


def _interface_step(cluster: Cluster, nic: Endpoint) -> Finding:
    interface = min(interface_of(cluster, nic), key=lambda row: bool(row["error"]), default=None)
    if interface is None:
        released = _release_time(cluster, nic)
        return make_finding(
            "pod.interface", "released" if released else "", port=nic.lsp, node=nic.node, time=released
        )
    case = "ok"
    if interface["error"]:
        case = "error"
    elif interface.get("link_state") == "down" and interface["type"] != "internal":
        case = "down"
    return make_finding(
        "pod.interface", case, name=interface["name"], why=interface["error"], port=nic.lsp, node=nic.node
    )


def _release_time(cluster: Cluster, nic: Endpoint) -> str:
    """Return when ovn-controller logged that it released a NIC's port, if it has not claimed it since; otherwise ""."""
    event = rf"(\S+)T([\d:]+)\S*Z\|.*\|(Claiming|Releasing) lport {re.escape(nic.lsp)} "
    events = re.findall(event, _log_tail(cluster, cluster.ovs(nic.node)))
    if not events:
        return ""
    day, time, action = events[-1]
    return f"{day} {time}" if action == "Releasing" else ""


def _binding_step(cluster: Cluster, nic: Endpoint) -> Finding:
    bindings = cluster.rows("sb", "Port_Binding", where=(f'logical_port="{nic.lsp}"',)).value
    if not bindings:
        return make_finding("pod.binding", "absent", port=nic.lsp, node=nic.node)
    binding = bindings[0]
    nodes = [node_names(cluster).get(str(chassis), "") for chassis in many(binding["chassis"])]
    requested = str((binding["options"] or {}).get("requested-chassis", ""))
    case = _binding_case(binding, nic.node, nodes, requested)
    return make_finding(
        "pod.binding", case, port=nic.lsp, node=nic.node, there=", ".join(nodes), kept=requested
    )


def _binding_case(binding: Row, node: str, bound_to: Sequence[str], requested: str) -> str:
    if not bound_to:
        return "requested" if requested and node not in requested.split(",") else ""
    if node not in bound_to:
        return "other"
    return "late" if binding.get("up") is False else "ok"


def _component_notes(cluster: Cluster, component: str, pod: Pod) -> Iterator[Finding]:
    """Yield a finding if a component is not running, and the last line about a pod in its logs or events."""
    if not component:
        return
    try:
        replicas = [Pod(item) for item in cluster.app_pods(component)]
    except KoError as error:
        yield _unreadable_step(pod, error)
        return
    if component == CNI:
        replicas = [replica for replica in replicas if replica.node == pod.node]
    yield from _component_down(cluster, component, replicas)
    if line := _last_log_line(cluster, component, replicas, pod) or last_network_event(cluster, pod.key):
        yield make_finding("pod.log", name=component, line=line)


def _component_down(cluster: Cluster, component: str, replicas: Sequence[Pod]) -> Iterator[Finding]:
    if not any(replica.is_ready for replica in replicas):
        why = next(filter(None, (why_not_running(replica.raw) for replica in replicas)), "")
        yield make_finding("pod.component", name=component, why=why, namespace=cluster.namespace)


def _last_log_line(cluster: Cluster, component: str, replicas: Sequence[Pod], pod: Pod) -> str:
    """Return the last error about a pod in the logs of a component, else the last line about it, else ""."""
    names = "|".join(map(re.escape, (pod.key, f"{pod.name}.{pod.namespace}")))
    mentions_pod = re.compile(rf"(?<![\w-])({names})(?![\w-])")
    lines: list[tuple[bool, str, str]] = []
    for replica in replicas:
        for line in _log_tail(cluster, tool_container(replica.raw, component), timestamps=True).splitlines():
            if mentions_pod.search(line):
                timestamp, _, text = line.partition(" ")
                lines.append((bool(_ERROR_LINE.match(text)), timestamp, text))
    return max(lines)[2] if lines else ""


def _log_tail(cluster: Cluster, pod: PodRef, *, timestamps: bool = False) -> str:
    try:
        return cluster.source.logs(pod, tail=LOG_LINES, timestamps=timestamps).decode("utf-8", "replace")
    except KoError:
        return ""  # a log only adds a detail to a step that has already failed
