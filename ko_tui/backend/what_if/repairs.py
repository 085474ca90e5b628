"""Changes of Kubernetes objects that would let a lost connection through, each tried on a copy of the databases."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from difflib import get_close_matches
from itertools import combinations, islice
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.addresses import in_networks, parse_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.kinds import CLUSTER_POLICY_KINDS, KINDS
from ko_tui.backend.cluster.label_selectors import selector_matches
from ko_tui.backend.cluster.lookup import find_destination, find_source, list_or_empty, owner_of_address
from ko_tui.backend.cluster.manifests import manifest_of
from ko_tui.backend.cluster.services import slice_addresses
from ko_tui.backend.diagnosis.cause import Cause
from ko_tui.backend.diagnosis.policy_rules import (
    NAMESPACE_NAME,
    SIDES,
    Peer,
    Spec,
    matches_peer,
    matches_port,
)
from ko_tui.backend.inventory.whois import whose
from ko_tui.backend.objects import KubeObject, Metadata
from ko_tui.backend.reach.comparison import (
    NetworkComparison,
    OnProgress,
    PortRange,
    comparable_endpoints,
    compare,
    comparison_json,
)
from ko_tui.backend.reach.connectivity import endpoint_addresses
from ko_tui.backend.reach.network_state import NetworkState, Traffic
from ko_tui.backend.reach.reachability import Reach, judge
from ko_tui.backend.source import ENDPOINT_SLICES, PODS
from ko_tui.backend.trace.plan import make_plan
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.backend.trace.whole import trace_whole_path
from ko_tui.backend.views import DEFAULT_VPC
from ko_tui.backend.what_if.edits import LABELS, Edit, owner_of
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError
from ko_tui.backend.what_if.networks import GATEWAY_RULES, NAT_RULES, gateway_nodes
from ko_tui.backend.what_if.overrides import overridden_objects
from ko_tui.backend.what_if.ovn_copy import OvnCopy
from ko_tui.backend.what_if.policies import Workloads
from ko_tui.backend.what_if.selections import wide_selections
from ko_tui.backend.what_if.trial import prepare_change
from ko_tui.backend.what_if.validation import ObjectRefusedError
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT, Protocol

MOST = 3  # repairs that are offered
TRIED = 10  # changes that are tried
TOGETHER = 3  # objects that one repair may change
LEAVING = ("leaves", "resolve")  # reasons of a packet that OVN hands to a network outside


class Repair(Struct, frozen=True):
    """Changes that together let a connection through, and what else they do.

    ``others`` is how many other pairs change, ``opened`` how many of them gain connections. ``selects`` has a sentence
    for each selection beyond the two workloads. ``overrides`` are the objects whose rules no longer decide.
    """

    edits: Sequence[Edit]
    result: NetworkComparison
    others: int
    opened: int
    selects: Sequence[str] = ()
    overrides: Sequence[str] = ()

    @property
    def breaks(self) -> bool:
        """Whether other connections are lost."""
        return any(effect.kind == "lost" for effect in self.result.effects)

    @property
    def exact(self) -> bool:
        """Whether it changes only this connection, also for future pods, and overrides no other object."""
        return not (self.others or self.selects or self.overrides)

    @property
    def rank(self) -> tuple[int, ...]:
        """Return a sort key: the repair with the fewest side effects comes first."""
        return self.breaks, len(self.overrides), not self.exact, self.others, len(self.edits)

    def is_part_of(self, edits: Iterable[Edit]) -> bool:
        """Return whether these edits include all of its changes."""
        changes = [replace(edit, causes=()) for edit in edits]
        return all(replace(edit, causes=()) in changes for edit in self.edits)


def find_repairs(
    cluster: Cluster, copy: OvnCopy, request: TraceRequest, on_progress: OnProgress
) -> tuple[Reach, list[Repair]]:
    """Return whether a connection works, and if not the repairs, those with the fewest side effects first,
    and last those that break a connection.

    Raises as ``try_change`` does, and UsageError for a request that is wrong.
    """
    source = find_source(cluster, request.source, request.namespace)
    destination = find_destination(cluster, request.destination, request.namespace)
    leaves = destination.kind == "address" != source.kind
    found = dict[tuple[object, ...], Repair]()
    listing = cluster.pool.submit(cluster.inventory)
    with copy, closing(NetworkState(cluster, listing.result(), databases := copy.databases())) as before:
        inventory = listing.result()
        first, waiting = _tried(before, request, source, destination, {})
        for edits in islice(waiting, TRIED):  # the list grows
            if len(found) == MOST:
                break
            if any(repair.is_part_of(edits.values()) for repair in found.values()):
                continue  # fewer of these changes are enough
            copy.restore(databases["nb"])
            try:
                objects = [ObjectManifest.of(e.kind, e.changed) for e in edits.values() if not e.remove]
                for edit in edits.values():
                    copy.nbctl(edit.remove) if edit.remove else None
                applied = prepare_change(cluster, copy, objects)()
            except (
                UnsupportedChangeError,
                ObjectRefusedError,
            ):  # a limit of this release, such as the highest priority
                continue
            if applied.refused:
                continue
            with closing(
                NetworkState(cluster, inventory, copy.databases(), applied.objects, before)
            ) as after:
                now, more = _tried(after, request, source, destination, edits)
                waiting += more if len(edits) < TOGETHER else ()
                if now.reached or (leaves and now.key in LEAVING and not more):
                    result = compare(before, after, comparable_endpoints(inventory.endpoints), on_progress)
                    result.notes += [
                        tr(
                            "The packets then leave the cluster. Whether {end} responds is unknown.",
                            end=destination.key,
                        )
                    ] * leaves
                    result.notes += _pinned(edits.values(), (source, destination))
                    others = _others(after.cluster, result, source, destination, request)
                    made = [*edits.values()]
                    selects = wide_selections(made)
                    overrides = overridden_objects(after, made, source, destination)
                    repair = Repair(made, result, len(others), sum(others.values()), selects, overrides)
                    found.setdefault((*edits, *result.effects, *selects, *overrides), repair)
    if first.reached is not False:  # the copy has neither the nodes nor the cluster's own flows
        first = judge(cluster, request, source)[0]
    if not first.reached and not found:
        first = replace(first, next_steps=_next_steps(cluster, request))
    return first, sorted(found.values(), key=lambda repair: repair.rank)


def _pinned(edits: Iterable[Edit], ends: Sequence[Endpoint]) -> list[str]:
    """Return a note on each pod whose address the edits add."""
    before, after = (" ".join(texts) for texts in zip(*(edit.texts() for edit in edits), strict=True))
    named = (end for end in ends if end.uid and any(after.count(ip) > before.count(ip) for ip in end.ips))
    return [
        tr("It names the address of {name}, which may change when the pod is recreated.", name=end.key)
        for end in named
        if end.kind == "pod"
    ]


def _next_steps(cluster: Cluster, request: TraceRequest) -> Sequence[str]:
    """Return what a trace of the packet advises, without the step that leads here."""
    try:
        steps = trace_whole_path(cluster, None, make_plan(cluster, request)).whole.next_steps
    except KoError as error:
        steps = [error.next_step]
    own = text_for("next.fix", words="").partition("ko-tui")[0]
    return [step for step in steps if step and not step.startswith((own, "--"))]


def _tried(
    state: NetworkState, request: TraceRequest, source: Endpoint, destination: Endpoint, made: dict[str, Edit]
) -> tuple[Reach, list[dict[str, Edit]]]:
    """Return whether a connection works after some edits, and these with each that may follow."""
    found, cause = judge(state.cluster, request, source)
    more = () if found.reached else ways(Case(state, request, source, destination, found, cause))
    steps = ({str(e): _combined(made.get(str(e), e), e, cause) for e in way} for way in more)
    return found, [made | step for step in steps if step]


def _combined(earlier: Edit, edit: Edit, cause: Cause) -> Edit:
    """Return two edits of one object as one."""
    return replace(edit, thing=earlier.thing, causes=(*earlier.causes, cause))


def repairs_json(found: Reach, repairs: Sequence[Repair]) -> dict[str, Any]:
    """Return the result of ``find_repairs`` as JSON."""
    return {
        "works": found.reached,
        "reason": found.key,
        "cause": found.why,
        "next_steps": found.next_steps,
        "repairs": [_repair_json(repair) for repair in repairs],
    }


def _repair_json(repair: Repair) -> dict[str, Any]:
    edits = repair.edits
    return {
        "objects": [manifest_of(edit.kind, edit.changed, to_apply=True) for edit in edits if edit.creates],
        "patches": [edit.patch_json() for edit in edits if not (edit.creates or edit.remove)],
        "commands": [["nbctl", *edit.remove] for edit in edits if edit.remove],
        "exact": repair.exact,
        "other_pairs": repair.others,
        "selects": list(repair.selects),
        "overrides": list(repair.overrides),
        "managed_by": [owner_of(edit.thing) or None for edit in edits],
        **comparison_json(repair.result),
    }


def _others(
    cluster: Cluster, result: NetworkComparison, source: Endpoint, wanted: Endpoint, request: TraceRequest
) -> dict[tuple[str, str], bool]:
    """Return the pairs that change beside the wanted connection, and whether they gain. With other ports it counts."""
    behind = endpoint_addresses(cluster) if wanted.kind == "service" else {}
    ips = {*wanted.ips, *(each for ip in wanted.ips for each in behind.get(ip, ()))}
    return {
        (one.key, other.key): effect.kind == "gained"
        for effect in sorted(result.effects, key=lambda effect: effect.kind == "gained")
        for one in effect.sources
        for other in effect.destinations
        if one.key != source.key
        or ips.isdisjoint(other.ips)
        or not _is_one_port(effect.traffic, request.protocol)
    }


def _is_one_port(traffic: Sequence[PortRange], protocol: Protocol) -> bool:
    port = traffic[0].low  # behind a Service or NAT it is not that of the request
    return all((ports.protocol, ports.low, ports.high) == (protocol, port, port) for ports in traffic)


# -- What may be changed --


class Case(Struct, frozen=True):
    """A connection in one state of the network: what becomes of it, and why."""

    state: NetworkState
    request: TraceRequest
    source: Endpoint
    destination: Endpoint
    found: Reach
    cause: Cause

    def all(self, kind: str) -> dict[str, KubeObject]:
        """Return the objects of a kind by their key; none where they cannot be listed."""
        return {each.key: each for each in list_or_empty(self.state.cluster, KINDS[kind])}


def ways(case: Case) -> Iterator[Sequence[Edit]]:
    """Yield the changes that may let a packet through, the smallest first; each has one object or two."""
    cluster = case.state.cluster
    cause = case.cause
    thing = case.cause.thing
    if case.found.reached is None and case.destination.kind == "address":
        thing = None  # it leaves the cluster already
    if thing is not None and thing.kind in _HOLDERS:
        yield from zip(_removal(cluster, thing))
    elif thing is not None and thing.kind in _EDITS:
        current = cluster.source.get(KINDS[thing.kind], thing.namespace, thing.name)
        for spec in _EDITS[thing.kind](cluster, current, cause):
            yield [_edit(thing.kind, current, **spec)]
        yield from zip(_labels(cluster, current, cause) if thing.kind == "NetworkPolicy" else ())
    yield from zip(_annotations(case))
    yield from zip(_mistyped(case)) if "address" in (case.source.kind, case.destination.kind) else ()
    if case.source.kind == "address":
        yield from _way_in(case)
    else:
        yield from zip(_way_out(case)) if case.destination.kind == "address" else _peering(case)


def _edit(kind: str, thing: KubeObject, /, **spec: Any) -> Edit:
    """Return an object with other values in some fields of its spec."""
    return Edit(kind, thing, replace(thing, spec={**thing.spec, **spec}))


def _new(kind: str, name: str, /, **spec: Any) -> Edit:
    return _edit(kind, KubeObject(Metadata(name)), **spec)


def _pod_edit(pod: KubeObject, **metadata: Any) -> Edit:
    return Edit("Pod", pod, replace(pod, metadata=replace(pod.metadata, **metadata)))


def _annotations(case: Case) -> Iterator[Edit]:
    """Yield the pod whose security groups refuse the packet with one more group, and without each of its own."""
    cluster = case.state.cluster
    cause = case.cause
    end = owner_of_address(cluster, cause.target) if cause.direction == "ingress" else case.source
    if end is not None and cause.thing is not None and cause.thing.name in (own := end.security_groups):
        pod = cluster.source.get(PODS, end.namespace, end.name)
        key = f"{end.provider}.kubernetes.io/"
        more = ((*own, name) for name in case.all("SecurityGroup") if name not in own)
        for groups in (*islice(more, 2), *combinations(own, len(own) - 1)):
            yield _pod_edit(pod, annotations=pod.annotations | {f"{key}security_groups": ",".join(groups)})


def _way_out(case: Case) -> Iterator[Edit]:
    """Yield what a packet needs to leave the cluster: a route of its VPC, a gateway node that is ready, or SNAT."""
    end = case.source
    address = case.destination.ips[0]
    external = _external(case, case.source.vpc)
    subnet = case.all("Subnet").get(end.switch, KubeObject())
    family = 6 if ":" in address else 4
    gateways = {
        name: one for name, one in case.all("VpcNatGateway").items() if one.spec.get("vpc") == end.vpc
    }
    if case.found.key in ("no_route", "own_hop") and (vpc := case.all("Vpc").get(end.vpc)):
        hops = (ip for one in (*gateways.values(), *external.values()) for ip in one.values("lanIp gateway"))
        for hop in (ip for ip in hops if (":" in ip) == (family == 6)):
            yield _edit("Vpc", vpc, staticRoutes=_with(vpc, "staticRoutes", _route(address, hop)))
    if subnet.spec.get("gatewayType") == "centralized" and not gateway_nodes(case.state.cluster, subnet.spec):
        yield _edit("Subnet", subnet, gatewayNode=end.node)
    way = case.state.outcome(end, case.destination, Traffic(family, Protocol.ICMP))
    if way.physical and not case.state.external(end, family):
        yield from (_new("OvnSnatRule", end.lsp, ovnEip=name, ipName=end.lsp) for name in external)
        eips = (name for name, eip in case.all("IptablesEIP").items() if eip.spec.get("natGwDp") in gateways)
        for name in islice(eips, family == 4):
            yield _new("IptablesSnatRule", end.lsp, eip=name, internalCIDR=_network(end.ip(4)))


def _with(vpc: KubeObject, field: str, item: Spec) -> list[Spec]:
    """Return a list of a Vpc with an item, once."""
    return [*(each for each in vpc.spec.get(field) or () if each != item), item]


def _route(address: str, hop: str) -> Spec:
    return {"policy": "policyDst", "cidr": _network(address), "nextHopIP": hop.partition("/")[0]}


def _rules(case: Case) -> Iterator[tuple[str, KubeObject]]:
    return ((kind, one) for kind in (*NAT_RULES, *GATEWAY_RULES) for one in case.all(kind).values())


def _mistyped(case: Case) -> Iterator[Edit]:
    """Yield the NAT rules that name an object which does not exist, with the nearest name that does."""
    for field, named in (("ovnEip", "OvnEip"), ("ipName", "IP"), ("eip", "IptablesEIP")):
        rules = [(kind, rule) for kind, rule in _rules(case) if rule.spec.get(field)]
        known = case.all(named) if rules else {}
        for kind, rule in (each for each in rules if each[1].spec[field] not in known):
            yield from (
                _edit(kind, rule, **{field: one}) for one in get_close_matches(rule.spec[field], known, 1)
            )


def _way_in(case: Case) -> Iterator[Sequence[Edit]]:
    """Yield a DNAT rule for the port, and a floating IP for the pod."""
    end = case.destination
    eips = {"ovnEip": case.all("OvnEip"), "eip": case.all("IptablesEIP")}
    port = {"protocol": str(case.request.protocol), "externalPort": str(case.request.dst_port)}
    unused = {name for name, eip in eips["ovnEip"].items() if eip.spec.get("type") == "nat"}
    for kind, rule in _rules(case):
        field = "ovnEip" if kind in NAT_RULES else "eip"
        eip = eips[field].get(rule.spec.get(field, ""), KubeObject())
        unused -= {rule.spec.get("ovnEip")}
        if kind.endswith("DnatRule") and end.key in eip.values("v4Ip v6Ip ip"):
            yield [_new(kind, "-".join((eip.name, *port.values())), **rule.spec | port)]
    if end.lsp and unused:
        yield [_new("OvnFip", end.lsp, ovnEip=min(unused), ipName=end.lsp)]
    for subnet in _external(case, end.vpc).values() if end.lsp and not unused else ():
        net = parse_networks(subnet.spec["cidrBlock"])[0]
        highest = (str(net[-number]) for number in range(2, min(net.num_addresses, 256)))
        for free in islice((ip for ip in highest if whose(case.state.cluster, ip).state == "free"), 1):
            spec = {"externalSubnet": subnet.name, "type": "nat", f"v{net.version}Ip": free}
            yield [_new("OvnEip", end.lsp, **spec), _new("OvnFip", end.lsp, ovnEip=end.lsp, ipName=end.lsp)]


def _external(case: Case, vpc: str) -> dict[str, KubeObject]:
    """Return the external subnets of a VPC, by the name of the OvnEip that its router has there."""
    eips = case.all("OvnEip")
    return {name: one for one in case.all("Subnet").values() if (name := f"{vpc}-{one.name}") in eips}


def _peering(case: Case) -> Iterator[Sequence[Edit]]:
    """Yield the VPCs of both ends with a peering, and each with a route to the other end; none where they overlap."""
    ends = (case.source, case.destination)
    vpcs = case.all("Vpc")
    overlap = any(
        one.overlaps(other) for one in parse_networks(ends[0].cidr) for other in parse_networks(ends[1].cidr)
    )
    if overlap or len(vpcs.keys() & {end.vpc for end in ends if end.ip(4)}) < 2:
        return
    sides = [(here.vpc, there.vpc) for here, there in (ends, ends[::-1])]
    peerings = ((name, each) for name in vpcs for each in vpcs[name].spec.get("vpcPeerings") or ())
    known = {(name, each["remoteVpc"]): each["localConnectIP"].split(",")[0] for name, each in peerings}
    free = next(f"169.254.{n}.0/30" for n in range(256) if f"169.254.{n}." not in str(known))
    link = parse_networks(known.get(sides[0]) or known.get(sides[1]) or free)[0]
    unused = (ip for host in link.hosts() if (ip := f"{host}/{link.prefixlen}") not in known.values())
    own = {side[0]: known.get(side) or next(unused) for side in sides}
    edits = []
    for (here, there), end in zip(sides, ends[::-1], strict=True):
        route = _route(end.ip(4), own[there])
        routes = vpcs[here].spec.get("staticRoutes") or ()
        routed = any(
            r["nextHopIP"] == route["nextHopIP"] and in_networks(end.ip(4), r["cidr"]) for r in routes
        )
        items = {} if routed else {"staticRoutes": route}
        if (here, there) not in known:
            items["vpcPeerings"] = {"remoteVpc": there, "localConnectIP": own[here]}
        if here == DEFAULT_VPC:  # its policies send all else to a node
            items["policyRoutes"] = {"priority": 30500, "match": f"ip4.dst == {end.ip(4)}", "action": "allow"}
        edits.append(_edit("Vpc", vpcs[here], **{key: _with(vpcs[here], key, items[key]) for key in items}))
    yield [edit for edit in edits if edit.changed.spec != edit.thing.spec]


def _removal(cluster: Cluster, thing: ObjectRef) -> Iterator[Edit]:
    """Yield the removal of a northbound row that was made by hand: those of Kube-OVN say whose they are."""
    rows = cluster.rows("nb", thing.kind, ("external_ids",), record=thing.uuid).value
    table, column = _HOLDERS[thing.kind]
    for holder in (
        cluster.rows("nb", table, ("name", column)).value if rows and not rows[0]["external_ids"] else ()
    ):
        if thing.uuid in many(holder[column]):
            row = KubeObject(Metadata(thing.detail))
            yield Edit(thing.kind, row, row, ("remove", table, str(holder["name"]), column, thing.uuid))


def _labels(cluster: Cluster, policy: KubeObject, cause: Cause) -> Iterator[Edit]:
    """Yield the pod at the other end with the labels that a rule for its packet asks for."""
    peer = cause.peer
    side = SIDES[cause.direction]
    for rule in policy.spec.get(cause.direction) or ():
        if rule.get("ports") and not any(matches_port(each, peer) for each in rule["ports"]):
            continue
        for each in rule.get(side) or ():
            asked = (each.get("podSelector") or {}).get("matchLabels")
            if asked and matches_peer({**each, "podSelector": {}}, peer, policy.namespace):
                pod = cluster.source.get(PODS, peer.namespace, peer.name.partition("/")[2].partition("@")[0])
                yield _pod_edit(pod, labels={**pod.labels, **asked})


# -- Fields of the spec of the object that refuses the packet, with other values --


def _network_policy(cluster: Cluster, policy: KubeObject, cause: Cause) -> Iterator[Spec]:
    """Yield the spec with the peer, or with the port, in a rule that has the other; then with a rule of its own."""
    peer = cause.peer
    way = cause.direction
    side = SIDES[way]
    rules = policy.spec.get(way) or []
    own = _peer(cluster, peer, policy.namespace)
    port: Spec = {"protocol": peer.protocol, "port": int(peer.port)} if peer.port.isdecimal() else {}
    for number, rule in enumerate(rules):
        peers = rule.get(side) or []
        ports = rule.get("ports") or []
        if not ports or any(matches_port(each, peer) for each in ports):
            changed = {**rule, side: [*peers, own]}
        elif port and (not peers or any(matches_peer(each, peer, policy.namespace) for each in peers)):
            changed = {**rule, "ports": [*ports, port]}
        else:
            continue
        yield {way: [*rules[:number], changed, *rules[number + 1 :]]}
    yield {way: [*rules, {side: [own]} | ({"ports": [port]} if port else {})]}


def _peer(cluster: Cluster, peer: Peer, namespace: str) -> Spec:
    """Return the peer of a NetworkPolicy that selects the workload of a pod; of anything else the address."""
    if peer.labels is None:
        return {"ipBlock": {"cidr": _network(peer.address)}}
    pods = [pod.labels for pod in cluster.source.list(PODS, namespace=peer.namespace).items]
    selector: Spec = {"podSelector": {"matchLabels": _workload_labels(peer.labels, pods)}}
    if peer.namespace == namespace:
        return selector
    return {"namespaceSelector": {"matchLabels": {NAMESPACE_NAME: peer.namespace}}, **selector}


def _network(address: str) -> str:
    return f"{address}/{128 if ':' in address else 32}"


def _match(peer: Peer, direction: str, target: str) -> str:
    """Return the match of an ACL for the packet alone. Replies go to another port each time, and come from the same."""
    ip = "ip6" if ":" in target else "ip4"
    protocol = peer.protocol.lower()
    source = f"{ip}.src == {peer.address} && " if direction == "ingress" else ""
    is_reply = peer.port == str(DEFAULT_SOURCE_PORT)
    side, number = ("src", peer.source_port) if is_reply else ("dst", peer.port)
    port = f"{protocol}.{side} == {number}" if number.isdecimal() else f"{protocol}{ip[2]}"
    return f"{source}{ip}.dst == {target} && {port}"


def _workload_labels(labels: Mapping[str, str], pods: Sequence[Mapping[str, str]]) -> Mapping[str, str]:
    """Return the labels that name a pod's workload; if these select more pods, all that its pods share.

    Any other label, such as ``env=prod``, may be unique today and select another workload tomorrow.
    """
    shared = {name: value for name, value in labels.items() if name not in LABELS["generated"]}
    names = {name: value for name, value in shared.items() if name in LABELS["workload"]}
    same = all(shared.items() <= pod.items() for pod in pods if names.items() <= pod.items())
    return names if names and same else shared


def _admin_policy(cluster: Cluster, policy: KubeObject, cause: Cause) -> Iterator[Spec]:
    """Yield the spec with a first rule that leaves the packet to NetworkPolicies, or that allows it."""
    peer = cause.peer
    way = cause.direction
    own = _peer(cluster, peer, "")
    block = own.get("ipBlock")
    rule: dict[str, Any] = {SIDES[way]: [{"networks": [block["cidr"]]} if block else {"pods": own}]}
    if peer.port.isdecimal():
        rule["ports"] = [{"portNumber": {"protocol": peer.protocol, "port": int(peer.port)}}]
    for action in ("Pass", "Accept" if policy.kind == "ClusterNetworkPolicy" else "Allow"):
        yield {way: [{"action": action, **rule}, *(policy.spec.get(way) or [])]}


def _security_group(_: Cluster, group: KubeObject, cause: Cause) -> Iterator[Spec]:
    """Yield the spec with a rule for the address, after those that there are, then before them."""
    peer = cause.peer
    side = f"{cause.direction}Rules"
    port = int(peer.port) if peer.port.isdecimal() else 0
    rules = group.spec.get(side) or []
    taken = [int(each.get("priority") or 0) for each in rules] or [0]
    for priority in (max(taken) + 1, min(taken) - 1):
        rule = {
            "ipVersion": "ipv6" if ":" in peer.address else "ipv4",
            "protocol": peer.protocol.lower(),
            "priority": priority,
            "remoteType": "address",
            "remoteAddress": peer.address,
            "policy": "allow",
        }
        ports = {"portRangeMin": port, "portRangeMax": port} if port else {}
        yield {side: [*rules, rule | ports]}


def _subnet(_: Cluster, subnet: KubeObject, cause: Cause) -> Iterator[Spec]:
    """Yield the spec of a private subnet that lets the other end in, or that of one whose ACLs allow the packet."""
    spec = subnet.spec
    peer = cause.peer
    match = _match(cause.peer, cause.direction, cause.target)
    if spec.get("private"):
        inside = in_networks(peer.address, str(spec.get("cidrBlock") or ""))
        other = cause.target if inside else peer.address
        yield {"allowSubnets": [*(spec.get("allowSubnets") or []), _network(other)]}
    if acls := spec.get("acls"):
        side = "to-lport" if cause.direction == "ingress" else "from-lport"
        first = 1 + max(int(each.get("priority") or 0) for each in acls)
        own = {"direction": side, "priority": first, "match": match, "action": "allow-related"}
        yield {"acls": [*acls, own]}


def _vpc(_: Cluster, vpc: KubeObject, cause: Cause) -> Iterator[Spec]:
    """Yield the spec with a policy route for the packet alone; then without each of the routes."""
    policies = vpc.spec.get("policyRoutes") or []
    if cause.peer.address and policies:
        first = 1 + max(int(each.get("priority") or 0) for each in policies)
        own = {"priority": first, "match": _match(cause.peer, "ingress", cause.target), "action": "allow"}
        yield {"policyRoutes": [*policies, own]}
    for field in ("policyRoutes", "staticRoutes"):
        routes = vpc.spec.get(field) or []
        for number, route in enumerate(routes):
            if route.get("action") != "allow":
                yield {field: [*routes[:number], *routes[number + 1 :]]}


def _service(cluster: Cluster, service: KubeObject, cause: Cause) -> Iterator[Spec]:
    """Yield the spec with a selector or a name of a port that pods have, where they have not; and with the port."""
    spec = service.spec
    pods = cluster.source.list(PODS, namespace=service.namespace).items
    selector = spec.get("selector") or {}
    ports = spec.get("ports") or []
    peer = cause.peer
    chosen = [pod for pod in pods if selector_matches({"matchLabels": selector}, pod.labels)]
    if not selector and not slice_addresses(
        list_or_empty(cluster, ENDPOINT_SLICES, namespace=service.namespace), service.name
    ):
        named = {name for pod in pods for name, value in pod.labels.items() if value == service.name}
        yield from ({"selector": {name: service.name}} for name in sorted(named)[:2])
    for name, value in selector.items() if not chosen else ():
        others = {other: selector[other] for other in selector if other != name}
        labels = (pod.labels.items() for pod in pods if others.items() <= pod.labels.items())
        known = {"=".join(label): label for each in labels for label in each}
        for near in get_close_matches(f"{name}={value}", known, 1, 0.7):
            yield {"selector": others | dict([known[near]])}
        yield from [{"selector": others}] if others else ()
    names = Workloads(cluster).named_ports(service.namespace)
    for wrong in (
        port for port in ports if isinstance(port.get("targetPort"), str) and matches_port(port, peer)
    ):
        for near in {*get_close_matches(wrong["targetPort"], [*names], 1)} - {wrong["targetPort"]}:
            yield {"ports": [port | {"targetPort": near} if port is wrong else port for port in ports]}
    if ports and peer.port and not any(matches_port(each, peer) for each in ports):
        port = {"name": f"port-{peer.port}", "protocol": peer.protocol, "port": int(peer.port)}
        old = [{"name": f"port-{each['port']}", **each} for each in ports]  # of several, each needs a name
        yield {"ports": [*old, {**port, "targetPort": ports[0].get("targetPort", ports[0]["port"])}]}


_HOLDERS = {
    "ACL": ("Logical_Switch", "acls"),
    "Logical_Router_Policy": ("Logical_Router", "policies"),
    "Logical_Router_Static_Route": ("Logical_Router", "static_routes"),
}
"""Table of a row -> the table and the column that have it."""
_EDITS: dict[str, Callable[[Cluster, KubeObject, Cause], Iterator[Spec]]] = {
    "NetworkPolicy": _network_policy,
    **dict.fromkeys(dict(CLUSTER_POLICY_KINDS), _admin_policy),
    "SecurityGroup": _security_group,
    "Service": _service,
    "Subnet": _subnet,
    "Vpc": _vpc,
}
