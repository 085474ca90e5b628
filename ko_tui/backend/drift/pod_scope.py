"""Choose the objects and rows whose differences can affect one pod, so that the others need not be read."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, partial

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.drift.policies.by_hand import ACL_PARENTS
from ko_tui.backend.drift.policies.groups import GROUPS, SET_USERS, SETS
from ko_tui.backend.drift.policies.targets import PORTS
from ko_tui.backend.kinds.pods import Namespace, Pod
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.writers.load_balancers import BALANCER
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.row_names import port_group_of

_POLICY_KINDS = ("NetworkPolicy", "SecurityGroup")
_AFFECTING_NO_POD = (PORTS, "Service", "SwitchLBRule", BALANCER)


class PodScope:
    """The subjects of comparisons for the ``nics`` of a pod, and the objects that are ``blamed`` for its traffic.

    A kind or table for which it has no rule is compared as a whole.
    """

    def __init__(self, nics: Sequence[Endpoint], blamed: Collection[ObjectRef], model: Model) -> None:
        self._nics = nics
        self._blamed = blamed
        self._model = model
        self._rules: Mapping[str, Callable[[], Iterable[str]]] = {
            "": lambda: [""],
            "Pod": lambda: (nic.pod_key for nic in nics),
            "Node": lambda: (nic.node for nic in nics),
            "Subnet": lambda: (nic.switch for nic in nics),
            "NetworkPolicy": partial(self._policies, "NetworkPolicy", self._may_select),
            "SecurityGroup": partial(self._policies, "SecurityGroup", self._is_security_group),
            GROUPS: lambda: self._own_groups,
            **dict.fromkeys(_AFFECTING_NO_POD, tuple),
        }

    def needs_list(self, source: str) -> bool:
        """Return whether :meth:`keys` lists all objects of a kind."""
        return source not in self._rules or source in _POLICY_KINDS

    def keys(self, source: str) -> list[str]:
        """Return the keys of the objects of a kind, or the UUIDs of the rows of a table. Raises UnreadError."""
        if source in self._rules:
            blamed = (ref.path for ref in self._blamed if ref.kind == source)
            return sorted({*self._rules[source](), *blamed})
        if source in KINDS:
            return sorted(item.key for item in self._model.objects(KINDS[source]))
        return sorted(self._model.database.table(source))

    def _policies(self, kind: str, should_have_pod: Callable[[KubeObject], bool]) -> Iterator[str]:
        for item in self._model.objects(KINDS[kind]):
            if (
                should_have_pod(item.raw)
                or port_group_of(kind, item.namespace, item.name) in self._group_names
            ):
                yield item.key

    def _is_security_group(self, group: KubeObject) -> bool:
        return any(group.name in nic.security_groups for nic in self._nics)

    def _may_select(self, policy: KubeObject) -> bool:
        """Return whether a NetworkPolicy is in the pod's namespace, or has a peer that selects the pod."""
        nic = self._nics[0]
        if policy.namespace == nic.namespace:
            return True
        try:
            peers = decode_policy("NetworkPolicy", policy).pod_peers
        except UnreadError:  # its comparison reports that
            return True
        pod, namespace = self._pod_and_namespace
        return any(pods.selects(pod, lambda _: namespace.labels) for pods in peers)

    @cached_property
    def _pod_and_namespace(self) -> tuple[KubeObject, KubeObject]:
        pod = self._model.object(Pod, self._nics[0].pod_key)
        namespace = self._model.object(Namespace, self._nics[0].namespace)
        return pod.raw if pod else KubeObject(), namespace.raw if namespace else KubeObject()

    @cached_property
    def _own_groups(self) -> list[str]:
        """The UUIDs of the port groups that have a port of the pod."""
        ports = filter(None, (self._model.uuid_of(PORTS, nic.lsp) for nic in self._nics))
        groups = self._model.database.table(GROUPS)
        return [group["_uuid"] for port in ports for group in groups.containing(port)]

    @cached_property
    def _group_names(self) -> set[str]:
        """The port groups that have a port of the pod, or an ACL whose address set has one of its addresses."""
        model = self._model
        sets = (
            row["name"]
            for nic in self._nics
            for address in nic.ips
            for row in model.database.table(SETS).containing(f'"{address}"')
        )
        acls = {acl for name in sets for acl in model.lookup(SET_USERS, name)}
        uuids = {
            *self._own_groups,
            *(uuid for acl in acls for uuid in model.lookup(ACL_PARENTS[GROUPS], acl)),
        }
        return {group["name"] for uuid in uuids if (group := model.row(GROUPS, uuid, ("name",)))}
