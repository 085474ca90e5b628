"""An index of every object of a cluster by name and address, for whois and the filter of Pods.

Sources: kube-ovn pkg/apis/kubeovn/v1; ovn-nb(5), Logical_Router_Port.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import ClassVar

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.kinds.base import AddressOwner, TypedObject
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.registry import KINDS, LISTED_KINDS, WORKLOAD_KINDS
from ko_tui.backend.access.kinds.services import ServiceCIDR, rule_of_service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import Cancel, NotFoundError, NotInSnapshotError
from ko_tui.backend.model.facts.controller import predates
from ko_tui.backend.model.shared_facts import survey_fact
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.model.vms.endpoints import with_guests
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.summary import describe_subject, summarize_rules
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import canonical_address, in_networks
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import MAC, parse_mac, split_port
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.short_names import is_shortened, matching_names

_NAT_ROLES = frozenset({"floating_ip", "snat", "dnat"})
_ENDPOINT_KINDS = {
    "node": "Node",
    "service": "Service",
    "vm": "VirtualMachine",
}  # any other endpoint is a Pod
_COVERED_BY_ENDPOINTS = frozenset(
    {"Pod", "Node", "Service", "VirtualMachine", "IP", "Namespace", *WORKLOAD_KINDS}
)  # each NIC has an IP object

_EndpointsByAddress = Mapping[str, Sequence[Endpoint]]


class Owner(Struct, frozen=True):
    """An object with its addresses. ``role`` is a stable key for what they are; "" for a kind that has none."""

    role: str
    kind: str
    namespace: str
    object_name: str = field(name="name")
    addresses: tuple[str, ...] = ()
    mac: str = ""
    subnet: str = ""
    vpc: str = ""
    node: str = ""
    inner: str = ""  # the address or network that packets for its addresses are forwarded to
    key: str = ""  # the endpoint as a trace takes it
    network: str = ""  # the provider of an attachment NIC
    uuid: str = ""  # of a database row
    selects: str = ""  # a sentence on which pods a policy applies to
    rules: tuple[str, ...] = ()  # a sentence for each rule of a policy
    inner_subnet: str = ""  # the subnet whose network is ``inner``
    underlay: str = ""  # a phrase on the physical network of its subnet
    usage: str = ""  # a phrase on the used and free addresses of a Subnet

    not_in_json: ClassVar = ("network", "uuid", "selects", "rules", "inner_subnet", "underlay", "usage")

    @property
    def ref(self) -> ObjectRef:
        return ObjectRef(self.kind, self.object_name, self.uuid, self.namespace, self.network)

    @property
    def title(self) -> str:
        """The role in the current language, or the kind."""
        return text_for(f"owners.role.{self.role}") if self.role else self.kind

    @property
    def name(self) -> str:
        """``namespace/name``, followed by ``@network`` for an attachment NIC."""
        path = f"{self.namespace}/{self.object_name}" if self.namespace else self.object_name
        return f"{path}@{self.network}" if self.network else path

    def has(self, address: str) -> bool:
        """Return whether an address is its own, or is translated to or from its own."""
        if address == self.mac or address in self.addresses:
            return True
        return self.role in _NAT_ROLES and not MAC.fullmatch(address) and in_networks(address, self.inner)

    def matches(self, terms: Sequence[str]) -> bool:
        """Return whether each of these lowercase search terms occurs in its role, kind, name or addresses."""
        text = " ".join((self.title, self.kind, self.name, *self.addresses, self.inner)).lower()
        return all(term in text for term in terms)


class OwnerIndex(Struct, frozen=True):
    """The objects of a cluster. ``problems`` has a message for each kind that could not be read."""

    owners: Sequence[Owner]
    problems: Sequence[str]

    def find(self, text: str) -> list[Owner]:
        """Return the owners of an address, NAT rules last; else the objects with this name; else search for it."""
        if address := canonical(text):
            owners = (owner for owner in self.owners if owner.has(address))
            return sorted(owners, key=lambda owner: owner.role in _NAT_ROLES)
        if exact := [owner for owner in self.owners if text in (owner.name, owner.object_name, owner.key)]:
            return exact
        if is_shortened(text):
            return self._unshortened(text)
        terms = text.lower().split()
        return [owner for owner in self.owners if owner.matches(terms)]

    def _unshortened(self, text: str) -> list[Owner]:
        names = set(
            matching_names(text, (name for owner in self.owners for name in (owner.name, owner.object_name)))
        )
        return [owner for owner in self.owners if owner.name in names or owner.object_name in names]

    def named_in(self, line: str) -> list[Owner]:
        """Return the objects that a line of output names, in its order.

        A name without its namespace counts in the first two columns, or if it has a dash.
        """
        words = re.findall(r"[\w./@…-]*[\w…]", line)
        named: list[Owner] = []
        for position, word in enumerate(words):
            name = word.removeprefix("node/").partition("@")[0]
            owners = [
                owner
                for owner in self.owners
                if name == owner.name or (name == owner.key and not owner.inner)
            ]
            if is_shortened(name):
                owners = self._unshortened(name)
            elif not owners and (position < 2 or "-" in name):
                owners = [owner for owner in self.owners if name == owner.object_name]
            named += [owner for owner in owners if owner.namespace in words] or owners
        return list({(owner.kind, owner.name): owner for owner in named if not owner.network}.values())


def canonical(text: str) -> str:
    """Return an IP address without its port, or a MAC address, in the form of the index; "" for any other text."""
    if MAC.fullmatch(mac := text.replace("-", ":")):
        return parse_mac(mac)
    return canonical_address(split_port(text)[0])


@survey_fact
def read_index(cluster: Cluster) -> OwnerIndex:
    """Return the index of the whole cluster. Raises ClusterError if the pods cannot be listed."""
    cancel = current_cancel()
    return build_index(cluster, cluster.inventory(cancel=cancel), LISTED_KINDS, cancel)


def build_index(
    cluster: Cluster, inventory: Inventory, kinds: Iterable[str], cancel: Cancel | None
) -> OwnerIndex:
    """Return the index of an inventory, of the objects of ``kinds``, and of the router ports."""
    problems = list(inventory.problems)
    endpoints = by_address(inventory.endpoints)
    owners = [
        owner
        for endpoint in with_guests(cluster, inventory.endpoints)
        for owner in _endpoint_owners(endpoint)
    ]
    for kind, items in _list_other_kinds(cluster, kinds, cancel):
        if not isinstance(items, KoError):
            owners += (
                _policy_owner(kind, item.raw, endpoints)
                if kind in POLICY_KINDS
                else object_owner(item, endpoints)
                for item in items
            )
        elif not isinstance(items, (NotFoundError, NotInSnapshotError)):
            problems.append(f"{kind}: {items.what}")
    try:
        owners += _router_ports(cluster)
    except KoError as error:
        problems.append(f"Logical_Router_Port: {error.what}")
    return OwnerIndex(_with_inner_subnets(_with_rule_addresses(owners)), problems)


def _with_inner_subnets(owners: Sequence[Owner]) -> list[Owner]:
    """Return the owners, each NAT rule with the subnet that it translates, if only one has that network."""
    subnets: dict[str, list[Owner]] = {}
    for subnet in (owner for owner in owners if owner.kind == "Subnet"):
        for network in subnet.inner.split(","):
            subnets.setdefault(network, []).append(subnet)

    def named(rule: Owner) -> Owner:
        candidates = subnets.get(rule.inner.partition(",")[0], ())
        names = [subnet.name for subnet in candidates if rule.vpc in ("", subnet.vpc)]
        return replace(rule, inner_subnet=names[0]) if len(names) == 1 else rule

    return [named(owner) if owner.inner and owner.role in _NAT_ROLES else owner for owner in owners]


def _with_rule_addresses(owners: Sequence[Owner]) -> list[Owner]:
    """Return the owners, each SwitchLBRule and RouterLBRule with the addresses of its Service."""
    vips = {
        (rule.kind, rule.name): owner.addresses
        for owner in owners
        if owner.role == "service" and (rule := rule_of_service(owner.object_name))
    }
    return [
        replace(owner, addresses=ips) if (ips := vips.get((owner.kind, owner.object_name))) else owner
        for owner in owners
    ]


def _list_other_kinds(
    cluster: Cluster, wanted: Iterable[str], cancel: Cancel | None
) -> list[tuple[str, Sequence[TypedObject] | KoError]]:
    """Return the objects, or the error, for each kind that is not an endpoint, in the order of KINDS."""

    def list_kind(kind: str) -> Sequence[TypedObject]:
        return list(map(KINDS[kind], cluster.source.list(KINDS[kind].resource, cancel=cancel).items))

    listed = set(wanted) - _COVERED_BY_ENDPOINTS
    kinds = [kind for kind in KINDS if kind in listed and not predates(cluster, KINDS[kind])]
    return sorted(
        map_parallel(kinds, list_kind, parallel=8, cancel=cancel), key=lambda pair: kinds.index(pair[0])
    )


def _endpoint_owners(endpoint: Endpoint) -> Iterator[Owner]:
    """Yield a pod, a NIC or a Service. A node is yielded once for its own addresses and once for its join address."""
    owner = partial(
        Owner,
        kind=_ENDPOINT_KINDS.get(endpoint.kind, "Pod"),
        namespace=endpoint.namespace,
        object_name=endpoint.vm or endpoint.name,
        network=endpoint.provider if endpoint.kind == "attachment" else "",
        vpc=endpoint.vpc,
        node=endpoint.node,
        key=endpoint.key,
    )
    if endpoint.kind == "node":
        own_ips, join_ips = _node_addresses(endpoint)
        yield owner("node", addresses=own_ips, vpc="")
        yield owner("join", addresses=join_ips, mac=endpoint.mac, subnet=endpoint.switch)
    elif endpoint.phase in ("Succeeded", "Failed"):  # its addresses were released
        yield owner(endpoint.kind)
    elif endpoint.in_guest == "absent":
        yield owner(
            "launcher",
            kind="Pod",
            object_name=endpoint.name,
            addresses=endpoint.ips,
            mac=endpoint.mac,
            subnet=endpoint.switch,
        )
    elif endpoint.in_guest:
        yield owner(
            "vm", kind="VirtualMachine", addresses=endpoint.ips, mac=endpoint.mac, subnet=endpoint.switch
        )
    else:
        own_ips = () if endpoint.host_network else endpoint.ips  # with hostNetwork they are the node's
        yield owner(endpoint.kind, addresses=own_ips, mac=endpoint.mac, subnet=endpoint.switch)
        if endpoint.outside:
            yield owner("load_balancer", addresses=endpoint.outside)


def _node_addresses(node: Endpoint) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the addresses of a node outside the join subnet, and those in it."""
    join_ips = tuple(ip for ip in node.ips if in_networks(ip, node.cidr))
    return tuple(ip for ip in node.ips if ip not in join_ips), join_ips


def _policy_owner(kind: str, policy: KubeObject, endpoints: _EndpointsByAddress) -> Owner:
    try:
        decoded = decode_policy(kind, policy)
    except UnreadError as error:
        return Owner("", kind, policy.namespace, policy.name, rules=(error.reason,))
    selects = describe_subject(decoded)
    if kind == "SecurityGroup":
        members = {
            nic.key for nics in endpoints.values() for nic in nics if policy.name in nic.security_groups
        }
        selects = ", ".join(sorted(members))
    return Owner(
        "", kind, policy.namespace, policy.name, selects=selects, rules=tuple(summarize_rules(decoded))
    )


def object_owner(item: TypedObject, endpoints: _EndpointsByAddress) -> Owner:
    """Return an object of Kube-OVN as an owner. ``endpoints`` is used to find the pod behind a NAT rule."""
    if not isinstance(item, AddressOwner):
        cidrs = tuple(item.spec.cidrs) if isinstance(item, ServiceCIDR) else ()
        return Owner("", item.kind, item.namespace, item.name, cidrs, vpc=item.vpc)
    if isinstance(item, IP) and item.is_of_vm:
        spec = item.spec
        return Owner(
            "kept",
            "VirtualMachine",
            spec.namespace,
            spec.pod_name,
            tuple(item.addresses),
            spec.mac_address.lower(),
            item.subnet,
        )
    inner = ",".join(item.inner_addresses)
    return Owner(
        item.role,
        item.kind,
        item.namespace,
        item.name,
        addresses=tuple(item.addresses),
        mac=next(iter(item.macs), "").lower(),
        subnet=item.subnet,
        vpc=item.vpc,
        inner=inner,
        key=_only_endpoint(endpoints.get(inner.partition(",")[0], ()), item.vpc),
        usage=_usage(item) if isinstance(item, Subnet) else "",
    )


def _usage(subnet: Subnet) -> str:
    free = subnet.free_ips
    return (
        ""
        if free is None
        else tr("addresses: {used:,} used, {free:,} free", used=subnet.used_addresses, free=free)
    )


def _only_endpoint(candidates: Sequence[Endpoint], vpc: str) -> str:
    """Return the key of the only candidate in a VPC (in any, for ""); "" if there are none or several."""
    keys = [endpoint.key for endpoint in candidates if vpc in ("", endpoint.vpc)]
    return keys[0] if len(keys) == 1 else ""


def _router_ports(cluster: Cluster) -> Iterator[Owner]:
    routers = cluster.rows("nb", "Logical_Router", ("name", "ports")).value
    router_by_port = {port: str(router["name"]) for router in routers for port in many(router["ports"])}
    for port in cluster.rows("nb", "Logical_Router_Port", ("_uuid", "name", "mac", "networks")).value:
        yield Owner(
            "router_port",
            "Logical_Router_Port",
            namespace="",
            object_name=str(port["name"]),
            addresses=tuple(str(network).partition("/")[0] for network in many(port["networks"])),
            mac=str(port["mac"]),
            vpc=router_by_port.get(port["_uuid"], ""),
            uuid=str(port["_uuid"]),
        )
