"""Where the objects send a packet: by the routes and policies that they should have."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc, VpcEgressGateway
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.rows import selected_pods
from ko_tui.backend.network.harm.connections import Connection
from ko_tui.backend.network.harm.matches import matcher
from ko_tui.backend.network.harm.search import Search
from ko_tui.backend.network.policies.node_acls import node_port_group
from ko_tui.backend.network.ports.pod_rows import OWN_GATEWAY
from ko_tui.backend.network.subnets.rows.expected import ExpectedRows, expected_rows
from ko_tui.backend.network.subnets.rows.keys import ADDRESS_SET
from ko_tui.backend.network.writers.egress_gateways import egress_group_name
from ko_tui.backend.network.writers.logical_switches import route_table
from ko_tui.backend.network.writers.ports import subnet_ports
from ko_tui.backend.network.writers.topology_rows import POLICY, ROUTE, ROUTER_PORT, route_match
from ko_tui.ovn.addresses import in_family, in_networks, split_addresses
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import gateway_group


class Way(NamedTuple):
    """The objects drop a packet, or hand it to the physical network, to one of ``next_hops``, or else to its receiver.

    ``is_peered`` means that the next hop is the router of another Vpc, which delivers the packet.
    """

    drops: bool = False
    next_hops: Sequence[str] = ()
    is_physical: bool = False
    is_peered: bool = False


def intended_way(search: Search, connection: Connection) -> Way | None:
    """Return the way of a packet as far as its first router; None if the objects give it none, or an unknown one."""
    model = search.model
    sender = connection.sender
    subnet = model.object(Subnet, sender.switch)
    own = expected_rows(model, "Subnet", sender.switch)
    if subnet is None or own is None:
        return None
    gateways = split_addresses(",".join(_networks([own])))
    if in_networks(connection.address, subnet.spec.cidr_block):
        if connection.receiver.lsp or connection.address in gateways:
            return Way()
        return Way(is_physical=True) if subnet.spec.vlan else None
    if set(gateways).isdisjoint(split_addresses(sender.gateway)):
        return Way(is_physical=True) if subnet.spec.vlan else None
    way = _Router(model, connection, own.router, subnet).way()
    peer = _peer_with(model, own.router, way.next_hops) if way else ""
    behind = _Router(model, connection, peer, None).way() if peer else None
    if way is None or behind is None:
        return way
    return behind if behind.drops else way._replace(is_peered=behind == Way())


def _peer_with(model: Model, name: str, next_hops: Sequence[str]) -> str:
    """Return the peer of a Vpc that has the only next hop, or ""."""
    vpc = model.object(Vpc, name)
    if vpc is None or len(next_hops) != 1:
        return ""
    peerings = vpc.spec.vpc_peerings
    return next((each.remote_vpc for each in peerings if in_networks(next_hops[0], each.local_address)), "")


def _networks(owners: Sequence[ExpectedRows]) -> list[str]:
    """Return ``ADDRESS/LENGTH`` of the router ports that some objects should have."""
    return [network for row in _rows(owners, ROUTER_PORT) for network in row["networks"]]


def _rows(owners: Sequence[ExpectedRows], table: str) -> Iterator[Row]:
    return (row for owner in owners for key, rows in owner.rows.items() if key.table == table for row in rows)


def _selected_ports(model: Model, key: str, vpc: str) -> set[str]:
    gateway = model.object(VpcEgressGateway, key)
    return {nic.lsp for _, nic in selected_pods(model, gateway, vpc)} if gateway else set()


class _Router:
    """The rows that a router should have for one packet, which enters from a ``subnet`` or else from a peer."""

    def __init__(self, model: Model, connection: Connection, vpc: str, subnet: Subnet | None) -> None:
        self._model = model
        self._connection = connection
        self._subnet = subnet
        self._vpc = vpc
        self._gateways = list(model.objects(VpcEgressGateway))
        receiver = connection.receiver
        around = (
            item.name
            for item in model.objects(Subnet)
            if in_networks(connection.address, item.spec.cidr_block)
        )
        owners = (
            ("Vpc", vpc),
            *(("Subnet", name) for name in dict.fromkeys((connection.sender.switch, *around))),
            ("Node", receiver.name if receiver.kind == "node" else ""),
            *((item.kind, item.key) for item in self._gateways),
        )
        expected = (expected_rows(model, kind, key) for kind, key in owners if key)
        self._owners = [rows for rows in expected if rows and rows.router == vpc]

    def way(self) -> Way | None:
        route = self._route()
        if route is None or not all(owner.is_complete for owner in self._owners):
            return None
        policies = self._best([(row["priority"], row["match"], row) for row in _rows(self._owners, POLICY)])
        if len({row["action"] for row in policies}) > 1:
            return None
        if policies and policies[0]["action"] == "drop":
            return Way(drops=True)
        hops = [hop for row in policies for hop in row["nexthops"]] or route.next_hops
        if hops and (self._has_own_gateway() or self._connection.source in hops):
            return None
        own_addresses = split_addresses(",".join(_networks(self._owners)))
        join = self._model.object(Subnet, self._model.flags.node_switch)
        if any(hop in (*own_addresses, *(join.addresses if join else ())) for hop in hops):
            return None  # the route only lets the policies see the packet
        return Way(
            next_hops=tuple(dict.fromkeys(hops)), is_physical=not hops and not self._connection.receiver.lsp
        )

    def _route(self) -> Way | None:
        table = route_table(self._subnet) if self._subnet else ""
        static = (row for row in _rows(self._owners, ROUTE) if (row.get("route_table") or "") == table)
        routes: list[tuple[float, str, Row]] = [
            (*route_match(row["ip_prefix"], row["policy"]), row) for row in static
        ]
        for network in _networks(self._owners):
            rank, match = route_match(network, None)
            routes.append((rank + 0.5, match, {}))  # a connected network wins against a route of its length
        best = self._best(routes)
        hops = [row["nexthop"] for row in best if row]
        return Way(next_hops=hops) if best and "discard" not in hops else None

    def _best(self, rules: Sequence[tuple[float, str, Row]]) -> list[Row]:
        """Return the matching rows with the highest rank."""
        port = f"{self._vpc}-{self._subnet.name if self._subnet else ''}"
        matching = [
            (rank, row) for rank, match, row in rules if matcher(match, self._members, port)(self._connection)
        ]
        highest = max((rank for rank, _ in matching), default=0)
        return [row for rank, row in matching if rank == highest]

    def _members(self, name: str) -> Sequence[str]:
        """Return the members that a set should have. Of the pods in a port group, only the sender matters."""
        for row in _rows(self._owners, ADDRESS_SET):
            if row["name"] == name:
                return tuple(row["addresses"])
        sender = self._connection.sender
        group, _, field = name.rpartition("_")
        is_member = sender.kind != "node" and group in self._groups(sender)
        return in_family(sender.ips, 6 if field == "ip6" else 4) if is_member else ()

    def _groups(self, sender: Endpoint) -> Iterator[str]:
        model = self._model
        if self._subnet is None:
            return
        settings = subnet_ports(self._subnet, model.flags)
        if settings.in_gateway_group:
            yield gateway_group(sender.switch, sender.node)
        if settings.in_node_group and (node := model.object(Node, sender.node)):
            yield node_port_group(node)
        for gateway in self._gateways:
            if sender.lsp in model.shared(_selected_ports, gateway.key, self._vpc):
                yield egress_group_name(gateway)

    def _has_own_gateway(self) -> bool:
        pod = self._model.object(Pod, self._connection.sender.pod_key)
        return pod is not None and any(map(pod.ovn_annotation, OWN_GATEWAY))
