"""The Kubernetes objects behind OVN's names.

Source: how Kube-OVN names logical switch ports, port groups, address sets, ACLs and load balancers.
"""

from collections.abc import Callable, Collection, Mapping

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.explain.other_platforms import other_platform_owner
from ko_tui.ovn.explain.priorities import admin_tier
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import TRANSPORTS
from ko_tui.ovn.row_names import POLICY_ID_KEYS, main_port_group, match_name, may_have_prefix
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

POLICY_KINDS = {key: kind for kind, key in POLICY_ID_KEYS.items()}
_KINDS_BY_EXTERNAL_ID = {
    **POLICY_KINDS,
    "sg": "SecurityGroup",
    "subnet": "Subnet",
    "ls": "Subnet",
    "node": "Node",
    "vpc": "Vpc",
    "pod": "Pod",
}
_OWNER_ID = "kube-ovn.io/lb-owner-"
BALANCER_OWNERS = {kind.lower(): kind for kind in ("Service", "SwitchLBRule", "RouterLBRule")}
_OVN_KUBERNETES_ACL = regex(
    r"^(?:(?P<kind>ANP|BANP|CNP)|(?P<np>NP):(?P<namespace>[^:]+)):(?P<name>[^:]+):(?P<direction>Ingress|Egress)"
    r"(?::(?P<rule>\d+))?"
)
_TOKEN = regex(r"cookie[= ]0x(\w+)|(\d+(?:\.\d+){3})(?!/[12]?\d\b|\d)|([\w:-]*\w(?:\.[\w-]+)*)")
_ADDRESS_SET = regex(
    r"(?P<group>.+?)\.(?:(?P<direction>ingress|egress)\.(?:allow|except|\d+)\.|associated\.v[46]$)"
)
_DNS_LABEL = regex(r"[a-z0-9](?:[a-z0-9-]*[a-z0-9])?")


class ObjectNames(Struct):
    """Objects that were read from a cluster, by their OVN names. Other names are resolved by the naming rules.

    ``find_port_group`` looks up an owner in the cluster. Only without its answer is an ambiguous name guessed.
    """

    ports: Mapping[str, ObjectRef] = field(default_factory=dict)
    datapaths: Mapping[str, ObjectRef] = field(default_factory=dict)
    port_groups: Mapping[str, ObjectRef] = field(default_factory=dict)
    addresses: Mapping[str, ObjectRef] = field(
        default_factory=dict
    )  # the pod, Service or node of an IP address
    namespaces: frozenset[str] = frozenset()
    of_admin_tier: bool = False  # the names are in an ACL of an admin or baseline policy
    find_port_group: Callable[[str], ObjectRef | None] | None = None

    def for_match(self, match: str, version: OvnVersion) -> ObjectNames:
        """Return the names for one flow. In an admin tier, no name is guessed to be that of a NetworkPolicy."""
        return replace(self, of_admin_tier=True) if admin_tier(match, version) else self

    def port(self, name: str) -> ObjectRef | None:
        """Return the object behind a logical port, or None."""
        return self.ports.get(name) or port_object(name, self.datapaths)

    def port_group(self, name: str) -> ObjectRef | None:
        """Return the object behind a port group, or None."""
        name = main_port_group(name)
        return self.known_port_group(name) or self._if_possible(
            self._subnet_on_node(name) or port_group_object(name) or self._network_policy(name)
        )

    def _subnet_on_node(self, port_group: str) -> ObjectRef | None:
        """Return the owner of ``<subnet>.<node>``, a group that Kube-OVN also makes for a node without such pods."""
        for subnet in self.datapaths:
            rest = port_group.removeprefix(f"{match_name(subnet)}.")
            if rest != port_group and (node := self.port_groups.get(f"node.{rest}")):
                return ObjectRef("Subnet", subnet, owner=node)
        return None

    def known_port_group(self, name: str) -> ObjectRef | None:
        """Return the object behind a port group if that needs no guess, or None."""
        name = main_port_group(name)
        if owner := self.port_groups.get(name) or self._only_reading(name):
            return owner
        return self.find_port_group(name) if self.find_port_group else None

    def address_set(self, name: str) -> ObjectRef | None:
        """Return the object behind an address set, or None."""
        parts = _ADDRESS_SET.match(name)
        if parts and (owner := self.known_port_group(parts["group"])):
            return replace(owner, detail=parts["direction"] or "")
        return self._if_possible(address_set_object(name))

    def _only_reading(self, port_group: str) -> ObjectRef | None:
        """Return the object that a name stands for, if none of its characters can have been changed."""
        match port_group.split("."):
            case ["ovn", "sg", group]:
                return ObjectRef("SecurityGroup", group)
            case [policy, namespace] if namespace in self.namespaces and not may_have_prefix(policy):
                return self._if_possible(ObjectRef("NetworkPolicy", policy, namespace=namespace))
        return None

    def _if_possible(self, guess: ObjectRef | None) -> ObjectRef | None:
        return None if self.of_admin_tier and guess is not None and guess.kind == "NetworkPolicy" else guess

    def _network_policy(self, port_group: str) -> ObjectRef | None:
        """Return the NetworkPolicy of ``<policy>.<namespace>``, in which Kube-OVN writes dots for hyphens."""
        namespaces = [name for name in self.namespaces if port_group.endswith(f".{match_name(name)}")]
        if len(namespaces) != 1:
            return None
        policy = port_group[: -len(namespaces[0]) - 1].replace(".", "-")
        return ObjectRef("NetworkPolicy", policy, namespace=namespaces[0])


def port_object(name: str, datapaths: Collection[str] = ()) -> ObjectRef | None:
    """Return the object behind a logical port, or None if its name follows no rule.

    ``datapaths`` are the names of switches and routers, by which ``<subnet>-<vpc>`` is recognized.
    """
    if name.startswith("cr-"):
        router_port = name.removeprefix("cr-")
        return ObjectRef("GatewayPort", router_port, owner=port_object(router_port, datapaths))
    if name.startswith("localnet."):
        return ObjectRef("Subnet", name.removeprefix("localnet."), detail="localnet")
    if name.startswith("node-"):  # or a pod such as node-exporter-x, which only the cluster's objects show
        return ObjectRef("Node", name.removeprefix("node-"))
    return _router_port(name, datapaths) or pod_of_port(name)


def _router_port(name: str, datapaths: Collection[str]) -> ObjectRef | None:
    for index, character in enumerate(name):
        if character == "-" and name[:index] in datapaths and name[index + 1 :] in datapaths:
            return ObjectRef("RouterPort", name, detail=f"{name[:index]} - {name[index + 1 :]}")
    return None


def pod_of_port(port: str) -> ObjectRef | None:
    """Return the pod of ``<pod>.<namespace>``, or of ``<pod>.<namespace>.<attachment>.<namespace>.ovn``."""
    parts = port.split(".")
    has_attachment = len(parts) >= 5 and parts[4] == "ovn"
    if (len(parts) == 2 or has_attachment) and all(map(_DNS_LABEL.fullmatch, parts)):
        return ObjectRef("Pod", parts[0], namespace=parts[1], detail=".".join(parts[2:]))
    return None


def port_group_object(name: str, external_ids: Mapping[str, str] | None = None) -> ObjectRef | None:
    """Return the object behind a port group, by its external_ids or else by its name; None if neither fits."""
    if owner := external_id_object(external_ids or {}, "node", "np", "sg", "anp", "banp", "cnp", "subnet"):
        return owner
    if name.startswith("ovn.sg."):
        return ObjectRef("SecurityGroup", name.removeprefix("ovn.sg.").replace(".", "-"))
    if name.startswith("node."):
        node = name.removeprefix("node.")
        return None if "." in node else ObjectRef("Node", node)  # a dot may stand for a dot or for a hyphen
    parts = main_port_group(name).split(".")
    if len(parts) == 2 and all(parts):
        return ObjectRef("NetworkPolicy", parts[0], namespace=parts[1])
    return other_platform_owner(name, external_ids or {})


def address_set_object(name: str) -> ObjectRef | None:
    """Return the object behind ``ovn.sg.<group>.associated.v4`` or ``<policy>.<namespace>.ingress...``, or None."""
    if name.startswith("ovn.sg."):
        group = name.removeprefix("ovn.sg.").partition(".associated.")[0]
        return ObjectRef("SecurityGroup", group.replace(".", "-"))
    parts = name.split(".")
    if len(parts) > 2 and parts[2] in ("ingress", "egress"):
        return ObjectRef("NetworkPolicy", parts[0], namespace=parts[1], detail=parts[2])
    return None


def acl_name_object(name: str) -> ObjectRef | None:
    """Return the policy in the name of an ACL, or None. ``detail`` is the direction, and perhaps the rule's number.

    Kube-OVN writes ``np/<policy>.<namespace>/<ingress|egress>/IPv4/0``. OVN-Kubernetes writes
    ``ANP:<name>:Egress:5`` and ``NP:<namespace>:<policy>:Ingress``.
    """
    if match := _OVN_KUBERNETES_ACL.match(name):
        acl = match.groupdict("")
        kind = POLICY_KINDS[(acl["kind"] or acl["np"]).lower()]
        detail = f"{acl['direction'].lower()} {acl['rule']}".strip()
        return ObjectRef(kind, acl["name"], namespace=acl["namespace"], detail=detail)
    match name.split("/"):
        case ["np", path, direction, *_]:
            policy, _, namespace = path.rpartition(".")
            return ObjectRef("NetworkPolicy", policy, namespace=namespace, detail=direction)
        case [prefix, policy, direction, *_] if prefix in POLICY_KINDS:
            return ObjectRef(POLICY_KINDS[prefix], policy, detail=direction)
    return None


def balancer_owner(external_ids: Mapping[str, str]) -> ObjectRef | None:
    """Return the Service or rule that the external IDs of a load balancer or of its ACL name, since Kube-OVN 1.17."""
    kind = BALANCER_OWNERS.get(external_ids.get(f"{_OWNER_ID}kind", ""))
    if kind is None:
        return None
    namespace = external_ids.get(f"{_OWNER_ID}namespace", "") if kind == "Service" else ""
    return ObjectRef(kind, external_ids.get(f"{_OWNER_ID}name", ""), namespace=namespace)


def load_balancer_object(name: str) -> ObjectRef | None:
    """Return the Vpc that a load balancer serves, or None if its name follows no rule."""
    for protocol in TRANSPORTS:
        if name in (f"cluster-{protocol}-loadbalancer", f"cluster-{protocol}-session-loadbalancer"):
            return ObjectRef("Vpc", "ovn-cluster")
        for suffix in (f"-{protocol}-sess-load", f"-{protocol}-load"):
            if name.startswith("vpc-") and name.endswith(suffix):
                return ObjectRef("Vpc", name[len("vpc-") : -len(suffix)])
    return None


def external_id_object(external_ids: Mapping[str, str], *keys: str) -> ObjectRef | None:
    """Return the object named by the first of these keys that a row has, as in ``np=prod/np1``; or None."""
    for key in keys:
        if value := external_ids.get(key):
            namespace, _, name = value.rpartition("/")
            return ObjectRef(_KINDS_BY_EXTERNAL_ID[key], name, namespace=namespace)
    return None


def describe_object(reference: ObjectRef) -> str:
    """Return ``Pod kube-system/coredns-x``, or ``Subnet x, Node y`` for the pods of a subnet on one node."""
    text = f"{reference.kind} {reference.path}"
    if reference.kind == "Subnet" and reference.owner is not None:
        return f"{text}, {describe_object(reference.owner)}"
    return text


def owner_label(row: ObjectRef | None) -> str:
    """Return the owner of a northbound row as ``NetworkPolicy prod/np1``, else the row; "" if it has no name."""
    if row is None:
        return ""
    owner = row.owner or row
    return f"{owner.kind} {owner.path}".strip() if owner.path else ""


def object_json(row: ObjectRef | None) -> dict[str, str] | None:
    """Return the kind, namespace and name of the owner of a northbound row, else of the row."""
    if row is None:
        return None
    owner = row.owner or row
    return {"kind": owner.kind, "namespace": owner.namespace, "name": owner.name}


def object_tokens(text: str) -> list[str]:
    """Return the tokens of a text that may stand for objects: addresses without ports, names, UUIDs and cookies."""
    return [cookie.zfill(8) if cookie else address or name for cookie, address, name in _TOKEN.findall(text)]
