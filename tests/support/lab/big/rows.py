"""The rows of a large cluster as OVSDB operations, to be added to a database that has Kube-OVN's initial rows.

They are what kube-ovn-controller v1.16 writes; tests/long/controller/test_big_rows.py compares the two.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from tests.support.lab.api.store import Object
from tests.support.lab.big.policy_rows import Acl, admin_policy_rows, network_policy_rows
from tests.support.lab.big.rules import AdminPolicy, NetworkPolicy
from tests.support.lab.big.shape import POD_PORT, SERVICE_PORT, Pod, Policy, Shape, ip_version, stable_uuid
from tests.support.lab.topology import DEFAULT_VPC, NODES, Node, Subnet, dotted

_PORT = "Logical_Switch_Port"


def ovsdb_set(members: Iterable[object]) -> list[Any]:
    return ["set", list(members)]


def ovsdb_map(pairs: Mapping[str, object]) -> list[Any]:
    return ["map", list(pairs.items())]


def reference(table: str, key: str) -> list[str]:
    """Return the reference to the row that is inserted with this key."""
    return ["uuid", stable_uuid(table, key)]


def _ids(**ids: str) -> list[Any]:
    return ovsdb_map({**ids, "vendor": "kube-ovn"})


@dataclass
class Rows:
    """Collects a transaction. All additions to one column become one mutation, since each copies the column."""

    _inserts: list[Object] = field(default_factory=list)
    _additions: dict[tuple[str, str, str, str], list[Any]] = field(default_factory=dict)

    def insert(self, table: str, key: str, /, **row: object) -> list[str]:
        """Add a row, and return the reference to it."""
        self._inserts.append({"op": "insert", "table": table, "uuid": stable_uuid(table, key), "row": row})
        return reference(table, key)

    def add(self, table: str, name: str, column: str, value: list[Any]) -> None:
        """Add the members of a set or a map to a column of the row with this name, if there is one."""
        kind, members = value
        self._additions.setdefault((table, name, column, kind), []).extend(members)

    def operations(self) -> list[Object]:
        return [*self._inserts, *self._mutations("insert")]

    def undoing(self) -> list[Object]:
        """Return the operations that remove what :meth:`operations` added."""
        deletions = [
            {"op": "delete", "table": row["table"], "where": [["_uuid", "==", ["uuid", row["uuid"]]]]}
            for row in self._inserts
        ]
        return [*self._mutations("delete"), *deletions]

    def _mutations(self, mutator: str) -> list[Object]:
        return [
            {
                "op": "mutate",
                "table": table,
                "where": [["name", "==", name]],
                "mutations": [[column, mutator, [kind, members]]],
            }
            for (table, name, column, kind), members in self._additions.items()
        ]


@dataclass
class NorthboundRows(Rows):
    """``has_tiers`` is False before OVN 23.06."""

    has_tiers: bool = True

    def add_cluster(self, shape: Shape, subnets: Sequence[Subnet], load_balancers: list[Any]) -> None:
        """Add all but the late policy. ``subnets`` are those with a distributed gateway that exist already."""
        for subnet in shape.subnets:
            self._add_subnet(subnet, load_balancers)
        for name, entries in shape.subnet_acls.items():
            acls = [self._acl(name, Acl(*entry), subnet=name) for entry in entries]
            self.add("Logical_Switch", name, "acls", ovsdb_set(acls))
        for pod in shape.pods:
            self._add_port(pod.lsp, pod.subnet.name, " ".join((pod.mac, *pod.ips)), pod=pod.key)
        for node in NODES:
            self._add_gateways(node, shape.subnets, ())
        for node in shape.nodes:
            self._add_node(node, shape.pods_on(node))
            self._add_gateways(node, (*subnets, *shape.subnets), shape.pods_on(node))
        for namespace in shape.namespaces:
            for policy in namespace.policies:
                self.add_policy(policy)
            vips = {
                _with_port(vip, SERVICE_PORT): ",".join(
                    _with_port(pod.ips[index], POD_PORT) for pod in app.pods
                )
                for app in namespace.apps
                for index, vip in enumerate(app.cluster_ips)
            }
            self.add("Load_Balancer", "cluster-tcp-loadbalancer", "vips", ovsdb_map(vips))
        for spec in shape.extra_policies + shape.admin_policies:
            self._add_rules(spec)

    def add_pod(self, pod: Pod) -> None:
        """Add a pod to a cluster that has its subnet and node."""
        self._add_port(pod.lsp, pod.subnet.name, " ".join((pod.mac, *pod.ips)), pod=pod.key)
        for group in (f"node.{pod.node.name}", f"{pod.subnet.name}.{pod.node.name}"):
            self.add("Port_Group", dotted(group), "ports", ovsdb_set([reference(_PORT, pod.lsp)]))

    def add_policy(self, policy: Policy) -> None:
        self._add_rules(policy.spec)

    def _add_rules(self, policy: NetworkPolicy | AdminPolicy) -> None:
        rows = admin_policy_rows(policy) if isinstance(policy, AdminPolicy) else network_policy_rows(policy)
        ids = _ids(**{rows.id_key: f"{rows.id_value}/{policy.direction}"})
        for name, addresses in rows.address_sets.items():
            self.insert("Address_Set", name, name=name, addresses=ovsdb_set(addresses), external_ids=ids)
        acls = [self._acl(rows.group, acl) for acl in rows.acls]
        self._add_group(rows.group, policy.subject.pods, acls, **{rows.id_key: rows.id_value})

    def _add_subnet(self, subnet: Subnet, load_balancers: list[Any]) -> None:
        name = subnet.name
        self.insert("Logical_Switch", name, name=name, load_balancer=load_balancers, external_ids=_ids())
        router_port = self.insert(
            "Logical_Router_Port",
            name,
            name=subnet.lrp,
            mac=subnet.router_mac,
            networks=ovsdb_set(
                f"{gateway}/{cidr.partition('/')[2]}"
                for gateway, cidr in zip(subnet.gateways, subnet.cidrs, strict=True)
            ),
            external_ids=_ids(lr=DEFAULT_VPC),
        )
        switch_port = self.insert(
            _PORT,
            subnet.lrp_lsp,
            name=subnet.lrp_lsp,
            type="router",
            addresses="router",
            options=ovsdb_map({"router-port": subnet.lrp}),
            external_ids=_ids(ls=name),
        )
        self.add("Logical_Router", DEFAULT_VPC, "ports", ovsdb_set([router_port]))
        self.add("Logical_Switch", name, "ports", ovsdb_set([switch_port]))
        for cidr in subnet.cidrs:
            family = f"ip{ip_version(cidr)}"
            self.add("Address_Set", f"ovn.cluster.u2o_overlay_cidrs.{family}", "addresses", ovsdb_set([cidr]))
            self._add_route(31000, f"{family}.dst == {cidr}", (), subnet=name)

    def _add_port(self, name: str, switch: str, addresses: str, **ids: str) -> None:
        port = self.insert(_PORT, name, name=name, addresses=addresses, external_ids=_ids(ls=switch, **ids))
        self.add("Logical_Switch", switch, "ports", ovsdb_set([port]))

    def _add_node(self, node: Node, pods: Sequence[Pod]) -> None:
        self._add_port(node.lsp, "join", f"{node.mac} {node.join4} {node.join6}")
        ids = {"node": node.name, "address-family": "4"}
        self._add_route(30000, f"ip4.dst == {node.ip}", (node.join4,), **ids)
        group = f"node.{dotted(node.name)}"
        acls = [
            self._acl(group, Acl(direction, 3000, match, after_lb=direction == "from-lport"))
            for direction, match in _node_matches(node, group)
        ]
        self._add_group(group, pods, acls, node=node.name, np=f"node/{node.name}")

    def _add_gateways(self, node: Node, subnets: Iterable[Subnet], pods: Sequence[Pod]) -> None:
        """Add the rows by which the pods of each subnet leave the cluster through their own node."""
        for subnet in subnets:
            group, ids = dotted(f"{subnet.name}.{node.name}"), {"subnet": subnet.name, "node": node.name}
            members = [pod for pod in pods if pod.subnet == subnet]
            self._add_group(group, members, (), np=f"{subnet.name}/{node.name}", **ids)
            for cidr in subnet.cidrs:
                family, hop = ("ip6", node.join6) if ":" in cidr else ("ip4", node.join4)
                self._add_route(29000, f"{family}.src == ${group}_{family}", (hop,), **ids)

    def _add_route(self, priority: int, match: str, hops: Sequence[str], **ids: str) -> None:
        route = self.insert(
            "Logical_Router_Policy",
            match,
            priority=priority,
            match=match,
            action="reroute" if hops else "allow",
            nexthops=ovsdb_set(hops),
            external_ids=_ids(**ids),
        )
        self.add("Logical_Router", DEFAULT_VPC, "policies", ovsdb_set([route]))

    def _add_group(self, name: str, pods: Iterable[Pod], acls: Iterable[list[str]], **ids: str) -> None:
        ports = ovsdb_set(reference(_PORT, pod.lsp) for pod in pods)
        self.insert(
            "Port_Group", name, name=name, ports=ports, acls=ovsdb_set(acls), external_ids=_ids(**ids)
        )

    def _acl(self, parent: str, acl: Acl, **ids: str) -> list[str]:
        return self.insert(
            "ACL",
            acl.match if parent in acl.match else f"{parent} {acl.direction} {acl.match}",
            direction=acl.direction,
            priority=acl.priority,
            match=acl.match,
            action=acl.action,
            name=ovsdb_set([acl.name] if acl.name else []),
            options=ovsdb_map({"apply-after-lb": "true"} if acl.after_lb else {}),
            external_ids=_ids(parent=parent, **ids),
            **({"tier": acl.tier} if self.has_tiers else {}),
        )


def _with_port(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def _node_matches(node: Node, group: str) -> Iterator[tuple[str, str]]:
    """Yield the direction and the match of each ACL that lets a node and its pods reach each other."""
    for family, address in (("ip4", node.ip), ("ip6", node.join6)):
        yield "to-lport", f"{family}.src == {address} && {family}.dst == ${group}_{family}"
        yield "from-lport", f"{family}.dst == {address} && {family}.src == ${group}_{family}"


def chassis_rows(nodes: Iterable[Node], other_config: list[Any]) -> list[Object]:
    """Return the southbound operations with which the ovn-controllers of these nodes would register."""
    rows, options = Rows(), ovsdb_map({"csum": "true"})
    for node in nodes:
        name = node.chassis
        encap = rows.insert("Encap", name, type="geneve", ip=node.ip, chassis_name=name, options=options)
        chassis = rows.insert(
            "Chassis", name, name=name, hostname=node.name, encaps=encap, other_config=other_config
        )
        rows.insert("Chassis_Private", name, name=name, chassis=chassis)
    return rows.operations()


def claims(pods: Iterable[Pod], all_nodes: Iterable[Node], bindings: Iterable[Object]) -> list[Object]:
    """Return the southbound operations with which the nodes would claim their rows of Port_Binding."""
    nodes = {pod.lsp: pod.node for pod in pods} | {node.lsp: node for node in all_nodes}
    return [
        {
            "op": "update",
            "table": "Port_Binding",
            "where": [["_uuid", "==", binding["_uuid"]]],
            "row": {"chassis": reference("Chassis", node.chassis), "up": True},
        }
        for binding in bindings
        if (node := nodes.get(binding["logical_port"]))
    ]
