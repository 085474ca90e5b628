"""Test whether the cluster enforces the allow lists, with a harmless command that no profile admits."""

from __future__ import annotations

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, tool_container
from ko_tui.backend.access.guard.tables import POLICY_REVISION, POLICY_TEST
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import Cancel, NotInProfileError
from ko_tui.errors import ClusterError
from ko_tui.texts.i18n import tr

TEST_SECONDS = 8


class Enforcement(Struct, frozen=True):
    """Whether the admission policy refused the test in a pod of ``component``. None is explained by ``problem``."""

    component: str
    enforced: bool | None
    problem: str | None = None


def check_enforcement(cluster: Cluster, cancel: Cancel) -> list[Enforcement]:
    """Run the test on a node, and in ovn-central, which can be in another namespace or cluster."""
    return [_check(cluster, component, cancel) for component in (CNI, CENTRAL)]


def _check(cluster: Cluster, component: str, cancel: Cancel) -> Enforcement:
    try:
        pod = max(cluster.app_pods(component), key=lambda pod: Pod(pod).is_ready, default=None)
        if pod is None:
            return Enforcement(component, None, tr("No pod of {component} was found.", component=component))
        cluster.run(tool_container(pod), POLICY_TEST.words, timeout=TEST_SECONDS, cancel=cancel)
    except NotInProfileError as error:
        if f"({POLICY_REVISION})" not in error.what:
            problem = tr("It is from another version of ko-tui, and may admit more. Install it again.")
            return Enforcement(component, None, problem)
        return Enforcement(component, True)
    except ClusterError as error:  # any other refusal proves nothing about the policy
        return Enforcement(component, None, error.what)
    return Enforcement(component, False)
