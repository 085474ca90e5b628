"""The load balancer of a custom VPC has only the Services of that VPC."""

from pathlib import Path

from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.row_subjects import TableRow
from ko_tui.backend.network.services.rows import OldVip
from tests.support.changed_rows import ChangedCluster
from tests.support.row_changes import with_vip


def test_the_address_of_a_service_in_another_vpc_is_left_over() -> None:
    cluster = ChangedCluster(
        str(Path(__file__).parents[2] / "fixtures/features/second-external-subnet.kosnap")
    )
    with_vip("vpc-ten-b-udp-load", "10.96.0.10:53", lambda _: ["10.0.1.9:53"])(cluster)
    row = TableRow.of("Load_Balancer", cluster.row("Load_Balancer", "vpc-ten-b-udp-load")["_uuid"])
    problems = check_subjects(Model(cluster.session), [row]).problems
    assert [(each.row, each.type) for each in problems if isinstance(each, OldVip)] == [
        ("vpc-ten-b-udp-load", "unowned")
    ]
