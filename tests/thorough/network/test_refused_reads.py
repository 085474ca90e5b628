"""What was refused, has failed or is not saved never counts as healthy."""

from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import ForbiddenError
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane.subject import Components
from tests.support.changed_rows import ChangedCluster
from tests.support.folders import FIXTURES
from tests.support.problem_examples import Example, all_examples
from tests.support.refused_reads import WAYS, false_ticks, unnoticed_reads
from tests.support.saved import uncached

HEALTHY_FILE = str(FIXTURES / "clusters" / "kube-ovn-1.17.kosnap")
PARTS = 16


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("part", range(PARTS))
def test_status_names_each_read_that_it_lacks(monkeypatch: pytest.MonkeyPatch, part: int, way: str) -> None:
    with closing(open_session(SessionOptions(snapshot=HEALTHY_FILE))) as cluster:
        assert unnoticed_reads(cluster, monkeypatch, way, slice(part, None, PARTS)) == []


def _one_for_each_module() -> list[Example]:
    examples = sorted(all_examples(), key=lambda example: (bool(example.pod), bool(example.connection)))
    return list({example.problem.__module__: example for example in examples}.values())


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("example", _one_for_each_module(), ids=str)
def test_no_output_passes_without_the_read_that_shows_a_fault(
    cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch, example: Example
) -> None:
    assert false_ticks(cluster, monkeypatch, example) == []


def test_an_updated_model_follows_a_refusal_that_changes_no_fact(
    cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object, **__: object) -> bytes:
        raise ForbiddenError("No logs.")

    model = Model(cluster.session)

    def refusals() -> list[str]:
        cluster.session.cache.forget()
        with question():
            model.update()
            return [error.reason for error in check_all(model, Components).errors]

    source = uncached(cluster.session)
    monkeypatch.setattr(source, "logs", lambda *_, **__: b"")
    assert refusals() == []
    with monkeypatch.context() as patches:
        patches.setattr(source, "logs", refuse)
        assert refusals() == refusals() == ["No logs."]
    assert refusals() == []
