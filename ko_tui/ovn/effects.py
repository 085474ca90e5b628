"""The parts of a path, what they do with a packet, and how that is known."""

from enum import StrEnum


class Part(StrEnum):
    """What decides about a packet. The values appear in JSON."""

    ACL = "acl"
    ACTION = "action"  # a logical action that may lose packets
    BYPASS = "bypass"  # a kernel keeps the packet from OVN; it ends a leg before its tables
    CAPTURE = "capture"
    CHECK = "check"  # one that has crashed
    DESTINATION = "destination"
    DEVICE = "device"
    DNS = "dns"
    EXIT = "exit"
    FIREWALL = "firewall"
    GATEWAY = "gateway"
    HOSTS = "hosts"  # the row for all checks of hosts that pass
    METER = "meter"
    NAT = "nat"
    NEIGHBOUR = "neighbour"
    NODE = "node"
    OPENFLOW = "openflow"
    PORT = "port"
    PROBE = "probe"
    PROXY = "proxy"
    RECEIVER = "receiver"
    RECORDING = "recording"
    REPLY = "reply"
    ROUTE = "route"  # of a kernel
    ROUTER = "router"  # a logical router
    SERVICE = "service"
    SOCKET = "socket"
    TABLE = "table"  # a logical table
    TRAFFIC = "traffic"  # the application's own connections
    UPLINK = "uplink"
    WIRE = "wire"  # the physical network


class Effect(StrEnum):
    """What a part of the path does with a packet. The values appear in JSON."""

    PASSES = "passes"
    REWRITES = "rewrites"
    COPIES = "copies"  # the packet itself passes
    LEAVES = "leaves"  # OVN hands it to a node or a physical network
    NOT_READ = "not_read"  # a read has failed, or its result was not understood
    MAY_STOP = "may_stop"
    STOPS_SOME = "stops_some"
    STOPS = "stops"
    BLOCKS = "blocks"  # a policy stops it, on purpose


PASSING = frozenset({Effect.PASSES, Effect.REWRITES, Effect.COPIES, Effect.LEAVES})
UNCERTAIN = frozenset({Effect.NOT_READ, Effect.MAY_STOP})
STOPPING = frozenset({Effect.STOPS, Effect.BLOCKS})
LOSING = STOPPING | {Effect.STOPS_SOME}
ARRIVING = PASSING | {Effect.STOPS_SOME}


class Basis(StrEnum):
    """How an effect is known. The values appear in JSON."""

    READ = "read"
    ASSUMED = "assumed"
    OBSERVED = "observed"  # with real packets
