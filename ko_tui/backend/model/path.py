"""The path of one packet, as far as it decides which problems affect that packet."""

import re
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.rows import address_set
from ko_tui.ovn.language.match_parser import ExpressionError, parse
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.packet import Packet, Protocol
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.matching import Scope, UnknownName, compile_match
from ko_tui.ovn.versions import DEFAULT

_DECIDING_STAGES = {
    "Logical_Router_Policy": "lr_in_policy",
    "Logical_Router_Static_Route": "lr_in_ip_routing",
}


class AclPassage(NamedTuple):
    """A connection with the address ``peer`` at the ACLs of a NIC that have a ``direction``."""

    nic: Endpoint
    direction: str
    peer: str
    is_dropped: bool
    expected: Sequence[str] = ()  # the ACLs that should have decided, as ovn-nbctl prints them
    matches: Sequence[str] = ()  # of the flows that did


class Routing(Struct, frozen=True, kw_only=True):
    """What the switches and routers do with a packet."""

    source: Endpoint
    packet: Packet
    routers: Mapping[str, Sequence[Stage]]  # its stages in each
    is_lost: bool
    leaves: bool  # to a node or a physical network
    misses_balancer: bool
    ends_at_port: bool  # the port of a pod loses it
    is_internal: bool  # neither end is an address outside the cluster
    needs_other_network: bool = False  # its destination is in another VPC, or a route for it is not usable

    def rank(self, router: str, table: str) -> int:
        """Return the priority of the policy, or the prefix length of the route, that the packet took; -1 for none."""
        stage = next(
            (stage for stage in self.routers[router] if stage.name == _DECIDING_STAGES.get(table)), None
        )
        if stage is not None and stage.name == "lr_in_policy":
            return stage.priority or -1
        length = re.search(r"dst == \S+/(\d+)", stage.match) if stage else None
        return int(length[1]) if length else -1

    def matches(self, model: Model, match: str, sets: Mapping[str, Sequence[str]]) -> bool:
        """Return whether the packet matches. ``sets`` replace those of OVN with their names. Raises UnreadError."""

        def members(name: str) -> tuple[str, ...]:
            return tuple(sets[name] if name in sets else address_set(model, name) or ())

        scope = Scope(DEFAULT, members, lambda _: (), lambda _: None, bool)
        try:
            return bool(compile_match(parse(match), scope)(state_of(self.packet)))
        except ExpressionError, UnknownName:
            return False


class PacketPath(Struct, frozen=True, kw_only=True):
    """Where the logical flows take a packet. Ports are the names of logical ports."""

    model: Model
    sender: str
    end_nodes: tuple[str, str]  # of the source and the destination; "" for an end that is on no node
    destination: str  # the IP address that the sender's kernel routes
    protocol: Protocol | None = None
    destination_port: int = 0  # as sent, before any translation. A reply is a packet of its own
    last_source: str = ""  # its IP address after all translations
    receivers: Sequence[str] = ()  # the ports that the flows deliver it to
    tunnel_nodes: Sequence[str] = ()  # the nodes that it passes, in order, if tunnels connect them
    addresses: Collection[str] = ()  # the IP and MAC addresses by which it and its reply are delivered
    exit: tuple[str, str] | None = None  # the node and the physical network by which it leaves OVN
    unbound_port: str = ""  # where it ends because that port is on no node
    reroute: tuple[int, str] | None = (
        None  # the priority and match of the router policy that sets its last next hop
    )
    next_hops: Collection[str] = ()  # of its last static route, and of the unused ones that outrank that
    route: tuple[str, str] = ("", "")  # the prefix of a route that it takes, and its last destination
    missing_nat: tuple[str, str] | None = (
        None  # the kind and name of the EIP or rule that its gateway pod lacks
    )
    untranslated: tuple[str, str] = ("", "")  # the external router port that it passes, and its source there
    is_filtered: bool = False  # an ACL drops it
    acls: AclPassage | None = None  # this and the next are set only for the checks of northbound rows
    routing: Routing | None = None

    def passes(self, port: str) -> bool:
        """Return whether the packet enters or leaves OVN by a port."""
        return port == self.sender or port in self.receivers
