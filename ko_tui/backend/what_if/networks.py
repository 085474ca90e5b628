"""Security groups, subnets, the routes of VPCs and NAT rules as rows of the northbound database.

Names, priorities and matches are those of Kube-OVN 1.12 to 1.17 (pkg/controller, pkg/ovs).
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any
from zlib import crc32

from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.kinds import KINDS, LAST_APPLIED
from ko_tui.backend.cluster.lookup import list_or_empty
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import SUBNETS, NotFoundError, Resource
from ko_tui.backend.views import DEFAULT_VPC
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError, cannot_apply
from ko_tui.backend.what_if.northbound import (
    DENY_ALL,
    VENDOR,
    AclDirection,
    AclSpec,
    NorthboundTransaction,
    dhcp_matches,
)
from ko_tui.backend.what_if.policies import note_selected
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import with_port

# -- Security groups --

SAME_GROUP = 2004
BASE = 2005
DENY = 2003
HIGHEST = 18484  # since 1.16, and before
HIGHEST_BEFORE = 2300
TWO_TIERS = (1, 16)
_SIDES: tuple[tuple[str, AclDirection, str, str, str], ...] = (
    ("ingressRules", "to-lport", "outport", "src", "dst"),
    ("egressRules", "from-lport", "inport", "dst", "src"),
)


def missing(cluster: Cluster, kind: str, *keys: str) -> list[str]:
    """Return a note on each of these objects that does not exist; none where they cannot be listed."""
    present = set(keys)
    with suppress(KoError):
        present = {one.key for one in cluster.source.list(KINDS[kind]).items} if keys else present
    return [tr("{kind} {name} does not exist.", kind=kind, name=key) for key in keys if key not in present]


def put_security_group(_: Cluster, group: ObjectManifest, to: NorthboundTransaction) -> None:
    """Write a SecurityGroup, new or changed. Raises Unsupported."""
    name = _group(group.name)
    tiers = (2, 3) if to.release >= TWO_TIERS else (2,)
    tier = 2 + int(group.spec.get("tier") or 0)
    acls: list[AclSpec] = []
    for side, direction, port, remote, local in _SIDES:
        begin = f"{port} == @{name}"
        acls += [
            AclSpec(direction, BASE, f"{begin} && {m}", tier=t) for m in _always(direction) for t in tiers
        ]
        if group.spec.get("allowSameGroupTraffic"):
            acls += [
                AclSpec(
                    direction,
                    SAME_GROUP,
                    f"{begin} && {ip} && {ip}.{remote} == ${name}.associated.{v}",
                    tier=tier,
                )
                for ip, v in (("ip4", "v4"), ("ip6", "v6"))
            ]
        for number, rule in enumerate(group.spec.get(side) or []):
            if (protocol := rule.get("protocol") or "all") not in ("all", "tcp", "udp", "icmp"):
                to.notes.append(
                    tr(
                        "{path} has the protocol {protocol}, not tcp, udp or icmp: the rule applies to all "
                        "protocols and ports.",
                        path=f"spec.{side}[{number}]",
                        protocol=protocol,
                    )
                )
            priority = _highest(to) - int(rule.get("priority") or 0)
            action = {"allow": "allow-related", "pass": "pass"}.get(rule.get("policy"), "drop")
            match = f"{begin} && {_rule_match(rule, remote, local)}"
            acls.append(AclSpec(direction, priority, match, action, tier=tier))
    ports = [row for row in _ports(to) if row["external_ids"].get(f"associated_sg_{group.name}") == "true"]
    addresses = [ip for row in ports for ip in _addresses(row)]
    for version, is_six in (("v4", False), ("v6", True)):
        own = [ip for ip in addresses if (":" in ip) is is_six]
        to.put_address_set(f"{name}.associated.{version}", own, {"sg": group.name})
    if not ports:
        to.notes.append(tr("No pod has SecurityGroup {name}.", name=group.name))
    ids = {"type": "security_group", "sg": group.name}
    to.put_port_group(name, [row["name"] for row in ports], acls, ids)
    _put_deny_all(to, added=name)


def delete_security_group(group: ObjectManifest, to: NorthboundTransaction) -> None:
    """Delete what belongs to a SecurityGroup."""
    name = _group(group.name)
    to.delete("Port_Group", {"name": name})
    for version in ("v4", "v6"):
        to.delete("Address_Set", {"name": f"{name}.associated.{version}"})
    _put_deny_all(to, removed=name)


def _group(name: str) -> str:
    return f"ovn.sg.{name}".replace("-", ".")


def _ports(to: NorthboundTransaction) -> Iterator[Row]:
    return to.database.table("Logical_Switch_Port").rows()


def _addresses(port: Row) -> Iterator[str]:
    for text in many(port["port_security"]) or many(port["addresses"]):
        yield from text.split()[1:]


def _highest(to: NorthboundTransaction) -> int:
    """Return the priority from which those of rules are taken off, as the existing rules have it."""
    rules = [
        row["priority"]
        for row in to.database.table("ACL").rows()
        if row["external_ids"].get("parent", "").startswith("ovn.sg.")
    ]
    return HIGHEST if to.release >= TWO_TIERS or max(rules, default=0) > HIGHEST_BEFORE else HIGHEST_BEFORE


def _always(direction: AclDirection) -> Iterator[str]:
    """Yield what every security group lets through: ARP, neighbour discovery, DHCP and VRRP."""
    incoming = direction == "to-lport"
    yield "arp"
    yield f"icmp6.type == {{130, {134 if incoming else 133}, 135, 136}} && icmp6.code == 0 && ip.ttl == 255"
    yield from dhcp_matches(direction)
    yield "ip.proto == 112"


def _rule_match(rule: Mapping[str, Any], remote: str, local: str) -> str:
    ip = "ip6" if rule.get("ipVersion") == "ipv6" else "ip4"
    peer = rule.get("remoteAddress")
    if rule.get("remoteType") == "securityGroup":
        peer = f"${_group(str(rule.get('remoteSecurityGroup')))}.associated.v{ip[-1]}"
    parts = [ip, f"{ip}.{remote} == {peer}"]
    if rule.get("localAddress"):
        parts.append(f"{ip}.{local} == {rule['localAddress']}")
    protocol = rule.get("protocol")
    if protocol == "icmp":
        parts.append(f"icmp{ip[-1]}")
    elif protocol in ("tcp", "udp"):
        parts.append(f"{rule.get('portRangeMin')} <= {protocol}.dst <= {rule.get('portRangeMax')}")
        if rule.get("localAddress"):
            parts.append(
                f"{rule.get('sourcePortRangeMin')} <= {protocol}.src <= {rule.get('sourcePortRangeMax')}"
            )
    return " && ".join(parts)


def _put_deny_all(to: NorthboundTransaction, *, added: str = "", removed: str = "") -> None:
    """Put the ports of all existing security groups into the one that drops the rest."""
    groups = {row["name"] for row in to.database.table("Port_Group").rows()} | {added}
    groups -= {removed, ""}
    ports = [
        row["name"]
        for row in _ports(to)
        if any(
            _group(name) in groups
            for name in row["external_ids"].get("security_groups", "").split("/")
            if name
        )
    ]
    tiers = (2, 3) if to.release >= TWO_TIERS else (2,)
    acls = [
        AclSpec(direction, DENY, f"{port} == @{DENY_ALL} && ip", "drop", tier=tier)
        for _, direction, port, *_rest in _SIDES
        for tier in tiers
    ]
    to.put_port_group(DENY_ALL, ports, acls, {"type": "security_group", "sg": "kubeovn_deny_all"})


# -- Subnets and VPCs: what differs from the current object --


def merged(
    cluster: Cluster, manifest: ObjectManifest, kind: Resource, fields: Sequence[str]
) -> ObjectManifest:
    """Return an object as ``kubectl apply`` would leave it. Raises Unsupported when another field would change."""
    try:
        old = cluster.source.get(kind, manifest.namespace, manifest.name)
    except NotFoundError:
        if fields:
            raise UnsupportedChangeError(
                tr("{kind} {name} does not exist yet.", kind=manifest.kind, name=manifest.key),
                tr("what-if can only change existing ones."),
            ) from None
        return manifest
    last = json.loads(old.annotations.get(LAST_APPLIED, "{}"))
    given = last.get("spec") or {}  # what is applied again keeps the defaults that the server has added
    same = {
        name: old.spec.get(name) for name in given.keys() - fields if manifest.spec.get(name) == given[name]
    }
    spec = _patched(old.spec, {**manifest.spec, **(same if fields else {})}, given)
    for name in sorted(spec.keys() | old.spec.keys()) if fields else ():
        if name not in fields and (spec.get(name) or None) != (old.spec.get(name) or None):
            raise cannot_apply(f"{manifest.kind} {manifest.name}: spec.{name}")
    labels = _patched(old.labels, manifest.labels, last.get("metadata", {}).get("labels"))
    notes = _patched(old.annotations, manifest.annotations, last.get("metadata", {}).get("annotations"))
    return replace(manifest, spec=spec, labels=labels, annotations=notes, old=old)


def _patched(old: Mapping[str, Any], new: Mapping[str, Any], last: Iterable[str] | None) -> dict[str, Any]:
    """Return a mapping after ``kubectl apply``: it removes what is null, and what only the ``last`` file had."""
    both = {**old, **dict.fromkeys(last or ()), **new}
    return {name: value for name, value in both.items() if value is not None}


EAST_WEST = 1900
NODE = 3000
SUBNET = 1001
PRIVATE = 1000
GATEWAY = 29000


def put_subnet(cluster: Cluster, subnet: ObjectManifest, to: NorthboundTransaction) -> None:
    """Write the ACLs of a Subnet, and the policies that lead to its gateway nodes. Raises Unsupported."""
    spec = subnet.spec
    cidrs = [cidr for cidr in str(spec.get("cidrBlock") or "").split(",") if cidr]
    acls = []
    if spec.get("private"):
        join = str(cluster.source.get(SUBNETS, "", "join").spec.get("cidrBlock") or "")
        acls += to.acls(subnet.name, _private(cidrs, join.split(","), spec.get("allowSubnets") or []))
    if own := spec.get("acls"):
        wanted: list[AclSpec] = []
        if spec.get("allowEWTraffic"):
            wanted += [
                AclSpec(
                    direction, EAST_WEST, f"{_ip(cidr)}.src == {cidr} && {_ip(cidr)}.dst == {cidr}", "allow"
                )
                for cidr in cidrs
                for direction in ("to-lport", "from-lport")
            ]
        for number, acl in enumerate(own):
            to.check_match(f"spec.acls[{number}]", acl["match"])
            wanted.append(AclSpec(acl["direction"], int(acl["priority"]), acl["match"], acl["action"]))
        acls += to.acls(subnet.name, wanted, {"subnet": subnet.name})
    to.change("Logical_Switch", {"name": subnet.name}, {"acls": acls})
    if any(spec.get(name) != subnet.old.spec.get(name) for name in ("gatewayType", "gatewayNode")):
        _put_gateway(cluster, subnet, cidrs, to)


def gateway_nodes(cluster: Cluster, spec: Mapping[str, Any]) -> list[Endpoint]:
    """Return the ready nodes that the ``gatewayNode`` of a Subnet names, in its order."""
    ready = {end.name: end for end in cluster.inventory().endpoints if end.kind == "node" and end.ready}
    names = (part.partition(":")[0].strip() for part in str(spec.get("gatewayNode")).split(","))
    return [ready[name] for name in names if name in ready]


def _put_gateway(
    cluster: Cluster, subnet: ObjectManifest, cidrs: Sequence[str], to: NorthboundTransaction
) -> None:
    """Write the policies of a centralized gateway in the default VPC. Raises Unsupported for any other."""
    spec = subnet.spec
    nodes = gateway_nodes(cluster, subnet.spec)
    if spec.get("gatewayType") != "centralized" or spec.get("vlan") or spec.get("vpc") != DEFAULT_VPC:
        raise cannot_apply(f"Subnet {subnet.name}: spec.gatewayType")
    if not nodes:
        to.notes.append(
            tr("No gateway node of Subnet {name} is ready. Its routes stay as they are.", name=subnet.name)
        )
        return
    active = [node for node in nodes if node.name == subnet.old.status.get("activateGateway")]
    nodes = nodes if spec.get("enableEcmp") else active or nodes[:1]
    ids = {**VENDOR, "subnet": subnet.name}
    made = []
    for cidr in cidrs:
        hops = [
            ip for node in nodes for ip in node.ips if _ip(ip) == _ip(cidr) and in_networks(ip, node.cidr)
        ]
        row = {
            "priority": GATEWAY,
            "match": f"{_ip(cidr)}.src == {cidr}",
            "action": "reroute",
            "nexthops": hops,
        }
        made.append(to.insert("Logical_Router_Policy", {**row, "external_ids": ids}))
    rows = (row for row in to.database.table("Logical_Router_Policy").rows() if row["priority"] == GATEWAY)
    to.relate(
        DEFAULT_VPC, "policies", made, (r for r in rows if r["external_ids"].get("subnet") == subnet.name)
    )


def _ip(address: str) -> str:
    return "ip6" if ":" in address else "ip4"


def _private(cidrs: Iterable[str], join: Iterable[str], allowed: Iterable[str]) -> Iterator[AclSpec]:
    yield AclSpec("to-lport", PRIVATE, "ip", "drop")
    for cidr in cidrs:
        ip = _ip(cidr)
        yield AclSpec("to-lport", SUBNET, f"{ip}.src == {cidr} && {ip}.dst == {cidr}")
        for nodes in join:
            if _ip(nodes) == ip:
                yield AclSpec("to-lport", NODE, f"{ip}.src == {nodes}")
        for other in filter(None, map(str.strip, allowed)):
            if _ip(other) == ip:
                out = f"{ip}.src == {cidr} && {ip}.dst == {other}"
                back = f"{ip}.src == {other} && {ip}.dst == {cidr}"
                yield AclSpec("to-lport", SUBNET, f"({out}) || ({back})")


def put_vpc(cluster: Cluster, vpc: ObjectManifest, to: NorthboundTransaction) -> None:
    """Write the ``staticRoutes``, ``policyRoutes`` and ``vpcPeerings`` of a Vpc. Raises Unsupported."""
    for number, policy in enumerate(vpc.spec.get("policyRoutes") or []):
        to.check_match(f"spec.policyRoutes[{number}]", policy["match"])
    peerings = vpc.spec.get("vpcPeerings") or []
    to.notes += missing(cluster, "Vpc", *(each["remoteVpc"] for each in peerings))
    owned = {ip for end in cluster.inventory().endpoints if end.vpc == vpc.name for ip in end.ips}
    for route in vpc.spec.get("staticRoutes") or []:
        known = route in (vpc.old.spec.get("staticRoutes") or ()) or (hop := route["nextHopIP"]) in owned
        if not known and not any(in_networks(hop, each["localConnectIP"]) for each in peerings):
            to.notes.append(
                tr(
                    "No port has the next hop {hop}. Its packets are lost unless a device replies to ARP or "
                    "NDP for it.",
                    hop=hop,
                )
            )
    (router,) = (row for row in to.database.table("Logical_Router").rows() if row["name"] == vpc.name)
    for column, field, name, columns, key in (
        ("static_routes", "staticRoutes", "Static_Route", _static_route, ("policy", "ip_prefix", "route_table")),
        ("policies", "policyRoutes", "Policy", _policy_route, ("priority", "match")),
        ("ports", "vpcPeerings", "Port", partial(_peering, vpc.name), ("name",)),
    ):  # fmt: skip
        table = f"Logical_Router_{name}"
        old, new = ([columns(each) for each in spec.get(field) or []] for spec in (vpc.old.spec, vpc.spec))
        rows = [row for uuid in many(router[column]) if (row := to.database.table(table).get(uuid))]
        changed = [{part: one[part] for part in key} for one in (*old, *new) if (one in old) != (one in new)]
        gone = (
            r for r in rows if any(_is_row(c, r) for c in changed) and not any(_is_row(n, r) for n in new)
        )
        added = (one for one in new if one not in old and not any(_is_row(one, row) for row in rows))
        to.relate(
            vpc.name, column, [to.insert(table, {**one, "external_ids": VENDOR}) for one in added], gone
        )


def _peering(vpc: str, peering: Mapping[str, Any]) -> dict[str, Any]:
    """Return the columns of the router port that leads to another VPC. Kube-OVN chooses its MAC address at random."""
    name = f"{vpc}-{peering['remoteVpc']}"
    peer = f"{peering['remoteVpc']}-{vpc}"
    mac = f"02:00:{crc32(name.encode()).to_bytes(4).hex(':')}"
    return {"name": name, "peer": peer, "networks": tuple(peering["localConnectIP"].split(",")), "mac": mac}


def _is_row(route: Mapping[str, Any], row: Mapping[str, Any]) -> bool:
    row = {**row, "policy": row.get("policy") or "dst-ip"}  # the default of a static route
    same = (
        sorted(many(row.get(name) or None)) == sorted(many(route[name] or None))
        for name in route.keys() - {"mac"}
    )
    return all(same)


def _static_route(route: Mapping[str, Any]) -> dict[str, Any]:
    """Return the columns of a static route."""
    if route.get("bfdId"):
        raise cannot_apply("spec.staticRoutes.bfdId")
    return {
        "policy": "src-ip" if route.get("policy") == "policySrc" else "dst-ip",
        "ip_prefix": route["cidr"],
        "nexthop": route["nextHopIP"],
        "route_table": route.get("routeTable") or "",
    }


def _policy_route(route: Mapping[str, Any]) -> dict[str, Any]:
    """Return the columns of a policy route."""
    hops = str(route.get("nextHopIP") or "").split(",") if route["action"] == "reroute" else []
    return {
        "priority": int(route.get("priority") or 0),
        "match": route["match"],
        "action": route["action"],
        "nexthops": tuple(sorted(hop.strip() for hop in hops if hop.strip())),
    }


# -- EIPs and the rules that use them --

NAT_RULES = ("OvnFip", "OvnSnatRule", "OvnDnatRule")
GATEWAY_RULES = ("IptablesFIPRule", "IptablesSnatRule", "IptablesDnatRule")  # of a VpcNatGateway


def with_eip(cluster: Cluster, rule: ObjectManifest) -> ObjectManifest:
    """Return a rule of a VpcNatGateway with the status that its IptablesEIP gives it."""
    eips = (one for one in list_or_empty(cluster, KINDS["IptablesEIP"]) if one.name == rule.spec.get("eip"))
    eip = next(eips, KubeObject())
    status = {
        "ready": eip.status.get("ready"),
        "v4ip": eip.status.get("ip"),
        "natGwDp": eip.spec.get("natGwDp"),
    }
    return replace(rule, status=status)


def _note_translated(cluster: Cluster, rule: ObjectManifest, to: NorthboundTransaction) -> None:
    """Note which pods a rule of a VpcNatGateway is for, and that its EIP is not ready."""
    gateways = (
        one for one in list_or_empty(cluster, KINDS["VpcNatGateway"]) if one.name == rule.status["natGwDp"]
    )
    vpc = next(gateways, KubeObject()).spec.get("vpc")
    inside = rule.spec.get("internalIp") or rule.spec["internalCIDR"]
    ends = [
        end
        for end in cluster.inventory().endpoints
        if end.vpc == vpc and end.lsp and in_networks(end.ip(4), inside)
    ]
    note_selected(rule, ends, inside, to)
    if not rule.status["ready"]:
        to.notes.append(
            tr(
                "{kind} {name} is not ready, so its rules have no effect.",
                kind="IptablesEIP",
                name=rule.spec["eip"],
            )
        )


def put_nat_rule(cluster: Cluster, rule: ObjectManifest, to: NorthboundTransaction) -> None:
    """Write an OvnFip, OvnSnatRule or OvnDnatRule; the others have no row. Raises Unsupported for one in use."""
    spec = rule.spec
    get = cluster.source.get
    if rule.old.status.get("ready") and spec != rule.old.spec:
        raise UnsupportedChangeError(
            tr(
                "Kube-OVN does not apply changes to {kind} {name} while it is ready.",
                kind=rule.kind,
                name=rule.name,
            ),
            tr("Delete it and create it again."),
        )
    if rule.kind in GATEWAY_RULES:
        _note_translated(cluster, rule, to)
    if rule.old.status.get("ready") or rule.kind not in NAT_RULES:
        return
    inside = rule.as_object().values("v4Ip v6Ip v4IpCidr v6IpCidr")
    vpc = spec.get("vpc")
    if (spec.get("ipName") or spec.get("vpcSubnet")) and not spec.get("v4IpCidr"):
        kind, field = ("Subnet", "vpcSubnet") if spec.get("vpcSubnet") else ("IP", "ipName")
        owner = get(KINDS[kind], "", spec[field])
        inside = owner.values("cidrBlock ipAddress")
        vpc = owner.spec.get("vpc") or get(SUBNETS, "", owner.spec["subnet"]).spec["vpc"]
    outside = get(KINDS["OvnEip"], "", spec["ovnEip"]).values("v4Ip v6Ip")
    if not outside:
        raise cannot_apply(f"OvnEip {spec['ovnEip']}: spec.v4Ip")
    for external, internal in ((one, other) for one in outside for other in inside if _ip(one) == _ip(other)):
        if rule.kind == "OvnDnatRule":
            vips = {with_port(external, spec["externalPort"]): with_port(internal, spec["internalPort"])}
            made = to.insert("Load_Balancer", {"name": rule.name, "protocol": spec["protocol"], "vips": vips})
        else:
            kind = "snat" if rule.kind == "OvnSnatRule" else "dnat_and_snat"
            made = to.insert("NAT", {"type": kind, "external_ip": external, "logical_ip": internal})
        to.relate(str(vpc), "load_balancer" if rule.kind == "OvnDnatRule" else "nat", [made])
