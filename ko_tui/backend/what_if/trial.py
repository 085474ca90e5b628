"""Make a change in a copy of the databases, and compare the network before and after."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.copied_source import ChangedObjects, CopiedSource
from ko_tui.backend.cluster.kinds import KINDS
from ko_tui.backend.finding import Finding
from ko_tui.backend.reach.comparison import NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.reach.network_state import GATEWAY_NAT_KINDS, NetworkState
from ko_tui.backend.reach.reachability import OnProgress
from ko_tui.backend.views import Pod
from ko_tui.backend.what_if.database_copy import DATABASES, DatabaseCopy
from ko_tui.backend.what_if.kubectl_apply import merge_with_existing
from ko_tui.backend.what_if.manifests import ObjectManifest, UnsupportedChangeError, cannot_apply
from ko_tui.backend.what_if.nat_rules import with_eip_status
from ko_tui.backend.what_if.northbound import NorthboundTransaction
from ko_tui.backend.what_if.notes import missing_object_notes
from ko_tui.backend.what_if.pods import dependent_objects
from ko_tui.backend.what_if.validation import (
    ObjectRefusedError,
    check_known_fields,
    dry_run,
    validate_manifests,
)
from ko_tui.backend.what_if.writers import WRITERS
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.database import DECODE_ERRORS
from ko_tui.ovn.simulate.southbound import release_key, release_of
from ko_tui.util.regex import regex

_NEWEST_RELEASE = (99, 0)
_FIRST_OVN_WITH_PASS = (23, 6, 0)  # the release that added ACL tiers and the action pass
_IMAGE_TAG = regex(r":v?(\d+)\.(\d+)\b")


class AppliedChange(NamedTuple):
    """The changed objects, and the texts and findings for the NetworkComparison."""

    objects: ChangedObjects
    notes: Sequence[str] = ()
    refused: Sequence[str] = ()
    findings: Sequence[Finding] = ()


def prepare_change(
    cluster: Cluster, copy: DatabaseCopy, manifests: Sequence[ObjectManifest], *, delete: bool = False
) -> Callable[[], AppliedChange]:
    """Validate objects, and return a function that applies or deletes them once ``copy`` is running.

    Raises UnsupportedChangeError, or ObjectRefusedError if none of the objects would take effect.
    """
    release = kube_ovn_release(cluster)
    if delete:
        plan = _plan_deletion(cluster, manifests)
    else:
        plan = _plan_application(cluster, manifests, release)
    return partial(_carry_out, plan, cluster, copy, release)


class _ChangePlan(NamedTuple):
    manifests: Sequence[ObjectManifest]
    delete: bool
    notes: Sequence[str]
    refused: Sequence[str] = ()
    findings: Sequence[Finding] = ()


def _plan_deletion(cluster: Cluster, manifests: Sequence[ObjectManifest]) -> _ChangePlan:
    for manifest in manifests:
        _check_kind(manifest)
        if WRITERS[manifest.kind].delete is None:
            raise cannot_apply(f"--delete {manifest.title}")
    notes: list[str] = []
    findings: list[Finding] = []
    for manifest in manifests:
        notes += missing_object_notes(cluster, manifest.kind, [manifest.key], findings)
    return _ChangePlan(manifests, delete=True, notes=notes, findings=findings)


def _plan_application(
    cluster: Cluster, manifests: Sequence[ObjectManifest], release: tuple[int, int]
) -> _ChangePlan:
    """Leave out refused objects one at a time: each removal can invalidate an object that refers to it."""
    accepted = [as_applied(cluster, manifest) for manifest in manifests]
    refused: list[str] = []
    while True:
        try:
            with _rejecting_malformed(accepted):
                validate_manifests(cluster, accepted, release)
            notes = dry_run(cluster, accepted) if cluster.live else []
            return _ChangePlan(accepted, delete=False, notes=notes, refused=refused)
        except ObjectRefusedError as error:
            refused.insert(0, error.what)
            accepted = [manifest for manifest in accepted if manifest is not error.manifest]
            if not accepted:
                raise


def _carry_out(
    plan: _ChangePlan, cluster: Cluster, copy: DatabaseCopy, release: tuple[int, int]
) -> AppliedChange:
    objects = {
        (KINDS[manifest.kind], manifest.key): None if plan.delete else manifest.as_object()
        for manifest in plan.manifests
    }
    notes: list[str] = []
    findings = list(plan.findings)
    source: Any = CopiedSource(cluster.source, {}, objects)
    with closing(Cluster(source, cluster.options)) as changed:
        changed.cache.get("inventory", cluster.inventory)
        pods = [manifest for manifest in plan.manifests if manifest.kind == "Pod"]
        dependents = [
            as_applied(changed, other) for pod in pods for other in dependent_objects(changed, pod, findings)
        ]
        for manifest in (*plan.manifests, *dependents):
            transaction = NorthboundTransaction(copy.database("nb"), release)
            _write(changed, manifest, transaction, delete=plan.delete)
            _check_northd(copy, transaction, manifest)
            copy.transact(transaction.operations)
            notes += transaction.notes
            findings += transaction.findings
    copy.settle()
    return AppliedChange(objects, [*plan.notes, *dict.fromkeys(notes)], plan.refused, findings)


def _write(
    cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction, *, delete: bool
) -> None:
    writer = WRITERS[manifest.kind]
    with _rejecting_malformed([manifest]):
        if delete and writer.delete is not None:
            writer.delete(manifest, transaction)
        else:
            writer.put(cluster, manifest, transaction)


def _check_northd(copy: DatabaseCopy, transaction: NorthboundTransaction, manifest: ObjectManifest) -> None:
    """Raise UnsupportedChangeError if the transaction uses the action pass, and the copy's ovn-northd lacks it."""
    if all(operation.get("row", {}).get("action") != "pass" for operation in transaction.operations):
        return
    northd = release_of(copy.database("sb"))
    if northd and release_key(northd) < _FIRST_OVN_WITH_PASS:
        raise UnsupportedChangeError(
            tr(
                "This machine runs ovn-northd {northd}, which does not know the action Pass of {name}.",
                northd=northd,
                name=manifest.key,
            ),
            tr("Use --pod: it runs the ovn-northd of the cluster."),
        )


def as_applied(cluster: Cluster, manifest: ObjectManifest) -> ObjectManifest:
    """Return an object as it would be after ``kubectl apply``. Raises UnsupportedChangeError."""
    _check_kind(manifest)
    writer = WRITERS[manifest.kind]
    with _rejecting_malformed([manifest]):
        check_known_fields(manifest)
        if writer.merges:
            manifest = merge_with_existing(cluster, manifest, writer.mutable_fields)
        return with_eip_status(cluster, manifest) if manifest.kind in GATEWAY_NAT_KINDS else manifest


def _check_kind(manifest: ObjectManifest) -> None:
    if manifest.kind not in WRITERS:
        raise cannot_apply(manifest.title)


@contextmanager
def _rejecting_malformed(manifests: Sequence[ObjectManifest]) -> Iterator[None]:
    """Raise UnsupportedChangeError for a value of the wrong shape, such as a list in place of a mapping."""
    try:
        yield
    except DECODE_ERRORS as error:
        raise cannot_apply(", ".join(manifest.title for manifest in manifests)) from error


def kube_ovn_release(cluster: Cluster) -> tuple[int, int]:
    """Return the release of kube-ovn-controller, such as (1, 15). An image without one counts as the newest."""
    for pod in cluster.app_pods("kube-ovn-controller"):
        for image in Pod(pod).images:
            if tag := _IMAGE_TAG.search(image):
                return int(tag[1]), int(tag[2])
    return _NEWEST_RELEASE


def try_change(
    cluster: Cluster,
    copy: DatabaseCopy,
    change: Callable[[], AppliedChange | None],
    on_progress: OnProgress,
    on_changed: Callable[[Cluster], None] | None = None,
) -> NetworkComparison:
    """Start ``copy``, call ``change``, and return the effects on connections. The cluster is not changed.

    ``on_changed`` gets the changed network as a saved cluster, which is valid until it returns. Raises
    MissingProgramsError, CopyFailedError and ClusterError kinds.
    """
    inventory = cluster.inventory()
    with copy:
        old_databases = copy.databases()
        applied = change() or AppliedChange({})
        new_databases = copy.databases()
    with (
        closing(NetworkState(cluster, inventory, old_databases)) as before,
        closing(NetworkState(cluster, inventory, new_databases, applied.objects, before)) as after,
    ):
        comparison = compare(before, after, comparable_endpoints(inventory.endpoints), on_progress)
        notes = [*_leader_notes(cluster), *_release_notes(cluster, release_of(old_databases["sb"]))]
        if on_changed is not None:
            on_changed(after.cluster)
    findings = {finding.object: finding for finding in (*applied.findings, *comparison.findings)}
    return replace(
        comparison,
        notes=notes,
        selected=applied.notes,
        refused=applied.refused,
        findings=list(findings.values()),
    )


def _leader_notes(cluster: Cluster) -> list[str]:
    """Return a note for each database that may have been copied from another member than its leader."""
    leaders = [cluster.leader(name) for name in DATABASES] if cluster.live else []
    return [leader.why for leader in leaders if not leader.certain]


def _release_notes(cluster: Cluster, used: str) -> list[str]:
    """Return a note if ``used``, the release of the copy's ovn-northd, is not that of the cluster."""
    rows = cluster.rows("sb", "SB_Global", ("options",)).value
    options = rows[0]["options"] if rows else None
    running = str((options or {}).get("northd_internal_version", "")).split("-")[0]
    if not running or not used or running.split(".")[:2] == used.split(".")[:2]:
        return []
    return [
        tr(
            "The flows are those of ovn-northd {used}; the cluster runs {running}. --pod uses its own.",
            used=used,
            running=running,
        )
    ]
