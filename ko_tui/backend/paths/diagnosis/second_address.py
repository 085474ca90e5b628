"""A pod can add an address to its own interface, as keepalived does. OVN floods ARP and ND for it, so it works."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.network.services.endpoints import known_backends
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.texts.i18n import N_, abbreviate, tr

MAX_PORTS = 3
SECOND_ADDRESS = N_("Whether a pod has added it as a second address was not checked.")


def describe_port_security(cluster: Cluster, port: str, address: str) -> str:
    """Return which ports on the switch of a port must not use an address; "" for none. Raises ClusterError."""
    ports = port_bindings(cluster).ports
    rows = cluster.rows(
        "nb", "Logical_Switch_Port", ("name", "port_security"), where=("port_security!=[]",)
    ).value
    allowed = {row["name"]: ",".join(many(row["port_security"])).replace(" ", ",") for row in rows}
    beside = (
        name
        for name in allowed
        if name in ports and port in ports and ports[name].datapath == ports[port].datapath
    )
    names = sorted(name for name in beside if not in_networks(address, allowed[name]))
    text = N_(
        "Port security blocks that address on {ports}, unless the annotation port_vips of the pod has it."
    )
    return tr(text, ports=abbreviate(names, MAX_PORTS)) if names else ""


def may_be_second_address(cluster: Cluster, destination: Endpoint, address: str) -> bool:
    """Return whether an address without a port was dialled, or is an endpoint of a Service that names no pod."""
    if destination.kind == "address":
        return address in destination.ips
    return any(each.address == address and not each.pod for each in known_backends(cluster, destination))
