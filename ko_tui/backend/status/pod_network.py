"""Why a pod has no network: the steps from the pod to its interface, up to the first that is missing.

Facts: kube-ovn pkg/controller/pod.go (address, port, IP object and annotations, in this order), pkg/daemon/handler.go
(the interface); ovn-sb(5), Port_Binding.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress

from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import split_addresses
from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, logical_port
from ko_tui.backend.cluster.pods import (
    CNI,
    OvsNotReadyError,
    is_ready,
    node_is_ready,
    node_of,
    tool_container,
    why_not_running,
)
from ko_tui.backend.cluster.switch_ports import interface_of
from ko_tui.backend.finding import Finding, Report, Severity, make_finding
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import KUBE_OVN_KINDS, NAMESPACES, NODES, PODS, SUBNETS
from ko_tui.backend.status.collect import last_event
from ko_tui.backend.status.custom_resources import custom_resources, full_subnet, unready_object
from ko_tui.backend.status.findings import faults
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.ports import ENDED, disabled_ports
from ko_tui.backend.views import DEFAULT_PROVIDER
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.regex import regex

CONTROLLER = "kube-ovn-controller"
IPS = KUBE_OVN_KINDS["IP"]
LINES = 2000  # of each log that are searched for the pod
_ERROR = regex(r"[EF]\d{4} ")  # klog: severity, then month and day


def pod_network(cluster: Cluster, nic: Endpoint, *others: Endpoint) -> Report:
    """Return the steps to a pod's network that are done, and the first that is not, with the last line about the pod in
    the log of the component that takes it. ``others`` are more NICs of the pod. Raises ClusterError kinds.
    """
    pod = cluster.source.get(PODS, nic.namespace, nic.name)
    if nic.host_network or nic.phase in ENDED or (nic.ips and not nic.lsp):
        why = tr(
            "it uses the network of its node (hostNetwork)" if nic.host_network else "it is being deleted"
        )
        return Report(nic.key, [make_finding("pod.outside", name=nic.key, why=nic.traceable or why)])
    vm = (owner.name for owner in pod.metadata.owner_references if owner.kind == "VirtualMachineInstance")
    port = nic.lsp or logical_port(next(vm, nic.name), nic.namespace, nic.provider)
    nics = (replace(nic, lsp=port), *others)
    report = Report(tr("{pod} has a network. All steps are done:", pod=nic.key))
    for component, steps in (("", _scheduled), (CONTROLLER, _allocated), (CNI, _connected), (CNI, _started)):
        try:
            taken = (step for one in nics for step in steps(cluster, pod, one))
            for step in (
                step
                for step in taken
                if replace(step, facts={}) not in [replace(c, facts={}) for c in report.checks]
            ):
                report.checks.append(step)
                if step.severity is not Severity.OK:
                    report.checks += _logged(cluster, component, pod) if component else ()
                    break
            else:
                continue
        except KoError as error:
            step = _unreadable_step(pod, error)
            report.checks.append(step)
        key = "health.network_unknown" if step.severity is Severity.UNKNOWN else "health.no_network"
        report.title = text_for(key, pod=nic.key, cause=step.title)
        break
    return report


def _unreadable_step(pod: KubeObject, error: KoError) -> Finding:
    """Return the check of a step that could not be read: unknown, unless the error explains a pod without an address.

    A running pod keeps its network while the databases, or the container of Open vSwitch, cannot be read.
    """
    is_cause = isinstance(error, OvsNotReadyError) and not pod.status.get("podIP")
    return make_finding("pod.part", "" if is_cause else "unknown", why=error.what, advice=error.next_step)


def _scheduled(cluster: Cluster, pod: KubeObject, nic: Endpoint) -> Iterator[Finding]:
    place = cluster.source.get(NODES, "", nic.node) if nic.node else pod
    told = {str(one.get("type")): str(one.get("message", "")) for one in place.status.get("conditions") or ()}
    why = told.get("Ready" if nic.node else "PodScheduled", "")
    case = "" if not nic.node else "ok" if node_is_ready(place) else "lost"
    yield make_finding("pod.node", case, name=nic.name, namespace=nic.namespace, node=nic.node, why=why)


def _allocated(cluster: Cluster, pod: KubeObject, nic: Endpoint) -> Iterator[Finding]:
    """Yield the steps of kube-ovn-controller."""
    prefix = f"{nic.provider}.kubernetes.io/"
    namespace = cluster.source.get(NAMESPACES, "", nic.namespace)
    names = nic.switch or namespace.annotations.get(f"{prefix}logical_switch", "")
    subnets = [
        one
        for one in cluster.source.list(SUBNETS).items
        if one.name in names.split(",")
        or (not names and one.spec.get("provider") == nic.provider != DEFAULT_PROVIDER)
    ]
    names = names or ", ".join(one.name for one in subnets)
    case = "ok" if subnets else "missing" if names else ""
    yield make_finding("pod.subnet", case, name=names, namespace=nic.namespace)
    rows = cluster.rows("nb", "Logical_Switch_Port", ("name",), where=(f'name="{nic.lsp}"',)).value
    notes = {f"{prefix}{key}": pod.annotations.get(f"{prefix}{key}") for key in ("allocated", "routed")}
    if not rows and not any(notes.values()):
        yield from _free_address(cluster, subnets, nic)
    yield make_finding("port.missing", "ok" if rows else "", name=nic.key, seen=nic.lsp)
    health = Health(0.0, cluster.namespace)
    health.faults = [fault for fault in disabled_ports(cluster) if fault.name == nic.lsp]
    yield from faults(health)
    written = cluster.source.list(IPS, field_selector=f"metadata.name={nic.lsp}").items
    for name, value in {f"ips.kubeovn.io/{nic.lsp}": written, **notes}.items():
        yield make_finding(
            "pod.written", "ok" if value else "", name=name, pod=nic.key, namespace=cluster.namespace
        )


def _free_address(cluster: Cluster, subnets: list[KubeObject], nic: Endpoint) -> Iterator[Finding]:
    """Yield why a pod cannot have an address of these subnets, or the one that its annotation asks for."""
    unready = filter(None, (unready_object(cluster, "Subnet", one) for one in subnets))
    full = list(filter(None, map(full_subnet, subnets)))
    health = Health(0.0, cluster.namespace, unready=list(unready))
    health.faults = full if len(full) == len(subnets) else []
    yield from (*custom_resources(health), *faults(health))
    names = [one.name for one in subnets]
    for one in cluster.source.list(IPS).items if nic.ips else ():
        taken = {*nic.ips} & {*split_addresses(str(one.spec.get("ipAddress")))}
        if taken and one.spec.get("subnet") in names and one.name != nic.lsp:
            owner = f"{one.spec.get('namespace')}/{one.spec.get('podName')}"
            yield make_finding("pod.address", name=taken.pop(), owner=owner, ip=one.name)


def _connected(cluster: Cluster, pod: KubeObject, nic: Endpoint) -> Iterator[Finding]:
    """Yield the steps of kube-ovn-cni, and of ovn-controller on the same node."""
    rows = sorted(interface_of(cluster, nic), key=lambda row: bool(row["error"]))
    row = rows[0] if rows else {"name": "", "error": ""}
    down = row.get("link_state") == "down" and row["type"] != "internal"
    since = _released(cluster, nic) if not rows else ""
    case = "released" if since else "" if not rows else "error" if row["error"] else "down" if down else "ok"
    facts = {"port": nic.lsp, "node": nic.node, "time": since}
    yield make_finding("pod.interface", case, name=row["name"], why=row["error"], **facts)
    bound = cluster.rows("sb", "Port_Binding", where=(f'logical_port="{nic.lsp}"',)).value
    chassis = [node_names(cluster).get(str(one), "") for row in bound for one in many(row["chassis"])]
    kept = ",".join(str((row["options"] or {}).get("requested-chassis", "")) for row in bound)
    case = "requested" if kept and nic.node not in kept.split(",") else "" if bound else "absent"
    if chassis:
        case = "other" if nic.node not in chassis else "late" if bound[0].get("up") is False else "ok"
    facts = {"port": nic.lsp, "node": nic.node, "there": ", ".join(chassis), "kept": kept}
    yield make_finding("pod.binding", case, **facts)


def _started(_cluster: Cluster, pod: KubeObject, nic: Endpoint) -> Iterator[Finding]:
    address = pod.status.get("podIP")
    yield make_finding("pod.started", "ok" if address else "", node=nic.node, address=address)


def _released(cluster: Cluster, nic: Endpoint) -> str:
    """Return when ovn-controller released the port of a NIC for good, by its log; "" when unknown."""
    log = b""
    with suppress(KoError):
        log = cluster.source.logs(cluster.ovs(nic.node), tail=LINES)
    event = rf"(\S+)T([\d:]+)\S*Z\|.*\|(Claiming|Releasing) lport {re.escape(nic.lsp)} "
    *_, (day, time, last) = ("", "", ""), *re.findall(event, log.decode("utf-8", "replace"))
    return f"{day} {time}" if last == "Releasing" else ""


def _logged(cluster: Cluster, component: str, pod: KubeObject) -> Iterator[Finding]:
    """Yield that a component does not run, and the last line about a pod in its logs, an error rather than others."""
    pods = [one for one in cluster.app_pods(component) if component != CNI or node_of(one) == node_of(pod)]
    if not any(map(is_ready, pods)):
        why = next(filter(None, map(why_not_running, pods)), "")
        yield make_finding("pod.component", name=component, why=why, namespace=cluster.namespace)
    names = "|".join(map(re.escape, (pod.key, f"{pod.name}.{pod.namespace}")))
    about = re.compile(rf"(?<![\w-])({names})(?![\w-])")
    lines = list[tuple[str, str, str]]()
    for one in pods:
        with suppress(KoError):
            log = cluster.source.logs(tool_container(one, component), tail=LINES, timestamps=True).decode(
                "utf-8", "replace"
            )
            lines += [line.partition(" ") for line in log.splitlines() if about.search(line)]
    *_, line = max([one for one in lines if _ERROR.match(one[2])] or lines, default=[""])
    if line := line or last_event(cluster, pod.key):
        yield make_finding("pod.log", name=component, line=line)
