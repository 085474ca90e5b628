"""Check what an installation of Kube-OVN needs: its CRDs and accounts, DNS and kube-proxy."""

import os
from collections.abc import Sequence
from functools import partial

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
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.texts.i18n import tr

SERVICE_ACCOUNTS = Resource("", "v1", "serviceaccounts")
CLUSTER_ROLES = Resource("rbac.authorization.k8s.io", "v1", "clusterroles", False)
_CORE_CRDS = ("vpcs", "subnets", "ips", "vlans", "provider-networks")  # every release has these


def check_crds(cluster: Cluster) -> list[Finding]:
    """Check that the API server has the kinds of Kube-OVN."""
    result = partial(untyped_finding, key="kinds.missing", title=tr("kubeovn.io CRDs"))
    try:
        installed = {crd.name for crd in cluster.source.list(CRDS).items}
    except ForbiddenError as error:
        return [
            result(Severity.SKIPPED, evidence=tr("listing kinds is not allowed"), next_step=error.next_step)
        ]
    kinds = [kind for kind in KUBE_OVN_KINDS.values() if not predates(cluster, kind)]
    missing = [
        kind.resource.plural
        for kind in kinds
        if f"{kind.resource.plural}.{kind.resource.group}" not in installed
    ]
    if missing_core := [name for name in missing if name in _CORE_CRDS]:
        names = ", ".join(missing_core)
        evidence = tr("missing: {missing}", missing=names)
        advice = tr("Install the CRDs.")
        return [result(Severity.WARNING, evidence=evidence, next_step=advice, facts={"missing": names})]
    facts = {"missing": ", ".join(missing), "number": len(kinds)}
    evidence = tr("not in this release: {missing}" if missing else "all {number} present", **facts)
    return [result(Severity.OK, evidence=evidence, facts=facts)]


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
    facts = {"plural": resource.plural, "name": name}
    result = partial(untyped_finding, key="account.missing", title=f"{resource.plural} {name}", facts=facts)
    try:
        cluster.source.get(resource, namespace, name)
    except NotFoundError:
        if name == "kube-dns":
            advice = tr("The DNS Service may have another name (coredns).")
            return result(Severity.INFO, evidence=tr("missing"), next_step=advice)
        advice = tr("Kube-OVN's pods cannot run without it.")
        return result(Severity.WARNING, evidence=tr("missing"), next_step=advice)
    except ForbiddenError as error:
        return result(Severity.SKIPPED, evidence=error.what)
    return result(Severity.OK, evidence=tr("present"))


def check_system_workloads(cluster: Cluster, *, skips_kube_proxy: bool = False) -> list[Finding]:
    """Check CoreDNS and kube-proxy. WITHOUT_KUBE_PROXY=true skips the second, as it does in kubectl ko."""
    no_dns = tr("no Deployment or DaemonSet of this name, so its replicas are not checked")
    no_proxy = tr("no DaemonSet of this name: Services are served by another program, or by Kube-OVN alone")
    dns = _check_workload(cluster, "coredns", (DEPLOYMENTS, DAEMONSETS))
    if skips_kube_proxy:
        skipped = tr("--skip-kube-proxy is set")
        proxy: Finding | None = untyped_finding(Severity.SKIPPED, "workload.available", "kube-proxy", skipped)
    else:
        proxy = _check_workload(cluster, "kube-proxy", (DAEMONSETS,))
    return [
        dns or untyped_finding(Severity.SKIPPED, "absent.coredns", "coredns", no_dns),
        proxy or untyped_finding(Severity.OK, "absent.kube-proxy", "kube-proxy", no_proxy),
    ]


def _check_workload(cluster: Cluster, name: str, resources: Sequence[Resource]) -> Finding | None:
    """Check the workload ``name``, of the first of ``resources`` that has one. Return None if none has."""
    result = partial(untyped_finding, key="workload.available", title=name, facts={"name": name})
    if name == "kube-proxy" and os.environ.get("WITHOUT_KUBE_PROXY") == "true":
        return result(Severity.SKIPPED, evidence=tr("WITHOUT_KUBE_PROXY is set"))
    for resource in resources:
        try:
            rollout = rollout_of(cluster.source.get(resource, SYSTEM_NAMESPACE, name), resource)
        except NotFoundError:
            continue
        except ForbiddenError as error:
            return result(Severity.SKIPPED, evidence=error.what)
        counts = {"available": rollout.available, "wanted": rollout.desired}
        facts = {"name": name, **counts, "namespace": SYSTEM_NAMESPACE}
        evidence = tr("{available} of {wanted} available", **counts)
        if rollout.available >= max(rollout.desired, 1):
            return result(Severity.OK, evidence=evidence, facts=facts)
        advice = tr("kubectl -n {namespace} get pods -o wide | grep {name}", **facts)
        return result(Severity.WARNING, evidence=evidence, next_step=advice, facts=facts)
    return None
