"""``ko-tui whois``: the owners of an address or a name, or where an address without an owner is."""

import re
from collections.abc import Iterator, Sequence
from typing import Annotated, ClassVar

from msgspec import UNSET, Struct, UnsetType
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import node_endpoint
from ko_tui.backend.access.cluster.inventory import list_inventory
from ko_tui.backend.access.kinds.base import AddressOwner
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.registry import KINDS, LISTED_KINDS, kinds_of
from ko_tui.backend.access.kinds.services import ServiceCIDR, rule_of_service
from ko_tui.backend.access.kinds.subnets import ProviderNetwork, Subnet, Vlan
from ko_tui.backend.access.progress import cancellable
from ko_tui.backend.access.source import NODES, Cancel, NotFoundError, NotInSnapshotError, UnknownNameError
from ko_tui.backend.commands.query import Frontend, Live, Need, Query, Result, argument, option
from ko_tui.backend.commands.whois.candidates import inventory_near
from ko_tui.backend.commands.whois.interfaces import Interfaces, list_interfaces
from ko_tui.backend.commands.whois.owners import (
    Owner,
    OwnerIndex,
    build_index,
    canonical,
    object_owner,
    read_index,
)
from ko_tui.backend.commands.workloads import choose_pod
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.finding import Finding, NotRead
from ko_tui.backend.model.flows.named_sets import NamedSet, find_sets
from ko_tui.backend.model.names.kinds import list_optional
from ko_tui.backend.model.names.lookup import find_subject
from ko_tui.backend.model.names.syntax import (
    VM_KINDS,
    WORKLOADS,
    kind_of,
    kinds_named,
    parse_resource,
    split_destination,
)
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.model.vms.stopped import find_stopped_vm
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.addresses import in_networks, in_ranges, parse_networks, split_addresses
from ko_tui.ovn.explain.set_names import is_set_reference
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import MAC
from ko_tui.texts.i18n import join, tr
from ko_tui.util.regex import regex

_NAMESPACED = regex(r"(?:svc/)?([a-z0-9-]+)/[^/\s]+")


class ContainingSubnet(Struct, frozen=True):
    """A subnet that contains an address without an owner. ``state`` is ``free`` or ``excluded``."""

    state: str
    subnet: str
    vpc: str


class VpcExit(Struct, frozen=True):
    """The route by which packets for an external address leave a VPC. ``hop`` is "" if there is none.

    ``by_node`` is set if the next hop is the gateway of the join subnet: the packets then leave through a node.
    """

    vpc: str
    prefix: str = ""
    hop: str = ""
    by_node: bool = False


class WhoisResult(Result, frozen=True):
    """The owners of ``text``. Without any, an IP address has ``subnets``, ``service_cidrs`` or ``exits``."""

    text: str
    owners: Sequence[Owner]
    subnets: Sequence[ContainingSubnet] = ()
    exits: Sequence[VpcExit] = ()
    problems: Sequence[str] = ()  # what could not be read
    service_cidrs: Sequence[str] = ()
    interfaces: Interfaces | UnsetType = UNSET  # with --interfaces, in place of the owners
    sets: Sequence[NamedSet] | UnsetType = UNSET  # address sets and port groups, in place of the owners

    also_in_json: ClassVar = ("state",)

    @property
    def state(self) -> str:
        """A stable key: found, free, excluded, outside, no_match, or unknown if not all objects could be read."""
        if self.owners or self.interfaces or self.sets:
            return "found"
        if self.problems:
            return "unknown"
        if self.subnets:
            return self.subnets[0].state
        if self.service_cidrs:
            return "free"
        return "outside" if self.exits else "no_match"


class Whois(Query[WhoisResult], frozen=True):
    """Find the owner of an address: a pod, node, Service, load balancer, gateway, router port, EIP, NAT rule or
    VIP. If there is none, show whether the address is free in a subnet, or which route leads to it. You can also
    search by name, or list a kind, such as subnets, vpcs, eips or netpol. Exit status 0: found; 1: no owner;
    3: not all objects could be read."""

    text: Annotated[
        str,
        argument(
            "an IPv4, IPv6 or MAC address, a name, KIND[/NAME], $ADDRESS_SET or @PORT_GROUP",
            metavar="ADDRESS",
        ),
    ]
    interfaces: Annotated[
        bool, option("list the network devices of a pod, VM or node, with their counters and peers")
    ] = False

    cluster_options: ClassVar = ("--namespace",)

    def needs(self) -> Iterator[Need]:
        if self.interfaces:
            yield Live("whois --interfaces")

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> WhoisResult:
        text = split_destination(self.text)[0]
        if self.interfaces:
            with cancellable(cancel):
                found = list_interfaces(cluster, text, frontend)
            return WhoisResult(text, (), interfaces=found, ok=True)
        with cancellable(cancel):
            result = _search(cluster, text, cancel, frontend)
        if result.state == "no_match":
            _refuse_unlisted_kind(text)
        for problem in result.problems:
            frontend.note(problem)
        if len(result.owners) == 1:
            (owner,) = result.owners
            return replace(
                result, owners=[replace(owner, underlay=read_or("", _underlay_of, cluster, owner))]
            )
        return result


def _search(cluster: Cluster, text: str, cancel: Cancel, frontend: Frontend) -> WhoisResult:
    """Return the first result of: a reference to a set, a kind, an address or name, an endpoint, a VM, a bare set."""
    if is_set_reference(text):
        return _sets_result(text, find_sets(cluster, text)) or _result(text, (), ())
    result = _objects_of_kind(cluster, text, cancel) or whois(cluster, text, cancel=cancel)
    if result.state == "no_match" and (key := _endpoint_key(cluster, text, frontend)):
        result = whois(cluster, key, cancel=cancel)
    if result.state != "no_match":
        return result
    if vm := find_stopped_vm(cluster, text):
        return _result(text, [object_owner(ip, {}) for ip in vm.ips], ())
    return _sets_result(text, read_or((), find_sets, cluster, text)) or result


def _sets_result(text: str, sets: Sequence[NamedSet]) -> WhoisResult | None:
    return WhoisResult(text, (), sets=sets, ok=True) if sets else None


def _underlay_of(cluster: Cluster, owner: Owner) -> str:
    """Return the VLAN, provider network and interface of an owner's subnet; "" for an overlay. Raises ClusterError."""
    get = cluster.source.get
    subnet = owner.name if owner.kind == "Subnet" else owner.subnet
    name = Subnet(get(Subnet.resource, "", subnet)).spec.vlan if subnet else ""
    if not name:
        return ""
    vlan = Vlan(get(Vlan.resource, "", name)).spec
    provider = ProviderNetwork(get(ProviderNetwork.resource, "", vlan.provider)).spec
    place = tr(
        "VLAN {id} on {provider}" if vlan.id else "untagged on {provider}", id=vlan.id, provider=vlan.provider
    )
    return join(", ", (place, tr("default interface {name}", name=provider.default_interface)))


def kinds_to_list(word: str) -> list[str]:
    """Return the kinds that ``whois WORD`` lists; none if it searches for that name."""
    kinds = (VM_KINDS[0] if kind in VM_KINDS else kind for kind in kinds_named(word))
    return [kind for kind in kinds if kind in KINDS.keys() - {*WORKLOADS, "Namespace", "IP"}]


def _refuse_unlisted_kind(text: str) -> None:
    """Raise UsageError for ``KIND[/NAME]`` of a kind that was not searched, since such objects may exist."""
    alias = text.partition("/")[0]
    if (kind := kind_of(alias)) and not kinds_to_list(alias) and not parse_resource(text, ""):
        raise UsageError(
            tr("whois does not list the kind {kind}.", kind=kind),
            tr("To list them: {command}", command=f"kubectl get {kind.lower()} -A"),
        )


def _objects_of_kind(cluster: Cluster, text: str, cancel: Cancel) -> WhoisResult | None:
    """Return the objects for ``KIND[/NAME]``, within ``-n``; None for an endpoint's name and any other text."""
    alias, _, name = text.partition("/")
    kinds = kinds_to_list(alias)
    if not kinds or parse_resource(text, ""):
        return None
    if LISTED_KINDS.keys() >= set(kinds):
        index = read_index(cluster)
    else:
        index = build_index(cluster, cluster.inventory(cancel=cancel), kinds, cancel)
    if any(text in (owner.name, owner.object_name) for owner in index.owners):
        return None
    namespace = cluster.options.namespace
    owners = [
        owner
        for owner in index.owners
        if owner.kind in kinds
        and name in ("", owner.name, owner.object_name)
        and (not namespace or owner.namespace in ("", namespace))
    ]
    return _result(text, owners, index.problems)


def _endpoint_key(cluster: Cluster, text: str, frontend: Frontend) -> str:
    """Return the key for another way to name an endpoint, such as ``deploy/api``; "" if there is none."""
    if canonical(text):
        return ""
    try:
        return find_subject(cluster, choose_pod(cluster, text, frontend), cluster.default_namespace).key
    except UnknownNameError, UsageError:
        return ""


def whois(cluster: Cluster, text: str, *, cancel: Cancel | None = None) -> WhoisResult:
    """Return the owners of an address, or the objects with a name.

    Raises UsageError for a malformed IPv4 address, and ClusterError if the pods cannot be listed.
    """
    text = text.strip()
    address = canonical(text)
    index = _small_index(cluster, text, cancel) or read_index(cluster)
    owners = index.find(text)
    if not address:
        if not owners:
            _reject_malformed_address(text)
        return _result(text, owners, index.problems)
    problems = list(index.problems)
    if not any(address in (owner.mac, *owner.addresses) for owner in owners):  # at most NAT rules for it
        reserved = _reservations(cluster, address, cancel)
        kept = [owner for owner in reserved if owner.role == "kept"]
        owners = [*kept, *owners] or [*reserved, *_ports(cluster, address, problems)]
    if owners or MAC.fullmatch(address):
        return _result(address, owners, problems)
    subnets = _containing_subnets(cluster, address, cancel)
    ranges = () if subnets else read_or((), list_optional, cluster, ServiceCIDR)
    if names := [item.name for item in ranges if in_networks(address, ",".join(item.spec.cidrs))]:
        return replace(_result(address, (), problems), service_cidrs=names)
    return _result(address, (), problems, subnets, () if subnets else list(_exits(cluster, address)))


def _small_index(cluster: Cluster, text: str, cancel: Cancel | None) -> OwnerIndex | None:
    """Return an index that answers for an address or for ``NAMESPACE/NAME``; None if that takes all pods."""
    if not cluster.live or cluster.options.is_long_lived or cluster.known_inventory():
        return None
    if address := canonical(text):
        return _address_index(cluster, address, cancel)
    if (path := _NAMESPACED.fullmatch(text)) is None:
        return None
    inventory = list_inventory(cluster.source, cluster.pool, pods={"namespace": path[1]}, cancel=cancel)
    index = build_index(cluster, inventory, LISTED_KINDS, cancel)
    owners = [owner for owner in index.owners if text in (owner.name, owner.key)]
    # Whether a NAT rule forwards to this pod depends on the addresses in other namespaces too.
    return index if owners and not any(owner.inner for owner in owners) else None


def _address_index(cluster: Cluster, address: str, cancel: Cancel | None) -> OwnerIndex | None:
    def index_near(*addresses: str) -> OwnerIndex | None:
        inventory = inventory_near(cluster, addresses, cancel)
        if inventory is None:
            return None
        rules = (rule_of_service(end.name) for end in inventory.endpoints if address in end.ips)
        kinds = [*kinds_of(AddressOwner), *(rule.kind for rule in rules if rule)]
        return build_index(cluster, inventory, kinds, cancel)

    index = index_near(address)
    owners = index.find(address) if index else []
    if not owners:
        # The API server selects pods only by their first address, which is an IPv4 address as a rule.
        return None if ":" in address else index
    # A NAT rule names the pod that it forwards to.
    inner = {canonical(owner.inner.partition(",")[0]) for owner in owners} - {"", address}
    return index_near(address, *sorted(inner)) if inner else index


class OwnersUnread(NotRead, frozen=True):
    title: str


class NoOwner(Note, frozen=True):
    key = "whois.no_owner"
    not_in_facts = ("searched",)
    searched: str

    @property
    def title(self) -> str:
        return tr("No owner found for {text}.", text=self.searched)


def _result(
    text: str,
    owners: Sequence[Owner],
    problems: Sequence[str],
    subnets: Sequence[ContainingSubnet] = (),
    exits: Sequence[VpcExit] = (),
) -> WhoisResult:
    ok = None if problems and not owners else bool(owners)
    findings = [Finding.of(OwnersUnread(problem)) for problem in problems]
    if ok is False:
        findings.append(Finding.of(NoOwner(text)))
    return WhoisResult(text, owners, subnets, exits, problems, ok=ok, findings=findings)


def _reject_malformed_address(text: str) -> None:
    if re.fullmatch(r"\d+(\.\d+){3}", text):
        raise UsageError(
            tr("Invalid IPv4 address: {text}", text=text),
            tr("Use four numbers from 0 to 255, without leading zeros."),
        )


def _reservations(cluster: Cluster, address: str, cancel: Cancel | None) -> list[Owner]:
    """Return the IP objects with an address. They are not in the index, because there is one for every NIC."""
    try:
        items = cluster.source.list(IP.resource, cancel=cancel).items
    except NotFoundError, NotInSnapshotError:
        return []
    owners = (object_owner(IP(item), {}) for item in items)
    return [owner for owner in owners if owner.has(address)]


def _ports(cluster: Cluster, address: str, problems: list[str]) -> list[Owner]:
    """Return the regular logical ports with an address that no pod or node has. A failure goes to ``problems``."""
    try:
        ports = port_bindings(cluster).ports.values()
    except NotInSnapshotError:
        return []
    except KoError as error:
        problems.append(f"Port_Binding: {error.what}")
        return []
    return [
        Owner("port", "Logical_Switch_Port", "", port.name, tuple(port.addresses), port.mac)
        for port in ports
        if not port.type and address in (port.mac, *port.addresses)
    ]


def _containing_subnets(cluster: Cluster, address: str, cancel: Cancel | None) -> list[ContainingSubnet]:
    return [
        ContainingSubnet("excluded" if _is_excluded(subnet, address) else "free", subnet.name, subnet.vpc)
        for subnet in map(Subnet, cluster.source.list(Subnet.resource, cancel=cancel).items)
        if in_networks(address, subnet.spec.cidr_block)
    ]


def _is_excluded(subnet: Subnet, address: str) -> bool:
    """Return whether a subnet never gives an address to a pod: its first and last one, and ``excludeIps``."""
    edges = [str(network[index]) for network in parse_networks(subnet.spec.cidr_block) for index in (0, -1)]
    return in_ranges(address, (*edges, *subnet.spec.exclude_ips))


def _exits(cluster: Cluster, address: str) -> Iterator[VpcExit]:
    """Yield the route to an address in each VPC (ovn-nb(5), Logical_Router_Static_Route)."""
    columns = ("_uuid", "ip_prefix", "nexthop", "policy")
    routes = {row["_uuid"]: row for row in cluster.rows("nb", "Logical_Router_Static_Route", columns).value}
    nodes = map(node_endpoint, read_or((), cluster.objects, NODES))
    join_gateways = {gateway for node in nodes for gateway in split_addresses(node.gateway)}
    for router in cluster.rows("nb", "Logical_Router", ("name", "static_routes")).value:
        prefix, hop = _longest_match(
            [routes[uuid] for uuid in many(router["static_routes"]) if uuid in routes], address
        )
        yield VpcExit(str(router["name"]), prefix, hop, by_node=hop in join_gateways)


def _longest_match(routes: Sequence[Row], address: str) -> tuple[str, str]:
    """Return the prefix and the next hop of the best destination route; two empty strings if none matches."""
    matches = [
        (network.prefixlen, str(route["ip_prefix"]), str(route["nexthop"]))
        for route in routes
        if "src-ip" not in many(route["policy"])
        for network in parse_networks(str(route["ip_prefix"]))
        if in_networks(address, str(network))
    ]
    _, prefix, hop = max(matches, default=(0, "", ""))
    return prefix, hop
