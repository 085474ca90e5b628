"""Kube-OVN's objects in trouble: not ready, rejected by the controller, or subnets without free addresses."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks, parse_networks
from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import has_port, is_routed
from ko_tui.backend.cluster.pods import node_is_ready
from ko_tui.backend.cluster.static_routes import unused_routes
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    KUBE_OVN_KINDS,
    NETWORK_POLICIES,
    NODES,
    Cancel,
    ForbiddenError,
    NotFoundError,
    NotInSnapshotError,
)
from ko_tui.backend.status.components import seconds_since
from ko_tui.backend.status.model import Fault, Health, UnreadyObject, listed
from ko_tui.backend.views import DEFAULT_PROVIDER, DEFAULT_VPC
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.regex import regex

_SECURED = ("port_security!=[]",)
AGE = 30.0  # seconds for which the objects are used again
STARTING = 60.0  # seconds that an object may take to become ready
PARALLEL = 4


class _Kind(NamedTuple):
    """A kind of kubeovn.io. ``refers`` is the field of its spec that names an object of kind ``target``."""

    refers: str = ""
    target: str = ""


KINDS: dict[str, _Kind] = {
    "Vpc": _Kind(),
    "VpcNatGateway": _Kind(),
    "IptablesEIP": _Kind("natGwDp", "VpcNatGateway"),
    "IptablesSnatRule": _Kind("eip", "IptablesEIP"),
    "IptablesFIPRule": _Kind("eip", "IptablesEIP"),
    "IptablesDnatRule": _Kind("eip", "IptablesEIP"),
    "OvnEip": _Kind(),
    "OvnSnatRule": _Kind("ovnEip", "OvnEip"),
    "OvnFip": _Kind("ovnEip", "OvnEip"),
    "OvnDnatRule": _Kind("ovnEip", "OvnEip"),
    "VpcEgressGateway": _Kind(),
    "ProviderNetwork": _Kind(),
    "Subnet": _Kind(),
    "SecurityGroup": _Kind(),
    "Vlan": _Kind(),
    "IPPool": _Kind(),
}
"""Those with a status that says whether they work. There are few of each, even in a large cluster."""
_GATEWAY = regex(r"([^,:\s]+)(?::[^,]+)?")  # "node1, node2" or "node1:172.18.0.2"
NAT = ("VpcNatGateway", "Iptables", "Ovn")  # how kinds of NAT begin
EIPS = ("IptablesEIP", "OvnEip")
_SERVES = ("v4Ip", "internalIP", "internalIp", "internalCIDR", "v4IpCidr", "vpcSubnet", "ipName")


class _Listed(NamedTuple):
    """The objects of one kind: the names of all, and what is wrong."""

    names: frozenset[str] = frozenset()
    unready: tuple[UnreadyObject, ...] = ()
    full: tuple[Fault, ...] = ()


def read_objects(cluster: Cluster, health: Health, cancel: Cancel | None = None) -> None:
    """Add the objects that are not ready, and the full subnets.

    Raises Forbidden or NotInSnapshotError when one kind cannot be listed.
    """
    listed: dict[str, _Listed] = {}
    refused: KoError | None = None

    def ask(kind: str) -> _Listed:
        return cluster.cache.get(
            (tr("status of"), kind), lambda: _list(cluster, kind, cancel), max_age=AGE
        ).value

    rules = [kind for kind, about in KINDS.items() if about.target in EIPS]
    for kinds in ([kind for kind in KINDS if kind not in rules], rules):
        # Most clusters have no EIP, and so no rules.
        wanted = [
            kind for kind in kinds if kind not in rules or listed.get(KINDS[kind].target, _Listed()).names
        ]
        for kind, answer in map_parallel(wanted, ask, parallel=PARALLEL, cancel=cancel):
            if isinstance(answer, _Listed):
                listed[kind] = answer
            elif isinstance(answer, (ForbiddenError, NotInSnapshotError)):
                refused = answer
            else:
                raise answer
    for kind in KINDS:
        if kind in listed:
            health.unready += [_with_cause(one, listed) for one in listed[kind].unready]
            health.faults += listed[kind].full
    if refused is not None:
        raise refused


def _list(cluster: Cluster, kind: str, cancel: Cancel | None) -> _Listed:
    resource = KUBE_OVN_KINDS[kind]
    try:
        items = cluster.source.list(resource, cancel=cancel).items
    except NotFoundError:  # an older release: it need not be asked again at once
        return _Listed()
    unready = (unready_object(cluster, kind, item) for item in items if not item.metadata.deletion_timestamp)
    return _Listed(
        frozenset(item.name for item in items),
        tuple(one for one in unready if one is not None),
        tuple(full for item in items if kind == "Subnet" and (full := full_subnet(item)) is not None),
    )


def unready_object(cluster: Cluster, kind: str, item: KubeObject) -> UnreadyObject | None:
    """Return an object with why it is not ready; None when it is, or is new."""
    failed: Mapping[str, Any] = next((c for c in _conditions(item) if c.get("status") == "False"), {})
    reason = ": ".join(str(failed[part]) for part in ("node", "reason", "message") if failed.get(part))
    if kind in ("Subnet", "IPPool"):  # the controller says so only after an error
        return UnreadyObject(kind, item.key, reason) if failed else None
    if kind == "Vlan":
        conflict = tr("another Vlan of its provider network has the same ID")
        return UnreadyObject(kind, item.key, conflict) if item.status.get("conflict") else None
    if kind == "SecurityGroup":
        late = [way for way in ("ingress", "egress") if item.status.get(f"{way}LastSyncSuccess") is False]
        ready = not late
        reason = tr("not applied: {rules}", rules=", ".join(late))
    else:
        # Older releases do not say it of a gateway.
        ready = item.status.get("standby" if kind == "Vpc" else "ready", kind in ("Vpc", "VpcNatGateway"))
    # An OvnEip for a node is ready only once the node uses it.
    if ready or (kind == "OvnEip" and item.spec.get("type") == "lsp"):
        return None
    since = str(failed.get("lastTransitionTime") or item.metadata.creation_timestamp)
    if cluster.live and since and seconds_since(cluster, since) < STARTING:
        return None
    nodes = tuple(str(node) for node in item.status.get("notReadyNodes") or ())
    serves = next((str(item.spec[field]) for field in _SERVES if item.spec.get(field)), "")
    return UnreadyObject(
        kind, item.key, reason, str(item.spec.get(KINDS[kind].refers) or ""), nodes, serves=serves
    )


def _conditions(item: KubeObject) -> Sequence[Mapping[str, Any]]:
    return [c for c in item.status.get("conditions") or () if c.get("type") in ("Ready", "Validated")]


def full_subnet(subnet: KubeObject) -> Fault | None:
    """Return a subnet with addresses in use and none left, of the first such family."""
    for family, name in (("v4", "IPv4"), ("v6", "IPv6")):
        left, used = (_number(subnet.status.get(f"{family}{part}IPs")) for part in ("available", "using"))
        if left == 0 and used and subnet.spec.get("protocol") in (name, "Dual", None):
            seen = tr("{used} {family} addresses in use", used=used, family=name)
            return Fault("subnet.full", subnet.name, seen, facts={"family": name})
    return None


def _number(value: object) -> int | None:
    """Return a count, which some releases write as a text."""
    try:
        return int(float(str(value)))
    except (ValueError, OverflowError):
        return None


def _with_cause(one: UnreadyObject, listed: Mapping[str, _Listed]) -> UnreadyObject:
    """Return the object with the reason that its EIP or gateway gives, where its own status gives none."""
    target = KINDS[one.kind].target
    if one.reason or not one.refers_to or target not in listed:
        return one
    missing = one.refers_to not in listed[target].names
    unready = any(other.name == one.refers_to for other in listed[target].unready)
    if not missing and not unready:
        return one
    reason = (
        tr("{kind} {name} does not exist", kind=target, name=one.refers_to)
        if missing
        else tr("{kind} {name} is not ready", kind=target, name=one.refers_to)
    )
    return replace(one, reason=reason, missing=missing)


# -- Objects that the northbound database lacks --


_WRITTEN = {
    "NetworkPolicy": NETWORK_POLICIES,
    **{
        kind: KUBE_OVN_KINDS[kind]
        for kind in ("Vpc", "Subnet", "Vlan", "SecurityGroup", "OvnFip", "OvnSnatRule")
    },
}


def missing_rows(cluster: Cluster, cancel: Cancel | None = None) -> list[Fault]:
    """Return the objects that lack a row in the northbound database. Raises KoError kinds."""
    return cluster.cache.get("missing rows", lambda: list(_missing(cluster, cancel)), max_age=AGE).value


def _missing(cluster: Cluster, cancel: Cancel | None) -> Iterator[Fault]:
    rows: set[tuple[str, str]] = set()
    for table in ("Logical_Switch", "Logical_Router_Port"):
        rows |= {(table, str(row["name"])) for row in cluster.rows("nb", table, ("name",)).value}
    ports = cluster.rows("nb", "Logical_Switch_Port", ("name", "tag"), where=('type!=""',)).value
    tags = {str(row["name"]): next(iter(many(row["tag"])), 0) for row in ports}
    rows |= {("Logical_Switch_Port", name) for name in tags}
    for route in unused_routes(cluster):
        if route.why != "bfd":  # that is told of the session
            seen = text_for(f"health.unused.{route.why}", prefix=route.prefix, hop=route.hop)
            yield Fault("route.unused", route.router, seen, "transit" if route.why == "transit" else "")
    secured = cluster.rows("nb", "Logical_Switch_Port", ("addresses", "port_security"), where=_SECURED).value
    words = [
        [{*" ".join(many(row[one])).split()} for one in ("port_security", "addresses")] for row in secured
    ]
    vips = {
        word for allowed, own in words for word in allowed - own if "/" not in word and parse_networks(word)
    }
    for row in cluster.rows("sb", "Address_Set", ("addresses",)).value if vips else ():
        vips -= {*many(row["addresses"])}
    for row in cluster.rows("nb", "Logical_Router", ("name", "policies", "static_routes")).value:
        rows.add(("Logical_Router", str(row["name"])))
        policies = len(many(row["policies"]))
        routes = len(many(row["static_routes"]))
        if row["name"] == DEFAULT_VPC and not (policies and routes):
            seen = text_for("checks.router.policies.evidence", policies=policies, routes=routes)
            yield Fault("router.policies", DEFAULT_VPC, seen, facts={"policies": policies, "routes": routes})
    groups = cluster.rows("nb", "Port_Group", ("external_ids", "acls")).value
    rows |= {
        ("Port_Group", f"{key}/{name}") for row in groups for key, name in (row["external_ids"] or {}).items()
    }
    nat = cluster.rows("nb", "NAT", ("external_ip", "logical_ip")).value
    rows |= {("NAT", f"{row['external_ip']} {row['logical_ip']}") for row in nat}
    # Without NetworkPolicies, or when kube-ovn-controller ignores them, the groups of nodes have no ACLs.
    enforced = any(row["acls"] and "node" in (row["external_ids"] or {}) for row in groups)
    ready = {node.name for node in cluster.source.list(NODES, cancel=cancel).items if node_is_ready(node)}

    def ask(kind: str) -> Sequence[KubeObject]:
        try:
            return cluster.source.list(_WRITTEN[kind], cancel=cancel).items
        except NotFoundError:  # an older release
            return ()

    for kind, items in map_parallel(_WRITTEN, ask, parallel=PARALLEL, cancel=cancel):
        if isinstance(items, KoError):
            raise items
        for item in items:
            new = cluster.live and seconds_since(cluster, item.metadata.creation_timestamp) < STARTING
            if new or item.metadata.deletion_timestamp or (kind == "NetworkPolicy" and not enforced):
                continue
            named = item.status.get("activateGateway") or item.spec.get("gatewayNode") or ""
            gateways = _GATEWAY.findall(str(named))
            chosen = gateways or not item.spec.get("gatewayNodeSelectors")
            if item.spec.get("gatewayType") == "centralized" and chosen and not ready & set(gateways):
                yield Fault("subnet.gateway", item.name, ", ".join(gateways) or tr("none"))
            by_nodes = item.spec.get("gatewayType") == "distributed" and not item.spec.get("vlan")
            if by_nodes and (item.spec.get("vpc") or DEFAULT_VPC) == DEFAULT_VPC:
                cidr = str(item.spec.get("cidrBlock"))
                yield from (
                    Fault("subnet.vip", item.name, vip) for vip in sorted(vips) if in_networks(vip, cidr)
                )
            for subnet in item.status.get("subnets") or () if kind == "Vlan" else ():
                tag = tags.get(f"localnet.{subnet}")
                wanted = int(item.spec.get("id") or 0)
                if tag not in (None, wanted):
                    facts = {"vlan": item.name, "id": wanted, "tag": tag}
                    yield Fault(
                        "subnet.tag", subnet, text_for("checks.subnet.tag.evidence", **facts), facts=facts
                    )
            if missing := [table for table, name in _rows_of(kind, item) if (table, name) not in rows]:
                key = "health.no_router_port" if missing[0].endswith("_Port") else "health.no_row"
                yield Fault("object.missing", item.key, text_for(key, table=missing[0]), kind)


def _rows_of(kind: str, item: KubeObject) -> Iterator[tuple[str, str]]:
    """Yield table and name of the rows that kube-ovn-controller writes for an object; of a port group its owner."""
    if kind == "Vpc":
        yield "Logical_Router", item.name
    elif kind == "SecurityGroup":
        yield "Port_Group", f"sg/{item.name}"
    elif kind == "NetworkPolicy":
        letter = item.name[:1].isalpha()
        yield "Port_Group", f"np/{item.namespace}/{'' if letter else 'np'}{item.name}"
    elif kind in ("OvnFip", "OvnSnatRule"):
        inside = item.status.get("v4Ip") or item.status.get("v4IpCidr")
        if inside and item.status.get("v4Eip") and item.status.get("ready"):  # else that is told
            yield "NAT", f"{item.status['v4Eip']} {inside}"
    elif has_port(str(item.spec.get("provider") or DEFAULT_PROVIDER)):
        yield "Logical_Switch", item.name
        if is_routed(item.spec):
            vpc = item.spec.get("vpc") or DEFAULT_VPC
            yield "Logical_Router_Port", f"{vpc}-{item.name}"
            yield "Logical_Switch_Port", f"{item.name}-{vpc}"


def custom_resources(health: Health) -> Iterator[Finding]:
    """Find objects that are not ready, those of NAT together since one cause stops several."""
    if nat := [one for one in health.unready if one.kind.startswith(NAT)]:
        first = next((one for one in nat if one.missing), nat[0])
        yield _not_ready(health, "nat.not_ready", nat, first, "missing" if first.missing else "")
    for kind in KINDS:
        others = [one for one in health.unready if one.kind == kind and one not in nat]
        others = [one for one in others if not (one.nodes and set(one.nodes) <= health.not_ready.keys())]
        if others:
            yield _not_ready(health, "object.not_ready", others, others[0], kind)


def _not_ready(
    health: Health, key: str, objects: Sequence[UnreadyObject], first: UnreadyObject, case: str
) -> Finding:
    """Return a finding on objects; the next step is about ``first``."""
    kind = KINDS[first.kind]
    (namespace, _, name) = first.name.rpartition("/")
    words = ["kubectl", "describe", *(["-n", namespace] if namespace else [])]
    return make_finding(
        key,
        case,
        count=len(objects),
        kind=objects[0].kind,
        name=objects[0].name,
        reasons=_reasons(objects),
        namespace=health.namespace,
        target=kind.target,
        refers_to=first.refers_to,
        field=kind.refers,
        first=first.name,
        first_kind=first.kind,
        command=shlex.join([*words, f"{KUBE_OVN_KINDS[first.kind].plural}.kubeovn.io", name]),
    )


def _reasons(objects: Sequence[UnreadyObject]) -> str:
    """Return why each is not ready, with its name unless the title has it."""
    reasons = [
        one.reason
        or (tr("not ready on {nodes}", nodes=", ".join(one.nodes)) if one.nodes else "")
        or tr("its status gives no reason")
        for one in objects
    ]
    if len(objects) == 1:
        return reasons[0]
    names = [f"{one.kind} {one.name}" for one in objects]
    return listed([tr("{name}: {reason}", name=n, reason=r) for n, r in zip(names, reasons, strict=True)])
