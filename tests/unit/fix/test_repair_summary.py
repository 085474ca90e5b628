"""The first lines of ``fix`` state what each repair changes."""

from __future__ import annotations

from typing import Any

import pytest

from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.commands.fix.repairs import Repair
from ko_tui.backend.commands.what_if.edits import edit_spec
from ko_tui.backend.model.finding import unread
from ko_tui.backend.paths.reach.comparison import NetworkComparison
from ko_tui.render.fix.edit_summary import edit_summary
from ko_tui.render.fix.repairs import summary_line
from ko_tui.render.lines import plain

ACL = {"action": "drop", "match": "tcp", "priority": 2000}
SUBNET = KubeObject(Metadata("net"), spec={"private": True, "acls": [ACL]})


@pytest.mark.parametrize(
    ("fields", "change"),
    [
        ({"private": False}, "change private from true to false"),
        ({"acls": [ACL | {"priority": 1000}]}, "change acls.priority from 2000 to 1000"),
        ({"acls": []}, 'remove "drop tcp" from acls'),
        ({"allowSubnets": ["10.0.0.1/32"]}, "add 10.0.0.1/32 to allowSubnets"),
        ({"u2oInterconnection": True}, "add u2oInterconnection=true to spec"),
    ],
)
def test_the_change_is_stated(fields: dict[str, Any], change: str) -> None:
    assert edit_summary(edit_spec("Subnet", SUBNET, fields)) == f"Subnet net: {change}"


def test_a_partial_comparison_promises_nothing() -> None:
    comparison = NetworkComparison(findings=[unread("Service", "forbidden")])
    repair = Repair([edit_spec("Subnet", SUBNET, {"private": False})], comparison, 0, 0)
    assert plain(summary_line(1, repair)).endswith("Side effects unknown.")
