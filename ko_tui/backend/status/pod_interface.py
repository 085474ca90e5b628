"""Check inside a pod that its interfaces still have the addresses that Kube-OVN gave them."""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import ip_address

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.object_cache import whole_object
from ko_tui.backend.cluster.routes import route_to
from ko_tui.backend.cluster.switch_ports import interface_of
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.finding import Finding, Severity, make_finding, unread
from ko_tui.backend.guard.modes import STRICT
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import PODS
from ko_tui.backend.status.ports import ENDED_PHASES
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import parse_address
from ko_tui.ovn.packet import is_address
from ko_tui.util.regex import regex

_INTERFACE_START = regex(r"(?m)^(?=\d+: )")
_NAME = regex(r"\d+: ([^\s:@]+)")
_ADDRESS = regex(r"\binet6? ([0-9a-fA-F.:]+)")
_MAC = regex(r"\blink/ether (\S+)")
_OUTSIDE = {4: "192.0.2.1", 6: "2001:db8::1"}  # only looked up: no packet is sent
_ROUTE_ANNOTATIONS = (".kubernetes.io/default_route", ".kubernetes.io/routes")


def check_inside_pod(cluster: Cluster, nics: Sequence[Endpoint], *, with_route: bool = True) -> list[Finding]:
    """Return the step that compares the interfaces in a running pod with its NICs; none if that is not possible.

    A VM, a sandbox such as gVisor, and a DPDK application keep their addresses elsewhere. A snapshot lacks them.
    ``with_route`` adds a finding for a missing default route.
    """
    pod = nics[0]
    has_address = pod.lsp and not pod.host_network and pod.phase not in ENDED_PHASES
    if not cluster.live or pod.vm or not has_address:
        return []
    try:
        item = whole_object(cluster.source, PODS, pod.namespace, pod.name)
        if Pod(item).spec.runtime_class_name or not (netns := _network_namespace(cluster, pod)):
            return []
        step = read_interfaces(cluster, nics, netns)
        if with_route and step.severity is Severity.OK and _needs_default_route(cluster, item, pod):
            return [step, *_check_default_route(cluster, pod, netns)]
    except KoError as error:
        return [unread(tr("Addresses inside the pod"), error.what, error.next_step)]
    return [step]


def read_interfaces(cluster: Cluster, nics: Sequence[Endpoint], netns: str) -> Finding:
    """Return :func:`compare_interfaces` for a pod's network namespace, with one exec. Raises KoError."""
    argv = ("nsenter", f"--net={netns}", "ip", "addr", "show")
    listing = require_success(cluster.run(cluster.cni(nics[0].node), argv, timeout=8)).stdout
    return compare_interfaces(listing, nics)


def _network_namespace(cluster: Cluster, pod: Endpoint) -> str:
    """Return the path of the namespace that has a pod's kernel interface, or "". Raises ClusterError."""
    interfaces = (row for row in interface_of(cluster, pod) if not row["type"].startswith("dpdk"))
    paths = ((row["external_ids"] or {}).get("pod_netns") for row in interfaces)
    return next(filter(None, paths), "")


def _needs_default_route(cluster: Cluster, pod: KubeObject, nic: Endpoint) -> bool:
    """Return whether Kube-OVN gave a NIC the default route, and the mode allows reading it."""
    is_first_nic = nic.lsp == f"{nic.name}.{nic.namespace}"
    is_configured = any(name.endswith(_ROUTE_ANNOTATIONS) for name in pod.annotations)
    return is_first_nic and not is_configured and cluster.options.mode != STRICT


def _check_default_route(cluster: Cluster, nic: Endpoint, netns: str) -> list[Finding]:
    """Return a finding if the pod has no route to an outside address of its first family. Raises ClusterError."""
    address = parse_address(nic.ips[0]) if nic.ips else None
    if (
        address is None
        or route_to(cluster, cluster.cni(nic.node), _OUTSIDE[address.version], netns=netns).hop
    ):
        return []
    return [make_finding("pod.no_default_route")]


def compare_interfaces(listing: str, nics: Sequence[Endpoint]) -> Finding:
    """Return the first address that the output of ``ip addr show`` lacks, or has with another MAC address."""
    blocks = {
        ip_address(address): block
        for block in _INTERFACE_START.split(listing)
        for address in filter(is_address, _ADDRESS.findall(block))
    }
    for nic in nics:
        for address in filter(parse_address, nic.ips if nic.lsp else ()):
            block = blocks.get(ip_address(address))
            if block is None:
                return make_finding("pod.inside", address=address)
            name = _NAME.match(block)
            mac = _MAC.search(block)
            if name and mac and nic.mac and mac[1].lower() != nic.mac.lower():
                return make_finding("pod.inside", "mac", name=name[1], mac=mac[1], expected=nic.mac)
    return make_finding(
        "pod.inside", "ok", address=", ".join(ip for nic in nics if nic.lsp for ip in nic.ips)
    )
