"""The facts about ovn-central: what its daemons report, and the size of the southbound database."""

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.cluster.question import THIS_QUESTION
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.database_size import SIZE_AGE, max_flows
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.members import PodRuns, member_commands, query_pods
from ko_tui.backend.model.facts.northd import NORTHD_STATUS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import SkippedError
from ko_tui.texts.i18n import N_
lazy from ko_tui.backend.model.flows.logical import flow_counts

DISK_SPACE: tuple[str, ...] = ("df", "-m", "--output=avail,pcent", "/etc/ovn")
# For the Rust coreutils of Kube-OVN 1.17, which lack -m. Older snapshots and admission policies have only the first.
DISK_SPACE_IN_BLOCKS = ("df", "--block-size=1M", *DISK_SPACE[2:])


def query_daemons(model: Model, *needed: str) -> Sequence[PodRuns]:
    """Return what the daemons of the budget report, if the ``needed`` ones are among them. Raises KoError."""
    daemons = (model.budget or Budget()).daemons
    if not set(needed).issubset(daemons):
        raise SkippedError
    commands: list[tuple[str, ...]] = []
    for daemon in daemons:
        commands += [NORTHD_STATUS, DISK_SPACE] if daemon == "northd" else member_commands(daemon)
    cluster = model.cluster
    query = partial(_query_central, cluster, cluster.current_pods(CENTRAL), commands)
    max_age = model.central_max_age("daemons", THIS_QUESTION)
    return cluster.cache.get((query_daemons, daemons), query, max_age=max_age).value


def _query_central(
    cluster: Cluster, pods: Sequence[KubeObject], commands: Sequence[tuple[str, ...]]
) -> Sequence[PodRuns]:
    """Return :func:`query_pods`. Where DISK_SPACE fails, its result is that of the other spelling."""
    queried = query_pods(cluster, pods, commands)
    failed = [
        each.pod
        for each in queried
        if isinstance(run := each.runs.get(DISK_SPACE), CommandRun) and run.exit_code
    ]
    again = {
        each.pod.name: {DISK_SPACE: each.runs[DISK_SPACE_IN_BLOCKS]}
        for each in query_pods(cluster, failed, [DISK_SPACE_IN_BLOCKS])
        if not isinstance(each.runs[DISK_SPACE_IN_BLOCKS], NotInSnapshotError)
    }
    return [PodRuns(each.pod, {**each.runs, **again.get(each.pod.name, {})}) for each in queried]


@fact(N_("MAC bindings"))
def mac_binding_count(model: Model) -> int:
    """Return the number of rows in MAC_Binding."""
    return len(model.cluster.rows("sb", "MAC_Binding", ("_uuid",), max_age=SIZE_AGE).value)


@fact(N_("logical flows"))
def logical_flow_count(model: Model) -> int | None:
    """Return the number of logical flows. On a live cluster it is an upper bound: counting can block the SB leader."""
    if model.cluster.live:
        return max_flows(model.cluster, model.central_max_age("size", SIZE_AGE))
    return sum(flow_counts(model.cluster).value.values())
