"""The Kubernetes objects behind OVN's names and rows: Kube-OVN's naming rules, and the owners of flows.

Source: Kube-OVN's naming of logical switch ports, port groups, load balancers and its priorities.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.explain.priorities import admin_tier
from ko_tui.ovn.packet import TRANSPORTS
from ko_tui.util.regex import regex

POLICY_KINDS = {
    "np": "NetworkPolicy",
    "anp": "AdminNetworkPolicy",
    "banp": "BaselineAdminNetworkPolicy",
    "cnp": "ClusterNetworkPolicy",
}
_OF_IDS = {
    **POLICY_KINDS,
    "sg": "SecurityGroup",
    "subnet": "Subnet",
    "ls": "Subnet",
    "node": "Node",
    "vpc": "Vpc",
    "pod": "Pod",
}
"""The kind of the object that Kube-OVN names in the external_ids of a row, by its key there."""
_COLON_NAME = regex(
    r"^(?:(?P<kind>ANP|BANP|CNP)|(?P<np>NP):(?P<namespace>[^:]+)):(?P<name>[^:]+):(?P<direction>Ingress|Egress)"
    r"(?::(?P<rule>\d+))?"
)
_WORD = regex(r"cookie[= ]0x(\w+)|(\d+(?:\.\d+){3})(?!/[12]?\d\b|\d)|([\w:-]*\w(?:\.[\w-]+)*)")
_LABEL = regex(r"[a-z0-9](?:[a-z0-9-]*[a-z0-9])?")


class ObjectNames(Struct):
    """What is known beyond the naming rules: objects by their OVN name. All of it may be empty."""

    ports: Mapping[str, ObjectRef] = field(default_factory=dict)
    datapaths: Mapping[str, ObjectRef] = field(default_factory=dict)
    port_groups: Mapping[str, ObjectRef] = field(default_factory=dict)
    addresses: Mapping[str, ObjectRef] = field(default_factory=dict)  # IP -> Pod, Service, Node
    namespaces: frozenset[str] = frozenset()
    of_admin_tier: bool = False  # the names are those in an ACL of an admin or baseline policy

    def for_match(self, match: str) -> ObjectNames:
        """Return the names for one flow. In an admin tier, no name is taken for that of a NetworkPolicy."""
        return replace(self, of_admin_tier=True) if admin_tier(match) else self

    def address_set(self, name: str) -> ObjectRef | None:
        """Return the object behind an address set, by the naming rules."""
        return self._possible(address_set_object(name))

    def _possible(self, guess: ObjectRef | None) -> ObjectRef | None:
        return None if self.of_admin_tier and guess is not None and guess.kind == "NetworkPolicy" else guess

    def port(self, name: str) -> ObjectRef | None:
        """Return the object behind a logical port: a known row first, else the naming rules."""
        return self.ports.get(name) or port_object(name, self.datapaths)

    def port_group(self, name: str) -> ObjectRef | None:
        """Return the object behind a port group."""
        return self.port_groups.get(name) or self._possible(port_group_object(name) or self._policy(name))

    def _policy(self, name: str) -> ObjectRef | None:
        """Return the NetworkPolicy of a port group ``<policy>.<namespace>``: Kube-OVN writes dots for hyphens."""
        fits = [each for each in self.namespaces if name.endswith(f".{each.replace('-', '.')}")]
        if len(fits) != 1:
            return None
        policy = name[: -len(fits[0]) - 1].replace(".", "-")
        return ObjectRef("NetworkPolicy", policy, namespace=fits[0])


def port_object(name: str, datapaths: Iterable[str] = ()) -> ObjectRef | None:
    """Return the object that a logical port's name stands for, or None when it follows no rule.

    ``datapaths`` are names of switches and routers, which tell a port between the two (``<subnet>-<vpc>``).
    """
    if name.startswith("cr-"):
        inner = port_object(name[3:], datapaths)
        return ObjectRef("GatewayPort", name[3:], owner=inner)
    if name.startswith("localnet."):
        return ObjectRef("Subnet", name[len("localnet.") :], detail="localnet")
    if name.startswith("node-"):
        return ObjectRef("Node", name[len("node-") :])
    known = set(datapaths)
    for at, character in enumerate(name):
        if character == "-" and name[:at] in known and name[at + 1 :] in known:
            return ObjectRef("RouterPort", name, detail=f"{name[:at]} - {name[at + 1 :]}")
    parts = name.split(".")
    if not all(_LABEL.fullmatch(part) for part in parts):
        return None
    if len(parts) == 2:
        return ObjectRef("Pod", parts[0], namespace=parts[1])
    if len(parts) >= 5 and parts[4] == "ovn":
        provider = ".".join(parts[2:])
        return ObjectRef("Pod", parts[0], namespace=parts[1], detail=provider)
    return None


def port_group_object(name: str, external_ids: Mapping[str, str] | None = None) -> ObjectRef | None:
    """Return the object that a port group stands for; its external_ids decide, else the name's form."""
    if owner := _by_ids(external_ids or {}, "node", "np", "sg", "anp", "banp", "cnp", "subnet"):
        return owner
    if name.startswith("ovn.sg."):
        return ObjectRef("SecurityGroup", name[len("ovn.sg.") :].replace(".", "-"))
    if name.startswith("node."):
        # Kube-OVN writes dots for the name's hyphens, so a name with dots could be several.
        rest = name[len("node.") :]
        return ObjectRef("Node", rest) if "." not in rest else None
    parts = name.split(".")
    if len(parts) == 2 and all(parts):
        return ObjectRef("NetworkPolicy", parts[0], namespace=parts[1])
    return None


def address_set_object(name: str) -> ObjectRef | None:
    """Return the object behind an address set: ``ovn.sg.<sg>.associated.v4``, ``<np>.<ns>.ingress...``."""
    if name.startswith("ovn.sg."):
        group = name[len("ovn.sg.") :].partition(".associated.")[0]
        return ObjectRef("SecurityGroup", group.replace(".", "-"))
    parts = name.split(".")
    if len(parts) > 2 and parts[2] in ("ingress", "egress"):
        return ObjectRef("NetworkPolicy", parts[0], namespace=parts[1], detail=parts[2])
    return None


def acl_name_object(name: str) -> ObjectRef | None:
    """Return the policy in an ACL's name; ``detail`` is the direction, and the number of its rule.

    Kube-OVN writes ``np/<np>.<ns>/<ingress|egress>/IPv4/0``, OVN-Kubernetes ``ANP:<name>:Egress:5`` and
    ``NP:<ns>:<np>:Ingress``.
    """
    if policy_name := _COLON_NAME.match(name):
        detail = f"{policy_name['direction'].lower()} {policy_name['rule'] or ''}".strip()
        kind = POLICY_KINDS[(policy_name["kind"] or policy_name["np"]).lower()]
        return ObjectRef(kind, policy_name["name"], namespace=policy_name["namespace"] or "", detail=detail)
    parts = name.split("/")
    if len(parts) >= 3 and parts[0] in ("np", "anp", "banp", "cnp"):
        policy, _, namespace = parts[1].partition(".")
        if parts[0] != "np":
            return ObjectRef(POLICY_KINDS[parts[0]], parts[1], detail=parts[2])
        return ObjectRef("NetworkPolicy", policy, namespace=namespace, detail=parts[2])
    return None


def load_balancer_object(name: str) -> ObjectRef | None:
    """Return the Vpc that a load balancer serves, by its name."""
    for protocol in TRANSPORTS:
        if name in (f"cluster-{protocol}-loadbalancer", f"cluster-{protocol}-session-loadbalancer"):
            return ObjectRef("Vpc", "ovn-cluster")
        for suffix in (f"-{protocol}-sess-load", f"-{protocol}-load"):
            if name.startswith("vpc-") and name.endswith(suffix):
                return ObjectRef("Vpc", name[len("vpc-") : -len(suffix)])
    return None


def describe_object(reference: ObjectRef) -> str:
    """Return a reference as one text: ``Pod kube-system/coredns-x``, or ``Subnet x, Node y`` for its pods there."""
    of_node = reference.owner is not None and reference.kind == "Subnet"
    return f"{reference.kind} {reference.path}" + (
        f", {describe_object(reference.owner)}" if of_node and reference.owner else ""
    )


def owner_label(row: ObjectRef | None) -> str:
    """Return ``NetworkPolicy prod/np1``, or the northbound row where Kubernetes has no object; "" for none."""
    if row is None:
        return ""
    behind = row.owner or row
    return f"{behind.kind} {behind.path}".strip() if behind.path else ""


def object_tokens(text: str) -> list[str]:
    """Return the words of a text that may stand for objects: addresses without ports, names, UUIDs, cookies."""
    return [cookie.zfill(8) if cookie else ip or word for cookie, ip, word in _WORD.findall(text)]


def object_json(row: ObjectRef | None) -> dict[str, str] | None:
    """Return the same object for JSON output: its kind, namespace and name."""
    behind = row and (row.owner or row)
    return {"kind": behind.kind, "namespace": behind.namespace, "name": behind.name} if behind else None


def _by_ids(ids: Mapping[str, str], *keys: str) -> ObjectRef | None:
    """Return the object that external_ids name by the first of these keys: ``np`` -> ``prod/np1``."""
    for key in keys:
        if value := ids.get(key):
            namespace, _, name = value.rpartition("/")
            return ObjectRef(_OF_IDS[key], name, namespace=namespace)
    return None
