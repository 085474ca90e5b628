"""The problems that the diagnosis of one subnet reports."""

import pytest

from ko_tui.backend.commands.status.subjects import _is_out_of_scope
from ko_tui.backend.network.objects.subject import ObjectStatus
from ko_tui.backend.network.subnets.ip_objects import OrphanedIp


@pytest.mark.parametrize(("subnet", "is_left_out"), [("net1", False), ("net2", True), ("", True)])
def test_problem_in_another_subnet_or_in_none_is_left_out(subnet: str, is_left_out: bool) -> None:
    problem = OrphanedIp(ObjectStatus("web.prod", "", "IP"), subnet, "10.0.0.2", "prod/web")
    assert _is_out_of_scope(problem, ["node1"], "net1") is is_left_out
    assert not _is_out_of_scope(problem, ["node1"], "")
