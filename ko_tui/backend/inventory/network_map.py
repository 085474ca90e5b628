"""The map of the network: VPCs with their subnets, gateways, NAT and peerings, and the physical networks below them.

Facts: Kube-OVN's API reference (kubeovn.io/v1); the active gateway node is the chassis of the chassisredirect port
(ovn-sb(5), Port_Binding).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from msgspec import Struct, field

from ko_tui.backend.cluster.addresses import parse_networks
from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.chassis import node_names
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.flows.logical import datapaths
from ko_tui.backend.inventory.whois import FIELDS, own_address
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import Cancel, NotFoundError, NotInSnapshotError
from ko_tui.backend.status.collect import bfd_down
from ko_tui.backend.status.custom_resources import missing_rows, read_objects
from ko_tui.backend.status.findings import finding
from ko_tui.backend.status.model import Health
from ko_tui.backend.views import DEFAULT_VPC
from ko_tui.errors import KoError
from ko_tui.i18n import join, plural, tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.ovsdb.rows import many

_RULES = ("OvnFip", "OvnSnatRule", "OvnDnatRule", "IptablesFIPRule", "IptablesSnatRule", "IptablesDnatRule")
_READ = ("Vpc", "Subnet", "Vlan", "ProviderNetwork", "VpcNatGateway", "OvnEip", "IptablesEIP", *_RULES)
_SHOWN = {"object.missing": "", "subnet.tag": "Subnet", "route.unused": "Vpc", "subnet.vip": "Subnet"}
"""Findings of the status that the map shows too, with the kind of their objects."""
NAMED = 3  # subnets or VPCs that are named where several overlap


class Problem(Struct, frozen=True):
    """What is wrong with an entry. Without ``serious`` it works, but a change could break it."""

    text: str
    serious: bool = True


class MapEntry(Struct):
    """One thing on the map. ``address`` is a CIDR or an IP address, ``ports`` the number of pods, VMs and nodes.

    ``sender`` is an endpoint behind it that a packet can be traced from, "" for none.
    """

    kind: str  # vpc, subnet, gateway, nat, peering, provider, vlan
    name: str
    address: str = ""
    ports: int | None = None
    details: tuple[str, ...] = ()
    problems: list[Problem] = field(default_factory=list)
    entries: list[MapEntry] = field(default_factory=list)
    thing: ObjectRef | None = None
    sender: str = ""

    def walk(self) -> Iterator[MapEntry]:
        """Yield the entry and all below it."""
        yield self
        for entry in self.entries:
            yield from entry.walk()

    def to_json(self) -> dict[str, object]:
        """Return the entry with those below it."""
        found: dict[str, object] = {"kind": self.kind, "name": self.name}
        optional = {"address": self.address, "ports": self.ports, "details": [str(d) for d in self.details]}
        found |= {name: value for name, value in optional.items() if value not in ("", None, [])}
        if self.problems:
            found["problems"] = [{"text": str(p.text), "serious": p.serious} for p in self.problems]
        if self.entries:
            found["entries"] = [entry.to_json() for entry in self.entries]
        return found


def network_map(cluster: Cluster, *, cancel: Cancel | None = None) -> list[MapEntry]:
    """Return the VPCs, then the physical networks. Raises ClusterError kinds."""
    return _Map(cluster, cancel).entries()


class _Map:
    """What is read for the map, and the entries made from it."""

    def __init__(self, cluster: Cluster, cancel: Cancel | None) -> None:
        self._cluster = cluster
        self._objects: dict[str, Sequence[KubeObject]] = {}
        for kind, answer in map_parallel(
            _READ, lambda kind: self._list(kind, cancel), parallel=4, cancel=cancel
        ):
            if isinstance(answer, KoError):
                raise answer
            self._objects[kind] = answer
        self._senders: dict[str, list[Endpoint]] = defaultdict(list)
        for end in cluster.inventory(cancel=cancel).endpoints:
            if end.lsp and end.ips and not end.traceable:
                self._senders[end.switch].append(end)
        self._nodes = {end.name: end.ready for end in cluster.inventory().endpoints if end.kind == "node"}
        health = Health(0.0)
        with suppress(NotInSnapshotError):
            read_objects(cluster, health, cancel)
        with suppress(KoError):
            health.faults += missing_rows(cluster, cancel)
        self._unready = {(one.kind, one.name): str(one.reason) for one in health.unready}
        self._full = {one.name: one.facts["family"] for one in health.faults if one.key == "subnet.full"}
        self._wrong: dict[tuple[str, str], list[Problem]] = defaultdict(list)
        for fault in (one for one in health.faults if one.key in _SHOWN):
            problem = Problem(finding([fault]).evidence, fault.key != "subnet.vip")
            self._wrong[_SHOWN[fault.key] or fault.case, fault.name].append(problem)
        with suppress(KoError):
            bindings = port_bindings(cluster)
            place = {one.uuid: one.name for one in datapaths(cluster).value}
            for (switch, address), ports in bindings.claimed.items():
                if len(ports) > 1:
                    text = tr(
                        "{address} is assigned to several ports: {ports}",
                        address=address,
                        ports=", ".join(ports),
                    )
                    self._wrong["Subnet", place.get(switch, "")].append(Problem(text))
            for fault in (one for one in bfd_down(cluster) if one.seen in bindings.ports):
                router = place.get(bindings.ports[fault.seen].datapath, "")
                self._wrong["Vpc", router].append(Problem(finding([fault]).title, fault.key == "bfd.down"))

    def _list(self, kind: str, cancel: Cancel | None) -> Sequence[KubeObject]:
        try:
            return self._cluster.source.list(KINDS[kind], cancel=cancel).items
        except (NotFoundError, NotInSnapshotError):
            return ()

    def _named(self, kind: str) -> dict[str, KubeObject]:
        return {thing.name: thing for thing in self._objects[kind]}

    def entries(self) -> list[MapEntry]:
        """Return all entries of the first level."""
        vpcs = {vpc.name: self._vpc(vpc) for vpc in self._objects["Vpc"]}
        subnets: list[tuple[str, MapEntry]] = []
        for subnet in self._objects["Subnet"]:
            name = str(subnet.spec.get("vpc") or DEFAULT_VPC)
            vpc = vpcs.setdefault(name, MapEntry("vpc", name))
            subnets.append((name, self._subnet(subnet)))
            vpc.entries.append(subnets[-1][1])
        for router, gateway in self._gateways():
            vpcs.setdefault(router, MapEntry("vpc", router)).entries.append(gateway)
        for name, vpc in vpcs.items():
            vpc.entries += self._nat_gateways(name)
            vpc.entries += self._peerings(name)
            below = [entry for entry in vpc.entries if entry.kind == "subnet"]
            vpc.ports = sum(entry.ports or 0 for entry in below)
            vpc.sender = max(below, key=lambda entry: entry.ports or 0).sender if below else ""
            has_gateway = any(entry.kind == "gateway" for entry in vpc.entries)
            outside = () if has_gateway or name == DEFAULT_VPC else (tr("no external gateway"),)
            vpc.details = (plural(len(below), "{count} subnet", "{count} subnets"), *outside)
        _note_overlaps(subnets, vpcs)
        ordered = sorted(vpcs.values(), key=lambda vpc: (vpc.name != DEFAULT_VPC, vpc.name))
        return [*ordered, *self._providers()]

    def _entry(self, kind: str, thing: KubeObject, of: str, address: str = "", *details: str) -> MapEntry:
        """Return the entry of an object, with what its status says is wrong."""
        made = MapEntry(of, thing.name, address, details=details, thing=ObjectRef(kind, thing.name))
        if (reason := self._unready.get((kind, thing.name))) is not None:
            text = tr("{kind} is not ready: {reason}", kind=kind, reason=reason)
            made.problems.append(Problem(text if reason else tr("{kind} is not ready", kind=kind)))
        made.problems += self._wrong[kind, thing.name]
        return made

    def _vpc(self, vpc: KubeObject) -> MapEntry:
        return self._entry("Vpc", vpc, "vpc")

    # -- subnets --

    def _subnet(self, subnet: KubeObject) -> MapEntry:
        spec = subnet.spec
        details: list[str] = []
        if vlan := self._named("Vlan").get(str(spec.get("vlan") or "")):
            details.append(_tag(vlan.spec))
        provider = str(spec.get("provider") or "ovn")
        if provider != "ovn":
            details.append(tr("attachment {name}", name=provider.split(".")[0]))
        if spec.get("private"):
            details.append(tr("private"))
        active = str(subnet.status.get("activateGateway") or spec.get("gatewayNode") or "")
        if spec.get("gatewayType") == "centralized":
            details.append(tr("gateway on {node}", node=active) if active else tr("no gateway node"))
        elif spec.get("natOutgoing"):
            details.append(tr("SNAT on each node"))
        made = self._entry("Subnet", subnet, "subnet", str(spec.get("cidrBlock") or ""), *details)
        ends = self._senders.get(subnet.name, [])
        made.ports = len(ends)
        made.sender = next((end.key for end in ends if end.kind != "node"), ends[0].key if ends else "")
        if family := self._full.get(subnet.name):
            made.problems.append(Problem(tr("No free {family} addresses", family=family)))
        if spec.get("gatewayType") == "centralized" and not active:
            made.problems.append(Problem(tr("No node is its gateway: external connections fail")))
        made.problems += self._node_problems([active] if spec.get("gatewayType") == "centralized" else [])
        return made

    def _node_problems(self, nodes: Sequence[str]) -> list[Problem]:
        return [
            Problem(tr("Node {node} is not ready: external connections fail", node=node))
            for node in nodes
            if self._nodes.get(node) is False
        ]

    # -- gateways and NAT --

    def _gateways(self) -> Iterator[tuple[str, MapEntry]]:
        """Yield the routers' gateways with the node where each is active, and their NAT rules."""
        columns = ("logical_port", "chassis", "mac", "options")
        where = ("type=chassisredirect",)
        rows = self._cluster.rows("sb", "Port_Binding", columns, where=where).value
        if not rows:
            return
        hosts = node_names(self._cluster)
        ports = self._cluster.rows("nb", "Logical_Router_Port", ("_uuid", "name")).value
        names = {str(row["_uuid"]): str(row["name"]) for row in ports}
        routers = self._cluster.rows("nb", "Logical_Router", ("name", "ports")).value
        owner = {names.get(str(port)): str(each["name"]) for each in routers for port in many(each["ports"])}
        for row in sorted(rows, key=lambda row: str(row["logical_port"])):
            port = str((row["options"] or {}).get("distributed-port") or row["logical_port"])
            port = port.removeprefix("cr-")
            router = owner.get(port, "")
            node = next((hosts.get(str(each), "") for each in many(row["chassis"])), "")
            external = port.removeprefix(f"{router}-")
            words = " ".join(str(text) for text in many(row["mac"])).split()
            address = next((word.partition("/")[0] for word in words if "/" in word), "")
            active = tr("active on {node}", node=node) if node else tr("not active on any node")
            made = MapEntry(
                "gateway", external, address, details=(active,), thing=ObjectRef("Subnet", external)
            )
            if not node:
                made.problems.append(Problem(tr("No node hosts it: external connections fail")))
            made.problems += self._node_problems([node])
            made.entries += self._rules(
                "OvnEip", lambda eip, name=external: eip.get("externalSubnet") == name, router
            )
            yield router, made

    def _nat_gateways(self, vpc: str) -> Iterator[MapEntry]:
        """Yield the gateway pods of a VPC, with their NAT rules."""
        for gateway in self._objects["VpcNatGateway"]:
            if str(gateway.spec.get("vpc") or "") == vpc:
                address = str(gateway.spec.get("lanIp") or "")
                made = self._entry("VpcNatGateway", gateway, "gateway", address, tr("gateway pod"))
                made.entries += self._rules(
                    "IptablesEIP", lambda eip, name=gateway.name: eip.get("natGwDp") == name, ""
                )
                yield made

    def _rules(self, kind: str, is_here: Any, vpc: str) -> Iterator[MapEntry]:
        """Yield the NAT rules of the EIPs for which ``is_here`` holds."""
        eips = {eip.name: eip for eip in self._objects[kind] if is_here(eip.spec)}
        used: set[str] = set()
        rules = [rule for rule in _RULES if rule.startswith("Ovn") is (kind == "OvnEip")]
        for rule_kind in rules:
            for rule in self._objects[rule_kind]:
                eip = str(rule.spec.get("ovnEip") or rule.spec.get("eip") or "")
                if eip in eips and (not vpc or rule.spec.get("vpc") in (None, "", vpc)):
                    used.add(eip)
                    yield self._rule(rule_kind, rule, own_address(kind, eips[eip]))
        for idle in eips.values():
            if idle.name not in used and idle.spec.get("type") in (None, "", "nat"):
                yield self._entry(kind, idle, "nat", own_address(kind, idle), tr("EIP without a rule"))

    def _rule(self, kind: str, rule: KubeObject, address: str) -> MapEntry:
        spec = rule.spec
        inside = next(iter(rule.values(FIELDS[kind].inner)), "?")
        pod = next((end for ends in self._senders.values() for end in ends if inside in end.ips), None)
        name = str(spec.get("vpcSubnet") or (pod.key if pod is not None else ""))
        target = f"{name} ({inside})" if name else inside
        if "Dnat" in kind:
            port = spec.get("externalPort")
            internal = spec.get("internalPort")
            protocol = str(spec.get("protocol") or "tcp").upper()
            detail: str = tr(
                "DNAT {protocol} {port} to {target} port {internal}",
                protocol=protocol,
                port=port,
                target=target,
                internal=internal,
            )
        elif "Snat" in kind:
            detail = tr("SNAT for {target}", target=target)
        else:
            detail = tr("floating IP of {target}", target=target)
        made = self._entry(kind, rule, "nat", address, detail)
        made.sender = pod.key if pod is not None else ""
        return made

    def _peerings(self, name: str) -> Iterator[MapEntry]:
        vpc = self._named("Vpc").get(name)
        for peering in (vpc.spec.get("vpcPeerings") if vpc is not None else None) or ():
            remote = str(peering.get("remoteVpc") or "")
            address = str(peering.get("localConnectIP") or "")
            made = MapEntry("peering", remote, address, thing=ObjectRef("Vpc", name))
            other = self._named("Vpc").get(remote)
            back = (other.spec.get("vpcPeerings") if other is not None else None) or ()
            if other is None:
                made.problems.append(Problem(tr("VPC {name} does not exist", name=remote)))
            elif not any(each.get("remoteVpc") == name for each in back):
                made.problems.append(
                    Problem(tr("VPC {name} has no peering back: no packets pass", name=remote))
                )
            yield made

    # -- the physical networks --

    def _providers(self) -> Iterator[MapEntry]:
        for provider in self._objects["ProviderNetwork"]:
            interface = str(provider.spec.get("defaultInterface") or "")
            ready = provider.status.get("readyNodes") or ()
            nodes = plural(len(ready), "{count} node", "{count} nodes")
            made = self._entry(
                "ProviderNetwork",
                provider,
                "provider",
                "",
                tr("interface {name}", name=interface),
                nodes,
            )
            for vlan in self._objects["Vlan"]:
                if vlan.spec.get("provider") == provider.name:
                    subnets = [
                        tr("subnet {name}", name=subnet.name)
                        for subnet in self._objects["Subnet"]
                        if subnet.spec.get("vlan") == vlan.name
                    ]
                    tag = vlan.spec.get("id")
                    name = tr("VLAN {id}", id=tag) if tag else tr("untagged")
                    below = self._entry("Vlan", vlan, "vlan", "", name, *subnets)
                    if vlan.status.get("conflict"):
                        below.problems.append(Problem(tr("Another VLAN object has the same ID")))
                    made.entries.append(below)
            yield made


def _tag(vlan: Mapping[str, Any]) -> str:
    """Return the tag of a VLAN and the network where it is."""
    provider = vlan.get("provider")
    if not vlan.get("id"):
        return tr("untagged on {provider}", provider=provider)
    return tr("VLAN {id} on {provider}", id=vlan["id"], provider=provider)


def _note_overlaps(subnets: Sequence[tuple[str, MapEntry]], vpcs: Mapping[str, MapEntry]) -> None:
    """Note subnets with common addresses in one VPC, and VPCs with common addresses."""
    ranges = sorted(
        (int(net.network_address), int(net.broadcast_address), net.version, index)
        for index, (_, entry) in enumerate(subnets)
        for net in parse_networks(entry.address)
    )
    overlaps: dict[int, set[int]] = defaultdict(set)
    for position, (_, last, version, index) in enumerate(ranges):
        for first, _, other_version, other in ranges[position + 1 :]:
            if first > last:
                break
            if other_version == version and other != index:
                overlaps[index].add(other)
                overlaps[other].add(index)
    between: dict[str, set[str]] = defaultdict(set)
    for index, others in overlaps.items():
        vpc, entry = subnets[index]
        between[vpc] |= {subnets[other][0] for other in others} - {vpc}
        if names := sorted(subnets[other][1].name for other in others if subnets[other][0] == vpc):
            text = tr("Overlaps {names} in the same VPC: routes are ambiguous", names=_some(names))
            entry.problems.append(Problem(text))
    for vpc, overlapping in between.items():
        peers = {entry.name for entry in vpcs[vpc].entries if entry.kind == "peering"} & overlapping
        if peers:
            text = tr("Overlaps VPC {names}, its peer: routes are ambiguous", names=_some(sorted(peers)))
            vpcs[vpc].problems.append(Problem(text))
        if unrelated := sorted(overlapping - peers):
            text = tr("Overlaps VPC {names}: they cannot be peered", names=_some(unrelated))
            vpcs[vpc].problems.append(Problem(text, serious=False))


def _some(names: Sequence[str]) -> str:
    listed = join(", ", names[:NAMED])
    more = len(names) - NAMED
    return tr("{names} and {count} more", names=listed, count=more) if more > 0 else listed
