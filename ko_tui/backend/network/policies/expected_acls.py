"""Decide from the objects alone what the ACLs of a pod should do with a packet. It reads no database.

Source: ovn-nb(5), table ACL. Lower tiers come first, then higher priorities; ``pass`` skips the rest of a tier.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import groupby
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.kinds.containers import image_version
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import NotFoundError, NotInSnapshotError
from ko_tui.backend.model.facts.controller import controller_flags, controller_image, controller_release
from ko_tui.backend.model.facts.policies import namespace_labels
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.releases import NEWEST_RELEASE, expected_version
from ko_tui.backend.network.policies.acls import DENY_ALL_GROUP, DROPS, AclSpec, TrafficDirection
from ko_tui.backend.network.policies.admin_policies import admin_policy_rows, is_predictable
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.network_policies import PolicySettings, network_policy_rows
from ko_tui.backend.network.policies.node_acls import node_acls, node_port_group
from ko_tui.backend.network.policies.rows import FAMILIES, AddressSetSpec, PolicyRows, why_ignored
from ko_tui.backend.network.policies.security_groups import deny_all_acls, member_sets, security_group_rows
from ko_tui.backend.network.policies.subnets import custom_acls, private_acls
from ko_tui.backend.network.policies.workloads import Workloads, port_numbers
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import PORT_PROTOCOLS, Packet
from ko_tui.ovn.row_names import POLICY_ID_KEYS
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.matching import Scope, Test, UnknownName, compile_match, never
from ko_tui.ovn.versions import DEFAULT

_PORT_NUMBER = 1


class ExpectedAcl(NamedTuple):
    """An ACL that the object ``owner`` should have in its port group, or on its switch."""

    owner: ObjectRef
    acl: AclSpec

    @property
    def drops(self) -> bool:
        return self.acl.action in DROPS


class PortFilter:
    """The objects that filter the traffic of a NIC. The methods raise ClusterError.

    ``is_certain`` is False if the last result of :meth:`deciding` depends on something that is not known.
    """

    def __init__(self, cluster: Cluster, nic: Endpoint) -> None:
        self._cluster = cluster
        self._nic = nic
        self._flags = controller_flags(cluster)
        self._release = controller_release(cluster) or NEWEST_RELEASE
        self._version = expected_version(self._release, image_version(controller_image(cluster)))
        self.is_certain = self._knows_rules = nic.phase == "Running"
        self._ambiguous_ports: set[int] = set()  # the numbers of a name that has several
        self._pod = self._get("Pod", nic.namespace, nic.name)
        self.objects = [*(self._find_policies(self._pod) if self._pod else ()), *self._find_subnet()]
        self._tests: dict[Endpoint | None, list[tuple[ExpectedAcl, Test]]] = {}
        has_policy = any(kind == "NetworkPolicy" for kind, _ in self.objects)
        self._node = self._get("Node", "", nic.node) if has_policy else None

    def deciding(
        self, direction: TrafficDirection, peer: Endpoint | None, packet: Packet, *, after_lb: bool
    ) -> list[ExpectedAcl]:
        """Return the equally ranked ACLs that should decide about a packet in one stage; none if it just passes."""
        state = state_of(packet) | {direction.port_field: _PORT_NUMBER}
        in_stage = [each for each in self._acls(peer) if _is_in_stage(each[0].acl, direction, after_lb)]
        is_strictness_known = self._flags.np_enforcement is not None or packet.protocol in PORT_PROTOCOLS
        self.is_certain = (
            self._knows_rules and is_strictness_known and packet.dst_port not in self._ambiguous_ports
        )
        for entry, _ in in_stage:
            if "@" in entry.acl.match and not entry.acl.match.startswith(f"{direction.port_field} == @"):
                self.is_certain = False  # a Subnet's ACL names a port group
        matching = [entry for entry, test in in_stage if test(state)]
        matching.sort(key=lambda entry: (entry.acl.tier, -entry.acl.priority, entry.drops))
        for _, in_tier in groupby(matching, lambda entry: entry.acl.tier):
            first, *others = in_tier
            if first.acl.action != "pass":
                equals = [first, *(entry for entry in others if entry.acl.priority == first.acl.priority)]
                self.is_certain &= all(entry.drops == first.drops for entry in equals)
                return equals
        return []

    def is_isolated(self, acl_direction: str) -> bool:
        """Return whether a NetworkPolicy should filter the NIC's packets in a direction."""
        rows = (part for owner, part in self._rows(None) if owner.kind == "NetworkPolicy")
        acls = (acl for part in rows for acl in part.acls)
        return self._node is not None and any(
            acl.direction == acl_direction and acl.action in DROPS for acl in acls
        )

    def matches(self) -> list[str]:
        """Return the matches of all ACLs that should apply to the NIC, whatever their peers."""
        rows = (part for _, part in (*self._rows(None), *self._node_rows()))
        return [acl.match for part in rows for acl in (*part.acls, *part.idle_acls)]

    def _acls(self, peer: Endpoint | None) -> list[tuple[ExpectedAcl, Test]]:
        """Return the ACLs for the packets to and from a peer, each with the test of its match."""
        if peer not in self._tests:
            rows = [*self._rows(peer), *self._node_rows()]
            sets = {entry.name: tuple(entry.addresses) for _, part in rows for entry in part.address_sets}
            for group in set(peer.security_groups if peer else ()).difference(self._nic.security_groups):
                sets |= {
                    entry.name: tuple(entry.addresses)
                    for entry in member_sets(group, peer.ips if peer else ())
                }
            port = self._nic.lsp
            scope = Scope(
                DEFAULT, lambda name: sets.get(name, ()), lambda _: (port,), {port: _PORT_NUMBER}.get, bool
            )
            self._tests[peer] = [
                (ExpectedAcl(owner, acl), _compiled(acl.match, scope))
                for owner, part in rows
                for acl in part.acls
            ]
        return self._tests[peer]

    def _get(self, kind: str, namespace: str, name: str) -> KubeObject | None:
        with noting_missed(NotFoundError, NotInSnapshotError):
            return self._cluster.source.get(KINDS[kind].resource, namespace, name) if name else None
        return None

    def _list(self, kind: str, namespace: str | None = None) -> Sequence[KubeObject]:
        with noting_missed(NotFoundError, NotInSnapshotError):
            return self._cluster.source.list(KINDS[kind].resource, namespace=namespace).items
        return ()

    def _find_policies(self, pod: KubeObject) -> Iterator[tuple[str, KubeObject]]:
        labels_of = partial(namespace_labels, self._cluster)
        for kind in POLICY_ID_KEYS:
            if not why_ignored(self._flags, kind, self._release):
                policies = self._list(kind, pod.namespace if kind == "NetworkPolicy" else None)
                yield from (
                    (kind, item) for item in policies if decode_policy(kind, item).selects(pod, labels_of)
                )
        groups = (self._get("SecurityGroup", "", name) for name in self._nic.security_groups)
        yield from (("SecurityGroup", group) for group in groups if group)

    def _find_subnet(self) -> Iterator[tuple[str, KubeObject]]:
        subnet = self._get("Subnet", "", self._nic.switch)
        if subnet and (Subnet(subnet).spec.private or Subnet(subnet).spec.acls):
            yield "Subnet", subnet

    def _rows(self, peer: Endpoint | None) -> Iterator[tuple[ObjectRef, PolicyRows]]:
        """Yield the rows of each object, as if this pod and its peer were the only ones."""
        is_pod = peer is not None and peer.kind != "node" and peer.namespace
        other = self._get("Pod", peer.namespace, peer.name) if peer and is_pod else None
        pods = [pod for pod in (self._pod, other) if pod]
        workloads = Workloads(Model(self._cluster, is_narrow=True), among=pods)
        for kind, item in self.objects:
            for rows in self._rows_of(kind, item, workloads, peer):
                if any(member.lsp == self._nic.lsp for member in rows.members):
                    yield ObjectRef(kind, item.name, namespace=item.namespace), rows

    def _rows_of(
        self, kind: str, item: KubeObject, workloads: Workloads, peer: Endpoint | None
    ) -> Iterator[PolicyRows]:
        nic = self._nic
        if kind == "NetworkPolicy":
            settings = PolicySettings(self._release, self._flags.np_enforcement == "lax", self._port_number)
            rows = network_policy_rows(decode_policy(kind, item), workloads, settings)
            yield from (rows, *rows.subgroups)
        elif kind == "SecurityGroup":
            addresses = [*nic.ips, *(peer.ips if peer and item.name in peer.security_groups else ())]
            yield security_group_rows(decode_policy(kind, item), [nic], addresses, self._version)
            yield PolicyRows(DENY_ALL_GROUP, {}, [nic], list(deny_all_acls(self._release)))
        elif kind == "Subnet":
            join = self._get("Subnet", "", self._flags.node_switch)
            private = list(private_acls(Subnet(item), Subnet(join).cidrs if join else ()))
            yield PolicyRows("", {}, [nic], [*private, *custom_acls(Subnet(item), private)])
        elif is_predictable(policy := decode_policy(kind, item), self._release):
            yield admin_policy_rows(policy, workloads)
        else:
            self._knows_rules = False

    def _node_rows(self) -> Iterator[tuple[ObjectRef, PolicyRows]]:
        if (item := self._node) is not None:
            group = node_port_group(Node(item))
            sets = [
                AddressSetSpec(f"{group}_{family.field}", family.select(self._nic.ips), {})
                for family in FAMILIES
            ]
            yield (
                ObjectRef("Node", item.name),
                PolicyRows(group, {}, [self._nic], list(node_acls(Node(item))), sets),
            )

    def _port_number(self, name: str) -> int:
        numbers = port_numbers(self._list("Pod", self._nic.namespace)).get(name, ())
        self._ambiguous_ports.update(numbers if len(numbers) > 1 else ())
        return next(iter(numbers), 0)


def _compiled(match: str, scope: Scope) -> Test:
    """Return the test of a match. OVN ignores one that it cannot parse."""
    expression = parse_or_none(match, DEFAULT)
    try:
        return never if expression is None else compile_match(expression, scope)
    except UnknownName:
        return never


def _is_in_stage(acl: AclSpec, direction: TrafficDirection, after_lb: bool) -> bool:
    return acl.direction == direction.acl_direction and (
        acl.direction == "to-lport" or acl.after_lb is after_lb
    )
