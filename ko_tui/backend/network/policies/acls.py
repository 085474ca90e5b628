"""An ACL that Kube-OVN writes, and the two directions of traffic."""

from collections.abc import (
    Iterator,
)
from typing import Literal

from msgspec import Struct

from ko_tui.util.regex import regex

AclDirection = Literal["to-lport", "from-lport"]
FIRST_TIERED_RELEASE = (1, 13)  # of Kube-OVN
DROPS = ("drop", "reject")
DENY_ALL_GROUP = "ovn.sg.kubeovn_deny_all"  # the port group of all pods that have a security group
_ADDRESS_SET = regex(r"\$([\w.]+)")


class AclSpec(Struct, frozen=True):
    """An ACL to insert. ``tier`` is ignored before Kube-OVN 1.13. ``after_lb`` applies it after load balancing.

    If it ``logs``, ``meter`` can name the Meter that limits the rate. One that ``is_basic`` stands for no rule: it
    allows what every pod needs, such as DHCP or its gateway.
    """

    direction: AclDirection
    priority: int
    match: str
    action: str = "allow-related"
    name: str = ""
    tier: int = 2
    after_lb: bool = False
    logs: bool = False
    meter: str = ""
    is_basic: bool = False

    @property
    def address_sets(self) -> list[str]:
        """The names of the address sets in its match."""
        return address_sets_in(self.match)


class TrafficDirection(Struct, frozen=True):
    """Ingress or egress, with the names that policies and ACLs use for it.

    ``port_field`` is the match field for the pod's own port. ``remote`` and ``local`` are "src" or "dst":
    the addresses of the peer and of the pod.
    """

    name: str
    acl_direction: AclDirection
    port_field: str
    remote: str
    local: str


INGRESS = TrafficDirection("ingress", "to-lport", "outport", remote="src", local="dst")
EGRESS = TrafficDirection("egress", "from-lport", "inport", remote="dst", local="src")
DIRECTIONS = (INGRESS, EGRESS)


def dhcp_matches(direction: TrafficDirection) -> Iterator[str]:
    """Yield the matches for DHCP and DHCPv6: replies for ingress, and requests for egress."""
    for ip, server, client in (("ip4", 67, 68), ("ip6", 547, 546)):
        if direction is INGRESS:
            yield f"udp.src == {server} && udp.dst == {client} && {ip}"
        else:
            yield f"udp.src == {client} && udp.dst == {server} && {ip}"


def address_sets_in(match: str) -> list[str]:
    """Return the names of the address sets in a match."""
    return _ADDRESS_SET.findall(match)
