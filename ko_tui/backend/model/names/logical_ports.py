"""Find the logical port for ``lsp/NAME[@NODE]``, ``localnet/SUBNET[@NODE]`` or ``lrp/NAME[@SWITCH_PORT[@NODE]]``."""

from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import NODES, UnknownNameError
from ko_tui.backend.model.facts.port_bindings import PortBinding, port_bindings
from ko_tui.backend.model.names.pod_lookup import is_pod_key
from ko_tui.backend.model.names.syntax import PORT_PREFIXES
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr


class NamedPort(NamedTuple):
    """A port, and the text after its first ``@``."""

    binding: PortBinding
    place: str

    @property
    def is_localnet(self) -> bool:
        return self.binding.type == "localnet"


def find_port(cluster: Cluster, text: str) -> NamedPort | None:
    """Return the port that a text names; None for the name of any other endpoint. Raises UnknownNameError."""
    path, _, place = text.partition("@")
    if not path.startswith(PORT_PREFIXES) or is_pod_key(cluster, path):
        return None
    kind, _, name = path.partition("/")
    binding = port_bindings(cluster).ports.get(f"localnet.{name}" if kind == "localnet" else name)
    if binding is None or binding.is_router_port != (kind == "lrp"):
        command = "ko-tui whois subnets" if kind == "localnet" else "ko-tui nbctl show"
        raise UnknownNameError(
            tr("Port {port} is not in the southbound database.", port=path),
            tr("To list them: {command}", command=command),
        )
    return NamedPort(binding, place)


def port_owner(cluster: Cluster, port: NamedPort) -> Endpoint | None:
    """Return the pod, VM or node that has a port, or None. Raises UsageError if that is not on the named node."""
    owner = next((end for end in cluster.inventory().endpoints if end.lsp == port.binding.name), None)
    if port.place and (owner is None or port.place != owner.node):
        raise UsageError(tr("Port {port} is not on node {node}.", port=port.binding.name, node=port.place))
    return owner


def adjacent_port(cluster: Cluster, router_port: NamedPort) -> NamedPort:
    """Return the switch port at which a router port is observed. Raises UsageError if it is on another switch."""
    name, _, node = router_port.place.partition("@")
    ports = port_bindings(cluster).ports
    peer = ports.get(router_port.binding.peer)
    if not (peer and name in ports and ports[name].datapath == peer.datapath):
        raise UsageError(
            tr("Router port {port} has no interface to capture.", port=router_port.binding.name),
            tr("Name a port of its switch: lrp/NAME@PORT, or --observe-at lsp/PORT."),
        )
    return NamedPort(ports[name], node)


def provider_interface(cluster: Cluster, localnet: NamedPort) -> tuple[str, str]:
    """Return the node of a localnet port, and its NIC on that network. Raises UsageError unless one node fits."""
    label = f"{localnet.binding.network}.provider-network.kubernetes.io/interface"
    nics = {node.name: node.labels[label] for node in cluster.objects(NODES) if label in node.labels}
    node = localnet.place or (next(iter(nics)) if len(nics) == 1 else "")
    if node not in nics:
        raise UsageError(
            tr(
                "Name a node of provider network {network}: @NODE, or --node NODE.",
                network=localnet.binding.network,
            ),
            tr("Use one of: {names}.", names=", ".join(list(nics)[:20]) or tr("none")),
        )
    return node, nics[node]
