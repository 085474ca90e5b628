"""Check only the northbound rows of a cluster."""

from math import inf

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.row_subjects import RowBatch
from ko_tui.backend.network.difference import Difference, differences_in
from tests.support.changed_rows import ROWS_MODEL


def check_all_rows(cluster: Cluster, *, reviews: bool = False) -> CheckResult:
    """Compare all rows without waiting. Each call but the first updates the model of the last.

    Only with ``reviews`` do the flows decide whether a difference is a problem.
    """
    with question():
        model = cluster.cache.get(ROWS_MODEL, lambda: Model(cluster), max_age=inf).value
        model.update()
        return check_subjects(model, RowBatch.all(model), waits=False, reviews=reviews)


def all_differences(result: CheckResult) -> list[Difference]:
    """Return the differences, also those in progress: a snapshot can be saved soon after its objects were created."""
    return differences_in([*result.problems, *result.passing])


def row_differences(cluster: Cluster) -> list[Difference]:
    return all_differences(check_all_rows(cluster))


def row_findings(cluster: Cluster) -> list[Finding]:
    return cluster_findings(row_differences(cluster), {}, "kube-system")
