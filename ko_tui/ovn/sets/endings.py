"""How connections end."""

from enum import Enum, auto

from msgspec import Struct

from ko_tui.ovn.sets.flows import Flow


class Fate(Enum):
    """What the logical flows do with a packet."""

    DELIVERED = auto()  # to the port with its address, and the client gets the reply
    FORWARDED = auto()  # to another port: a node, a gateway, or a physical network
    ANSWERED = auto()  # by OVN itself
    DROPPED = auto()  # or rejected
    UNRESOLVED = auto()  # the MAC address of its next hop is not known
    IGNORED = auto()  # a reply from another address than the client expects
    UNKNOWN = auto()  # use the simulator


class Route(Struct, frozen=True):
    """A route or policy that has chosen a next hop. ``match`` is "" for the many that name an address set."""

    match: str = ""
    next_hop: str = ""


class Ending(Struct, frozen=True, cache_hash=True):
    """The ``fate`` of a request or, with ``is_reply``, of a reply that does not arrive.

    ``flow`` decides about a packet that is not sent on. ``port`` gets a forwarded one, or a router's ARP or ND request.
    ``is_indirect`` is for a path with a gateway node, ECMP, session affinity or a router's NAT. ``datapath`` and
    ``route`` are left out for a direct delivery, and for an ACL that explains itself. ``unsupported`` is the action or
    field behind an unknown fate. ``snat`` is the source address that a router has given to the packet, as a number.
    If a delivered or forwarded connection has a ``flow``, that ACL drops its second packet.
    """

    fate: Fate
    is_reply: bool = False
    flow: Flow | None = None
    datapath: str = ""
    port: str = ""
    route: Route = Route()
    is_indirect: bool = False
    unsupported: str = ""
    snat: int = 0

    @property
    def acl(self) -> Flow | None:
        """The flow of the ACL that drops the packet."""
        return self.flow if self.fate is Fate.DROPPED and self.flow and self.flow.is_acl else None
