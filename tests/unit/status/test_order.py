"""The order of findings that are equally serious."""

from __future__ import annotations

from ko_tui.backend.commands.status.rules import _position
from ko_tui.backend.model.finding import Finding, Severity, causes_first
from ko_tui.backend.network.subnets.rows.differences import VpcRows
from ko_tui.backend.network.subnets.rows.unowned import OldRow


def test_a_missing_row_precedes_a_leftover_one() -> None:
    """A route that was moved to another table is both. With Kube-OVN 1.16.2, to remove it restores no traffic."""
    leftover, missing = (Finding(Severity.WARNING, problem.key, "") for problem in (OldRow, VpcRows))
    assert causes_first([leftover, missing], _position) == [missing, leftover]
