"""Compare the port group, the ACLs and the address sets of one policy or security group with the rows it needs."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cached_property, partial
from typing import Any

from msgspec.structs import asdict

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import HasMetadata
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.releases import is_modelled
from ko_tui.backend.network.difference import Difference, DifferenceType
from ko_tui.backend.network.policies.acls import DROPS, address_sets_in
from ko_tui.backend.network.policies.rows import AddressSetSpec, PolicyRows
from ko_tui.backend.network.policies.workloads import pod_nics
from ko_tui.backend.network.policies.written_rows.acls import AclChange, acl_changes, acl_rows
from ko_tui.backend.network.policies.written_rows.differences import (
    AlteredRules,
    FilterScope,
    NotInForce,
    PolicyDifference,
    StaleAddress,
    StaleMember,
    TooClosed,
    TooOpen,
)
from ko_tui.backend.network.policies.written_rows.targets import (
    PORTS,
    is_cluster_ip,
    pods_with_address,
    running_nic,
)
from ko_tui.ovn.addresses import canonical_networks, in_networks, parse_networks
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import main_port_group
from ko_tui.texts.i18n import tr

GROUPS = "Port_Group"
SETS = "Address_Set"
_MAX_EXAMPLES = 4
_OPPOSITE: Mapping[type[PolicyDifference], type[PolicyDifference]] = {TooOpen: TooClosed, TooClosed: TooOpen}

SET_USERS = Index(
    "ACL", lambda acl: ((name, acl["_uuid"]) for name in address_sets_in(acl["match"])), ("match",)
)
"""The UUIDs of the ACLs that refer to an address set."""


def _subgroup_entries(group: Row) -> Iterator[tuple[str, str]]:
    if (main := main_port_group(group["name"])) != group["name"]:
        yield main, group["name"]


_SUBGROUPS = Index(GROUPS, _subgroup_entries, ("name",))


class GroupComparison:
    """Compares one policy. ``needed`` has the rows for its running pods; ``permitted`` returns those for all pods.

    The controller is free to add a pod that is starting, and to keep one that is ending.
    """

    def __init__(
        self,
        model: Model,
        kind: str,
        item: HasMetadata,
        needed: PolicyRows,
        permitted: Callable[[], PolicyRows],
    ) -> None:
        self._model = model
        self._kind = kind
        self._item = item
        self._needed = needed
        self._find_permitted = permitted
        self.group = model.named(GROUPS, needed.port_group)
        self._acls = acl_rows(model, self.group)

    def differences(self, *, is_shared: bool = False) -> Iterator[Difference]:
        """Yield all differences. A port group that ``is_shared`` also has the members of other owners."""
        if self.group is None:
            if self._pods and self._needed.acls:
                yield self._of_all_members(
                    tr("port group {name} does not exist", name=self._needed.port_group), GROUPS
                )
            return
        members = {self._model.uuid_of(PORTS, nic.lsp): nic for nic in self._needed.members}
        if self._needed.acls:
            yield from self._missing_members(self.group, members)
        if self.group["acls"] and not is_shared:
            yield from self._stale_members(self.group, members)
        if self._needed.members:
            yield from self._acl_differences()
        if not is_modelled(self._model.release):
            return
        for each in (each for subgroup in self.subgroups for each in subgroup.differences()):
            yield (
                TooClosed(**asdict(each)) if isinstance(each, NotInForce) else each
            )  # a subgroup only allows
        for address_set in self._needed.address_sets:
            yield from self._set_differences(address_set)

    @cached_property
    def subgroups(self) -> list[GroupComparison]:
        """The comparisons of the port groups for a NetworkPolicy's named ports, also of those that it does not need."""
        if self._kind != "NetworkPolicy":
            return []
        existing = self._model.lookup(_SUBGROUPS, self._needed.port_group)
        names = {*existing, *(rows.port_group for rows in self._needed.subgroups)}
        return [
            GroupComparison(
                self._model,
                self._kind,
                self._item,
                _subgroup(self._needed, name),
                partial(self._permitted_subgroup, name),
            )
            for name in sorted(names)
        ]

    def _permitted_subgroup(self, name: str) -> PolicyRows:
        return _subgroup(self._permitted, name)

    @cached_property
    def _permitted(self) -> PolicyRows:
        return self._find_permitted()

    @cached_property
    def _pods(self) -> list[str]:
        """The keys of the pods that it applies to. One without a port has its own difference."""
        return sorted({nic.pod_key for nic in self._needed.members if self._model.uuid_of(PORTS, nic.lsp)})

    @cached_property
    def _oldest_pod(self) -> list[Pod]:
        """The pod for which the controller first had to write the ACLs, if there is one."""
        pods = filter(None, (self._model.object(Pod, key) for key in self._pods))
        return sorted(pods, key=lambda pod: pod.metadata.creation_timestamp)[:1]

    def _difference(
        self,
        problem: type[PolicyDifference],
        difference: DifferenceType,
        scope: FilterScope | None = None,
        **fields: Any,
    ) -> Difference:
        return problem.of(
            self._model, self._kind, self._item, type=difference, scope=scope or self._scope, **fields
        )

    @cached_property
    def _scope(self) -> FilterScope:
        """The directions in which it filters."""
        directions = [
            *(acl.direction for acl in self._needed.acls if not acl.is_basic),
            *(acl["direction"] for acl in self._acls),
        ]
        return FilterScope(frozenset(directions))

    def _of_all_members(self, seen: str, table: str) -> Difference:
        return self._difference(
            NotInForce,
            "missing",
            table=table,
            row=self._needed.port_group,
            seen=seen,
            affected=self._pods,
            inputs=self._oldest_pod,
        )

    def _missing_members(self, group: Row, members: Mapping[str, Endpoint]) -> Iterator[Difference]:
        for uuid in sorted(members.keys() - {"", *group["ports"]}):
            nic = members[uuid]
            seen = tr("port group {name} lacks {port}", name=group["name"], port=nic.lsp)
            yield self._difference(
                NotInForce, "missing", expected=nic.lsp, seen=seen, **self._member_fields(group, nic)
            )

    def _stale_members(self, group: Row, members: Mapping[str, Endpoint]) -> Iterator[Difference]:
        for uuid in sorted(set(group["ports"]) - members.keys()):
            nic = running_nic(self._model, uuid)
            if nic is not None and nic.lsp not in self._permitted_ports:
                seen = tr("port group {name} still has {port}", name=group["name"], port=nic.lsp)
                yield self._difference(
                    StaleMember, "stale", actual=nic.lsp, seen=seen, **self._member_fields(group, nic)
                )

    def _member_fields(self, group: Row, nic: Endpoint) -> dict[str, Any]:
        pod = self._model.object(Pod, nic.pod_key)
        where = {"table": GROUPS, "row": group["name"], "uuid": group["_uuid"], "column": "ports"}
        return where | {"affected": [nic.pod_key], "inputs": [pod] if pod else []}

    @cached_property
    def _permitted_ports(self) -> set[str]:
        return {nic.lsp for nic in self._permitted.members}

    @cached_property
    def acl_changes(self) -> list[AclChange]:
        """How the ACLs differ, without those that can match no packet and those that other releases write."""
        needed = self._needed
        empty = {entry.name for entry in needed.address_sets if not entry.addresses}
        effective = [
            acl
            for acl in needed.acls
            if not any(_needs_member(acl.match, name) for name in empty.intersection(acl.address_sets))
        ]
        changes = acl_changes(self._model, self._acls, effective, [*needed.acls, *needed.idle_acls])
        if any(change.actual for change in changes):
            permitted = [*needed.acls, *needed.idle_acls, *self._permitted.acls, *self._permitted.idle_acls]
            changes = acl_changes(self._model, self._acls, effective, permitted)
        return [change for change in changes if change.expected or not _is_harmless(change, empty)]

    def _acl_differences(self) -> Iterator[Difference]:
        """Yield the ACLs that are missing, altered, or not needed."""
        name = self._needed.port_group
        if not self.acl_changes or not self._pods:
            return
        if not self._acls:
            yield self._of_all_members(tr("port group {name} has no ACLs", name=name), "ACL")
        elif is_modelled(self._model.release):
            for change in self.acl_changes:
                yield change.problem.of(
                    self._model,
                    self._kind,
                    self._item,
                    **change.fields(),
                    row=name,
                    affected=self._pods,
                    inputs=self._oldest_pod,
                )

    def _set_differences(self, wanted: AddressSetSpec) -> Iterator[Difference]:
        row = self._model.named(SETS, wanted.name, ("addresses",))
        actual = set(row["addresses"]) if row else set()
        needed = set(wanted.addresses)
        if actual == needed and (row or wanted.name not in self._excepted):
            return
        users = self._users(wanted.name)
        problems = {_problem_of_use(acl["match"], acl["action"], wanted.name) for acl in users}
        if not problems:
            return
        problem = problems.pop() if len(problems) == 1 else AlteredRules
        directions = frozenset(acl["direction"] for acl in users)
        if row is None:
            seen = tr("address set {name} does not exist", name=wanted.name)
            problem = (
                TooClosed if wanted.name in self._excepted else problem
            )  # OVN ignores an ACL with an unknown set
            yield self._difference(
                problem,
                "missing",
                FilterScope(directions, examples=tuple(sorted(needed)[:_MAX_EXAMPLES])),
                table=SETS,
                row=wanted.name,
                seen=seen,
                affected=self._pods,
                inputs=self._oldest_pod,
            )
            return
        missing = _normalized(needed - actual)
        stale = _normalized(actual - needed)
        where = {"table": SETS, "row": wanted.name, "uuid": row["_uuid"], "column": "addresses"}
        members = (
            None if self._kind == "SecurityGroup" else frozenset(self._pods)
        )  # other groups also use its sets
        scope = FilterScope(directions, members=members)
        for address in sorted(missing - stale - actual):
            yield self._address_difference(problem, "missing", address, scope, expected=address, **where)
        for address in self._stale_addresses(wanted.name, stale - missing - needed):
            opposite = StaleAddress if _is_free(self._model, address) else _OPPOSITE.get(problem, problem)
            yield self._address_difference(opposite, "stale", address, scope, actual=address, **where)

    @cached_property
    def _excepted(self) -> set[str]:
        """The names of the sets with the exceptions of the rules that have peers."""
        filled = {entry.name for entry in self._needed.address_sets if entry.addresses}
        sets = (acl.address_sets for rows in (self._needed, *self._needed.subgroups) for acl in rows.acls)
        return {name for names in sets if names and names[0] in filled for name in names[1:]}

    def _users(self, name: str) -> list[Row]:
        """Return the ACLs that refer to an address set, unless they apply to no pod."""
        if self._kind != "SecurityGroup" and not self._pods:
            return []
        return [acl for uuid in self._model.lookup(SET_USERS, name) if (acl := self._model.row("ACL", uuid))]

    def _stale_addresses(self, name: str, addresses: Collection[str]) -> Iterator[str]:
        if not addresses:
            return
        permitted = _normalized(
            ip for entry in self._permitted.address_sets if entry.name == name for ip in entry.addresses
        )
        for address in sorted(addresses):
            if address not in permitted and not self._is_service_peer(address):
                yield address

    def _is_service_peer(self, address: str) -> bool:
        """Return whether an address is a cluster IP. Releases before 1.16 add them, but ACLs see the endpoint."""
        ranges = self._model.flags.service_cluster_ip_range or ""
        if self._kind != "NetworkPolicy" or not _is_address(address):
            return False
        return in_networks(address, ranges) or is_cluster_ip(self._model, address)

    def _peers_with(self, address: str) -> list[Pod]:
        """Return the running pods with an address. If several VPCs use it, those of the policy's pods count."""
        pods = [pod for pod in pods_with_address(self._model, address) if pod.is_running]
        vpcs = {nic.vpc for key in self._pods for nic in pod_nics(self._model, key)} if pods[1:] else set()
        return [pod for pod in pods if any(nic.vpc in vpcs for nic in pod_nics(self._model, pod.key))] or pods

    def _address_difference(
        self,
        problem: type[PolicyDifference],
        difference: DifferenceType,
        address: str,
        scope: FilterScope,
        **fields: Any,
    ) -> Difference:
        pods = self._peers_with(address)
        peer = tr("{address} ({pod})", address=address, pod=pods[0].key) if pods else address
        seen = (
            tr("address set {name} lacks {peer}", name=fields["row"], peer=peer)
            if difference == "missing"
            else tr("address set {name} still has {peer}", name=fields["row"], peer=peer)
        )
        affected = [pod.key for pod in pods] or self._pods
        return self._difference(
            problem,
            difference,
            scope._replace(peer=address),
            seen=seen,
            affected=affected,
            inputs=pods,
            **fields,
        )


def _subgroup(rows: PolicyRows, name: str) -> PolicyRows:
    """Return the rows of one of a policy's subgroups; without members if it has no such group."""
    return next((each for each in rows.subgroups if each.port_group == name), PolicyRows(name, {}, (), ()))


def _needs_member(match: str, name: str) -> bool:
    """Return whether a match requires an address to be in a set."""
    return f"== ${name} " in f"{match} "


def _is_harmless(change: AclChange, empty_sets: Iterable[str]) -> bool:
    """Return whether an ACL that is not needed allows only a gateway, or depends on a set without addresses."""
    acl = change.actual
    if acl is None or acl.action in DROPS:
        return False
    is_for_gateway = acl.action == "allow-stateless" and "port == @" not in acl.match
    return is_for_gateway or any(_needs_member(acl.match, name) for name in empty_sets)


def _problem_of_use(match: str, action: str, name: str) -> type[PolicyDifference]:
    if action == "pass":
        return AlteredRules
    return TooOpen if (action in DROPS) == _needs_member(match, name) else TooClosed


def _normalized(addresses: Iterable[str]) -> set[str]:
    return set(map(canonical_networks, addresses))


def _is_address(text: str) -> bool:
    return "/" not in text and "," not in text and bool(parse_networks(text))


def _is_free(model: Model, address: str) -> bool:
    """Return whether an address belongs to a Subnet, but to no running pod."""
    if not _is_address(address) or any(pod.is_running for pod in pods_with_address(model, address)):
        return False
    return any(in_networks(address, item.spec.cidr_block) for item in model.objects(Subnet))
