"""What the rows of all kinds of policy share: their shape, IP families and port matches.

Source: Kube-OVN 1.12 to 1.17, pkg/controller and pkg/ovs/ovn-nb-acl.go.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.facts.controller_flags import ControllerFlags, disabling_flag
from ko_tui.backend.network.policies.acls import FIRST_TIERED_RELEASE, AclSpec
from ko_tui.backend.network.policies.policy import Action, PolicyPort
from ko_tui.texts.i18n import tr

LOGGED_ACTIONS_ANNOTATION = "ovn.kubernetes.io/log_acl_actions"
ACL_ACTIONS = {Action.ALLOW: "allow-related", Action.DENY: "drop", Action.PASS: "pass"}
_FIRST_RELEASES = {
    "AdminNetworkPolicy": FIRST_TIERED_RELEASE,
    "BaselineAdminNetworkPolicy": FIRST_TIERED_RELEASE,
    "ClusterNetworkPolicy": (1, 15),
}


class PolicyFamily(NamedTuple):
    """An IP family: its name in address sets, the prefix of its match fields, and the CIDR of all its addresses."""

    name: str
    field: str
    any_cidr: str

    def select(self, addresses: Iterable[str]) -> list[str]:
        """Return the addresses or CIDRs that belong to this family."""
        is_ipv6 = self.field == "ip6"
        return [address for address in addresses if (":" in address) is is_ipv6]


IPV4 = PolicyFamily("IPv4", "ip4", "0.0.0.0/0")
IPV6 = PolicyFamily("IPv6", "ip6", "::/0")
FAMILIES = (IPV4, IPV6)


class AddressSetSpec(Struct, frozen=True):
    """An address set of a policy."""

    name: str
    addresses: Sequence[str]
    external_ids: Mapping[str, str]


class PolicyRows(Struct, frozen=True):
    """The rows of one policy. ``members`` are the NICs in its port group.

    ``idle_acls`` belong to rules whose address sets are empty. The controller does not write them, but may keep them.
    ``subgroups`` are further port groups, each with the members that have one number for a named port.
    """

    port_group: str
    external_ids: Mapping[str, str]
    members: Sequence[Endpoint]
    acls: Sequence[AclSpec]
    address_sets: Sequence[AddressSetSpec] = ()
    idle_acls: Sequence[AclSpec] = ()
    subgroups: Sequence[PolicyRows] = ()


def why_ignored(flags: ControllerFlags, kind: str, release: tuple[int, int]) -> str:
    """Return why the controller writes no rows for a kind of policy; "" if it does write them."""
    first_release = _FIRST_RELEASES.get(kind, (0, 0))
    if release < first_release:
        return tr(
            "{kind} needs Kube-OVN {release} or later.", kind=kind, release="{}.{}".format(*first_release)
        )
    flag = disabling_flag(flags, kind)
    if flag == "enable-np":
        return tr("It runs with --enable-np=false. Another network plugin may enforce the policy.")
    return tr("Start it with --{flag}=true.", flag=flag) if flag else ""


def port_match(port: PolicyPort) -> str:
    """Return the end of the match of an ACL for a protocol, port or range, such as `` && tcp.dst == 80``."""
    field = port.protocol.lower()
    if port.port is None:
        return f" && {field}"
    if port.end_port is None:
        return f" && {field}.dst == {port.port}"
    return f" && {port.port} <= {field}.dst <= {port.end_port}"
