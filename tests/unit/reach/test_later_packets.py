"""A failed read of the rules for later packets is not taken for their absence."""

from collections.abc import Sequence
from typing import Any

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.why.query import Why
from ko_tui.errors import ClusterError
from tests.support.changed_rows import ChangedCluster


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("failing", ["ACL", "Logical_Router_Policy", "QoS"])
def test_reach_does_not_pass_if_the_rules_were_not_read(
    monkeypatch: pytest.MonkeyPatch, failing: str
) -> None:
    cluster = ChangedCluster(str(demo_path())).session
    read = cluster.rows

    def rows(database: Any, table: str, columns: Sequence[str] = (), **options: Any) -> Any:
        if table == failing and columns in (("match", "action"), ("match", "bandwidth")):
            raise ClusterError("The read timed out.")
        return read(database, table, columns, **options)

    monkeypatch.setattr(cluster, "rows", rows)
    result = Why("vpc2/tenant-a", ("tcp", "80")).run(cluster)
    assert "later_packets" in [finding.key for finding in result.findings]
    assert not result.ok
