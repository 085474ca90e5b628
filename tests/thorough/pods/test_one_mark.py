"""``pods`` and ``why`` have one mark and one word for each fact about a pod."""

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states import cells
from ko_tui.backend.commands.pod_states.port_states import port_coverage
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.query import Frontend, to_json
from ko_tui.backend.commands.why.query import Why
from ko_tui.render.pod_cells import legend


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    "pod",
    ["default/client", "default/web-0", "prod/api-6b9f7", "prod/db-0", "vpc2/tenant-a"],
)
def test_pods_and_why_agree(pod: str) -> None:
    cluster = open_session(SessionOptions(demo=True))
    (row,) = (row for row in Pods().run(cluster, Cancel(), Frontend()).pods if row.key == pod)
    checks = to_json(Why(pod=pod).run(cluster, Cancel(), Frontend()))["checks"]
    steps = {
        step["facts"]["target"]: step["facts"]["outcome"] for step in checks if "outcome" in step["facts"]
    }
    shared = steps.keys() & row.outcomes.keys()
    assert shared
    assert {name: row.outcomes[name] for name in shared} == {name: steps[name] for name in shared}
    assert row.outcomes["port"] == "up"
    assert "Delivered" not in legend([row.cells]), "no connection was seen"


def test_a_port_that_is_up_has_one_mark_whether_or_not_its_pod_was_entered(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(
        cells, "port_coverage", lambda end, checks: port_coverage(end, replace(checks, is_saved=False))
    )
    rows = Pods().run(open_session(SessionOptions(demo=True)), Cancel(), Frontend()).pods
    assert {row.outcomes.get("port") for row in rows} - {None, "fails"} == {"up"}
