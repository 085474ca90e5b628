"""The ACLs of a Subnet. Source: Kube-OVN 1.12 to 1.17, pkg/ovs/ovn-nb-acl.go."""

from collections.abc import Iterable, Iterator, Sequence

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.policies.acls import DIRECTIONS, AclSpec
from ko_tui.ovn.addresses import ip_field

_PRIVATE_DROP_PRIORITY = 1000
_PRIVATE_ALLOW_PRIORITY = 1001
_EAST_WEST_PRIORITY = 1900
_NODE_PRIORITY = 3000


def private_acls(subnet: Subnet, node_cidrs: Sequence[str]) -> Iterator[AclSpec]:
    """Yield the ACLs that allow only the subnet itself, the nodes and ``allowSubnets``, if it is private."""
    if not subnet.spec.private:
        return
    yield AclSpec("to-lport", _PRIVATE_DROP_PRIORITY, "ip", "drop")
    for cidr in subnet.cidrs:
        ip = ip_field(cidr)
        yield AclSpec("to-lport", _PRIVATE_ALLOW_PRIORITY, _between(cidr, cidr))
        for node_cidr in node_cidrs:
            if ip_field(node_cidr) == ip:
                yield AclSpec("to-lport", _NODE_PRIORITY, f"{ip}.src == {node_cidr}")
        for allowed in map(str.strip, subnet.spec.allow_subnets):
            if allowed and ip_field(allowed) == ip:
                match = f"({_between(cidr, allowed)}) || ({_between(allowed, cidr)})"
                yield AclSpec("to-lport", _PRIVATE_ALLOW_PRIORITY, match)


def custom_acls(subnet: Subnet, private: Iterable[AclSpec]) -> list[AclSpec]:
    """Return the ACLs for ``spec.acls``. One is skipped if one of ``private`` has the same priority and match."""
    taken = {(acl.direction, acl.priority, acl.match) for acl in private}
    return [acl for acl in _listed_acls(subnet) if (acl.direction, acl.priority, acl.match) not in taken]


def _listed_acls(subnet: Subnet) -> Iterator[AclSpec]:
    if subnet.spec.acls and subnet.spec.allow_ew_traffic:
        for cidr in subnet.cidrs:
            for direction in DIRECTIONS:
                yield AclSpec(direction.acl_direction, _EAST_WEST_PRIORITY, _between(cidr, cidr), "allow")
    for acl in subnet.spec.acls:
        yield AclSpec(
            "to-lport" if acl.direction == "to-lport" else "from-lport", acl.priority, acl.match, acl.action
        )


def _between(source: str, destination: str) -> str:
    ip = ip_field(source)
    return f"{ip}.src == {source} && {ip}.dst == {destination}"
