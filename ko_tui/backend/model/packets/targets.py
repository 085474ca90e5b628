"""Find the node, network namespace and interface in which an endpoint's packets can be captured."""

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.guard.tables import INTERFACE
from ko_tui.backend.model.facts.switch_ports import interface_of
from ko_tui.backend.model.packets.errors import NoInterface
from ko_tui.errors import UsageError
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_NETNS = regex(r"^/(?:var/)?run/netns/[A-Za-z0-9._-]+$")
_OVS_INTERFACE = regex(r"^[A-Za-z0-9_.@-]{1,15}$")
_USER_INTERFACE = regex(rf"^{INTERFACE}$")
_DPDK_TYPES = ("dpdkvhostuser", "dpdkvhostuserclient", "dpdk")


class CaptureTarget(Struct, frozen=True):
    """Where tcpdump runs."""

    node: str
    interface: str
    netns: str = ""  # the network namespace to enter; "" for that of the node
    description: str = ""


def find_capture_target(cluster: Cluster, endpoint: Endpoint, interface: str = "") -> CaptureTarget:
    """Return where to capture an endpoint. ``interface`` selects another interface in the same network namespace.

    Raises NoInterface if the endpoint has no interface on its node, and UsageError for an invalid ``interface``.
    """
    target = _default_target(cluster, endpoint)
    if not interface:
        return target
    check_interface(interface)
    if target.netns:
        where = tr("inside the pod's network namespace")
    elif _uses_node_network(endpoint):
        where = tr("of node {node}", node=endpoint.node)
    else:
        raise UsageError(
            tr(
                "{key} is captured on the node's side of its port, where {interface} is not its interface.",
                key=endpoint.key,
                interface=interface,
            ),
            tr("Omit -i. For an attachment, use NAMESPACE/POD@ATTACHMENT."),
        )
    return replace(target, interface=interface, description=f"{interface} {where}.")


def check_interface(name: str) -> None:
    """Raise UsageError unless ``name`` is a valid interface name, or "" for the endpoint's own interface."""
    if name and not _USER_INTERFACE.match(name):
        raise UsageError(tr("{name!r} is not a valid interface name, and ko-tui is read-only.", name=name))


def _uses_node_network(endpoint: Endpoint) -> bool:
    return endpoint.host_network or endpoint.kind == "node"


def _default_target(cluster: Cluster, endpoint: Endpoint) -> CaptureTarget:
    if not endpoint.node:
        raise NoInterface(
            tr("{key} is not on any node.", key=endpoint.key),
            tr("Only running pods, VMs and nodes can be captured."),
        )
    if _uses_node_network(endpoint):
        description = tr("all interfaces of node {node}.", node=endpoint.node)
        return CaptureTarget(endpoint.node, "any", "", description)
    row = _ovs_interface(cluster, endpoint)
    name = str(row["name"])
    netns = str((row["external_ids"] or {}).get("pod_netns", ""))
    if row["type"] == "internal":
        if not _NETNS.match(netns):
            raise NoInterface(
                tr(
                    "The network namespace of {key} is not recorded on its interface {name}.",
                    key=endpoint.key,
                    name=name,
                )
            )
        description = tr("An internal port: {name} inside the pod's network namespace.", name=name)
        return CaptureTarget(endpoint.node, name, netns, description)
    if endpoint.kind == "pod" and _NETNS.match(netns):
        description = tr("eth0 inside the pod's network namespace.")
        return CaptureTarget(endpoint.node, "eth0", netns, description)
    description = tr("{name}, the node's side of the port {lsp}.", name=name, lsp=endpoint.lsp)
    return CaptureTarget(endpoint.node, name, "", description)


def _ovs_interface(cluster: Cluster, endpoint: Endpoint) -> Row:
    """Return the Interface row of an endpoint's port. Raises NoInterface if tcpdump cannot use that interface."""
    rows = interface_of(cluster, endpoint)
    if not rows:
        raise NoInterface(
            tr("No interface on node {node} carries the port {lsp}.", node=endpoint.node, lsp=endpoint.lsp),
            tr("The pod's network was not set up on that node; see the kube-ovn-cni log there."),
        )
    name = str(rows[0]["name"])
    if not _OVS_INTERFACE.match(name):
        raise NoInterface(tr("Unsafe interface name: {name!r}.", name=name))
    if rows[0]["type"] in _DPDK_TYPES:
        raise NoInterface(
            tr(
                "{key} has a DPDK port ({name}): the kernel never sees its packets.",
                key=endpoint.key,
                name=name,
            ),
            tr("Capture on the other end, or mirror the port."),
        )
    return rows[0]
