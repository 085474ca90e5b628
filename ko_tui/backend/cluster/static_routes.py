"""Routes and reroute policies of a router that have no effect (ovn-nb(5), Logical_Router_Static_Route and _Policy)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ko_tui.backend.cluster.addresses import in_networks, parse_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.catalog import text_for
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.ovsdb.rows import many

MAX_AGE = 60.0  # seconds for which the rows are used again
LINK_LOCAL = "fe80::/10"  # each port has such an address


class UnusedRoute(NamedTuple):
    """``prefix`` is the match of a policy. ``rank`` is its priority, or the length of a route's prefix.

    ``why``: "bfd", its session is down; "network" or "policy", no network of the ``router`` contains ``hop``;
    "switch", the port to ``hop`` is on no switch; "transit", the same of a route that ovn-ic has learned.
    """

    router: str
    prefix: str
    hop: str
    why: str
    rank: int
    by: str = "dst"

    def fits(self, **ends: str) -> bool:
        """Return whether it is for a packet with these addresses, "src" and "dst"; a policy as far as it names some."""
        named = re.findall(r"ip[46]\.(src|dst) == ([\da-f.:/]+)", self.prefix)
        terms = named if self.why == "policy" else [(self.by, self.prefix)]
        return bool(terms) and all(in_networks(ends[side], prefix) for side, prefix in terms if side in ends)

    def text(self) -> str:
        """Return why it has no effect."""
        return text_for(f"cause.route_{self.why}", prefix=self.prefix, hop=self.hop)


def unused_routes(cluster: Cluster) -> Sequence[UnusedRoute]:
    """Return the routes that ovn-northd leaves out. Raises ClusterError kinds."""
    return cluster.cache.get("unused routes", lambda: list(_unused(cluster)), max_age=MAX_AGE).value


def _unused(cluster: Cluster) -> Iterator[UnusedRoute]:
    rows = partial(cluster.rows, "nb", max_age=MAX_AGE)
    columns: tuple[str, ...] = (
        "_uuid",
        "ip_prefix",
        "nexthop",
        "output_port",
        "bfd",
        "policy",
        "external_ids",
    )
    routes = {row["_uuid"]: row for row in rows("Logical_Router_Static_Route", columns).value}
    reroutes = rows("Logical_Router_Policy", ("_uuid", "match", "priority", "nexthops")).value
    policies = {row["_uuid"]: row for row in reroutes}
    columns = ("_uuid", "name", "networks", "peer")
    ports = {row["_uuid"]: row for row in rows("Logical_Router_Port", columns).value}
    peers = rows("Logical_Switch_Port", ("options",), where=("type=router",)).value
    attached = {(row["options"] or {}).get("router-port") for row in peers}
    up = {row["_uuid"] for row in rows("BFD", ("_uuid", "status")).value if row["status"] == "up"}
    for router in rows("Logical_Router", ("name", "ports", "static_routes", "policies")).value:
        name = str(router["name"])
        own = [ports[uuid] for uuid in many(router["ports"]) if uuid in ports]
        near = ",".join([LINK_LOCAL, *(cidr for port in own for cidr in many(port["networks"]))])
        loose = (port for port in own if port["name"] not in attached and not many(port["peer"]))
        cut_off = ",".join(cidr for port in loose for cidr in many(port["networks"]))
        for route in filter(None, map(routes.get, many(router["static_routes"]))):
            prefix = str(route["ip_prefix"])
            hop = str(route["nexthop"])
            why = "bfd" if set(many(route["bfd"])) - up else ""
            if own and parse_networks(hop) and not in_networks(hop, near) and not many(route["output_port"]):
                why = "network"
            elif parse_networks(hop) and in_networks(hop, cut_off):
                why = "transit" if "ic-learned-route" in (route["external_ids"] or {}) else "switch"
            if why:
                by = "src" if "src-ip" in many(route["policy"]) else "dst"
                yield UnusedRoute(name, prefix, hop, why, int(prefix.partition("/")[2] or 128), by)
        for policy in filter(None, map(policies.get, many(router["policies"]) if own else ())):
            for hop in (
                hop for hop in many(policy["nexthops"]) if parse_networks(hop) and not in_networks(hop, near)
            ):
                yield UnusedRoute(name, str(policy["match"]), hop, "policy", int(policy["priority"]))


def why_route_unused(cluster: Cluster, router: str, address: str) -> str:
    """Return why a route to an address is not used; "" for none."""
    routes = (one for one in unused_routes(cluster) if one.router == router and one.why != "policy")
    return next((one.text() for one in routes if one.fits(dst=address)), "")


def ignored_routes(cluster: Cluster, stages: Sequence[ExplainedStage], **ends: str) -> Iterator[str]:
    """Yield why routes and policies have no effect that would decide a packet's way. Raises ClusterError kinds."""
    ranks = {(one.datapath, True): one.stage.priority for one in stages if one.stage.name == "lr_in_policy"}
    for step in (one for one in stages if one.stage.name == "lr_in_ip_routing"):
        length = re.search(r"/(\d+)", step.stage.match)
        ranks[step.datapath, False] = int(length[1]) if length else 0
    for one in unused_routes(cluster) if ranks else ():
        rank = ranks.get((one.router, one.why == "policy")) or 0
        if (one.router, False) in ranks and one.rank >= rank and one.fits(**ends):
            yield one.text()
