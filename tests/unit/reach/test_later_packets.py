"""A failed read of the rules for later packets is not taken for their absence."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.reach.query import ReachQuery
from ko_tui.errors import ClusterError
from tests.support.changed_rows import ChangedCluster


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
    result = ReachQuery(("default/server", "tcp", "80"), sources="default/dhcp-pod").run(cluster)
    assert (result.ok, [finding.key for finding in result.findings]) == (None, ["later_packets"])
