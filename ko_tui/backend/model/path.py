"""The path of one packet, as far as it decides which problems affect that packet."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from msgspec import Struct

from ko_tui.backend.model.model import Model


class PacketPath(Struct, frozen=True, kw_only=True):
    """Where the logical flows take a packet. Ports are the names of logical ports."""

    model: Model
    sender: str
    end_nodes: tuple[str, str]  # of the source and the destination; "" for an end that is on no node
    destination: str  # the IP address that the sender's kernel routes
    receivers: Sequence[str] = ()  # the ports that the flows deliver it to
    tunnel_nodes: Sequence[str] = ()  # the nodes that it passes, in order, if tunnels connect them
    addresses: Collection[str] = ()  # the IP and MAC addresses by which it and its reply are delivered
    exit: tuple[str, str] | None = None  # the node and the physical network by which it leaves OVN
    unbound_port: str = ""  # where it ends because that port is on no node
    reroute: tuple[int, str] | None = (
        None  # the priority and match of the router policy that sets its last next hop
    )
    missing_nat: tuple[str, str] | None = (
        None  # the kind and name of the EIP or rule that its gateway pod lacks
    )
    is_filtered: bool = False  # an ACL drops it

    def passes(self, port: str) -> bool:
        """Return whether the packet enters or leaves OVN by a port."""
        return port == self.sender or port in self.receivers
