"""Routes and reroute policies that have no effect (ovn-nb(5), Logical_Router_Static_Route and Logical_Router_Policy).

All functions raise ClusterError if the northbound database cannot be read.
"""

import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.backend.model.facts.ports import SWITCH_PORTS, disabled_query
from ko_tui.ovn.address_columns import is_route_hop
from ko_tui.ovn.addresses import canonical_text, in_networks, is_plain_address, parse_network, parse_networks
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.ovsdb.rows import Row, many, referenced_rows
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr

MAX_AGE = 60.0  # seconds
NODE_PRIORITY = 30000  # of the policies for the addresses of nodes
POD_GATEWAY_PRIORITY = 29250  # of the policy for a pod with an EIP or its own gateway
LEARNED_ROUTE_ID = "ic-learned-route"
LINK_LOCAL = "fe80::/10"  # every port has an address in this network
_MAIN_TABLE = "<main>"  # as ovn-nbctl prints it
_ROUTE_COLUMNS = ("_uuid", "ip_prefix", "nexthop", "output_port", "bfd", "policy", "external_ids")
_QUERIES = (
    RowQuery("nb", "Logical_Router", ("name", "ports", "static_routes", "policies")),
    RowQuery("nb", "Logical_Switch_Port", ("options",), where=("type=router",)),
    RowQuery("nb", "Logical_Router_Static_Route", _ROUTE_COLUMNS),
    RowQuery("nb", "Logical_Router_Policy", ("_uuid", "match", "priority", "nexthops")),
    RowQuery("nb", "Logical_Router_Port", ("_uuid", "name", "networks", "peer")),
    RowQuery("nb", "BFD", ("_uuid", "status")),
)


class UnusedRoute(NamedTuple):
    """A route or policy that ovn-northd ignores.

    For a route, ``rank`` is the length of its prefix, which applies to the address ``by``. For a policy, ``prefix`` is
    its match and ``rank`` its priority. ``why`` is one of:

    - "bfd": its BFD session is down.
    - "network", or "policy" for a policy: no network of the router contains ``hop``.
    - "switch", or "transit" for a route from ovn-ic: the port that leads to ``hop`` is on no switch.
    """

    router: str
    prefix: str
    hop: str
    why: str
    rank: int
    by: str = "dst"

    @property
    def has_valid_hop(self) -> bool:
        """Whether ovn-northd can parse the next hop."""
        return is_plain_address(self.hop) if self.why == "policy" else is_route_hop(self.hop)

    def matches(self, **addresses: str) -> bool:
        """Return whether it applies to a packet from ``src`` to ``dst``. Of a policy, only the addresses count."""
        terms = [(self.by, self.prefix)]
        if self.why == "policy":
            terms = re.findall(r"ip[46]\.(src|dst) == ([\da-f.:/]+)", canonical_text(self.prefix))
        return bool(terms) and all(
            in_networks(addresses[side], prefix) for side, prefix in terms if side in addresses
        )

    def text(self) -> str:
        """Return why it has no effect."""
        why = self.why if self.has_valid_hop else "invalid"
        return text_for(f"cause.route_{why}", prefix=self.prefix, hop=self.hop)


class LoopingPolicy(NamedTuple):
    """A policy that reroutes to ``hop``, an address of its own router. ARP requests for it get no reply."""

    router: str
    match: str
    hop: str
    priority: int


class LoopingRoute(NamedTuple):
    """A static route to ``hop``, the address of its own router's ``port``."""

    router: str
    prefix: str
    hop: str
    port: str


class OverlappingRoute(NamedTuple):
    """A route from ovn-ic into the network of its router's ``port``. It has a longer prefix, unless it ``is_tie``."""

    router: str
    prefix: str
    hop: str
    port: str
    is_tie: bool


class _Router(NamedTuple):
    """A router and its networks, as comma-separated lists. ``detached_networks`` are on ports that lead nowhere."""

    name: str
    has_ports: bool
    networks: str
    detached_networks: str

    def lacks_network_for(self, hop: str) -> bool:
        return self.has_ports and hop not in ("", "discard") and not in_networks(hop, self.networks)


def _read_tables(cluster: Cluster) -> list[list[Row]]:
    """Return the rows of each query. A trace needs the disabled ports next, so they share the exec."""
    others = [disabled_query(SWITCH_PORTS)] if cluster.runner.reads_selectively else []
    answers = cluster.select([*_QUERIES, *others], max_age=MAX_AGE)
    return [answer.value for answer in answers[: len(_QUERIES)]]


def router_rows(cluster: Cluster) -> Sequence[Row]:
    """Return the routers with their ``name``, ``static_routes`` and ``policies``."""
    return _read_tables(cluster)[0]


def policies_of(cluster: Cluster, router: str) -> Sequence[Row]:
    """Return the policies of a router, with their ``_uuid``, ``match``, ``priority`` and ``nexthops``."""
    routers, _, _, policies, *_ = _read_tables(cluster)
    own = {uuid for row in routers if row["name"] == router for uuid in many(row["policies"])}
    return [row for row in policies if row["_uuid"] in own]


def unused_routes(cluster: Cluster) -> Sequence[UnusedRoute]:
    """Return the routes and policies that ovn-northd ignores."""
    return cluster.cache.get("unused routes", lambda: list(_find_unused(cluster)), max_age=MAX_AGE).value


def _find_unused(cluster: Cluster) -> Iterator[UnusedRoute]:
    routers, peers, *tables = _read_tables(cluster)
    routes, policies, ports, sessions = ({row["_uuid"]: row for row in rows} for rows in tables)
    attached_ports = {(row["options"] or {}).get("router-port") for row in peers}
    sessions_up = {uuid for uuid, row in sessions.items() if row["status"] == "up"}
    for row in routers:
        router = _router(str(row["name"]), referenced_rows(ports, row["ports"]), attached_ports)
        yield from _unused_static_routes(router, referenced_rows(routes, row["static_routes"]), sessions_up)
        yield from _unused_policies(router, referenced_rows(policies, row["policies"]))


def looping_routes(cluster: Cluster) -> Iterator[LoopingPolicy | LoopingRoute]:
    """Yield the policies and routes to an address of their own router, but no subnet's source route to its gateway."""
    routers, _, *tables, _ = _read_tables(cluster)
    routes, policies, ports = ({row["_uuid"]: row for row in rows} for rows in tables)
    for router in routers:
        name = str(router["name"])
        own = {
            network.partition("/")[0]: port["name"]
            for port in referenced_rows(ports, router["ports"])
            for network in many(port["networks"])
        }
        for policy in referenced_rows(policies, router["policies"]):
            for hop in sorted(own.keys() & many(policy["nexthops"])):
                yield LoopingPolicy(name, str(policy["match"]), hop, int(policy["priority"]))
        for route in referenced_rows(routes, router["static_routes"]):
            prefix = str(route["ip_prefix"])
            hop = str(route["nexthop"])
            if hop in own and not ("src-ip" in many(route["policy"]) and in_networks(hop, prefix)):
                yield LoopingRoute(name, prefix, hop, own[hop])


def overlapping_routes(cluster: Cluster) -> Iterator[OverlappingRoute]:
    """Yield the learned routes of the main route table that rank at least as high as a network of their router."""
    routers, *_, port_rows, _ = _read_tables(cluster)
    ports = {row["_uuid"]: row for row in port_rows}
    learned = {  # with all columns, since older schemas lack route_table
        row["_uuid"]: row
        for row in cluster.rows("nb", "Logical_Router_Static_Route", (), max_age=MAX_AGE).value
        if LEARNED_ROUTE_ID in (row["external_ids"] or {}) and not row.get("route_table")
    }
    for router in routers:
        for route in referenced_rows(learned, router["static_routes"]):
            yield from _overlaps(router["name"], route, referenced_rows(ports, router["ports"]))


def _overlaps(router: str, route: Row, ports: Iterable[Row]) -> Iterator[OverlappingRoute]:
    prefix = parse_network(route["ip_prefix"])
    if prefix is None:
        return
    is_connected = (route["options"] or {}).get("origin") == "connected"  # a static one loses a tie
    for port in ports:
        for network in parse_networks(",".join(many(port["networks"]))):
            is_tie = is_connected and prefix == network
            if is_tie or (prefix.prefixlen > network.prefixlen and prefix.network_address in network):
                yield OverlappingRoute(router, str(prefix), route["nexthop"], port["name"], is_tie)


def _router(name: str, ports: Sequence[Row], attached_ports: Container[object]) -> _Router:
    networks = [LINK_LOCAL]
    detached_networks: list[str] = []
    for port in ports:
        networks += many(port["networks"])
        if port["name"] not in attached_ports and not many(port["peer"]):
            detached_networks += many(port["networks"])
    return _Router(name, bool(ports), ",".join(networks), ",".join(detached_networks))


def _unused_static_routes(
    router: _Router, routes: Iterable[Row], sessions_up: set[str]
) -> Iterator[UnusedRoute]:
    for route in routes:
        if why := _why_unused(router, route, sessions_up):
            prefix = str(route["ip_prefix"])
            length = max((network.prefixlen for network in parse_networks(prefix)), default=0)
            by = "src" if "src-ip" in many(route["policy"]) else "dst"
            yield UnusedRoute(router.name, prefix, str(route["nexthop"]), why, length, by)


def _why_unused(router: _Router, route: Row, sessions_up: set[str]) -> str:
    """Return ``why`` of an UnusedRoute, or "" if the route is used."""
    hop = str(route["nexthop"])
    if router.lacks_network_for(hop) and not many(route["output_port"]):
        return "network"
    if in_networks(hop, router.detached_networks):
        return "transit" if LEARNED_ROUTE_ID in (route["external_ids"] or {}) else "switch"
    return "" if sessions_up.issuperset(many(route["bfd"])) else "bfd"


def _unused_policies(router: _Router, policies: Iterable[Row]) -> Iterator[UnusedRoute]:
    lacks_network = cache(router.lacks_network_for)  # each node is the next hop of a policy for each subnet
    for policy in policies:
        for hop in filter(lacks_network, many(policy["nexthops"])):
            yield UnusedRoute(router.name, str(policy["match"]), hop, "policy", int(policy["priority"]))


def why_route_unused(
    cluster: Cluster, router: str, inport: str = "", taken: str = "", **addresses: str
) -> str:
    """Return why a packet that found no route did not take one that the router has for it; "" if it has none.

    If known, ``inport`` is the router port by which it entered, and ``taken`` the fallback route that it took.
    ``addresses`` are its ``src`` and ``dst``.
    """
    for unused in unused_routes(cluster):
        if unused.router == router and unused.why != "policy" and unused.matches(**addresses):
            return unused.text()
    routes = _routes_to(cluster, router, addresses["dst"])
    if not routes or not inport:
        return ""
    ports = cluster.rows("nb", "Logical_Router_Port", ("name", "options"), max_age=MAX_AGE).value
    options = next((port["options"] for port in ports if port["name"] == inport), None) or {}
    used = options.get("route_table") or _MAIN_TABLE
    by_table = {route.get("route_table") or _MAIN_TABLE: route for route in routes}
    table = used if used in by_table else min(by_table)
    values = {"prefix": by_table[table]["ip_prefix"], "hop": by_table[table]["nexthop"]}
    if table == used and taken:
        return tr(
            "Route {prefix} → {hop} covers {address}, but the logical flows select route {taken}.",
            address=addresses["dst"],
            taken=taken,
            **values,
        )
    if table == used:
        return tr("Route {prefix} → {hop} exists, but the logical flows do not select it.", **values)
    return tr(
        "Route {prefix} → {hop} is in route table {table}, but port {port} uses route table {used}.",
        table=table,
        port=inport,
        used=used,
        **values,
    )


def _routes_to(cluster: Cluster, router: str, address: str) -> list[Row]:
    """Return the routes of a router to an address, in all route tables, with all their columns."""
    routers, _, routes, *_ = _read_tables(cluster)
    own = {uuid for row in routers if row["name"] == router for uuid in many(row["static_routes"])}
    uuids = {
        row["_uuid"]
        for row in routes
        if row["_uuid"] in own
        and "src-ip" not in many(row["policy"])
        and in_networks(address, row["ip_prefix"])
    }
    rows = cluster.rows("nb", "Logical_Router_Static_Route", (), max_age=MAX_AGE).value if uuids else ()
    return [row for row in rows if row["_uuid"] in uuids]


def ignored_routes(
    cluster: Cluster, stages: Sequence[ExplainedStage], **addresses: str
) -> Iterator[UnusedRoute]:
    """Yield each unused route or policy that would otherwise outrank the one in a trace.

    ``addresses`` are ``src`` and ``dst`` of the packet.
    """
    route_ranks: dict[str, int] = {}
    policy_ranks: dict[str, int] = {}
    for step in stages:
        if step.stage.name == "lr_in_ip_routing":
            length = re.search(r"/(\d+)", step.stage.match)
            route_ranks[step.datapath] = int(length[1]) if length else 0
        elif step.stage.name == "lr_in_policy":
            policy_ranks[step.datapath] = step.stage.priority or 0
    if route_ranks:
        yield from (
            route for route in _outranking(cluster, route_ranks, policy_ranks) if route.matches(**addresses)
        )


def _outranking(
    cluster: Cluster, route_ranks: Mapping[str, int], policy_ranks: Mapping[str, int]
) -> Iterator[UnusedRoute]:
    """Yield the unused routes and policies of the traced routers that rank at least as high as the ones in use."""
    for route in unused_routes(cluster):
        ranks = policy_ranks if route.why == "policy" else route_ranks
        if route.router in route_ranks and route.rank >= ranks.get(route.router, 0):
            yield route
