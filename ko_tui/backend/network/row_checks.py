"""Choose the northbound rows that can affect some pods or objects, and check them."""

from collections.abc import Callable, Iterable, Iterator, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Namespace, Pod
from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS, KINDS, OVN_NAT_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.crashes import report_crashes
from ko_tui.backend.model.model import NORTHBOUND, Model
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.model.reviews import reviewed
from ko_tui.backend.model.row_subjects import ObjectRows, RowBatch, TableRow, row_subject
from ko_tui.backend.model.unread import UnreadError, read_if_available
from ko_tui.backend.network.harm.notes import HarmlessDifference
from ko_tui.backend.network.invalid_matches import invalid_policy_subjects
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.peers import Pods
from ko_tui.backend.network.policies.written_rows.by_hand import ACL_PARENTS
from ko_tui.backend.network.policies.written_rows.groups import GROUPS, SET_USERS, SETS
from ko_tui.backend.network.policies.written_rows.infrastructure import AclRows
from ko_tui.backend.network.ports.pod_rows import PORTS
from ko_tui.backend.network.services import rows as service_rows
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.row_names import port_group_of

_SELECTING_KINDS = ("NetworkPolicy", "SecurityGroup")
_KINDS_FOR_ANY_POD = ("Vpc", "VpcEgressGateway", *OVN_NAT_KINDS, *CLUSTER_POLICY_KINDS, "ACL")


def check_rows_of(
    model: Model, objects: Iterable[ObjectRef], is_cause: Callable[[Problem], bool]
) -> CheckResult:
    """Check the rows of some objects, and rows with a UUID, without waiting, and without a search for harm.

    Raises UnreadError if the database cannot be read, or if a read has failed and no problem ``is_cause``.
    """
    result = check_subjects(model, map(subject_of, objects), waits=False, reviews=False)
    for error in result.errors:
        if error.source == NORTHBOUND and not error.is_not_saved:
            raise error
        if error.is_error and not any(map(is_cause, result.problems)):
            raise error
    return result


def harmful(model: Model, problems: Iterable[Problem]) -> list[Problem]:
    """Return those of the problems from :func:`check_rows_of` in which a packet shows harm. Raises UnreadError."""
    suspects = list(problems)
    result = reviewed(model, suspects)
    report_crashes(result.crashes)
    for error in result.unread.values():
        if error.is_error:
            raise error
    kept = {each.identity for each in result.problems if not isinstance(each, HarmlessDifference)}
    return [each for each in suspects if each.identity in kept]  # without the other packet


def subject_of(item: ObjectRef) -> Subject:
    """Return the subject for the rows of an object, or for a row."""
    return row_subject(item.kind, item.path if item.kind in KINDS else item.uuid)


def filter_subjects(model: Model) -> Iterator[Subject]:
    """Yield the subjects that can have a PolicyDifference."""
    yield from RowBatch.of(model, (*_SELECTING_KINDS, *CLUSTER_POLICY_KINDS, GROUPS))
    yield from AclRows.listed(model, (Subnet, Node))


def pod_subjects(model: Model, nics: Sequence[Endpoint]) -> Iterator[Subject]:
    """Yield the subjects whose rows can affect some NICs."""
    for nic in nics:
        keys = {"Pod": nic.namespace and nic.pod_key, "Node": nic.node, "Subnet": nic.switch}
        yield from (row_subject(kind, key) for kind, key in keys.items() if key)
    yield from RowBatch.of(model, _KINDS_FOR_ANY_POD)
    for kind in _SELECTING_KINDS:
        try:
            yield from _policy_subjects(model, kind, nics)
        except UnreadError:  # their checks report it
            yield from RowBatch.of(model, [kind])
    yield from read_if_available((), invalid_policy_subjects, model)  # these last: they raise UnreadError
    for switch in sorted({nic.switch for nic in nics if nic.switch}):
        for key in read_if_available((), service_rows.services_absent_from, model, switch):
            yield row_subject("Service", key)


def _policy_subjects(model: Model, kind: str, nics: Sequence[Endpoint]) -> Iterator[Subject]:
    """Yield the port groups that have a pod, and the policies whose rows have it or should have it."""
    ports = filter(None, (model.uuid_of(PORTS, nic.lsp) for nic in nics))
    own = [group["_uuid"] for group in model.database.table(GROUPS).containing(*ports)]
    yield from (TableRow.of(GROUPS, uuid) for uuid in own)
    groups = {*own, *_groups_with_peer(model, [address for nic in nics for address in nic.ips])}
    for item in model.objects(KINDS[kind]):
        if (
            _may_select(model, item, nics)
            or model.uuid_of(GROUPS, port_group_of(kind, item.namespace, item.name)) in groups
        ):
            yield ObjectRows.of(item)


def _groups_with_peer(model: Model, addresses: Sequence[str]) -> Iterator[str]:
    """Yield the UUIDs of the port groups with an ACL whose address set has one of these addresses."""
    for row in model.database.table(SETS).containing(*(f'"{address}"' for address in addresses)):
        for acl in model.lookup(SET_USERS, row["name"]):
            yield from model.lookup(ACL_PARENTS[GROUPS], acl)


def _may_select(model: Model, policy: TypedObject, nics: Sequence[Endpoint]) -> bool:
    """Return whether a pod is in a SecurityGroup, or is in the namespace or among the peers of a NetworkPolicy."""
    if policy.kind == "SecurityGroup":
        return any(policy.name in nic.security_groups for nic in nics)
    examples = model.shared(_pods_with_distinct_labels, tuple(nics))
    if any(policy.namespace == pod.namespace for pod, _ in examples):
        return True
    peers = decode_policy(policy.kind, policy.raw).pod_peers if examples else ()
    return any(_is_peer(peers, *example) for example in examples)


def _is_peer(peers: Iterable[Pods], pod: Pod, namespace: Namespace) -> bool:
    return any(pods.selects(pod.raw, lambda _: namespace.labels) for pods in peers)


def _pods_with_distinct_labels(model: Model, nics: Sequence[Endpoint]) -> list[tuple[Pod, Namespace]]:
    examples = {}
    for nic in nics:
        pod = model.object(Pod, nic.pod_key) if nic.namespace and not nic.host_network else None
        if pod and (namespace := model.object(Namespace, nic.namespace)):
            examples[nic.namespace, frozenset(pod.labels.items())] = pod, namespace
    return list(examples.values())
