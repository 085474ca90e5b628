"""The names that Kube-OVN gives to the rows of an object.

These rules cannot be reversed: hyphens become dots, and a name that starts with a digit gets a prefix. To find the
object behind a row, compute the names of the objects that exist. Source: Kube-OVN 1.12 to 1.17, pkg/controller.
"""

from typing import NamedTuple
lazy from hashlib import sha256

from ko_tui.util.regex import regex

POLICY_ID_KEYS = {
    "NetworkPolicy": "np",
    "AdminNetworkPolicy": "anp",
    "BaselineAdminNetworkPolicy": "banp",
    "ClusterNetworkPolicy": "cnp",
}
"""The key in ``external_ids`` that marks the rows of each kind of policy."""
SECURITY_GROUP_PREFIX = "ovn.sg."
SERVICE_PROXY_PREFIX = "service.proxy."
_NAMED_PORT_SUFFIX = regex(r"\.named\.[0-9a-f]{12}$")


class PolicyNames(NamedTuple):
    """The names for one policy. ``name`` appears in its ACLs, and ``id_value`` in the external IDs of its rows."""

    name: str
    id_key: str
    id_value: str
    port_group: str

    @classmethod
    def of(cls, kind: str, namespace: str, name: str) -> PolicyNames:
        id_key = POLICY_ID_KEYS[kind]
        if not name[:1].isalpha():  # a name in a match must start with a letter
            name = f"{id_key.removeprefix('b')}{name}"
        if not namespace:
            return cls(name, id_key, name, match_name(name))
        return cls(name, id_key, f"{namespace}/{name}", match_name(f"{name}.{namespace}"))

    def port_group_ids(self) -> dict[str, str]:
        return {self.id_key: self.port_group if self.id_key == "cnp" else self.id_value}

    def address_set_ids(self, direction: str) -> dict[str, str]:
        """Return the external IDs of the address sets for "ingress" or "egress"."""
        return {self.id_key: f"{self.id_value}/{direction}"}


def match_name(name: str) -> str:
    """Return a name as it is written in a match, which allows no hyphens."""
    return name.replace("-", ".")


def gateway_group(subnet: str, node: str) -> str:
    """Return the port group with the pods of a subnet that leave the cluster through their node."""
    return match_name(f"{subnet}.{node}")


def security_group_port_group(group: str) -> str:
    """Return the name of the port group of a SecurityGroup."""
    return match_name(f"{SECURITY_GROUP_PREFIX}{group}")


def port_group_of(kind: str, namespace: str, name: str) -> str:
    """Return the name of the port group of a SecurityGroup, or of a policy of any kind."""
    if kind == "SecurityGroup":
        return security_group_port_group(name)
    return PolicyNames.of(kind, namespace, name).port_group


def for_named_port(name: str, *key: object) -> str:
    """Return the name of the port group or address set that Kube-OVN 1.17 adds to ``name`` for one named port."""
    return f"{name}.named.{_digest('\0'.join(map(str, key)))[:12]}"


def service_proxy_group(subnet: str, node: str) -> str:
    """Return the port group with the pods of a centralized subnet that use the kube-proxy of a node."""
    return f"{SERVICE_PROXY_PREFIX}{_digest(f'{subnet}/{node}')}"


def _digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()


def main_port_group(name: str) -> str:
    """Return the port group of a policy, given that or the one for a named port."""
    return _NAMED_PORT_SUFFIX.sub("", name)


def may_have_prefix(name: str) -> bool:
    """Return whether the name of a row may be that of a policy whose own name starts with a digit."""
    return any(name.startswith(key) and name[len(key) :][:1].isdecimal() for key in ("np", "anp", "cnp"))


def short_provider(provider: str) -> str:
    """Return ``net`` for ``net.default.ovn``, and ``net.eth2`` for ``net.default.ovn.eth2``.

    Kube-OVN 1.16 adds the interface if a pod is attached to one network several times.
    """
    parts = provider.split(".")
    return ".".join((parts[0], *parts[3:]))
