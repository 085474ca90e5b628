"""Decide what becomes of each object of a file: it takes effect, is refused, or cannot be predicted."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.snapshot.copied_source import ChangedObjects, CopiedSource
from ko_tui.backend.access.source import ForbiddenError, NotFoundError, NotInSnapshotError
from ko_tui.backend.commands.what_if.kubectl_apply import last_applied, merge_with_existing
from ko_tui.backend.commands.what_if.mirrored_endpoints import mirrored_slice
from ko_tui.backend.commands.what_if.validation import (
    ObjectRefusedError,
    check_against_crd,
    dry_run,
    unknown_fields,
    validate,
)
from ko_tui.backend.commands.what_if.writers import WRITERS
from ko_tui.backend.model.facts.controller import controller_flags, use_flags
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import join_first, unread_finding
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError
from ko_tui.backend.network.writers.manifests import (
    ObjectManifest,
    UnsupportedChangeError,
    cannot_apply,
    left_out,
)
from ko_tui.backend.network.writers.validation_context import ValidationContext
from ko_tui.ovn.ovsdb.database import DECODE_ERRORS
from ko_tui.texts.i18n import join, tr

_MAX_NAMED = 3
_UNRELATED_KINDS = ("ConfigMap", "Secret", "ServiceAccount", "Role", "RoleBinding", "PersistentVolumeClaim")
_FIRST_KINDS = (
    "Namespace",
    "ProviderNetwork",
    "Vlan",
    "Vpc",
    "Subnet",
    "IPPool",
    "Vip",
    "OvnEip",
    "IptablesEIP",
)
"""The kinds that others refer to. The controller retries until these exist, whatever their order in a file."""


class ChangePlan(Struct):
    """The objects that take effect, in the order of writing, and what to report about the others."""

    delete: bool
    manifests: list[ObjectManifest] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)
    findings: list[Finding] = field(default_factory=list)

    @property
    def objects(self) -> ChangedObjects:
        """The objects after the change."""
        return {
            (KINDS[manifest.kind].resource, manifest.key): None if self.delete else manifest.as_object()
            for manifest in self.manifests
        }


def plan_change(
    cluster: Cluster, manifests: Sequence[ObjectManifest], release: tuple[int, int], *, delete: bool
) -> ChangePlan:
    """Return the plan for applying or deleting objects.

    If all are refused, raises ObjectRefusedError. If all are unsupported, raises UnsupportedChangeError.
    """
    planner = _Planner(cluster, release, ChangePlan(delete))
    if unrelated := [
        manifest.title for manifest in manifests if _is_unrelated(cluster, manifest, delete=delete)
    ]:
        planner.plan.notes.append(tr("No effect on OVN: {objects}.", objects=join_first(unrelated, ", ")))
    related = (manifest for manifest in manifests if not _is_unrelated(cluster, manifest, delete=delete))
    ordered = sorted(related, key=_rank, reverse=delete)
    if delete:
        planner.delete(ordered)
    else:
        planner.apply(ordered)
    errors = planner.errors
    if len(errors) == len(ordered) and len({type(error) for error in errors}) == 1:
        planner.raise_errors()
    return planner.plan


def _is_unrelated(cluster: Cluster, manifest: ObjectManifest, *, delete: bool) -> bool:
    """Return whether Kube-OVN ignores an object.

    It reads its own namespace, and ovn-external-gw-config in any that a flag names (pkg/controller, v1.16.2).
    """
    if manifest.kind == "CronJob":  # a suspended one starts no pods, but its deletion ends those that run
        return manifest.spec.get("suspend") is True and not delete
    is_for_kube_ovn = manifest.namespace == cluster.namespace or manifest.name == "ovn-external-gw-config"
    return manifest.kind in _UNRELATED_KINDS and not is_for_kube_ovn


def _rank(manifest: ObjectManifest) -> int:
    return _FIRST_KINDS.index(manifest.kind) if manifest.kind in _FIRST_KINDS else len(_FIRST_KINDS)


class _Planner:
    """Fills a plan. ``errors`` has one entry for each object that is refused or left out."""

    def __init__(self, cluster: Cluster, release: tuple[int, int], plan: ChangePlan) -> None:
        self._cluster = cluster
        self._source: Any = CopiedSource(cluster.source, {}, {})  # lists each kind only once
        self._release = release
        self.plan = plan
        self.errors: list[ObjectRefusedError | UnsupportedChangeError] = []

    def raise_errors(self) -> None:
        """Raise the first error, with the texts of all."""
        first = self.errors[0]
        if len(self.errors) > 1:
            first.what = join(" ", [error.what for error in self.errors])
        raise first

    def delete(self, manifests: Sequence[ObjectManifest]) -> None:
        for manifest in manifests:
            with self._recording_errors(manifest):
                if manifest.kind not in WRITERS or WRITERS[manifest.kind].delete is None:
                    raise cannot_apply(f"--delete {manifest.title}")
                self._delete(manifest)

    def _delete(self, manifest: ObjectManifest) -> None:
        try:
            old = self._cluster.source.get(KINDS[manifest.kind].resource, manifest.namespace, manifest.name)
        except NotFoundError:
            self.plan.notes.append(tr("{kind} {name} does not exist.", kind=manifest.kind, name=manifest.key))
            return
        except (ForbiddenError, NotInSnapshotError) as error:
            if _merges(manifest):
                raise
            self.plan.findings.append(unread_finding(UnreadError.of(error, manifest.kind)))
            self.plan.manifests.append(manifest)
            return
        existing = replace(ObjectManifest.of(manifest.kind, old), old=old)
        with self._context(existing, self.plan.manifests) as context:
            users = WRITERS[manifest.kind].users(context)
        if users:
            self.plan.notes.append(
                tr(
                    "{name} stays until it is no longer used by {users}.",
                    name=manifest.title,
                    users=users[:_MAX_NAMED],
                )
            )
        else:
            self.plan.manifests.append(existing)

    def apply(self, manifests: Sequence[ObjectManifest]) -> None:
        """Leave out refused objects one at a time: each removal can invalidate an object that refers to it."""
        candidates: list[ObjectManifest] = []
        unchanged: list[ObjectManifest] = []
        for given in manifests:
            with self._recording_errors(given):
                is_mirrored = given.kind == "Endpoints"
                manifest = mirrored_slice(self._cluster, given, manifests) if is_mirrored else given
                merged = as_applied(self._cluster, manifest)
                if merged.is_unchanged:
                    unchanged.append(merged)
                elif merged.kind not in WRITERS:
                    raise cannot_apply(merged.title)
                else:
                    check_against_crd(self._cluster, manifest, merged)
                    candidates.append(merged)
        self.plan.notes += _unchanged_notes(unchanged)
        checked: set[str] = set()
        while rejected := self._first_rejected(candidates, checked):
            candidates = [manifest for manifest in candidates if manifest is not rejected]
        self.plan.notes += [note for manifest in self.plan.manifests for note in manifest.notes]

    def _first_rejected(
        self, candidates: Sequence[ObjectManifest], checked: set[str]
    ) -> ObjectManifest | None:
        """Put the candidates into the plan. Stop at the first that is refused or unsupported, and return it."""
        self.plan.manifests = []
        findings: list[Finding] = []
        for manifest in candidates:
            count = len(self.errors)
            with self._recording_errors(manifest):
                findings += self._accept(manifest, candidates, checked)
            if len(self.errors) > count:
                return manifest
        self.plan.findings += findings
        return None

    def _accept(
        self, manifest: ObjectManifest, candidates: Sequence[ObjectManifest], checked: set[str]
    ) -> list[Finding]:
        """Add an object to the plan, and return a finding for each of its fields that is left out."""
        try:
            omissions = [left_out(manifest, error) for error in unknown_fields(self._cluster, manifest)]
        except UnsupportedChangeError:
            self._dry_run(manifest, checked)  # the API server may prove the field wrong
            raise
        with self._context(manifest, candidates) as context:
            validate(context)
            self._dry_run(manifest, checked)
            self.plan.manifests.append(_completed(context))
        return omissions

    def _dry_run(self, manifest: ObjectManifest, checked: set[str]) -> None:
        if self._cluster.live and manifest.title not in checked:
            checked.add(manifest.title)
            self.plan.notes += dry_run(self._cluster, manifest)

    @contextmanager
    def _context(
        self, manifest: ObjectManifest, candidates: Sequence[ObjectManifest] = ()
    ) -> Iterator[ValidationContext]:
        """Provide the cluster with the objects that are in the plan so far."""
        source: Any = CopiedSource(self._source, {}, self.plan.objects)
        with closing(Cluster(source, self._cluster.options)) as changed:
            use_flags(changed, controller_flags(self._cluster))
            yield ValidationContext(changed, manifest, candidates, self._release)

    @contextmanager
    def _recording_errors(self, manifest: ObjectManifest) -> Iterator[None]:
        try:
            with rejecting_malformed(manifest):
                yield
        except ObjectRefusedError as error:
            self.errors.append(error)
            self.plan.refused.append(error.what)
        except UnsupportedChangeError as error:
            self.errors.append(error)
            self.plan.findings.append(left_out(manifest, error))


def _unchanged_notes(manifests: Sequence[ObjectManifest]) -> Iterator[str]:
    if len(manifests) > _MAX_NAMED:
        yield tr("{count:,} objects are unchanged.", count=len(manifests))
    else:
        yield from (tr("{name} is unchanged.", name=manifest.title) for manifest in manifests)
    yield from (note for manifest in manifests for note in manifest.notes)


def _completed(context: ValidationContext) -> ObjectManifest:
    """Return an object with the defaults, addresses and status that it gets. Raises ObjectRefusedError."""
    manifest = context.manifest
    try:
        return WRITERS[manifest.kind].complete(context)
    except InvalidFieldError as error:
        is_custom = KINDS[manifest.kind].resource.group == "kubeovn.io"
        component = tr("Kube-OVN") if is_custom else tr("The API server")
        raise ObjectRefusedError(manifest, component, error.problem) from None


def as_applied(cluster: Cluster, manifest: ObjectManifest) -> ObjectManifest:
    """Return an object as ``kubectl apply`` would send it. Raises UnsupportedChangeError and ClusterError kinds."""
    if manifest.kind not in KINDS:
        raise cannot_apply(manifest.title)
    try:
        old = whole_object(cluster.source, KINDS[manifest.kind].resource, manifest.namespace, manifest.name)
    except NotFoundError:
        return manifest
    except (ForbiddenError, NotInSnapshotError):
        if _merges(manifest):
            raise
        return manifest
    with rejecting_malformed(manifest):
        last = None if manifest.is_whole else last_applied(old)
        if last is None:
            return _merge_without_record(cluster, manifest, old)
        return merge_with_existing(manifest, old, last)


def _merges(manifest: ObjectManifest) -> bool:
    return manifest.kind in WRITERS and WRITERS[manifest.kind].merges


def _merge_without_record(cluster: Cluster, manifest: ObjectManifest, old: KubeObject) -> ObjectManifest:
    """Merge into an object that has no record of what was last applied. A saved cluster may have lost the record."""
    old_spec = ObjectManifest.of(manifest.kind, old).spec
    if manifest.is_whole:
        metadata = {"labels": old.labels, "annotations": old.annotations}
        spec = {} if manifest.kind == "Pod" else old_spec  # a pod from a list has only a part of its spec
        return merge_with_existing(manifest, old, {"spec": spec, "metadata": metadata})
    if cluster.live:
        return merge_with_existing(manifest, old, {})
    if not _merges(manifest):
        return merge_with_existing(manifest, old, {"spec": old_spec})
    named: Mapping[str, Any] = {name: value for name, value in old_spec.items() if name in manifest.spec}
    merged = merge_with_existing(manifest, old, {"spec": named})
    kept = [name for name in WRITERS[manifest.kind].user_fields if old_spec.get(name) and name not in named]
    if not kept:
        return merged
    return merged.with_note(
        tr(
            "{name} keeps {fields}, which the file omits. kubectl removes them if it has applied them before.",
            name=manifest.title,
            fields=[f"spec.{name}" for name in kept],
        )
    )


@contextmanager
def rejecting_malformed(manifest: ObjectManifest) -> Iterator[None]:
    """Raise UnsupportedChangeError for a value of the wrong shape, such as a list in place of a mapping."""
    try:
        yield
    except DECODE_ERRORS as error:
        raise cannot_apply(manifest.title) from error
