"""Check what an installation of Kube-OVN needs: its CRDs and accounts, DNS, kube-proxy, and the default VPC."""

from __future__ import annotations

import os
from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CONTROLLER, tool_container
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.access.source import (
    CRDS,
    DAEMONSETS,
    DEPLOYMENTS,
    SERVICES,
    ForbiddenError,
    NotFoundError,
    Resource,
)
from ko_tui.backend.model.finding import Finding, make_finding
from ko_tui.backend.model.state.controller import controller_flags
from ko_tui.backend.model.state.rollout_state import rollout_of
from ko_tui.i18n import tr
from ko_tui.ovn.explain.logs import LogMessage, group_messages, parse_messages
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.util.regex import regex

SYSTEM_NAMESPACE = "kube-system"
SERVICE_ACCOUNTS = Resource("", "v1", "serviceaccounts")
CLUSTER_ROLES = Resource("rbac.authorization.k8s.io", "v1", "clusterroles", False)
CLUSTER_ROLE_BINDINGS = Resource("rbac.authorization.k8s.io", "v1", "clusterrolebindings", False)
_CORE_CRDS = ("vpcs", "subnets", "ips", "vlans", "provider-networks")  # every release has these
_ERROR_LINE = regex(r"^E\d{4} ")  # klog: severity, then month and day


def check_crds(cluster: Cluster) -> list[Finding]:
    """Check that the API server has the kinds of Kube-OVN."""
    try:
        installed = {crd.name for crd in cluster.source.list(CRDS).items}
    except ForbiddenError as error:
        return [
            make_finding(
                "kinds.missing", "skipped", why=tr("listing kinds is not allowed"), advice=error.next_step
            )
        ]
    missing = [
        kind.resource.plural
        for kind in KUBE_OVN_KINDS.values()
        if f"{kind.resource.plural}.{kind.resource.group}" not in installed
    ]
    if missing_core := [name for name in missing if name in _CORE_CRDS]:
        return [make_finding("kinds.missing", missing=", ".join(missing_core))]
    case = "older" if missing else "ok"
    return [make_finding("kinds.missing", case, missing=", ".join(missing), number=len(KUBE_OVN_KINDS))]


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
        case = "kube-dns" if name == "kube-dns" else ""
        return make_finding("account.missing", case, plural=resource.plural, name=name)
    except ForbiddenError as error:
        return make_finding("account.missing", "skipped", plural=resource.plural, name=name, why=error.what)
    return make_finding("account.missing", "ok", plural=resource.plural, name=name)


def check_system_workloads(cluster: Cluster) -> list[Finding]:
    """Check CoreDNS and kube-proxy. WITHOUT_KUBE_PROXY=true skips the second, as it does in kubectl ko."""
    coredns = _check_workload(cluster, "coredns", (DEPLOYMENTS, DAEMONSETS))
    if os.environ.get("WITHOUT_KUBE_PROXY") == "true":
        why = tr("WITHOUT_KUBE_PROXY is set")
        return [coredns, make_finding("workload.available", "skipped", name="kube-proxy", why=why)]
    return [coredns, _check_workload(cluster, "kube-proxy", (DAEMONSETS,))]


def _check_workload(cluster: Cluster, name: str, resources: Sequence[Resource]) -> Finding:
    """Check the workload ``name``, of the first of ``resources`` that has one."""
    for resource in resources:
        try:
            rollout = rollout_of(cluster.source.get(resource, SYSTEM_NAMESPACE, name), resource)
        except NotFoundError:
            continue
        except ForbiddenError as error:
            return make_finding("workload.available", "skipped", name=name, why=error.what)
        return make_finding(
            "workload.available",
            "ok" if rollout.available >= max(rollout.desired, 1) else "",
            name=name,
            available=rollout.available,
            wanted=rollout.desired,
            namespace=SYSTEM_NAMESPACE,
        )
    return make_finding(f"absent.{name}")


def check_default_vpc(cluster: Cluster) -> list[Finding]:
    """Check the router and the switch that Kube-OVN creates first, and count address sets and ACLs."""
    checks = []
    flags = controller_flags(cluster)
    columns = ("name", "policies", "static_routes")
    for router in cluster.rows("nb", "Logical_Router", columns, record=flags.cluster_router).value:
        policies = len(many(router["policies"]))
        routes = len(many(router["static_routes"]))
        if policies and routes:  # otherwise the status has a finding
            checks.append(
                make_finding("router.policies", name=flags.cluster_router, policies=policies, routes=routes)
            )
    for switch in cluster.rows(
        "nb", "Logical_Switch", ("name", "load_balancer"), record=flags.default_ls
    ).value:
        load_balancers = len(many(switch["load_balancer"]))
        without = "off" if flags.enable_lb is False else ""
        case = "ok" if load_balancers else without
        checks.append(
            make_finding("switch.load_balancers", case, name=flags.default_ls, number=load_balancers)
        )
    address_sets = cluster.rows("nb", "Address_Set", ("name",)).value
    acls = cluster.rows("nb", "ACL", ("priority",)).value
    return [*checks, make_finding("northbound.rows", sets=len(address_sets), acls=len(acls))]


def check_controller_log(cluster: Cluster) -> list[Finding]:
    """Count the errors in the last 200 log lines of each ready kube-ovn-controller, or explain those that last."""
    checks = []
    for pod in map(Pod, cluster.app_pods(CONTROLLER)):
        if not pod.is_ready:
            continue
        log = cluster.source.logs(tool_container(pod.raw), tail=200).decode("utf-8", "replace")
        errors = [line for line in log.splitlines() if _ERROR_LINE.match(line)]
        if lasting := [
            message for message in group_messages(parse_messages([log])) if message.lasting_minutes
        ]:
            checks += [_lasting_message(pod, message) for message in lasting]
        elif errors:
            checks.append(make_finding("controller.log", about=pod.name, errors=len(errors), line=errors[-1]))
        else:
            checks.append(make_finding("controller.log", "ok", about=pod.name))
    return checks


def _lasting_message(pod: Pod, message: LogMessage) -> Finding:
    return make_finding(
        "controller.lasting",
        about=pod.name,
        message=message.key,
        minutes=message.lasting_minutes,
        means=message.meaning,
        step=message.next_step,
    )
