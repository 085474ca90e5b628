"""The NAT rules of OVN's routers, and the gateways that apply them. All functions raise UnreadError."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.facts.nodes import chassis_table
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.rows import northbound_rows
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.ovsdb.rows import Row, many


class Translation(NamedTuple):
    """A rule of a ``router`` between a ``logical`` address or network and an ``external`` address."""

    router: str
    logical: str
    external: str
    port: str = (
        ""  # of a distributed rule: the node of this logical port applies it, and not the gateway node
    )

    def covers(self, endpoint: Endpoint) -> bool:
        """Return whether it translates an address of an endpoint."""
        return endpoint.vpc == self.router and any(in_networks(ip, self.logical) for ip in endpoint.ips)


@derived
def router_translations(model: Model) -> Mapping[str, Sequence[Translation]]:
    """Return the rules of each router; nothing if no router has one."""
    rows = northbound_rows(model, "NAT", "_uuid", "external_ip", "logical_ip", "external_mac", "logical_port")
    nat = {row["_uuid"]: row for row in rows}
    if not nat:
        return {}
    return {
        router["name"]: [
            _translation(router["name"], nat[uuid]) for uuid in many(router["nat"]) if uuid in nat
        ]
        for router in _routers(model)
    }


def _routers(model: Model) -> Sequence[Row]:
    return northbound_rows(model, "Logical_Router", "name", "nat", "ports")


@derived
def translations(model: Model) -> Mapping[str, tuple[Translation, ...]]:
    """Return the rules by the router port whose network has their external address."""
    by_router = router_translations(model)
    if not by_router:
        return {}
    by_port = {}
    for router in _routers(model):
        rules = by_router[router["name"]]
        if not rules:
            continue
        for port, networks in _port_networks(model, router):
            if own := tuple(rule for rule in rules if in_networks(rule.external, networks)):
                by_port[port] = own
    return by_port


def _translation(router: str, row: Row) -> Translation:
    port = row["logical_port"] if row["external_mac"] else None
    return Translation(router, row["logical_ip"], row["external_ip"], port or "")


def _port_networks(model: Model, router: Row) -> Iterator[tuple[str, str]]:
    own = set(many(router["ports"]))
    for row in northbound_rows(model, "Logical_Router_Port", "_uuid", "name"):
        if row["_uuid"] in own and (port := binding(model, row["name"])):
            yield port.name, ",".join(port.addresses)


def gateway_translations(model: Model, port: str) -> Sequence[Translation]:
    """Return the rules that the gateway node of a router port applies."""
    return tuple(rule for rule in translations(model).get(port, ()) if not rule.port)


def floating_ips(model: Model, port: str) -> Mapping[Translation, str]:
    """Return the router port of each rule that the node of a logical port applies."""
    return {rule: name for name, rules in translations(model).items() for rule in rules if rule.port == port}


def gateway_node(model: Model, port: str) -> str:
    """Return the active gateway node of a router port, or ""."""
    redirect = binding(model, f"cr-{port}")
    return chassis_table(model).hostnames.get(redirect.chassis, "") if redirect else ""
