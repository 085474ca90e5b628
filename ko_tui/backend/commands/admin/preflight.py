"""``ko-tui preflight``: which of the permissions that ko-tui needs the user has, and whether a policy limits them."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import ClassVar

from msgspec import Struct

from ko_tui.backend.access.cluster.audit import audit_path
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.node_containers import NoRootContainerError
from ko_tui.backend.access.cluster.pods import CNI, ComponentNotFoundError, rbac_command
from ko_tui.backend.access.guard.permissions import PermissionCheck, check_permissions
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS, Cancel
from ko_tui.backend.commands.query import Frontend, Query, Result, all_ok
from ko_tui.backend.model.enforcement import INSTALL, Enforcement, check_enforcement, policy_findings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.untested import check_switches
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, abbreviate, tr


class SavedCluster(Fault, frozen=True):
    key = "preflight.unknown"
    severity = Severity.UNKNOWN
    title = N_("A saved cluster has no permissions to check.")
    advice = N_("Open the live cluster.")


class UnknownPermissions(Fault, frozen=True):
    key = "preflight.unknown"
    severity = Severity.UNKNOWN
    title = N_("Permissions that could not be checked: {names}")
    permissions: list[str]

    @property
    def names(self) -> str:
        return ", ".join(self.permissions)


class MissingPermissions(UnknownPermissions, frozen=True):
    key = "preflight.denied"
    severity = Severity.CRITICAL
    title = N_("Some checks cannot run. Missing permissions: {names}")
    advice = INSTALL
    not_in_facts = ("command",)
    command: str


class UnknownPolicy(Fault, frozen=True):
    key = "preflight.policy_unknown"
    severity = Severity.UNKNOWN
    title = N_("Not checked: whether the cluster limits this user to read-only commands.")


class NoRootContainer(Fault, frozen=True):
    key = "preflight.no_root"
    severity = Severity.CRITICAL
    not_in_facts = ("reason",)
    nodes: list[str]
    reason: str
    advice: str

    @property
    def title(self) -> str:
        nodes = abbreviate(self.nodes, 3)
        return tr(
            "Cannot read firewalls, enter pods or capture on {nodes}: {reason}",
            nodes=nodes,
            reason=self.reason,
        )


class PermissionRow(Struct, frozen=True):
    """One permission. ``namespace`` is "" for the whole cluster; ``needed`` is False if only writes use it.

    ``allowed`` is None if it is unknown, and ``problem`` is then the reason.
    """

    feature: str
    permission: str
    namespace: str
    needed: bool
    allowed: bool | None
    problem: str


class PreflightResult(Result, frozen=True):
    """``ok`` is whether everything that reading needs is allowed, and a read-only user is limited to that.

    ``namespace`` is that of Kube-OVN.
    """

    context: str
    user: str
    audit_log: str
    permissions: Sequence[PermissionRow]
    server: str
    namespace: str
    admission_policy: Sequence[Enforcement] = ()

    not_in_json: ClassVar = ("server", "namespace")


class Preflight(Query[PreflightResult], frozen=True):
    """Check what your user is allowed to do, and whether the cluster limits it to read-only commands."""

    judges_network: ClassVar = False

    def execute(self, cluster: Cluster, cancel: Cancel, frontend: Frontend) -> PreflightResult:
        info = cluster.info
        if not cluster.live:
            saved = Finding.of(SavedCluster())
            return PreflightResult(info.label, info.user, "", (), "", "", ok=None, findings=[saved])
        try:
            namespace = cluster.namespace
            central = cluster.namespace if cluster.options.central_context else cluster.central_namespace
        except KoError:  # the permission to find it is among those that are reported
            namespace = cluster.options.kube_ovn_namespace or "kube-system"
            central = cluster.options.central_namespace
        checks = check_permissions(cluster.source, namespace, central)
        rows = [_row(check) for check in checks]
        unreadable = _unreadable_nodes(cluster)
        tests = check_enforcement(cluster, cancel)
        required = tests if _needs_policy(checks) else []
        is_limited = all_ok(test.enforced for test in required)
        ok = all_ok([not unreadable, is_limited, *(row.allowed for row in rows if row.needed)])
        command = rbac_command("read-only", namespace, central)
        return PreflightResult(
            info.label,
            info.user,
            str(audit_path()),
            rows,
            info.server,
            namespace,
            tests,
            ok=ok,
            findings=[
                *_policy_findings(required, command),
                *_findings(rows, command),
                *unreadable,
                *_untested(cluster),
            ],
        )


def _needs_policy(checks: Sequence[PermissionCheck]) -> bool:
    """Return whether the user may exec, but not create pods. A user who can create them is root on the nodes anyway."""
    on_pods = [check for check in checks if check.permission.resource == PODS]
    may_exec = any(check.allowed is not False for check in on_pods if check.permission.subresource == "exec")
    granted = {(check.permission.verb, check.permission.subresource) for check in on_pods if check.allowed}
    return may_exec and ("create", "") not in granted


def _policy_findings(tests: Sequence[Enforcement], command: str) -> list[Finding]:
    findings = policy_findings(tests, command)
    return findings if findings or all(test.enforced for test in tests) else [Finding.of(UnknownPolicy())]


def _findings(rows: Sequence[PermissionRow], command: str) -> Iterator[Finding]:
    """Yield the permissions for reading that are denied, and those that could not be checked."""
    if denied := [row.permission for row in rows if row.needed and row.allowed is False]:
        yield Finding.of(MissingPermissions(denied, command))
    if unknown := [row.permission for row in rows if row.needed and row.allowed is None]:
        yield Finding.of(UnknownPermissions(unknown))


def _unreadable_nodes(cluster: Cluster) -> list[Finding]:
    """Return a finding if kube-ovn-cni is ready on nodes that have no container with the rights to read them."""
    errors = {}
    for pod in map(Pod, read_or((), cluster.app_pods, CNI)):  # a refusal is among the permissions
        try:
            cluster.node_container(pod.node)
        except NoRootContainerError as error:
            errors[pod.node] = error
        except ComponentNotFoundError:
            continue  # a fault of the cluster, which status reports
    if not errors:
        return []
    nodes = sorted(errors)
    first = errors[nodes[0]]
    return [Finding.of(NoRootContainer(nodes, first.what, first.next_step))]


def _untested(cluster: Cluster) -> list[Finding]:
    """Return a note if the cluster uses untested switches of the chart. A refusal is among the permissions."""
    with closing(Model(cluster)) as model:
        problems = check_switches(model, Components(Components.names[0], ""))
        return read_or([], lambda: [finding_of(problem, model.namespace) for problem in problems])


def _row(check: PermissionCheck) -> PermissionRow:
    permission = check.permission
    return PermissionRow(
        feature=permission.feature,
        permission=str(permission),
        namespace=check.namespace,
        needed=permission.needed,
        allowed=check.allowed,
        problem=check.problem,
    )
