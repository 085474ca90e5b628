"""Make a change in a copy of the databases, and compare the network before and after."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any, NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.copied_source import ChangedObjects, CopiedSource
from ko_tui.backend.cluster.kinds import CLUSTER_POLICY_KINDS, KINDS
from ko_tui.backend.reach.comparison import NetworkComparison, OnProgress, comparable_endpoints, compare
from ko_tui.backend.reach.network_state import NetworkState
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError, cannot_apply
from ko_tui.backend.what_if.networks import (
    GATEWAY_RULES,
    NAT_RULES,
    delete_security_group,
    merged,
    missing,
    put_nat_rule,
    put_security_group,
    put_subnet,
    put_vpc,
    with_eip,
)
from ko_tui.backend.what_if.northbound import NorthboundTransaction
from ko_tui.backend.what_if.ovn_copy import DATABASES, OvnCopy
from ko_tui.backend.what_if.policies import delete_policy, put_admin_policy, put_network_policy
from ko_tui.backend.what_if.services import affected_by, put_pod, put_service
from ko_tui.backend.what_if.validation import ObjectRefusedError, check_by_server, check_fields, validate_manifests
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.file import UNREADABLE
from ko_tui.ovn.simulate.southbound import release_key, release_of
from ko_tui.util.regex import regex

OnChanged = Callable[[Cluster], None]
NEWEST = (99, 0)
TIERS = (23, 6, 0)  # the first release of OVN that has tiers of ACLs, and the action pass
_RELEASE = regex(r":v?(\d+)\.(\d+)\b")


class AppliedChange(NamedTuple):
    """What became of the objects of a file: the objects, None for deleted ones; and whom they select, as sentences."""

    objects: ChangedObjects
    notes: Sequence[str]
    refused: Sequence[str] = ()  # why other objects of the file would not take effect


class _Writer(NamedTuple):
    """What writes objects of a kind; ``delete`` is None where deleting one would change more than is known here.

    Of objects with ``fields`` only these may change.
    """

    put: Callable[[Cluster, ObjectManifest, NorthboundTransaction], None]
    delete: Callable[[ObjectManifest, NorthboundTransaction], None] | None = None
    fields: Sequence[str] = ()


WRITERS: dict[str, _Writer] = {
    "NetworkPolicy": _Writer(put_network_policy, delete_policy),
    **dict.fromkeys(dict(CLUSTER_POLICY_KINDS), _Writer(put_admin_policy, delete_policy)),
    "SecurityGroup": _Writer(put_security_group, delete_security_group),
    "Pod": _Writer(put_pod, fields=("labels",)),
    "Service": _Writer(put_service, fields=("ports", "selector", "sessionAffinity")),
    "Subnet": _Writer(
        put_subnet, fields=("private", "allowSubnets", "acls", "allowEWTraffic", "gatewayType", "gatewayNode")
    ),
    "Vpc": _Writer(put_vpc, fields=("staticRoutes", "policyRoutes", "vpcPeerings")),
    **dict.fromkeys(("OvnEip", *NAT_RULES), _Writer(put_nat_rule)),
    **dict.fromkeys(GATEWAY_RULES, _Writer(put_nat_rule, lambda *_: None)),
}


def prepare_change(
    cluster: Cluster, copy: OvnCopy, manifests: Sequence[ObjectManifest], *, delete: bool = False
) -> Callable[[], AppliedChange]:
    """Return what does in a copy as ``kubectl apply`` of these objects, or with ``delete`` as ``kubectl delete``.

    Raises Unsupported, and Refused when no object would take effect, before anything is tried.
    """
    release = kube_ovn_release(cluster)
    whole = list[ObjectManifest]()
    for manifest in manifests:
        writer = WRITERS.get(manifest.kind)
        if writer is None:
            raise cannot_apply(f"{manifest.kind} {manifest.key}")
        if delete and writer.delete is None:
            raise cannot_apply(f"--delete {manifest.kind} {manifest.key}")
        whole.append(manifest if delete else as_applied(cluster, manifest))
    notes = list[str]()
    refused = list[ObjectRefusedError]()
    while whole and not delete:
        try:
            with _readable(whole):
                validate_manifests(cluster, whole, release)
            notes += check_by_server(cluster, whole) if cluster.live else []
            break
        except ObjectRefusedError as error:
            refused.insert(0, error)
            whole = [manifest for manifest in whole if manifest is not error.manifest]
    if refused and not whole:
        raise refused[0]
    for manifest in whole if delete else ():
        notes += missing(cluster, manifest.kind, manifest.key)

    def change() -> AppliedChange:
        objects = {(KINDS[m.kind], m.key): None if delete else m.as_object() for m in whole}
        source: Any = CopiedSource(cluster.source, {}, objects)
        with closing(Cluster(source, cluster.options)) as changed:
            changed.cache.get("inventory", cluster.inventory)
            pods = (each for each in whole if each.kind == "Pod")
            affected = [as_applied(changed, each) for pod in pods for each in affected_by(changed, pod)]
            written = [note for manifest in (*whole, *affected) for note in write(changed, manifest)]
        copy.settle()
        return AppliedChange(objects, [*notes, *dict.fromkeys(written)], [error.what for error in refused])

    def write(changed: Cluster, manifest: ObjectManifest) -> list[str]:
        put, remove, _ = WRITERS[manifest.kind]
        transaction = NorthboundTransaction(copy.database("nb"), release)
        with _readable([manifest]):
            if delete and remove is not None:
                remove(manifest, transaction)
            else:
                put(changed, manifest, transaction)
        passes = any(one.get("row", {}).get("action") == "pass" for one in transaction.operations)
        northd = release_of(copy.database("sb")) if passes else ""
        if northd and release_key(northd) < TIERS:
            raise UnsupportedChangeError(
                tr(
                    "This machine runs ovn-northd {northd}, which does not know the action Pass of {name}.",
                    northd=northd,
                    name=manifest.key,
                ),
                tr("Use --pod: it runs the ovn-northd of the cluster."),
            )
        copy.transact(transaction.operations)
        return transaction.notes

    return change


def as_applied(cluster: Cluster, manifest: ObjectManifest) -> ObjectManifest:
    """Return an object as ``kubectl apply`` would leave it. Raises Unsupported."""
    fields = WRITERS[manifest.kind].fields
    with _readable([manifest]):
        check_fields(manifest)
        if fields or WRITERS[manifest.kind].put is put_nat_rule:
            manifest = merged(cluster, manifest, KINDS[manifest.kind], fields)
        return with_eip(cluster, manifest) if manifest.kind in GATEWAY_RULES else manifest


@contextmanager
def _readable(manifests: Sequence[ObjectManifest]) -> Iterator[None]:
    """Raise Unsupported for a list where the API has a mapping, or a text for a number."""
    try:
        yield
    except UNREADABLE as error:
        raise cannot_apply(", ".join(f"{each.kind} {each.key}" for each in manifests)) from error


def kube_ovn_release(cluster: Cluster) -> tuple[int, int]:
    """Return the release of kube-ovn-controller as (1, 15), by its image; NEWEST when the image does not say."""
    for pod in cluster.app_pods("kube-ovn-controller"):
        for container in pod.spec.get("containers") or []:
            if found := _RELEASE.search(str(container.get("image"))):
                return int(found[1]), int(found[2])
    return NEWEST


def try_change(
    cluster: Cluster,
    copy: OvnCopy,
    change: Callable[[], AppliedChange | None],
    on_progress: OnProgress,
    on_changed: OnChanged = lambda _: None,
) -> NetworkComparison:
    """Return what ``change`` does to the connections of a cluster, live or saved; the cluster stays as it is.

    ``copy`` is where it is made. ``on_changed`` gets a connection to the changed copy, which is like a saved cluster.
    Raises MissingPrograms, CopyFailed and ClusterError kinds.
    """
    inventory = cluster.inventory()
    with copy:
        unchanged = copy.databases()
        applied = change() or AppliedChange({}, ())
        changed = copy.databases()
    before = NetworkState(cluster, inventory, unchanged)
    after = NetworkState(cluster, inventory, changed, applied.objects, before)
    try:
        result = compare(before, after, comparable_endpoints(inventory.endpoints), on_progress)
        result.selected = applied.notes
        result.refused = applied.refused
        leaders = [cluster.leader(name) for name in DATABASES] if cluster.live else []
        result.notes = [leader.why for leader in leaders if not leader.certain]
        result.notes += _release_notes(cluster, release_of(unchanged["sb"]))
        on_changed(after.cluster)
        return result
    finally:
        before.close()
        after.close()


def _release_notes(cluster: Cluster, used: str) -> list[str]:
    """Return a note when another release of ovn-northd made the flows than the cluster's own."""
    rows = cluster.rows("sb", "SB_Global", ("options",)).value
    own = str((rows[0]["options"] or {}).get("northd_internal_version", "")).split("-")[0] if rows else ""
    if not own or not used or own.split(".")[:2] == used.split(".")[:2]:
        return []
    return [
        tr(
            "The flows are those of ovn-northd {used}; the cluster runs {own}. --pod uses its own.",
            used=used,
            own=own,
        )
    ]
