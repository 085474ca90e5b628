"""The inventory of a southbound database without Kubernetes objects, from its Port_Binding table (ovn-sb(5))."""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.ovn.addresses import parse_network
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now


class _Gateway(NamedTuple):
    """The router of a switch, and the addresses of all router ports on that switch, as ``10.16.0.1/16``."""

    router: str
    addresses: list[str]


def southbound_inventory(database: Database) -> Inventory:
    """Return the pods and nodes that have a port in a southbound database."""
    endpoints = sorted(
        _endpoints(database, database.table("Port_Binding").rows()),
        key=lambda port: (port.kind == "node", port.namespace, port.name),
    )
    problem = tr("The file contains no Kubernetes objects; these are the ports in its Port_Bindings.")
    return Inventory(tuple(endpoints), now(), complete=False, problems=(problem,))


def _endpoints(database: Database, bindings: Iterable[Row]) -> Iterator[Endpoint]:
    datapaths = {
        row["_uuid"]: str(row["external_ids"].get("name", row["_uuid"]))
        for row in database.table("Datapath_Binding").rows()
    }
    gateways = _gateways(database, datapaths)
    nodes = {row["_uuid"]: str(row["hostname"] or row["name"]) for row in database.table("Chassis").rows()}
    for row in bindings:
        if row["type"] == "":
            switch = datapaths.get(row["datapath"], "")
            node = nodes.get(next(iter(many(row["chassis"])), ""), "")
            yield _endpoint(row, switch, gateways.get(switch, _Gateway("", [])), node)


def _gateways(database: Database, datapaths: Mapping[str, str]) -> dict[str, _Gateway]:
    """Return the gateway of each switch that has one."""
    bindings = database.table("Port_Binding").containing('"peer"')
    patches = {row["logical_port"]: row for row in bindings if row["type"] in ("patch", "l3gateway")}
    gateways: dict[str, _Gateway] = {}
    for row in patches.values():
        peer = patches.get(row["options"].get("peer", ""))
        if peer is None:
            continue
        _, addresses = _mac_and_addresses(peer)
        # Only the port of a router has prefix lengths. That of a switch has "router", or plain addresses.
        if addresses and all("/" in address for address in addresses):
            switch = datapaths.get(row["datapath"], "")
            router = datapaths.get(peer["datapath"], "")
            gateways.setdefault(switch, _Gateway(router, [])).addresses.extend(addresses)
    return gateways


def _mac_and_addresses(binding: Row) -> tuple[str, list[str]]:
    mac, *addresses = str(next(iter(many(binding["mac"])), "")).split() or [""]
    return mac, addresses


def _endpoint(binding: Row, switch: str, gateway: _Gateway, node: str) -> Endpoint:
    port = str(binding["logical_port"])
    endpoint = replace(
        _owner(port, binding["external_ids"]),
        switch=switch,
        vpc=gateway.router,
        node=node,
        lsp=port,
        gateway=",".join(address.partition("/")[0] for address in gateway.addresses),
        cidr=",".join(str(network) for network in map(parse_network, gateway.addresses) if network),
    )
    mac, ips = _mac_and_addresses(binding)
    if mac.count(":") == 5 and ips:
        return replace(endpoint, mac=mac, ips=tuple(ips))
    return replace(endpoint, why_untraceable=tr("Its port has no addresses in the southbound database."))


def _owner(port: str, external_ids: Mapping[str, str]) -> Endpoint:
    """Return the node, pod or NIC of a port, from its external_ids or else from its name, ``POD.NAMESPACE``."""
    if port.startswith(NODE_PORT) and "pod" not in external_ids:
        return Endpoint("node", port.removeprefix(NODE_PORT))
    namespace, _, name = str(external_ids.get("pod", "")).partition("/")
    if not name:
        name, _, namespace = port.rpartition(".")
        return Endpoint("pod", name, namespace) if name else Endpoint("pod", port)
    attachment_prefix = f"{name}.{namespace}."
    if port.startswith(attachment_prefix):
        return Endpoint("attachment", name, namespace, provider=port.removeprefix(attachment_prefix))
    return Endpoint("pod", name, namespace)
