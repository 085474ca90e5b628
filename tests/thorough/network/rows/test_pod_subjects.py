"""What is read for one pod gives the same answer as the whole cluster does."""

from collections.abc import Hashable, Iterable, Iterator
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.row_checks import pod_subjects
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import all_differences, check_all_rows
from tests.support.drift.mutations import Mutation, all_mutations

PARTS = 10
ADDED_MEMBERS = ("Port_Group.ports member added", "Address_Set.addresses member added")


@pytest.fixture
def changed() -> Iterator[ChangedCluster]:
    cluster = ChangedCluster()
    with closing(cluster.session):
        yield cluster


def _pods(cluster: Cluster) -> list[tuple[Endpoint, ...]]:
    pods = (end for end in cluster.inventory().endpoints if end.kind in ("pod", "vm") and has_own_port(end))
    return [(pod, *pod.attached) for pod in pods]


def _affecting(result: CheckResult, nics: Iterable[Endpoint]) -> set[Hashable]:
    names = {name for nic in nics for name in (nic.key, nic.lsp)}
    differences = all_differences(result)
    return {difference.identity for difference in differences if names.intersection(difference.affected)}


def _compare_affected(changed: ChangedCluster, mutations: Iterable[Mutation]) -> int:
    """Check the first and the last pod that each mutation affects. Return how many had one."""
    pods = _pods(changed.session)
    count = 0
    for mutation in mutations:
        changed.undo()
        changed.transact(*mutation.operations)
        whole = check_all_rows(changed.session)
        affected = [nics for nics in pods if _affecting(whole, nics)]
        count += bool(affected)
        for nics in {*affected[:1], *affected[-1:]}:
            model = Model(changed.session, is_narrow=True)
            narrow = check_subjects(model, pod_subjects(model, nics), waits=False, reviews=False)
            assert _affecting(narrow, nics) == _affecting(whole, nics), (mutation.kind, nics[0].key)
    return count


def test_a_set_that_should_not_have_the_pod(changed: ChangedCluster) -> None:
    mutations = [item for item in all_mutations(changed.database) if item.kind in ADDED_MEMBERS]
    assert _compare_affected(changed, mutations[:4])


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("part", range(PARTS))
def test_differences_of_a_pod_after_mutations(changed: ChangedCluster, part: int) -> None:
    assert _compare_affected(changed, list(all_mutations(changed.database))[part::PARTS]) > 5
