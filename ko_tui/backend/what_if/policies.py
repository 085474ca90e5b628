"""What the writers of all kinds of network policy share: names, port matches and deletion.

Source: Kube-OVN 1.12 to 1.17, pkg/controller and pkg/ovs/ovn-nb-acl.go.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ko_tui.backend.what_if.manifests import ObjectManifest
from ko_tui.backend.what_if.northbound import DIRECTIONS, NorthboundTransaction, TrafficDirection, ip_field
from ko_tui.backend.what_if.workloads import Workloads

POLICY_ID_KEYS = {
    "NetworkPolicy": "np",
    "AdminNetworkPolicy": "anp",
    "BaselineAdminNetworkPolicy": "banp",
    "ClusterNetworkPolicy": "cnp",
}
"""The key in ``external_ids`` that marks the rows of each kind of policy."""


class PolicyFamily(NamedTuple):
    """An IP family: its name in address sets, the prefix of its match fields, and the CIDR of all its addresses."""

    name: str
    field: str
    any_cidr: str

    def select(self, addresses: Iterable[str]) -> list[str]:
        """Return the addresses or CIDRs that belong to this family."""
        return [address for address in addresses if ip_field(address) == self.field]


IPV4 = PolicyFamily("IPv4", "ip4", "0.0.0.0/0")
IPV6 = PolicyFamily("IPv6", "ip6", "::/0")
FAMILIES = (IPV4, IPV6)


class PolicyNames(NamedTuple):
    """How Kube-OVN names the rows of a policy. Its external ID is ``id_key=id_value``."""

    name: str
    id_key: str
    id_value: str
    port_group: str

    @classmethod
    def of(cls, policy: ObjectManifest) -> PolicyNames:
        id_key = POLICY_ID_KEYS[policy.kind]
        name = policy.name
        if not name[:1].isalpha():  # a name in a match must start with a letter
            name = f"{id_key.removeprefix('b')}{name}"
        if not policy.namespace:
            return cls(name, id_key, name, name.replace("-", "."))
        return cls(name, id_key, f"{policy.namespace}/{name}", f"{name}.{policy.namespace}".replace("-", "."))

    def port_group_ids(self) -> dict[str, str]:
        return {self.id_key: self.id_value}

    def address_set_ids(self, direction: TrafficDirection) -> dict[str, str]:
        return {self.id_key: f"{self.id_value}/{direction.name}"}


def delete_policy(policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Delete the port group and address sets of a policy of any kind."""
    names = PolicyNames.of(policy)
    transaction.delete("Port_Group", {"name": names.port_group})
    for direction in DIRECTIONS:
        transaction.delete_address_sets(names.id_key, names.address_set_ids(direction)[names.id_key])


def port_matches(ports: Sequence[Mapping[str, Any]], workloads: Workloads, namespace: str) -> list[str]:
    """Return a suffix for the match of each ACL of a rule, such as `` && tcp.dst == 80``.

    A rule without ports has one ACL, with an empty suffix. A port name that no container has gets no ACL.
    """
    if not ports:
        return [""]
    matches = (_port_match(port, workloads, namespace) for port in ports)
    return [f" && {match}" for match in matches if match]


def _port_match(port: Mapping[str, Any], workloads: Workloads, namespace: str) -> str | None:
    protocol = str(port.get("protocol") or "TCP").lower()
    first = port.get("port", port.get("start"))
    last = port.get("endPort", port.get("end"))
    if first is None:
        return protocol
    if isinstance(first, str):
        number = None if last else workloads.port_number(namespace, first)
        return f"{protocol}.dst == {number}" if number else None
    if last is None:
        return f"{protocol}.dst == {first}"
    return f"{first} <= {protocol}.dst <= {last}"
