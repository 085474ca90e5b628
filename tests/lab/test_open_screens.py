"""What screens do by themselves sends no packet from an underlay pod, and counts no flows."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.trace.next_hop import ProbeNotAllowedError
from ko_tui.backend.paths.trace.plan import prepare_trace, preview_plan
from ko_tui.backend.paths.trace.request import parse_line
from tests.integration.source_lab import opened
from tests.support.lab.running import RunningLab
from tests.support.pod_states import read_states

pytestmark = pytest.mark.lab
Watched = tuple[Cluster, set[str]]


@pytest.fixture
def watched(running_lab: RunningLab) -> Iterator[Watched]:
    """A session, and all words of the commands that it has run."""
    words = set[str]()
    with opened(running_lab) as source:
        session = Cluster(source, audit=lambda run, _allowed, _reason: words.update(run.argv))
        yield session, words
        session.close()


def test_pods(watched: Watched) -> None:
    session, words = watched
    assert "default/underlay" in read_states(session)
    assert session.replicators["sb"].replica is not None  # connections were traced
    assert not words & {"arping", "ndisc6", "count-flows"}


def test_the_trace_form_probes_only_when_the_trace_is_run(watched: Watched) -> None:
    session, words = watched
    request = parse_line("default/underlay 198.51.100.7 icmp")
    with pytest.raises(ProbeNotAllowedError):
        preview_plan(session, request)
    assert "arping" not in words
    prepare_trace(session, request)
    assert "arping" in words
