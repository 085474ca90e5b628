"""Every object of a cluster by its name and its own addresses: one index for whois, the filter of Pods and the palette.

Facts: kube-ovn pkg/apis/kubeovn/v1, ovn-nb(5) (Logical_Router_Port, Logical_Router_Static_Route).
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Annotated, ClassVar, NamedTuple

from msgspec import Struct

from ko_tui.backend.cluster.addresses import in_networks, parse_networks, split_addresses
from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.cluster.kinds import CLUSTER_POLICY_KINDS, KINDS, list_optional
from ko_tui.backend.cluster.policies import describe_subnet_rules, policy_applies
from ko_tui.backend.cluster.related_objects import RelatedObject
from ko_tui.backend.diagnosis.policy_summary import describe_policy
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.query import Frontend, Query, Result, argument
from ko_tui.backend.source import PODS, Cancel, NotFoundError, NotInSnapshotError
from ko_tui.backend.views import DEFAULT_VPC
from ko_tui.catalog import text_for
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import MAC, parse_mac, split_port

MAX_AGE = 30.0  # seconds for which the index is used again


class Fields(NamedTuple):
    """Where objects of a kind have their own addresses, and those to which packets for these go on."""

    role: str
    own: str
    inner: str = ""


FIELDS = {
    "Subnet": Fields("gateway", "gateway", "cidrBlock"),
    "Vip": Fields("vip", "v4ip v6ip macAddress mac"),
    "OvnEip": Fields("eip", "v4Ip v6Ip macAddress"),
    "OvnFip": Fields("floating_ip", "v4Eip v6Eip", "v4Ip v6Ip"),
    "OvnSnatRule": Fields("snat", "v4Eip v6Eip", "v4IpCidr v6IpCidr"),
    "OvnDnatRule": Fields("dnat", "v4Eip v6Eip", "v4Ip v6Ip"),
    "IptablesEIP": Fields("eip", "ip v4ip v6ip macAddress"),
    "IptablesFIPRule": Fields("floating_ip", "v4ip v6ip", "internalIP internalIp"),
    "IptablesSnatRule": Fields("snat", "v4ip v6ip", "internalCIDR"),
    "IptablesDnatRule": Fields("dnat", "v4ip v6ip", "internalIP internalIp"),
    "IP": Fields("reserved", "ipAddress macAddress"),
}
POLICIES = (*dict(CLUSTER_POLICY_KINDS), "NetworkPolicy", "SecurityGroup")
_NAT = frozenset({"floating_ip", "snat", "dnat"})
_IN_INVENTORY = frozenset({"Pod", "Node", "Service", "VirtualMachine", "IP"})  # there is an IP for each NIC


class Owner(Struct, frozen=True):
    """An object with its own addresses. ``role`` is what these are, a stable key; "" for a kind that has none.

    Packets for them go on to ``inner``, an address or a network; ``key`` is the endpoint that a trace takes.
    """

    role: str
    thing: ObjectRef
    addresses: tuple[str, ...] = ()
    mac: str = ""
    subnet: str = ""
    vpc: str = ""
    node: str = ""
    inner: str = ""
    key: str = ""
    selects: str = ""  # whom a policy is for, in words
    rules: tuple[str, ...] = ()  # what it allows or denies, in words

    @property
    def title(self) -> str:
        """Return what it is, in words."""
        return text_for(f"owners.role.{self.role}") if self.role else self.thing.kind

    @property
    def name(self) -> str:
        """Return its namespace and name, of an attachment NIC with its network."""
        return self.thing.path + (f"@{self.thing.detail}" if self.thing.detail else "")

    def has(self, address: str) -> bool:
        """Return whether an address is its own, or is translated to or from its own."""
        if address == self.mac or address in self.addresses:
            return True
        return self.role in _NAT and not MAC.fullmatch(address) and in_networks(address, self.inner)


class Index(Struct, frozen=True):
    """The objects of a cluster; ``problems`` says which kinds could not be read."""

    owners: Sequence[Owner]
    problems: Sequence[str]

    def find(self, text: str) -> list[Owner]:
        """Return who has an address; for any other text the objects of this name, else those with all its words."""
        if address := canonical(text):
            return sorted((one for one in self.owners if one.has(address)), key=lambda one: one.role in _NAT)
        if exact := [one for one in self.owners if text in (one.name, one.thing.name, one.key)]:
            return exact
        words = text.lower().split()
        return [one for one in self.owners if all(word in _haystack(one) for word in words)]


def canonical(text: str) -> str:
    """Return an IP address, without a port, or a MAC address as the index has it; "" for any other text."""
    if MAC.fullmatch(mac := text.replace("-", ":")):
        return parse_mac(mac)
    with suppress(ValueError):
        return str(ipaddress.ip_address(split_port(text)[0]))
    return ""


def _haystack(owner: Owner) -> str:
    return " ".join((owner.title, owner.thing.kind, owner.name, *owner.addresses, owner.inner)).lower()


def read_index(cluster: Cluster, *, cancel: Cancel | None = None) -> Index:
    """Return the index, at most MAX_AGE seconds old. Raises ClusterError kinds when the pods cannot be listed."""
    return cluster.cache.get("owners", lambda: _read(cluster, cancel), max_age=MAX_AGE).value


def _read(cluster: Cluster, cancel: Cancel | None) -> Index:
    inventory = cluster.inventory(cancel=cancel)
    problems = list(inventory.problems)
    ends = by_address(inventory.endpoints)
    owners = [owner for end in inventory.endpoints for owner in _of_endpoint(end)]
    read = lambda kind: cluster.source.list(KINDS[kind], cancel=cancel).items  # noqa: E731
    answers = dict(
        map_parallel([kind for kind in KINDS if kind not in _IN_INVENTORY], read, parallel=4, cancel=cancel)
    )
    for kind in filter(answers.__contains__, KINDS):
        answer = answers[kind]
        if not isinstance(answer, KoError):
            make = _of_policy if kind in POLICIES else _of_object
            owners += (make(kind, thing, ends) for thing in answer)
        elif not isinstance(answer, (NotFoundError, NotInSnapshotError)):
            problems.append(f"{kind}: {answer.what}")
    try:
        owners += _router_ports(cluster)
    except KoError as error:
        problems.append(f"Logical_Router_Port: {error.what}")
    return Index(owners, problems)


def _of_endpoint(end: Endpoint) -> Iterator[Owner]:
    """Yield a pod, a NIC or a Service; a node once for its own and once for its join address."""
    kind = {"node": "Node", "service": "Service", "vm": "VirtualMachine"}.get(end.kind, "Pod")
    detail = end.provider if end.kind == "attachment" else ""
    make = partial(
        Owner,
        thing=ObjectRef(kind, end.vm or end.name, namespace=end.namespace, detail=detail),
        vpc=end.vpc,
        node=end.node,
        key=end.key,
    )
    if end.kind == "node":
        join = tuple(ip for ip in end.ips if in_networks(ip, end.cidr))
        yield make("node", addresses=tuple(ip for ip in end.ips if ip not in join), vpc="")
        yield make("join", addresses=join, mac=end.mac, subnet=end.switch)
    elif end.phase in ("Succeeded", "Failed"):  # its addresses were released
        yield make(end.kind)
    else:
        own = () if end.host_network else end.ips  # else they are the node's
        yield make(end.kind, addresses=own, mac=end.mac, subnet=end.switch)
        if end.outside:
            yield make("load_balancer", addresses=end.outside)


def _of_policy(kind: str, policy: KubeObject, ends: Mapping[str, Sequence[Endpoint]]) -> Owner:
    selected, rules = describe_policy(kind, policy.spec, policy.namespace)
    if kind == "SecurityGroup":
        named = {end.key for found in ends.values() for end in found if policy.name in end.security_groups}
        selected = ", ".join(sorted(named))
    thing = ObjectRef(kind, policy.name, namespace=policy.namespace)
    return Owner("", thing, selects=selected, rules=tuple(rules))


def _of_object(kind: str, thing: KubeObject, ends: Mapping[str, Sequence[Endpoint]]) -> Owner:
    spec = thing.spec
    reference = ObjectRef(kind, thing.name, namespace=thing.namespace)
    vpc = str(spec.get("vpc") or (DEFAULT_VPC if kind == "Subnet" else ""))
    if kind not in FIELDS:
        return Owner("", reference, vpc=vpc)
    fields = FIELDS[kind]
    own = thing.values(fields.own)
    inner = ",".join(thing.values(fields.inner))
    targets = [end for end in ends.get(inner.partition(",")[0], ()) if vpc in ("", end.vpc)]
    return Owner(
        fields.role,
        reference,
        tuple(value for value in own if not MAC.fullmatch(value)),
        next(filter(MAC.fullmatch, own), "").lower(),
        str(spec.get("subnet") or spec.get("externalSubnet") or ""),
        vpc,
        inner=inner,
        key=targets[0].key if len(targets) == 1 else "",
    )


def own_address(kind: str, thing: KubeObject) -> str:
    """Return the first address that is the object's own; "" without one."""
    return next(iter(thing.values(FIELDS[kind].own)), "")


def _router_ports(cluster: Cluster) -> Iterator[Owner]:
    routers = cluster.rows("nb", "Logical_Router", ("name", "ports")).value
    router_of = {port: str(router["name"]) for router in routers for port in many(router["ports"])}
    for row in cluster.rows("nb", "Logical_Router_Port", ("_uuid", "name", "mac", "networks")).value:
        own = tuple(str(network).partition("/")[0] for network in many(row["networks"]))
        thing = ObjectRef("Logical_Router_Port", str(row["name"]), str(row["_uuid"]))
        yield Owner("router_port", thing, own, str(row["mac"]), vpc=router_of.get(row["_uuid"], ""))


# -- The policies of a pod, and the pods of a policy --


def policies_of(cluster: Cluster, endpoint: Endpoint) -> list[RelatedObject]:
    """Return the policies of every kind that apply to a pod, with their rules. Raises ClusterError kinds."""
    pod = cluster.source.get(PODS, endpoint.namespace, endpoint.name)
    found = [
        RelatedObject(kind, policy.key, "; ".join(describe_policy(kind, policy.spec, policy.namespace)[1]))
        for kind in POLICIES
        for policy in list_optional(
            cluster, KINDS[kind], endpoint.namespace if KINDS[kind].namespaced else None
        )
        if policy_applies(cluster, kind, policy, pod)
    ]
    missing = {*endpoint.security_groups} - {one.name for one in found if one.kind == "SecurityGroup"}
    found += (
        RelatedObject(
            "SecurityGroup", name, tr("named by the pod, but not found: all traffic of the pod is dropped")
        )
        for name in missing
    )
    if endpoint.switch and (words := describe_subnet_rules(cluster, endpoint.switch)):
        found.append(RelatedObject("Subnet", endpoint.switch, words))
    return found


def selected_pods(cluster: Cluster, thing: ObjectRef) -> list[str]:
    """Return the pods to which a policy or security group applies. Raises ClusterError kinds."""
    policy = cluster.source.get(KINDS[thing.kind], thing.namespace, thing.name)
    pods = cluster.source.list(PODS, namespace=policy.namespace or None).items
    return sorted(pod.key for pod in pods if policy_applies(cluster, thing.kind, policy, pod))


# -- One address --


class Place(Struct, frozen=True):
    """A subnet that an address without an owner is in, and whether it is ``free`` or ``excluded`` there."""

    state: str
    subnet: str
    vpc: str


class Exit(Struct, frozen=True):
    """How packets for an address outside of all subnets leave a VPC: by a route to ``hop``, "" without one."""

    vpc: str
    prefix: str = ""
    hop: str = ""
    by_node: bool = False


class Whose(Struct, frozen=True):
    """Whose an address or a name is. Of an address without an owner, where it is, or how packets for it leave."""

    text: str
    owners: Sequence[Owner]
    places: Sequence[Place] = ()
    exits: Sequence[Exit] = ()
    problems: Sequence[str] = ()

    @property
    def state(self) -> str:
        """Return a stable key: found, free, excluded, outside, no_match, or unknown where not all could be read."""
        if self.owners or self.problems:
            return "found" if self.owners else "unknown"
        return self.places[0].state if self.places else "outside" if self.exits else "no_match"


class OwnerEntry(Struct, frozen=True):
    """An owner as JSON has it."""

    role: str
    kind: str
    namespace: str
    name: str
    addresses: tuple[str, ...]
    mac: str
    subnet: str
    vpc: str
    node: str
    inner: str
    key: str


class WhoisResult(Result, frozen=True):
    """The owners of an address or a name. ``state`` is that of :class:`Whose`."""

    text: str
    state: str
    owners: Sequence[OwnerEntry]
    subnets: Sequence[Place]
    exits: Sequence[Exit]
    problems: Sequence[str]
    lookup: Whose

    not_in_json: ClassVar = ("lookup",)


class Whois(Query[WhoisResult], frozen=True):
    """Show who has an address: a pod (each NIC), node, Service, load balancer, gateway, router port, EIP, NAT
    rule or VIP. Of an address without an owner: whether it is free in a subnet, or by which route packets for it
    leave. A name finds objects of every kind. Exit status 0: found; 1: no owner; 3: not all objects could be read."""

    text: Annotated[str, argument("an IPv4, IPv6 or MAC address, or a name", metavar="ADDRESS")]

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> WhoisResult:
        lookup = whose(cluster, self.text, cancel=cancel)
        for problem in lookup.problems:
            frontend.note(problem)
        return WhoisResult(
            lookup.text,
            lookup.state,
            [_entry(owner) for owner in lookup.owners],
            lookup.places,
            lookup.exits,
            lookup.problems,
            lookup,
            ok=None if lookup.state == "unknown" else bool(lookup.owners),
        )


def _entry(owner: Owner) -> OwnerEntry:
    thing = owner.thing
    return OwnerEntry(
        owner.role,
        thing.kind,
        thing.namespace,
        thing.name,
        owner.addresses,
        owner.mac,
        owner.subnet,
        owner.vpc,
        owner.node,
        owner.inner,
        owner.key,
    )


def whose(cluster: Cluster, text: str, *, cancel: Cancel | None = None) -> Whose:
    """Return who has an address, or the objects of a name. Raises ClusterError kinds: the pods cannot be listed."""
    index = read_index(cluster, cancel=cancel)
    text = text.strip()
    address = canonical(text)
    owners = index.find(text)
    if not (owners or address) and re.fullmatch(r"\d+(\.\d+){3}", text):
        raise UsageError(
            tr("Invalid IPv4 address: {text}", text=text),
            tr("Use four numbers from 0 to 255, without leading zeros."),
        )
    if owners or not address:
        return Whose(address or text, owners, problems=index.problems)
    # There are as many of these as NICs: asked for only where no NIC has the address.
    with suppress(NotFoundError, NotInSnapshotError):
        kept = (_of_object("IP", one, {}) for one in cluster.source.list(KINDS["IP"], cancel=cancel).items)
        owners = [one for one in kept if one.has(address)]
    if owners or MAC.fullmatch(address):
        return Whose(address, owners, problems=index.problems)
    subnets = cluster.source.list(KINDS["Subnet"], cancel=cancel).items
    inside = [one for one in subnets if in_networks(address, str(one.spec.get("cidrBlock") or ""))]
    places = [
        Place(_state(one, address), one.name, str(one.spec.get("vpc") or DEFAULT_VPC)) for one in inside
    ]
    return Whose(address, (), places, () if places else list(_exits(cluster, address)), index.problems)


def _state(subnet: KubeObject, address: str) -> str:
    """Return whether a subnet gives an address to a pod. ``excludeIps`` has addresses, and ranges as ``A..B``."""
    number = ipaddress.ip_address(address)
    edges = (str(one[at]) for one in parse_networks(str(subnet.spec.get("cidrBlock"))) for at in (0, -1))
    for text in (*edges, *(subnet.spec.get("excludeIps") or ())):
        first, _, last = str(text).partition("..")
        with suppress(ValueError):
            low = ipaddress.ip_address(first)
            high = ipaddress.ip_address(last or first)
            if low.version == number.version and int(low) <= int(number) <= int(high):
                return "excluded"
    return "free"


def _exits(cluster: Cluster, address: str) -> Iterator[Exit]:
    """Yield for each VPC the route with the longest prefix; the default one sends packets to the node of a pod."""
    columns = ("_uuid", "ip_prefix", "nexthop", "policy")
    routes = {row["_uuid"]: row for row in cluster.rows("nb", "Logical_Router_Static_Route", columns).value}
    for router in cluster.rows("nb", "Logical_Router", ("name", "static_routes")).value:
        own = (routes[uuid] for uuid in many(router["static_routes"]) if uuid in routes)
        fitting = [
            (network.prefixlen, str(row["ip_prefix"]), str(row["nexthop"]))
            for row in own
            if "src-ip" not in many(row["policy"])
            for network in parse_networks(str(row["ip_prefix"]))
            if in_networks(address, str(network))
        ]
        _, prefix, hop = max(fitting, default=(0, "", ""))
        nodes = (end for end in cluster.inventory().endpoints if end.kind == "node")
        by_node = bool(hop) and any(hop in split_addresses(end.gateway) for end in nodes)
        yield Exit(str(router["name"]), prefix, hop, by_node)
