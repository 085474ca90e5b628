"""Make a change in a copy of the databases, and compare the network before and after."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.snapshot.copied_source import ChangedObjects
from ko_tui.backend.commands.what_if.application import Application
from ko_tui.backend.commands.what_if.balancer_rules import rule_services
from ko_tui.backend.commands.what_if.database_copy import DatabaseCopy
from ko_tui.backend.commands.what_if.new_pods import Precedent, replaced_pod
from ko_tui.backend.commands.what_if.own_flows import (
    disputed_findings,
    own_flows_state,
    stock_ranking_findings,
)
from ko_tui.backend.commands.what_if.plan import ChangePlan, plan_change
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.controller import controller_release
from ko_tui.backend.model.facts.northd import northd_version
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.notes import install_notes
from ko_tui.backend.paths.reach.comparison import NetworkComparison, comparable_endpoints, compare
from ko_tui.backend.paths.reach.later_packets import changes_for_later_packets
from ko_tui.backend.paths.reach.network_state import NetworkState
from ko_tui.ovn.simulate.southbound import release_of
from ko_tui.texts.i18n import tr

_NEWEST_RELEASE = (99, 0)


class AppliedChange(NamedTuple):
    """The changed objects, and the texts and findings for the NetworkComparison."""

    objects: ChangedObjects
    notes: Sequence[str] = ()
    refused: Sequence[str] = ()
    findings: Sequence[Finding] = ()


def prepare_change(
    cluster: Cluster,
    copy: DatabaseCopy,
    manifests: Sequence[ObjectManifest],
    *,
    delete: bool = False,
    precedent: Precedent = replaced_pod,
) -> Callable[[], AppliedChange]:
    """Validate objects, and return a function that applies or deletes them once ``copy`` is running.

    ``precedent`` settles what the cluster chooses for a new pod.
    Raises UnsupportedChangeError, or ObjectRefusedError if none of the objects would take effect.
    """
    release = kube_ovn_release(cluster)
    plan = plan_change(cluster, manifests, release, delete=delete)
    return partial(_carry_out, plan, cluster, copy, release, precedent)


def _carry_out(
    plan: ChangePlan, cluster: Cluster, copy: DatabaseCopy, release: tuple[int, int], precedent: Precedent
) -> AppliedChange:
    application = Application(cluster, copy, release, precedent)
    application.run(plan.manifests, delete=plan.delete)
    copy.settle()
    notes = [*plan.notes, *dict.fromkeys(application.notes)]
    objects = {**application.objects, **rule_services(cluster, application.objects)}
    return AppliedChange(objects, notes, plan.refused, [*plan.findings, *application.findings])


def kube_ovn_release(cluster: Cluster) -> tuple[int, int]:
    """Return the release of kube-ovn-controller, such as (1, 15). An image without one counts as the newest."""
    return controller_release(cluster) or _NEWEST_RELEASE


def try_change(
    cluster: Cluster,
    copy: DatabaseCopy,
    change: Callable[[], AppliedChange | None],
) -> NetworkComparison:
    """Start ``copy``, call ``change``, and return the effects on connections. The cluster is not changed.

    Raises MissingProgramsError, CopyFailedError and ClusterError kinds.
    """
    inventory = cluster.inventory()
    with copy:
        old_databases = copy.databases()
        applied = change() or AppliedChange({})
        new_databases = copy.databases()
    with (
        closing(NetworkState(cluster, inventory, old_databases)) as before,
        closing(NetworkState(cluster, inventory, new_databases, applied.objects)) as after,
        own_flows_state(cluster, inventory, old_databases, copy.own_southbound) as witness,
    ):
        existing = {endpoint.key for endpoint in inventory.endpoints}
        new_nics = [nic for key, nic in after.changed_nics.items() if key not in existing]
        endpoints = comparable_endpoints([*inventory.endpoints, *new_nics])
        comparison = compare(before, after, endpoints, witness)
        notes = list(_release_notes(cluster, release_of(old_databases["sb"])))
    unknown = [*doubts(cluster), *disputed_findings(comparison)]
    unknown += changes_for_later_packets(old_databases["nb"], new_databases["nb"])
    if copy.cluster_has_stock_ranking:
        states = old_databases, new_databases
        unknown += stock_ranking_findings(cluster, states, applied.objects, comparison)
    findings = {
        (finding.key, finding.object, finding.title): finding
        for finding in (*applied.findings, *comparison.findings, *unknown)
    }
    return replace(
        comparison,
        notes=[*notes, *install_notes(cluster)],
        selected=applied.notes,
        refused=applied.refused,
        findings=list(findings.values()),
    )


def _release_notes(cluster: Cluster, used: str) -> list[str]:
    """Return a note if ``used``, the release of the copy's ovn-northd, is not that of the cluster."""
    running = northd_version(cluster)
    if not running or not used or running.split(".")[:2] == used.split(".")[:2]:
        return []
    return [
        tr(
            "The flows were computed by ovn-northd {used}; the cluster runs {running}. To use that version, "
            "run this command in a shell with --pod, which starts a temporary pod in a live cluster.",
            used=used,
            running=running,
        )
    ]
