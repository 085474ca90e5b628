"""Why a packet ends in the logical flows, or in Open vSwitch."""

from enum import StrEnum, auto


class Reason(StrEnum):
    """The values appear in JSON. Most have a text in ``texts/ovn/outcomes.toml``."""

    NONE = ""
    OUTPUT = auto()

    # OVN replies.
    ARP = auto()
    ND = auto()
    ND_RA = auto()
    ICMP = auto()
    DHCP = auto()
    DNS = auto()

    # ovn-controller gets the packet.
    CONTROLLER = auto()
    RESOLVE = auto()  # it waits for the MAC address of its next hop

    # A flow drops the packet: see ``output/drop_reasons.py``.
    NO_BACKEND = auto()
    REJECT = auto()
    ACL_DEFAULT = auto()
    ACL = auto()
    VLAN_TAG = auto()
    MULTICAST_SOURCE = auto()
    PORT_DISABLED = auto()
    PORT_SECURITY = auto()
    INVALID_FRAME = auto()
    OTHER_MAC = auto()
    NEXT_HOP = auto()
    TOO_BIG = auto()
    TTL = auto()
    ONLY_PING = auto()
    NEIGHBOUR = auto()
    BROADCAST = auto()
    MULTICAST = auto()
    TTL_SILENT = auto()
    INVALID_ADDRESS = auto()
    ROUTER_ITSELF = auto()
    OWN_SOURCE = auto()
    ND_RS = auto()
    NO_ROUTE = auto()
    ROUTE = auto()
    POLICY = auto()
    NOT_TRANSLATED = auto()
    AFFINITY = auto()
    NO_MEMBER = auto()
    RECEIVER_DISABLED = auto()
    UNKNOWN_MAC = auto()
    IMPLICIT = auto()
    EXPLICIT = auto()

    # Other drops.
    LOOPBACK = auto()
    NO_LOCAL_BACKEND = auto()
    NO_OUTPUT = auto()
    NO_TABLE = auto()  # in a summary, which has no tables
    UNBOUND = auto()  # at a port which is not bound to a node
    UNCONNECTED = auto()  # between a gateway router and a distributed one
    MISROUTED = auto()  # a route takes it to a node, past the receiver's subnet

    # The trace has no verdict.
    UNFINISHED = auto()  # the text has no end
    NO_PORT = auto()  # it began on a datapath without its port, such as a router of its switch's name
    GATEWAY_SNAT = auto()  # on a gateway router, ovn-trace does not follow it behind ``ct_snat;`` alone
    REMOTE = auto()  # it leaves for another zone or cluster (OVN interconnection)
    IMPOSSIBLE_STATE = auto()
    """Access rules dropped it while its connection was new and established at once.

    ``ovn-trace`` adds its default, established, to the ``ct.new`` that ``kubectl ko trace`` 1.10 to 1.13.2 passes.
    No allow rule matches such a packet, so the drop has no meaning.
    """

    __repr__ = str.__repr__  # for the users of the library, it is a string


BY_ACLS = (Reason.ACL, Reason.ACL_DEFAULT, Reason.REJECT)
NOT_IN_TEXT = (Reason.UNBOUND, Reason.UNCONNECTED, Reason.MISROUTED)
"""Reasons that come from the databases, since the output of ovn-trace does not show them."""


class SwitchReason(StrEnum):
    """Why Open vSwitch drops a packet without a logical flow. The values appear in JSON."""

    FOREIGN = auto()  # ovn-controller has not installed the flow
    NO_ROW = auto()  # the flow's southbound row does not exist
    UNKNOWN_PORT = auto()
    NO_INTERFACE = auto()
    NO_LOCAL_PORT = auto()
    NO_OPTION = auto()  # a traced packet from a tunnel lacks its logical ports

    __repr__ = str.__repr__
