"""Southbound inventory."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ko_tui.backend.cluster.endpoints import NODE_PORT, Endpoint, EndpointKind
from ko_tui.backend.cluster.inventory import Inventory
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.clock import now

if TYPE_CHECKING:
    from ko_tui.ovn.ovsdb.file import Database
NOT_HERE = tr("The file holds no Kubernetes objects; these are the ports in its Port_Bindings.")


def southbound_inventory(database: Database) -> Inventory:
    """Return the endpoints of a southbound database without Kubernetes objects, by its Port_Bindings."""
    endpoints = sorted(_endpoints(database), key=lambda e: (e.kind == "node", e.namespace, e.name))
    return Inventory(tuple(endpoints), now(), complete=False, problems=(NOT_HERE,))


def _routed(database: Database, datapaths: Mapping[str, str]) -> dict[str, tuple[str, list[str]]]:
    """Return switch -> its router, and the networks of the routers' ports on it (``10.16.0.1/16``)."""
    bindings = database.table("Port_Binding").rows()
    patches = {row["logical_port"]: row for row in bindings if row["type"] in ("patch", "l3gateway")}
    routed: dict[str, tuple[str, list[str]]] = {}
    for row in patches.values():
        peer = patches.get(row["options"].get("peer", ""))
        _, *networks = _words(peer)
        # Of the two only the router's has networks: a switch's patch port says "router", or addresses without length.
        if peer is not None and networks and all("/" in network for network in networks):
            router = datapaths.get(peer["datapath"], "")
            routed.setdefault(datapaths.get(row["datapath"], ""), (router, []))[1].extend(networks)
    return routed


def _words(row: Mapping[str, Any] | None) -> list[str]:
    texts = [] if row is None else many(row["mac"])
    return str(texts[0]).split() if texts and str(texts[0]).split() else [""]


def _endpoints(database: Database) -> Iterator[Endpoint]:
    rows = database.table("Datapath_Binding").rows()
    datapaths = {row["_uuid"]: str(row["external_ids"].get("name", row["_uuid"])) for row in rows}
    routed = _routed(database, datapaths)
    hosts = {row["_uuid"]: str(row["hostname"] or row["name"]) for row in database.table("Chassis").rows()}
    for row in database.table("Port_Binding").rows():
        if row["type"] != "":
            continue
        mac, *ips = _words(row)
        switch = datapaths.get(row["datapath"], "")
        router, networks = routed.get(switch, ("", []))
        kind, namespace, name, provider = _owner(str(row["logical_port"]), row["external_ids"])
        usable = mac.count(":") == 5 and ips
        yield Endpoint(
            kind,
            name,
            namespace,
            ips=tuple(ips) if usable else (),
            mac=mac if usable else "",
            switch=switch,
            vpc=router,
            node=hosts.get((many(row["chassis"]) or [""])[0], ""),
            lsp=str(row["logical_port"]),
            provider=provider,
            gateway=",".join(network.partition("/")[0] for network in networks),
            cidr=",".join(str(ipaddress.ip_interface(network).network) for network in networks),
            traceable="" if usable else tr("Its port has no addresses in the southbound database."),
        )


def _owner(port: str, ids: Mapping[str, str]) -> tuple[EndpointKind, str, str, str]:
    """Return kind, namespace, name and provider of a port, by its external_ids or its name (``POD.NAMESPACE``)."""
    if port.startswith(NODE_PORT) and "pod" not in ids:
        return "node", "", port.removeprefix(NODE_PORT), "ovn"
    pod = str(ids.get("pod", ""))
    namespace, _, name = pod.partition("/")
    if not name:
        name, _, namespace = port.rpartition(".")
        return ("pod", namespace, name, "ovn") if name else ("pod", "", port, "ovn")
    usual = f"{name}.{namespace}"
    if port.startswith(f"{usual}."):
        return "attachment", namespace, name, port.removeprefix(f"{usual}.")
    return "pod", namespace, name, "ovn"
