"""Check what an installation of Kube-OVN needs: its CRDs and accounts, DNS and kube-proxy."""

import os
from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import SYSTEM_NAMESPACE
from ko_tui.backend.access.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.access.source import (
    CLUSTER_ROLE_BINDINGS,
    CRDS,
    DAEMONSETS,
    DEPLOYMENTS,
    SERVICES,
    ForbiddenError,
    NotFoundError,
    Resource,
)
from ko_tui.backend.model.facts.controller import predates
from ko_tui.backend.model.facts.rollout_state import rollout_of
from ko_tui.backend.model.fault import Fault, Passed
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.texts.i18n import N_

SERVICE_ACCOUNTS = Resource("", "v1", "serviceaccounts")
CLUSTER_ROLES = Resource("rbac.authorization.k8s.io", "v1", "clusterroles", False)
_CORE_CRDS = ("vpcs", "subnets", "ips", "vlans", "provider-networks")  # every release has these


class CrdCheck(Fault, frozen=True):
    key = "kinds.missing"
    title = N_("kubeovn.io CRDs")


class CrdsForbidden(CrdCheck, frozen=True):
    severity = Severity.SKIPPED
    evidence = N_("listing kinds is not allowed")
    advice: str


class MissingCrds(CrdCheck, frozen=True):
    evidence = N_("missing: {missing}")
    advice = N_("Install the CRDs.")
    missing: str


class InstalledCrds(CrdCheck, frozen=True):
    severity = Severity.OK
    missing: str
    number: int

    @property
    def evidence(self) -> str:
        return self.fill(N_("not in this release: {missing}") if self.missing else N_("all {number} present"))


def check_crds(cluster: Cluster) -> list[Finding]:
    """Check that the API server has the kinds of Kube-OVN."""
    try:
        installed = {crd.name for crd in cluster.source.list(CRDS).items}
    except ForbiddenError as error:
        return [Finding.of(CrdsForbidden(error.next_step))]
    kinds = [kind for kind in KUBE_OVN_KINDS.values() if not predates(cluster, kind)]
    missing = [
        kind.resource.plural
        for kind in kinds
        if f"{kind.resource.plural}.{kind.resource.group}" not in installed
    ]
    if missing_core := [name for name in missing if name in _CORE_CRDS]:
        return [Finding.of(MissingCrds(", ".join(missing_core)))]
    return [Finding.of(InstalledCrds(", ".join(missing), len(kinds)))]


class NeededObject(Passed, frozen=True):
    key = "account.missing"
    title = "{plural} {name}"
    evidence = N_("present")
    plural: str
    name: str


class MissingObject(NeededObject, frozen=True):
    severity = Severity.WARNING
    evidence = N_("missing")
    advice = N_("Kube-OVN's pods cannot run without it.")


class MissingDnsService(MissingObject, frozen=True):
    severity = Severity.INFO
    advice = N_("The DNS Service may have another name (coredns).")


class ObjectForbidden(NeededObject, frozen=True):
    severity = Severity.SKIPPED
    evidence: str


def check_accounts(cluster: Cluster) -> list[Finding]:
    """Check the service account and the role of Kube-OVN, and the Services that its pods use."""
    return [
        _check_exists(cluster, SERVICES, SYSTEM_NAMESPACE, "kube-dns"),
        _check_exists(cluster, SERVICES, "default", "kubernetes"),
        _check_exists(cluster, SERVICE_ACCOUNTS, cluster.namespace, "ovn"),
        _check_exists(cluster, CLUSTER_ROLES, "", "system:ovn"),
        _check_exists(cluster, CLUSTER_ROLE_BINDINGS, "", "ovn"),
    ]


def _check_exists(cluster: Cluster, resource: Resource, namespace: str, name: str) -> Finding:
    try:
        cluster.source.get(resource, namespace, name)
    except NotFoundError:
        missing = MissingDnsService if name == "kube-dns" else MissingObject
        return Finding.of(missing(resource.plural, name))
    except ForbiddenError as error:
        return Finding.of(ObjectForbidden(resource.plural, name, error.what))
    return Finding.of(NeededObject(resource.plural, name))


class WorkloadCheck(Fault, frozen=True):
    key = "workload.available"
    severity = Severity.SKIPPED
    title = "{name}"
    name: str


class SkippedByOption(WorkloadCheck, frozen=True):
    evidence = N_("--skip-kube-proxy is set")
    not_in_facts = ("name",)


class SkippedByVariable(WorkloadCheck, frozen=True):
    evidence = N_("WITHOUT_KUBE_PROXY is set")


class WorkloadForbidden(WorkloadCheck, frozen=True):
    evidence: str


class Replicas(WorkloadCheck, frozen=True):
    severity = Severity.OK
    evidence = N_("{available} of {wanted} available")
    available: int
    wanted: int
    namespace: str = SYSTEM_NAMESPACE


class FewReplicas(Replicas, frozen=True):
    severity = Severity.WARNING
    advice = N_("kubectl -n {namespace} get pods -o wide | grep {name}")


class CoreDnsAbsent(Fault, frozen=True):
    key = "absent.coredns"
    severity = Severity.SKIPPED
    title = "coredns"
    evidence = N_("no Deployment or DaemonSet of this name, so its replicas are not checked")


class KubeProxyAbsent(Passed, frozen=True):
    key = "absent.kube-proxy"
    title = "kube-proxy"
    evidence = N_("no DaemonSet of this name: Services are served by another program, or by Kube-OVN alone")


def check_system_workloads(cluster: Cluster, *, skips_kube_proxy: bool = False) -> list[Finding]:
    """Check CoreDNS and kube-proxy. WITHOUT_KUBE_PROXY=true skips the second, as it does in kubectl ko."""
    dns = _check_workload(cluster, "coredns", (DEPLOYMENTS, DAEMONSETS))
    name = "kube-proxy"
    proxy = SkippedByOption(name) if skips_kube_proxy else _check_workload(cluster, name, (DAEMONSETS,))
    return [Finding.of(dns or CoreDnsAbsent()), Finding.of(proxy or KubeProxyAbsent())]


def _check_workload(cluster: Cluster, name: str, resources: Sequence[Resource]) -> WorkloadCheck | None:
    """Check the workload ``name``, of the first of ``resources`` that has one. Return None if none has."""
    if name == "kube-proxy" and os.environ.get("WITHOUT_KUBE_PROXY") == "true":
        return SkippedByVariable(name)
    for resource in resources:
        try:
            rollout = rollout_of(cluster.source.get(resource, SYSTEM_NAMESPACE, name), resource)
        except NotFoundError:
            continue
        except ForbiddenError as error:
            return WorkloadForbidden(name, error.what)
        replicas = Replicas if rollout.available >= max(rollout.desired, 1) else FewReplicas
        return replicas(name, rollout.available, rollout.desired)
    return None
