"""The states of endpoints, in both ways in which they are read."""

from collections.abc import Collection

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.pod_states.cells import PodCells
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pod_states.port_states import NetworkStates


def surveyed(cluster: Cluster, only: Collection[str] | None = None) -> PodSurvey:
    """Check the whole cluster, or ``only`` a few endpoints by themselves."""
    survey = PodSurvey(only)
    survey.read_all(cluster, None, cluster.inventory() if only else None)
    return survey


def read_states(cluster: Cluster, *, only: Collection[str] | None = None) -> NetworkStates:
    return surveyed(cluster, only).states()


def summary(row: PodCells | None) -> object:
    """Return what must not depend on how a row was read."""
    return row and (
        row.state.key,
        str(row.state.severity),
        [str(cell.outcome) for cell in row.cells.values()],
    )
