"""Check that the northbound database has not lost its contents.

A single ovn-central moves a damaged file away, and starts with an empty one (Kube-OVN 1.16, dist/images/start-db.sh).
"""

from collections.abc import Iterator

from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, PINGER, tool_container
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.pod_messages import log_tail
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.outage import ComponentProblem
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.nodes.conditions import NetworkUnavailable
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

_BACKUP = regex(r"backup \S+/ovnnb_db\.db to (\S+)")


class EmptyNorthbound(Problem, frozen=True):
    key = "northbound.empty"
    severity = Severity.CRITICAL
    title = N_("The NB database has lost all switches and routers")
    evidence = "{backup}"
    impact = N_("Pods have no network.")
    advice = N_(
        "Restore a backup (ko-tui nb restore FILE), or restart kube-ovn-controller, which rebuilds the "
        "database from Kubernetes objects ({interrupts_controller}): kubectl rollout restart -n {namespace} "
        "deployment kube-ovn-controller"
    )
    backup: str

    def explains(self, other: Problem) -> bool:
        """kube-ovn-cni exits without the gateway of its node, and the pinger is a pod in OVN."""
        if isinstance(other, ComponentProblem):
            has_own_cause = not other.wanted or (
                isinstance(other, PodFails) and other.has_cause and not other.needs
            )
            return other.name == PINGER or (other.name == CNI and not has_own_cause)
        if isinstance(other, Difference):
            return other.type == "missing"
        return isinstance(other, (Missing, NetworkUnavailable))

    def resolves(self, other: Problem) -> bool:
        return not isinstance(other, ComponentProblem)


@NorthboundRows.check
def check_contents(model: Model, subject: NorthboundRows) -> Iterator[Problem]:
    """Check that a switch or a router exists, once kube-ovn-controller has set up a subnet."""
    if any(any(model.items(table, ("name",))) for table in ("Logical_Router", "Logical_Switch")):
        return
    if any(subnet.conditions for subnet in model.objects(Subnet)):
        yield EmptyNorthbound(subject, read_or("", _logged_backup, model))


@fact("logs")
def _logged_backup(model: Model) -> str:
    """Return a sentence with the place of the old file, if ovn-central has logged it; otherwise ""."""
    for pod in model.cluster.current_pods(CENTRAL):
        for line in log_tail(model.cluster, tool_container(pod)):
            if backup := _BACKUP.match(line.text):
                return tr(
                    "ovn-central on {node} found its file damaged at start-up, and kept it as {path}",
                    node=Pod(pod).node,
                    path=backup[1],
                )
    return ""
