"""Write the rows of changed objects to a copy of the databases, with all that follows from them in a cluster."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS, WORKLOAD_KINDS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.snapshot.copied_source import CopiedSource
from ko_tui.backend.access.source import Resource
from ko_tui.backend.commands.what_if.database_copy import DatabaseCopy
from ko_tui.backend.commands.what_if.dependents import ObjectVersions, dependent_objects
from ko_tui.backend.commands.what_if.new_pods import PodPlacer, PodRequest, Precedent
from ko_tui.backend.commands.what_if.pod_owners import PodChanges, owned_pods, replacement, rollout
from ko_tui.backend.commands.what_if.pods import put_virtual_parents
from ko_tui.backend.commands.what_if.security_groups import put_members
from ko_tui.backend.commands.what_if.writers import WRITERS
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import known_objects
from ko_tui.backend.network.policies.workloads import ovn_nics
from ko_tui.backend.network.writers.manifests import (
    ObjectManifest,
    UnsupportedChangeError,
    cannot_apply,
    left_out,
)
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.ovn.ovsdb.database import DECODE_ERRORS
from ko_tui.ovn.simulate.southbound import release_key, release_of
from ko_tui.texts.i18n import tr

_FIRST_OVN_WITH_PASS = (23, 6, 0)  # the release that added ACL tiers and the action pass
_KINDS_WITH_ROWS_IN_NAMESPACES = ("NetworkPolicy", "Service", "Pod")


class _Step(NamedTuple):
    """One object to write or delete."""

    manifest: ObjectManifest
    delete: bool = False

    @property
    def change(self) -> ObjectVersions:
        old = self.manifest.old
        return ObjectVersions(
            self.manifest.kind, old if old.name else None, None if self.delete else self.manifest.as_object()
        )


class Application:
    """Applies or deletes validated objects. The results collect in ``objects``, ``notes`` and ``findings``."""

    def __init__(
        self, cluster: Cluster, copy: DatabaseCopy, release: tuple[int, int], precedent: Precedent
    ) -> None:
        self._cluster = cluster
        self._copy = copy
        self._release = release
        self._precedent = precedent
        self._errors: list[UnsupportedChangeError] = []
        self.objects: dict[tuple[Resource, str], KubeObject | None] = {}
        self.notes: list[str] = []
        self.findings: list[Finding] = []

    def run(self, manifests: Sequence[ObjectManifest], *, delete: bool) -> None:
        """Write the rows. What cannot be predicted becomes a finding, or UnsupportedChangeError if that is all."""
        steps = self._steps(manifests, delete=delete)
        self._record(steps)
        with self._changed_cluster() as changed:
            # Policies and Services refer to the ports of new pods, and these to new switches.
            written = [step for step in sorted(steps, key=_order) if self._write(changed, step)]
            if self._errors and not written:
                raise self._errors[0]
            self._write_memberships(changed, written)
            done = {step.manifest.title for step in steps}
            changes = [step.change for step in written]
            for dependent in dependent_objects(changed, changes, self._release, self.findings):
                if dependent.title not in done:
                    self._write(changed, _Step(dependent))

    def _steps(self, manifests: Sequence[ObjectManifest], *, delete: bool) -> list[_Step]:
        """Return the objects of the file, and those that Kubernetes creates and deletes because of them."""
        given = [_Step(manifest, delete) for manifest in manifests]
        self._record([step for step in given if step.manifest.kind != "Pod"])
        steps: dict[tuple[str, bool], _Step] = {}
        with self._changed_cluster() as changed:
            placer = PodPlacer(changed, self._precedent, self.notes)
            for step in given:
                with self._leaving_out(step.manifest):
                    expanded = self._expand(changed, step, placer)
                    steps |= {(new.manifest.title, new.delete): new for new in expanded}
        return list(steps.values())

    def _expand(self, cluster: Cluster, step: _Step, placer: PodPlacer) -> list[_Step]:
        manifest = step.manifest
        if manifest.kind == "Namespace" and step.delete:
            return [step, *self._namespace_contents(manifest.name)]
        deleted, created = _pod_changes(cluster, step)
        pods = filter(None, [placer.place(request) for request in created])
        is_new_pod = manifest.kind == "Pod" and not step.delete and not manifest.old.name
        return [
            *([] if is_new_pod else [step]),
            *(_deletion("Pod", pod) for pod in deleted),
            *map(_Step, pods),
        ]

    def _namespace_contents(self, namespace: str) -> Iterator[_Step]:
        for kind in _KINDS_WITH_ROWS_IN_NAMESPACES:
            for item in known_objects(self._cluster, KINDS[kind], self.findings, namespace):
                yield _deletion(kind, item.raw)

    def _record(self, steps: Sequence[_Step]) -> None:
        for step in sorted(steps, key=lambda step: not step.delete):
            self.objects[KINDS[step.manifest.kind].resource, step.manifest.key] = step.change.new

    @contextmanager
    def _changed_cluster(self) -> Iterator[Cluster]:
        source: Any = CopiedSource(self._cluster.source, {}, dict(self.objects))
        with closing(Cluster(source, self._cluster.options)) as changed:
            if all(resource != Pod.resource for resource, _ in self.objects):
                changed.use_inventory(self._cluster.inventory())
            yield changed

    def _write(self, cluster: Cluster, step: _Step) -> bool:
        """Commit the rows of an object, and return whether they could be predicted."""
        manifest = step.manifest
        write = WRITERS[manifest.kind].delete if step.delete else WRITERS[manifest.kind].put
        with self._leaving_out(manifest), self._transaction() as transaction:
            if write is None:
                raise cannot_apply(f"--delete {manifest.title}")
            write(cluster, manifest, transaction)
            _check_northd(self._copy, transaction, manifest)
            return True
        return False

    def _write_memberships(self, cluster: Cluster, steps: Sequence[_Step]) -> None:
        """Write the security groups and virtual ports of the pods whose ports have changed."""
        changes = [step.change for step in steps if step.manifest.kind == "Pod"]
        changes = [change for change in changes if _annotations(change.old) != _annotations(change.new)]
        pods = [Pod(pod) for change in changes for pod in (change.old, change.new) if pod]
        nics = [nic for pod in pods for nic in ovn_nics(pod)]
        with self._transaction() as transaction:
            if groups := {group for nic in nics for group in nic.security_groups}:
                put_members(sorted(groups), transaction)
            for switch in sorted({nic.switch for nic in nics}):
                put_virtual_parents(cluster, switch, transaction)

    @contextmanager
    def _transaction(self) -> Iterator[NorthboundTransaction]:
        transaction = NorthboundTransaction(self._copy.database("nb"), self._release)
        yield transaction
        if transaction.operations:
            self._copy.transact(transaction.operations)
        self.notes += transaction.notes
        self.findings += transaction.findings

    @contextmanager
    def _leaving_out(self, manifest: ObjectManifest) -> Iterator[None]:
        """Turn what cannot be predicted into a finding. So is a value of the wrong shape, such as a list for a map."""
        try:
            yield
        except (UnsupportedChangeError, *DECODE_ERRORS) as cause:
            error = cause if isinstance(cause, UnsupportedChangeError) else cannot_apply(manifest.title)
            self._errors.append(error)
            self.findings.append(left_out(manifest, error))


def _pod_changes(cluster: Cluster, step: _Step) -> PodChanges:
    manifest = step.manifest
    if manifest.kind in WORKLOAD_KINDS:
        return PodChanges(owned_pods(cluster, manifest)) if step.delete else rollout(cluster, manifest)
    if manifest.kind == "Pod" and step.delete:
        return PodChanges(created=replacement(cluster, manifest.old))
    return PodChanges(
        created=[PodRequest(manifest)] if manifest.kind == "Pod" and not manifest.old.name else []
    )


def _deletion(kind: str, item: KubeObject) -> _Step:
    return _Step(replace(ObjectManifest.of(kind, item), old=item), delete=True)


def _order(step: _Step) -> int:
    """Return a sort key: deleted pods, networks, other pods, and then what selects pods."""
    if step.manifest.kind == "Pod":
        return 0 if step.delete else 2
    return 3 if step.manifest.kind.endswith(("Policy", "Service", "Rule", "Fip")) and not step.delete else 1


def _annotations(item: KubeObject | None) -> dict[str, str]:
    return {} if item is None else {key: value for key, value in item.annotations.items() if "ovn" in key}


def _check_northd(copy: DatabaseCopy, transaction: NorthboundTransaction, manifest: ObjectManifest) -> None:
    """Raise UnsupportedChangeError if the transaction uses the action pass, and the copy's ovn-northd lacks it."""
    if all(operation.get("row", {}).get("action") != "pass" for operation in transaction.operations):
        return
    northd = release_of(copy.database("sb"))
    if northd and release_key(northd) < _FIRST_OVN_WITH_PASS:
        raise UnsupportedChangeError(
            tr(
                "This machine runs ovn-northd {northd}, which does not support the action Pass of {name}.",
                northd=northd,
                name=manifest.key,
            ),
            tr("Use --pod: it runs the ovn-northd of the cluster."),
        )
