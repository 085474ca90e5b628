"""Check the free space for the files of the databases."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.central import DISK_SPACE, query_daemons
from ko_tui.backend.model.facts.northd import NORTHD_STATUS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import DaemonProblem, Layer, Problem
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.control_plane.subject import Central
from ko_tui.errors import KoError
from ko_tui.ovn.explain.logs.keys import MessageKey
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

MIN_FREE_MIB = 512  # a compaction writes a second copy of a file
FULL_PERCENT = 95  # a disk is reported from this use on, if it also has less than MIN_FREE_MIB
_SPACE = regex(r"(?m)^ *(\d{1,15}) +(\d{1,3})%$")


class DiskNearlyFull(Problem, frozen=True):
    key = "storage.space"
    layer = Layer.STORAGE
    title = N_("The disk of the OVN databases on {node} is {percent} percent full")
    many = N_("The disks of the OVN databases on {count} nodes are nearly full")
    evidence = N_("{free} MiB free in /etc/ovn of {pod}")
    impact = N_("A database server that cannot write its file stops working.")
    advice = N_("Free up space on {node}. Keep the database files.")
    pod: str
    node: str
    free: int
    percent: int

    @property
    def label(self) -> str:
        return self.node

    def explains(self, other: Problem) -> bool:
        is_in_pod = isinstance(other, DaemonProblem | PodFails) and other.pod == self.pod
        return is_in_pod and other.log_message in (MessageKey.DISK, MessageKey.NO_SPACE)


@Central.check
@fact(N_("disk space"))
def check_disks(model: Model, central: Central) -> Sequence[Problem]:
    """Check the pods that respond. Other checks report the rest."""
    problems = []
    for queried in query_daemons(model, "northd"):
        run = queried.runs[DISK_SPACE]
        if isinstance(run, KoError):
            if not isinstance(queried.runs[NORTHD_STATUS], KoError):
                note_missed(run)
        elif space := _SPACE.search(require_success(run).stdout):
            free, percent = map(int, space.groups())
            if free < MIN_FREE_MIB and percent >= FULL_PERCENT:
                problems.append(
                    DiskNearlyFull(central, queried.pod.name, Pod(queried.pod).node, free, percent)
                )
    return problems
