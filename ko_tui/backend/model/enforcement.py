"""Test whether the cluster enforces the allow lists, with a harmless command that no profile admits."""

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, rbac_command, tool_container
from ko_tui.backend.access.guard.rbac import PROFILES, policy_revision
from ko_tui.backend.access.guard.tables import POLICY_TEST
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import CLUSTER_ROLE_BINDINGS, PODS, Cancel, NotInProfileError
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.shared_facts import permission_fact
from ko_tui.backend.model.unread import read_or
from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import N_, tr

TEST_SECONDS = 8
INSTALL = N_(
    "Ask an administrator to add this user to the profile's group, and to complete both steps of: {command}"
)


class NoPolicy(Fault, frozen=True):
    key = "preflight.no_policy"
    severity = Severity.CRITICAL
    title = N_("Read-only access is not enforced: this user can run commands as root on the nodes.")
    advice = INSTALL
    not_in_facts = ("command",)
    command: str


class OutdatedPolicy(Fault, frozen=True):
    key = "preflight.outdated_policy"
    title = N_("The admission policy is from another version of ko-tui.")
    impact = N_("It may refuse reads that the checks need, or admit more than they do.")
    advice = N_("Ask an administrator to complete both steps again, with the same profile: {command}")
    not_in_facts = ("command",)
    command: str


class Enforcement(Struct, frozen=True):
    """Whether the admission policy refused the test in a pod of ``component``. None is explained by ``problem``."""

    component: str
    enforced: bool | None
    problem: str | None = None
    is_outdated: bool = False


def check_enforcement(cluster: Cluster, cancel: Cancel | None) -> list[Enforcement]:
    """Run the test on a node, and in ovn-central, which can be in another namespace or cluster."""
    return [_check(cluster, component, cancel) for component in (CNI, CENTRAL)]


def policy_findings(tests: Sequence[Enforcement], command: str) -> list[Finding]:
    """Return a finding if the policy is missing or outdated. ``command`` prints the current one."""
    if any(test.enforced is False for test in tests):
        return [Finding.of(NoPolicy(command))]
    return [Finding.of(OutdatedPolicy(command))] if any(test.is_outdated for test in tests) else []


@permission_fact
def profile_findings(cluster: Cluster) -> list[Finding]:
    """Return :func:`policy_findings` for a user of a profile. An administrator costs one request and no exec."""
    namespace = cluster.namespace
    if read_or(False, cluster.source.may, "create", PODS, namespace=namespace):
        return []
    tests = check_enforcement(cluster, current_cancel())
    if any(test.enforced is False for test in tests) and not _has_profile(cluster):
        return []  # the user has a role of their own, which preflight reports
    return policy_findings(tests, rbac_command("read-only", namespace, cluster.options.central_namespace))


def _has_profile(cluster: Cluster) -> bool:
    """Return whether the roles of a profile with a policy are installed."""
    names = (f"ko-tui-{profile}" for profile in PROFILES if profile != "operator")
    return any(read_or(None, cluster.source.get, CLUSTER_ROLE_BINDINGS, "", name) for name in names)


def _check(cluster: Cluster, component: str, cancel: Cancel | None) -> Enforcement:
    try:
        pod = max(cluster.app_pods(component), key=lambda pod: Pod(pod).is_ready, default=None)
        if pod is None:
            return Enforcement(component, None, tr("No pod of {component} was found.", component=component))
        cluster.run(tool_container(pod), POLICY_TEST.words, timeout=TEST_SECONDS, cancel=cancel)
    except NotInProfileError as error:
        if f"({policy_revision()})" not in error.what:
            return Enforcement(component, None, tr("It is from another version of ko-tui."), is_outdated=True)
        return Enforcement(component, True)
    except ClusterError as error:  # any other refusal proves nothing about the policy
        return Enforcement(component, None, error.what)
    return Enforcement(component, False)
