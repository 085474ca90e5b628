"""The order of findings that are equally serious."""

from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.rules import evaluate_health
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.row_subjects import ObjectRows, TableRow
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.backend.network.subnets.rows.differences import VpcRows
from ko_tui.backend.network.subnets.rows.unowned import OldRow

ROUTE = "Logical_Router_Static_Route"


def test_a_missing_row_precedes_a_leftover_one() -> None:
    """A route that was moved to another table is both. With Kube-OVN 1.16.2, to remove it restores no traffic."""
    leftover = OldRow(subject=TableRow.of(ROUTE, "0" * 36), type="stale", table=ROUTE, command="remove it")
    missing = VpcRows(
        subject=ObjectRows("vpc2", "", "Vpc"), type="missing", table=ROUTE, router="vpc2", fix="Restore it."
    )
    health = Health(0.0, "kube-system", ControlPlane(), checked=CheckResult([leftover, missing]))
    assert [finding.key for finding in evaluate_health(health)] == [VpcRows.key, OldRow.key]
