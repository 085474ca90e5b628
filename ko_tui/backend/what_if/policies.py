"""NetworkPolicies and AdminNetworkPolicies as port groups, address sets and ACLs.

Names, priorities and matches are those of Kube-OVN 1.12 to 1.17 (pkg/controller, pkg/ovs/ovn-nb-acl.go).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.cluster.label_selectors import format_selector, selector_matches
from ko_tui.backend.source import NAMESPACES, NODES, PODS, SUBNETS
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError, cannot_apply
from ko_tui.backend.what_if.northbound import (
    DENY_ALL,
    TIERED,
    AclDirection,
    AclSpec,
    NorthboundTransaction,
    dhcp_matches,
)
from ko_tui.catalog import text_for
from ko_tui.i18n import tr

ALLOW = 2001
DROP = 2000
NAMED = 3  # pods in a note
ENFORCEMENT = "ovn.kubernetes.io/network_policy_enforcement"
FOR_NETWORKS = "ovn.kubernetes.io/network_policy_for"
SEPARATE_BLOCKS = (1, 15)  # the first release that gives ipBlocks their own ACLs, and the gateway none
KINDS = {
    "NetworkPolicy": "np",
    "AdminNetworkPolicy": "anp",
    "BaselineAdminNetworkPolicy": "banp",
    "ClusterNetworkPolicy": "cnp",
}
RULES = {"AdminNetworkPolicy": 100, "ClusterNetworkPolicy": 25}  # at most, each with its own priority
ADMIN_TOP = 30000
BASELINE_TOP = 1800
ADMIN_TIER = 1
BASELINE_TIER = 3
WAYS: tuple[tuple[str, str, AclDirection, str, str], ...] = (
    ("ingress", "from", "to-lport", "outport", "src"),
    ("egress", "to", "from-lport", "inport", "dst"),
)
FAMILIES = (("IPv4", "ip4", "0.0.0.0/0"), ("IPv6", "ip6", "::/0"))


class Workloads:
    """The pods and namespaces of a cluster, selected by their labels."""

    def __init__(self, cluster: Cluster, notes: list[str] | None = None) -> None:
        self._cluster = cluster
        self._notes = [] if notes is None else notes  # on peers and names of ports that no pod has
        ask = lambda: [cluster.source.list(each).items for each in (PODS, NAMESPACES)]  # noqa: E731
        self._pods, self._namespaces = cluster.cache.get("workloads", ask, max_age=10).value

    def pods(
        self, selector: Mapping[str, Any] | None, namespaces: Mapping[str, Any] | None, own: str = ""
    ) -> list[Endpoint]:
        """Return the NICs of the selected pods; without a selector of namespaces, those in ``own``."""
        names = (
            {own}
            if namespaces is None
            else {n.name for n in self._namespaces if selector_matches(namespaces, n.labels)}
        )
        pods = (
            pod
            for pod in self._pods
            if pod.namespace in names and selector_matches(selector or {}, pod.labels)
        )
        known = {end.key: (end, *end.attached) for end in self._cluster.inventory().endpoints}
        return [
            end for pod in pods for end in known.get(pod.key) or pod_endpoints(pod) if end.lsp and end.ips
        ]

    def peers(self, selector: Any, namespaces: Any, own: str = "") -> list[Endpoint]:
        """Return as ``pods`` does, and note when there are none."""
        found = self.pods(selector, namespaces, own)
        if not found and (labels := "; ".join(filter(None, map(format_selector, (selector, namespaces))))):
            self._notes.append(tr("A peer selects no pod ({labels}).", labels=labels))
        return found

    def port(self, namespace: str, name: str) -> int | None:
        """Return the number of a named port; None, with a note, when no container has it."""
        found = self.named_ports(namespace).get(name)
        self._notes += [] if found else [tr("No pod has a port named {name}.", name=name)]
        return found

    def named_ports(self, namespace: str) -> dict[str, int]:
        """Return the ports that containers in a namespace have given a name."""
        found: dict[str, int] = {}
        for pod in self._pods:
            if pod.namespace == namespace:
                starting = [
                    c for c in pod.spec.get("initContainers") or [] if c.get("restartPolicy") == "Always"
                ]
                for container in [*starting, *(pod.spec.get("containers") or [])]:
                    for port in container.get("ports") or []:
                        if port.get("name"):
                            found.setdefault(port["name"], int(port["containerPort"]))
        return found

    def node_addresses(self, selector: Mapping[str, Any]) -> list[str]:
        """Return the internal addresses of the selected nodes."""
        return [
            str(address["address"])
            for node in self._cluster.source.list(NODES).items
            if selector_matches(selector, node.labels)
            for address in node.status.get("addresses") or []
            if address.get("type") == "InternalIP"
        ]


# -- NetworkPolicy --


def put_network_policy(cluster: Cluster, policy: ObjectManifest, to: NorthboundTransaction) -> None:
    """Write a NetworkPolicy, new or changed. Raises Unsupported."""
    if FOR_NETWORKS in policy.annotations and to.release >= (1, 16):
        raise cannot_apply(f"NetworkPolicy {policy.key}: metadata.annotations.{FOR_NETWORKS}")
    workloads = Workloads(cluster, to.notes)
    delete_policy(policy, to)
    kind, key, group = _names(policy)
    name = key.removeprefix(f"{policy.namespace}/")
    chosen = [
        e for e in workloads.pods(policy.spec.get("podSelector"), None, policy.namespace) if not e.traceable
    ]
    families = _families(chosen)
    lax = to.release >= SEPARATE_BLOCKS and _is_lax(policy, to)
    types = policy.spec.get("policyTypes") or ["Ingress", *(["Egress"] if policy.spec.get("egress") else [])]
    acls: list[AclSpec] = []
    for way, peers, direction, port, end in WAYS:
        # the API drops empty lists
        if not families or not (way.capitalize() in types or policy.spec.get(way)):
            continue
        after = direction == "from-lport"
        what = "(tcp || udp || sctp)" if lax else "ip"
        acls.append(
            AclSpec(direction, DROP, f"{port} == @{group} && {what}", "drop", policy.key, after_lb=after)
        )
        if lax:
            begin = f"{port} == @{group} && "
            acls += [
                AclSpec(direction, ALLOW, f"{begin}{match}", name=policy.key, after_lb=after)
                for match in dhcp_matches(direction)
            ]
        for number, rule in enumerate(policy.spec.get(way) or []):
            ports = _port_matches(rule.get("ports") or [], workloads, policy.namespace)
            for family, ip, everywhere in families:
                allowed, blocks = _peers(rule.get(peers), workloads, policy.namespace, family, everywhere)
                excepted: list[str] = []
                if to.release < SEPARATE_BLOCKS:
                    allowed += [cidr for cidr, _ in blocks]
                    excepted = [each for _, excepts in blocks for each in excepts]
                    blocks = []
                sets = [f"{group}.{way}.{kind}.{family}.{number}" for kind in ("allow", "except")]
                for each, addresses in zip(sets, (allowed, excepted), strict=True):
                    to.put_address_set(each, addresses, {kind: f"{key}/{way}"})
                begin = f"{port} == @{group} && ip"
                title = f"np/{name}.{policy.namespace}/{way}/{family}/{number}"
                field = f"{ip}.{end}"
                matches = [(f"{field} == ${sets[0]} && {field} != ${sets[1]}", title)] if allowed else []
                if blocks:
                    matches.append((_blocks_match(field, blocks), f"{title}/ipBlock"))
                acls += [
                    AclSpec(direction, ALLOW, f"{begin} && {match}{ports_match}", name=title, after_lb=after)
                    for match, title in matches
                    for ports_match in ports
                ]
    if families and not lax:
        acls += _gateway_acls(cluster, chosen, families, to.release)
    to.put_port_group(group, [end.lsp for end in chosen], acls, {kind: key})
    note_selected(policy, chosen, policy.spec.get("podSelector"), to)
    if names := ", ".join(end.key for end in to.members(DENY_ALL, chosen)[:NAMED]):
        to.notes.append(
            tr("No effect on pods with a security group, which decides first: {names}.", names=names)
        )


def note_selected(
    policy: ObjectManifest, ends: Sequence[Endpoint], selector: Any, to: NorthboundTransaction
) -> None:
    """Note whom an object applies to, by a label selector or by addresses."""
    labels = selector if isinstance(selector, str) else format_selector(selector)
    facts = {"thing": f"{policy.kind} {policy.key}", "count": len(ends), "labels": labels}
    names = [end.key for end in ends[:NAMED]] + ["..."] * (len(ends) > NAMED)
    none = "what_if.selects_none" if facts["labels"] else "what_if.no_pods"
    to.notes.append(text_for("what_if.selected" if ends else none, names=", ".join(names), **facts))


def delete_policy(policy: ObjectManifest, to: NorthboundTransaction) -> None:
    """Delete what belongs to a policy of any kind."""
    kind, key, group = _names(policy)
    to.delete("Port_Group", {"name": group})
    for way, *_ in WAYS:
        to.delete_address_sets(kind, f"{key}/{way}")


def _names(policy: ObjectManifest) -> tuple[str, str, str]:
    """Return the kind and key of a policy as Kube-OVN's external IDs have them, and the name of its port group."""
    kind = KINDS[policy.kind]
    name = policy.name if policy.name[:1].isalpha() else f"{kind.removeprefix('b')}{policy.name}"
    if not policy.namespace:
        return kind, name, name.replace("-", ".")
    return kind, f"{policy.namespace}/{name}", f"{name}.{policy.namespace}".replace("-", ".")


def _families(ends: Iterable[Endpoint]) -> list[tuple[str, str, str]]:
    sixes = {":" in ip for end in ends for ip in end.ips}
    return [family for family in FAMILIES if (family[0] == "IPv6") in sixes]


def _is_lax(policy: ObjectManifest, to: NorthboundTransaction) -> bool:
    """Return whether the policy blocks TCP, UDP and SCTP alone, by its annotation or as the others do."""
    if ENFORCEMENT in policy.annotations:
        return policy.annotations[ENFORCEMENT] == "lax"
    drops = [
        row["match"]
        for row in to.database.table("ACL").rows()
        if row["priority"] == DROP and row["action"] == "drop"
    ]
    return bool(drops) and all("(tcp || udp || sctp)" in match for match in drops)


def _gateway_acls(
    cluster: Cluster,
    ends: Sequence[Endpoint],
    families: Sequence[tuple[str, str, str]],
    release: tuple[int, int],
) -> Iterator[AclSpec]:
    """Yield what lets a pod find its gateway: until 1.14 the gateway's address, then all ICMPv6."""
    v6 = any(family == "IPv6" for family, *_ in families)
    if release >= SEPARATE_BLOCKS:
        if v6:
            yield AclSpec("from-lport", ALLOW, "icmp6", "allow-stateless", after_lb=True)
            yield AclSpec("to-lport", ALLOW, "icmp6", "allow-stateless")
        return
    gateways = {gateway for end in ends for gateway in end.gateway.split(",") if gateway}
    for switch in sorted({end.switch for end in ends}):
        status = cluster.source.get(SUBNETS, "", switch).status
        gateways |= set(filter(None, str(status.get("u2oInterconnectionIP") or "").split(",")))
    for gateway in sorted(gateways):
        ip = "ip6" if ":" in gateway else "ip4"
        yield AclSpec("to-lport", ALLOW, f"{ip}.src == {gateway}", "allow-stateless")
        yield AclSpec("from-lport", ALLOW, f"{ip}.dst == {gateway}", "allow-stateless", after_lb=True)
    if any(":" in gateway for gateway in gateways):
        yield AclSpec("from-lport", ALLOW, "nd || nd_ra || nd_rs", "allow-stateless", after_lb=True)


def _peers(
    peers: Sequence[Mapping[str, Any]] | None,
    workloads: Workloads,
    namespace: str,
    family: str,
    everywhere: str,
) -> tuple[list[str], list[tuple[str, list[str]]]]:
    """Return the addresses of the selected pods, and each ipBlock with its exceptions."""
    if not peers:
        return [everywhere], []
    allowed: list[str] = []
    blocks: list[tuple[str, list[str]]] = []
    for peer in peers:
        if (block := peer.get("ipBlock")) and (":" in block["cidr"]) == (family == "IPv6"):
            blocks.append((block["cidr"], block.get("except") or []))
        if "podSelector" in peer or "namespaceSelector" in peer:
            ends = workloads.peers(peer.get("podSelector"), peer.get("namespaceSelector"), namespace)
            allowed += [ip for end in ends for ip in end.ips if (":" in ip) == (family == "IPv6")]
    return allowed, blocks


def _blocks_match(field: str, blocks: Sequence[tuple[str, list[str]]]) -> str:
    matches = [
        f"{field} == {cidr}" + (f" && {field} != {{{', '.join(excepts)}}}" if excepts else "")
        for cidr, excepts in blocks
    ]
    if len(matches) == 1:
        return f"({matches[0]})"
    return f"({' || '.join(f'({match})' for match in matches)})"


def _port_matches(ports: Sequence[Mapping[str, Any]], workloads: Workloads, namespace: str) -> list[str]:
    """Return the ends of matches for the ports of a rule; a name that no container has gives none."""
    if not ports:
        return [""]
    matches = []
    for port in ports:
        protocol = str(port.get("protocol") or "TCP").lower()
        number = port.get("port", port.get("start"))
        last = port.get("endPort", port.get("end"))
        if number is None:
            matches.append(f" && {protocol}")
        elif isinstance(number, str):
            known = None if last else workloads.port(namespace, number)
            matches += [f" && {protocol}.dst == {known}"] if known else []
        elif last is None:
            matches.append(f" && {protocol}.dst == {number}")
        else:
            matches.append(f" && {number} <= {protocol}.dst <= {last}")
    return matches


# -- Policies of the whole cluster: AdminNetworkPolicy, BaselineAdminNetworkPolicy and ClusterNetworkPolicy --


def put_admin_policy(cluster: Cluster, policy: ObjectManifest, to: NorthboundTransaction) -> None:
    """Write a policy of the whole cluster, new or changed. Raises Unsupported."""
    if to.release < TIERED:
        raise UnsupportedChangeError(tr("{kind} needs Kube-OVN 1.13 or later.", kind=policy.kind))
    if _is_ignored(cluster):
        raise UnsupportedChangeError(
            tr("kube-ovn-controller ignores {kind}.", kind=policy.kind),
            tr("Start it with --enable-anp=true."),
        )
    baseline = policy.kind == "BaselineAdminNetworkPolicy" or policy.spec.get("tier") == "Baseline"
    workloads = Workloads(cluster, to.notes)
    delete_policy(policy, to)
    kind, name, group = _names(policy)
    subject = policy.spec.get("subject") or {}
    acls: list[AclSpec] = []
    first = BASELINE_TOP
    if policy.kind in RULES:
        first = ADMIN_TOP - RULES[policy.kind] * int(policy.spec.get("priority") or 0)
    for way, peers, direction, port, end in WAYS:
        for number, rule in enumerate(policy.spec.get(way) or []):
            action = {"Deny": "drop", "Pass": "pass"}.get(rule["action"], "allow-related")
            addresses = [ip for peer in rule.get(peers) or [] for ip in _admin_peer(peer, workloads)]
            numbers = [each.get("portNumber") or each["portRange"] for each in rule.get("ports") or ()]
            for family, ip, _ in FAMILIES:
                own = [each for each in addresses if (":" in each) == (family == "IPv6")]
                if not own:
                    continue
                members = f"{group}.{way}.{number}.{family}"
                to.put_address_set(members, own, {kind: f"{name}/{way}"})
                match = f"{port} == @{group} && ip && {ip}.{end} == ${members}"
                title = f"{kind}/{name}/{way}/{family}/{number}"
                tier = BASELINE_TIER if baseline else ADMIN_TIER
                acls += [
                    AclSpec(direction, first - number, f"{match}{ports}", action, title, tier, after_lb=True)
                    for ports in _port_matches(numbers, workloads, "")
                ]
    ends = [each for each in _selected(subject, workloads.pods) if not each.traceable]
    to.put_port_group(group, [end.lsp for end in ends], acls, {kind: name})
    pods = subject.get("pods") or {}
    selector = subject.get("namespaces") or pods.get("podSelector") or pods.get("namespaceSelector")
    note_selected(policy, ends, selector, to)


def _is_ignored(cluster: Cluster) -> bool:
    """Return whether kube-ovn-controller runs without --enable-anp. A snapshot does not have its arguments."""
    containers = [
        c for pod in cluster.app_pods("kube-ovn-controller") for c in pod.spec.get("containers") or []
    ]
    words = [str(word) for c in containers for word in (*(c.get("command") or ()), *(c.get("args") or ()))]
    return bool(words) and not any(word in ("--enable-anp", "--enable-anp=true") for word in words)


def _selected(selector: Mapping[str, Any], find: Callable[[Any, Any], list[Endpoint]]) -> list[Endpoint]:
    """Return the pods of ``namespaces``, or those of ``pods``."""
    if (namespaces := selector.get("namespaces")) is not None:
        return find(None, namespaces)
    pods = selector.get("pods") or {}
    return find(pods.get("podSelector"), pods.get("namespaceSelector") or {})


def _admin_peer(peer: Mapping[str, Any], workloads: Workloads) -> list[str]:
    if "nodes" in peer:
        return workloads.node_addresses(peer["nodes"])
    if "networks" in peer:
        return list(peer["networks"])
    return [ip for end in _selected(peer, workloads.peers) for ip in end.ips]
