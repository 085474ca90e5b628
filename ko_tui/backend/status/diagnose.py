"""``kubectl ko diagnose``: the findings of the status, and what it leaves out.

The rest of what kubectl-ko checks (dist/images/kubectl-ko): kinds, accounts, DNS, the default VPC, logs, interfaces of
the nodes, and the pinger on each node. Some probes need objects of their own.
"""

from __future__ import annotations

import contextlib
import ipaddress
import os
from collections.abc import Callable, Sequence
from functools import partial
from itertools import starmap
from pathlib import Path
from typing import Literal

from msgspec import Struct

from ko_tui.backend.cluster.all_nodes import UnresponsiveNodes, map_parallel, node_runner
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import is_ready, node_of, tool_container
from ko_tui.backend.cluster.switch_ports import LIST_INTERFACES
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.finding import Finding, OnFindings, OnText, Report, Severity, make_finding, quiet, unread
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.rollout import RolloutStuckError, Waiter, rollout_of
from ko_tui.backend.operations.temporary.manifests import RUN_LABEL
from ko_tui.backend.operations.temporary.run import TemporaryObjects, require_write_access
from ko_tui.backend.source import (
    CRDS,
    DAEMONSETS,
    DEPLOYMENTS,
    KUBE_OVN_KINDS,
    NODES,
    PODS,
    SERVICES,
    SUBNETS,
    Cancel,
    ForbiddenError,
    JsonObject,
    NotFoundError,
    ProgramStartError,
    Resource,
)
from ko_tui.backend.status.check_groups import CheckGroup, run_groups
from ko_tui.backend.status.collect import collect_health, node_messages
from ko_tui.backend.status.findings import passed
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import join, tr
from ko_tui.ovn.ovsdb.rows import Row, many, parse_table
from ko_tui.util.files import fill_manifests
from ko_tui.util.regex import regex

NAMESPACE = "kube-system"
DiagnoseScope = Literal["all", "node", "subnet", "IPPorts"]
_TITLES = {"node": tr("Diagnosis of node"), "subnet": tr("Diagnosis of subnet")}
SERVICE_ACCOUNTS = Resource("", "v1", "serviceaccounts")
CLUSTER_ROLES = Resource("rbac.authorization.k8s.io", "v1", "clusterroles", False)
CLUSTER_ROLE_BINDINGS = Resource("rbac.authorization.k8s.io", "v1", "clusterrolebindings", False)
_ERROR_LINE = regex(r"^E\d{4} ")  # klog: severity, then month and day


def diagnose(
    cluster: Cluster,
    scope: DiagnoseScope = "all",
    target: str = "",
    *,
    probes: bool = True,
    targets: str = "",
    on_checks: OnFindings = quiet,
    cancel: Cancel | None = None,
) -> Report:
    """Look at everything in ``scope``. ``target`` is a node, a subnet, or ``proto-ip-port,...`` for IPPorts.

    ``probes`` lets the pingers send packets, to ``targets`` too (as for IPPorts). Raises UsageError for
    a target that cannot be.
    """
    report = Report(_TITLES.get(scope, tr("Diagnosis")) + (f" {target}" if target else ""))
    not_saved: list[str] = []
    silent = UnresponsiveNodes()

    def take(checks: Sequence[Finding]) -> None:
        report.checks += checks
        on_checks(list(checks))

    def take_all(groups: Sequence[CheckGroup]) -> None:
        report.checks += run_groups(groups, on_checks, not_saved, cancel)

    if scope == "IPPorts":
        run_pingers(cluster, take, target_ip_ports=check_targets(target), probes=probes, cancel=cancel)
        return report
    nodes = find_nodes(cluster, scope, target)
    if scope == "subnet":
        take([subnet(find_subnet(cluster, target))])  # first: without the subnet nothing else is checked

    def status() -> list[Finding]:
        health = collect_health(
            cluster, nodes=nodes, subnet=target if scope == "subnet" else "", cancel=cancel
        )
        for node in health.chassis:
            if node.unreached:
                silent.add(node.node, node.problem)
        return [*health.findings, *starmap(unread, health.not_read), *passed(health)]

    take_all(
        [
            ("status", "", status),
            ("CRDs", "", lambda: kinds(cluster)),
            (tr("service accounts"), "", lambda: accounts(cluster)),
            ("services", "", lambda: services(cluster)),
            ("northbound", "", lambda: northbound(cluster)),
            ("kube-ovn-controller", "", lambda: controller_log(cluster)),
        ]
    )

    looks = {
        node: partial(silent.ask, node, partial(check_node, cluster, node, cancel=cancel)) for node in nodes
    }
    take_all([(tr("Node"), node, look) for node, look in looks.items()])
    if cancel is not None and cancel.cancelled:
        take([make_finding("stopped")])
        return report
    if not cluster.live:
        take([make_finding("saved.cluster", checks=join(", ", [*map(tr, not_saved), PINGER]))])
        return report
    only = target if scope == "node" else ""
    run_pingers(
        cluster, take, node=only, target_ip_ports=targets, probes=probes, cancel=cancel, silent=silent
    )
    return report


def find_nodes(cluster: Cluster, scope: DiagnoseScope, target: str) -> list[str]:
    """Return the names of all nodes, or that of the target. Raises UsageError."""
    names = [n.name for n in cluster.source.list(NODES).items]
    if scope != "node":
        return names
    if target not in names:
        known = ", ".join(names[:20])
        raise UsageError(
            tr("Node {target!r} not found.", target=target), tr("The nodes are {names}.", names=known)
        )
    return [target]


def kinds(cluster: Cluster) -> list[Finding]:
    """Check that the API server has Kube-OVN's kinds."""
    try:
        known = {crd.name for crd in cluster.source.list(CRDS).items}
    except ForbiddenError as error:
        why = tr("listing kinds is not allowed")
        return [make_finding("kinds.missing", "skipped", why=why, advice=error.next_step)]
    missing = [r.plural for r in KUBE_OVN_KINDS.values() if f"{r.plural}.{r.group}" not in known]
    core = [name for name in missing if name in ("vpcs", "subnets", "ips", "vlans", "provider-networks")]
    case = "" if core else "older" if missing else "ok"
    return [
        make_finding("kinds.missing", case, missing=", ".join(core or missing), number=len(KUBE_OVN_KINDS))
    ]


def accounts(cluster: Cluster) -> list[Finding]:
    """Check Kube-OVN's service account and roles, and the Services that its pods use."""
    checks = []
    for resource, namespace, name in (
        (SERVICES, "kube-system", "kube-dns"),
        (SERVICES, "default", "kubernetes"),
        (SERVICE_ACCOUNTS, cluster.namespace, "ovn"),
        (CLUSTER_ROLES, "", "system:ovn"),
        (CLUSTER_ROLE_BINDINGS, "", "ovn"),
    ):
        case = "ok"
        why = ""
        try:
            cluster.source.get(resource, namespace, name)
        except NotFoundError:
            case = name
        except ForbiddenError as error:
            case = "skipped"
            why = error.what
        checks.append(make_finding("account.missing", case, plural=resource.plural, name=name, why=why))
    return checks


def services(cluster: Cluster) -> list[Finding]:
    """Check CoreDNS and kube-proxy; WITHOUT_KUBE_PROXY=true skips the second, as in kubectl ko."""
    skip = os.environ.get("WITHOUT_KUBE_PROXY") == "true"
    return [
        _workload(cluster, "coredns", (DEPLOYMENTS, DAEMONSETS)),
        make_finding("workload.available", "skipped", name="kube-proxy", why=tr("WITHOUT_KUBE_PROXY is set"))
        if skip
        else _workload(cluster, "kube-proxy", (DAEMONSETS,)),
    ]


def _workload(cluster: Cluster, name: str, resources: Sequence[Resource]) -> Finding:
    for resource in resources:
        try:
            state = rollout_of(cluster.source.get(resource, NAMESPACE, name), resource)
        except NotFoundError:
            continue
        except ForbiddenError as error:
            return make_finding("workload.available", "skipped", name=name, why=error.what)
        return make_finding(
            "workload.available",
            "ok" if state.available >= max(state.desired, 1) else "",
            name=name,
            available=state.available,
            wanted=state.desired,
            namespace=NAMESPACE,
        )
    return make_finding(f"absent.{name}")


def northbound(cluster: Cluster) -> list[Finding]:
    """Check the router and the switch that Kube-OVN makes first."""
    columns = ("name", "policies", "static_routes")
    routers = cluster.rows("nb", "Logical_Router", columns, where=("name=ovn-cluster",)).value
    switches = cluster.rows(
        "nb", "Logical_Switch", ("name", "load_balancer"), where=("name=ovn-default",)
    ).value
    checks = []
    for row in routers:
        policies = len(many(row["policies"]))
        routes = len(many(row["static_routes"]))
        if policies and routes:  # else the status tells it
            checks.append(make_finding("router.policies", "ok", policies=policies, routes=routes))
    for row in switches:
        number = len(many(row["load_balancer"]))
        checks.append(make_finding("switch.load_balancers", "ok" if number else "", number=number))
    sets, acls = (
        len(cluster.rows("nb", table, (column,)).value)
        for table, column in (("Address_Set", "name"), ("ACL", "priority"))
    )
    return [*checks, make_finding("northbound.rows", sets=sets, acls=acls)]


def controller_log(cluster: Cluster) -> list[Finding]:
    checks = []
    for pod in filter(is_ready, cluster.app_pods("kube-ovn-controller")):
        text = cluster.source.logs(tool_container(pod), tail=200).decode("utf-8", "replace")
        errors = [line for line in text.splitlines() if _ERROR_LINE.match(line)]
        last = errors[-1] if errors else ""
        case = "" if errors else "ok"
        checks.append(make_finding("controller.log", case, about=pod.name, errors=len(errors), line=last))
    return checks


def find_subnet(cluster: Cluster, name: str) -> KubeObject:
    """Raises UsageError."""
    try:
        return cluster.source.get(SUBNETS, "", name)
    except NotFoundError as error:
        raise UsageError(
            tr("Subnet {name!r} not found.", name=name), tr("See kubectl get subnets.")
        ) from error


def subnet(item: KubeObject) -> Finding:
    free = item.status.get("v4availableIPs", item.status.get("v6availableIPs", "?"))
    cidr = item.spec.get("cidrBlock")
    vpc = item.spec.get("vpc")
    return make_finding("subnet.addresses", about=item.name, name=item.name, cidr=cidr, vpc=vpc, free=free)


def check_node(cluster: Cluster, node: str, *, cancel: Cancel | None = None) -> list[Finding]:
    """Raises ComponentNotFoundError or an exec error when the node's pod cannot be asked."""
    listed = node_runner(cluster, node, cancel)(cluster.ovs(node), LIST_INTERFACES)
    checks = _interfaces(cluster, node, parse_table(require_success(listed).stdout))
    with contextlib.suppress(KoError):
        for one in [one for one in node_messages(cluster, node) if one.weight != "info"][:1]:
            checks.append(make_finding("log.errors", about=node, lines=one.count, line=one.meaning))
    return checks


def _interfaces(cluster: Cluster, node: str, rows: Sequence[Row]) -> list[Finding]:
    """Check interfaces with an error: those of pods that run on the node, and what deleted pods left behind."""
    working = {_pod_of(row) for row in rows if not row["error"]}
    broken = [row for row in rows if row["error"]]
    running: set[str] = set()
    if {_pod_of(row) for row in broken} - working - {""}:
        pods = cluster.source.list(PODS, field_selector=f"spec.nodeName={node}").items
        running = {pod.key for pod in pods} - working
    checks = []
    if cut_off := sorted({_pod_of(row) for row in broken} & running):
        namespace, _, name = cut_off[0].partition("/")
        checks = [
            make_finding("interface.pods", about=node, pods=_some(cut_off), namespace=namespace, pod=name)
        ]
    left = [f"{row['name']}: {row['error']}" for row in broken if _pod_of(row) not in running]
    if left or not checks:
        checks.append(
            make_finding("interface.errors", "" if left else "ok", about=node, interfaces=_some(left))
        )
    return checks


def _pod_of(row: Row) -> str:
    """Return NAMESPACE/POD of an interface; "" when it is no pod's."""
    ids = row["external_ids"] or {}
    return f"{ids.get('pod_namespace', '')}/{ids['pod_name']}" if ids.get("pod_name") else ""


def _some(names: Sequence[str]) -> str:
    more = tr(" and {count} more", count=len(names) - 3) if len(names) > 3 else ""
    return "; ".join(names[:3]) + more


# -- Probes with objects of their own: a NodePort Service, and for a subnet a server on each node --


TCP = 8100  # the ports that kubectl-ko uses
UDP = 8101
READY_SECONDS = 30.0
LONGEST = 1800.0
MOST_NODES = 50  # whose addresses go into one command line


class ProbePlan(Struct, frozen=True):
    """What will be made. ``target`` is what a person types to agree; ``pinger`` the DaemonSet whose image is used."""

    scope: DiagnoseScope
    argument: str
    namespace: str
    image: str
    account: str
    options: tuple[str, ...]

    @property
    def target(self) -> str:
        return self.argument or "diagnose"

    @property
    def effect(self) -> str:
        lines = [
            tr(
                "Creates a Service of type NodePort in {namespace}, which opens a port on every node.",
                namespace=self.namespace,
            )
        ]
        if self.scope == "subnet":
            lines.append(
                tr(
                    "Creates a DaemonSet there, with a pod in the subnet {argument} on each node ({image}).",
                    argument=self.argument,
                    image=self.image,
                )
            )
        lines.append(tr("Kube-OVN's pingers then try them. All is removed at the end."))
        return "\n".join(lines)


def plan_probe(cluster: Cluster, scope: DiagnoseScope, argument: str = "") -> ProbePlan:
    """Check what can be checked before. Raises UsageError when there is no such node, subnet or pinger."""
    if scope == "node":
        find_nodes(cluster, scope, argument)
    if scope == "subnet":
        vpc = str(find_subnet(cluster, argument).spec.get("vpc") or "ovn-cluster")
        if vpc != "ovn-cluster":
            raise UsageError(
                tr(
                    "{argument} is in the VPC {vpc}, which Kube-OVN's pingers cannot reach.",
                    argument=argument,
                    vpc=vpc,
                ),
                tr("Without --allow-write the subnet is checked without probes."),
            )
    try:
        pinger = cluster.source.get(DAEMONSETS, cluster.namespace, PINGER)
    except NotFoundError as error:
        raise UsageError(
            tr(
                "DaemonSet {pinger} not found in {namespace}; it is needed to send probes.",
                pinger=PINGER,
                namespace=cluster.namespace,
            ),
            tr("Without --allow-write the rest is checked."),
        ) from error
    spec = (pinger.spec.get("template") or {}).get("spec") or {}
    container = (spec.get("containers") or [{}])[0]
    words = [*(container.get("command") or ()), *(container.get("args") or ())]
    return ProbePlan(
        scope,
        argument,
        cluster.namespace,
        str(container.get("image") or ""),
        str(spec.get("serviceAccountName") or "ovn"),
        tuple(str(w) for w in words if str(w).startswith("--ds-namespace=")),
    )


def diagnose_with_probes(
    cluster: Cluster,
    plan: ProbePlan,
    *,
    on_checks: OnFindings = quiet,
    on_text: OnText = quiet,
    cancel: Cancel,
) -> Report:
    """Run the diagnosis with the probes of ``plan``, which a person has agreed to, and remove them at the end."""
    require_write_access(cluster, tr("These probes make objects in the cluster"))
    checks: list[Finding] = []
    targets: list[str] = []
    objects = TemporaryObjects(cluster, "diagnose", seconds=LONGEST, on_text=on_text)
    report: Report | None = None
    try:
        with objects:
            try:
                _make(cluster, plan, objects, checks, targets, on_text, cancel)
            except KoError as error:
                if cancel.cancelled:
                    raise
                problem = join(": ", (error.title, error.what))
                checks.append(make_finding("probe.created", problem=problem, advice=error.next_step))
            on_checks(checks)
            report = diagnose(
                cluster,
                plan.scope,
                plan.argument,
                targets=",".join(targets),
                on_checks=on_checks,
                cancel=cancel,
            )
    finally:
        if report is None and objects.left:
            on_text(
                tr(
                    "left in the cluster: {left}; ko-tui --allow-write cleanup removes it",
                    left="; ".join(objects.left),
                )
            )
    removal = [make_finding("probe.removed", left=text) for text in objects.left] or [
        make_finding("probe.removed", "ok")
    ]
    on_checks(removal)
    report.checks = [*checks, *report.checks, *removal]
    return report


def _make(
    cluster: Cluster,
    plan: ProbePlan,
    objects: TemporaryObjects,
    checks: list[Finding],
    targets: list[str],
    on_text: OnText,
    cancel: Cancel,
) -> None:
    nodes = _node_addresses(cluster)
    service_body, servers = probe_objects(objects, plan)
    service = objects.create(SERVICES, service_body)
    ports = service.spec.get("ports") or [{}]
    number = int(ports[0].get("nodePort") or 0)
    used = nodes[:MOST_NODES]
    targets += [f"tcp-{address}-{number}" for _, address in used]
    case = "ok" if len(used) == len(nodes) else "some"
    checks.append(make_finding("probe.created", case, port=number, tried=len(used), nodes=len(nodes)))
    if plan.scope != "subnet":
        return
    daemons = objects.create(DAEMONSETS, servers)
    try:
        on_text(str(Waiter(cluster, READY_SECONDS, cancel, on_text).rollout(DAEMONSETS, daemons.name)))
    except RolloutStuckError as error:
        checks.append(make_finding("probe.server", "rollout", about=plan.argument, problem=error.what))
    pods = cluster.source.list(
        PODS, namespace=plan.namespace, label_selector=f"{RUN_LABEL}={objects.run}"
    ).items
    if not pods:  # a quota, Pod Security, or no node that fits: the rollout of none has succeeded
        checks.append(make_finding("probe.server", "no_pod", about=plan.argument, namespace=plan.namespace))
    for pod in pods:
        addresses = [str(ip.get("ip")) for ip in pod.status.get("podIPs") or []]
        where = node_of(pod)
        if not is_ready(pod) or not addresses:
            checks.append(make_finding("probe.server", about=where))
            continue
        checks.append(make_finding("probe.server", "ok", about=where, addresses=", ".join(addresses)))
        for address in addresses[: 2 if len(pods) <= MOST_NODES else 0]:
            targets += [f"tcp-{address}-{TCP}", f"udp-{address}-{UDP}"]


def _node_addresses(cluster: Cluster) -> Sequence[tuple[str, str]]:
    return [
        (node.name, str(address.get("address")))
        for node in cluster.source.list(NODES).items
        for address in node.status.get("addresses") or []
        if address.get("type") == "InternalIP"
    ]


def probe_objects(objects: TemporaryObjects, plan: ProbePlan) -> list[JsonObject]:
    """Return a NodePort Service in front of Kube-OVN's pingers, and a DaemonSet of servers in the subnet."""
    ports = (f"--tcp-conn-check-port={TCP}", f"--udp-conn-check-port={UDP}")
    return fill_manifests(
        Path(__file__).with_name("probes.yaml"),
        service=objects.name("node-port"),
        server=objects.name("server"),
        labels=objects.labels(),
        subnet=plan.argument,
        account=plan.account,
        image=plan.image,
        args=["--enable-verbose-conn-check=true", *ports, *plan.options],
        tcp=TCP,
    )


# -- Kube-OVN's pingers: each tries the other nodes, pods, DNS and given targets, and its output becomes checks --


PINGER = "kube-ovn-pinger"
PINGER_SECONDS = 120.0
PINGER_PROGRAM = "/kube-ovn/kube-ovn-pinger"
_TARGET = regex(r"^(tcp|udp)-(.+)-(\d{1,5})$")
_LINE = regex(r"^[IWEF]\d{4} [\d:.]+\s+\d+ [\w./-]+:\d+\] ?(.*)$")  # klog's head
_BAD = regex(r"failed|cannot|can not|error|timeout|lost|loss count [1-9]")
_GOOD = regex(r"success|loss count 0|^resolve dns|(is|are) up$")


def run_pingers(
    cluster: Cluster,
    take: Callable[[Sequence[Finding]], None],
    *,
    node: str = "",
    target_ip_ports: str = "",
    probes: bool = True,
    cancel: Cancel | None = None,
    silent: UnresponsiveNodes | None = None,
) -> None:
    """Run the pinger on every node (or one) and ``take`` what it says. ``silent`` are not asked."""
    known = silent or UnresponsiveNodes()
    if not probes or cluster.options.mode == "strict":
        take([make_finding("pinger.run", "skipped")])
        return
    pods = [p for p in cluster.app_pods("kube-ovn-pinger") if not node or node_of(p) == node]
    ready = [p for p in pods if is_ready(p)]
    take(
        [make_finding("pinger.run", "unready", about=node_of(p), pod=p.name) for p in pods if not is_ready(p)]
    )
    if not pods:
        take([make_finding("pinger.run", "absent", about=node)])
    argv = [PINGER_PROGRAM, "--mode=job"]
    if target_ip_ports:
        argv.append(f"--target-ip-ports={target_ip_ports}")
    limited = ("timeout", "-k", "2", str(int(PINGER_SECONDS)), *argv)

    def one(pod: KubeObject) -> list[Finding]:
        run = known.ask(
            node_of(pod),
            lambda: cluster.run(tool_container(pod), limited, timeout=PINGER_SECONDS + 10, cancel=cancel),
        )
        return read_pinger(run.stdout + run.stderr, run.exit_code, node_of(pod))

    for pod, answer in map_parallel(ready, one, cancel=cancel):
        if isinstance(answer, ProgramStartError):
            answer = [make_finding("pinger.run", "no_program", about=node_of(pod))]
        elif isinstance(answer, KoError):
            answer = [unread(tr("Pinger"), answer.what, about=node_of(pod))]
        take(answer)


def check_targets(text: str) -> str:
    """Return ``text`` if it is a list such as ``tcp-10.16.0.5-80,udp-...``. Raises UsageError."""
    for part in filter(None, text.split(",")):
        match = _TARGET.match(part)
        try:
            good = match is not None and 0 < int(match[3]) < 65536 and bool(ipaddress.ip_address(match[2]))
        except ValueError:
            good = False
        if not good:
            raise UsageError(
                tr("{part!r} is not a target.", part=part),
                tr("Write tcp-IP-PORT or udp-IP-PORT, several with commas."),
            )
    if not text:
        raise UsageError(
            tr("No target was named."), tr("Write tcp-IP-PORT or udp-IP-PORT, several with commas.")
        )
    return text


def read_pinger(text: str, exit_code: int | None, node: str) -> list[Finding]:
    """Return a check for each connection that the pinger's output reports (kube-ovn pkg/pinger/ping.go)."""
    checks: list[Finding] = []
    error = ""  # in the line before
    for line in text.splitlines():
        match = _LINE.match(line)
        message = (match[1] if match else line).strip()
        low = message.lower()
        if error and low.endswith(" failed"):  # it logs the cause, then the connection
            checks.pop()
            message = f"{message}: {error}"
        error = message if line.startswith("E") else ""
        if error or _BAD.search(low):
            checks.append(make_finding("pinger.reached", about=node, line=message))
        elif _GOOD.search(low):
            checks.append(make_finding("pinger.reached", "ok", about=node, line=message))
    if exit_code not in (0, None) and all(check.severity is Severity.OK for check in checks):
        checks.append(make_finding("pinger.run", about=node, status=exit_code))
    return checks or [make_finding("pinger.run", "unknown", about=node)]
