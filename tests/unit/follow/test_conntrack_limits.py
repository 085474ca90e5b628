"""A conntrack table or zone at its limit, whose count dips whenever an entry expires."""

from unittest import mock

import pytest

from ko_tui.backend.commands.follow import conntrack
from ko_tui.backend.commands.follow.conntrack import check_conntrack_table, check_conntrack_zones
from ko_tui.backend.commands.follow.stacks import Stacks
from tests.support.followed_paths import Node

pytestmark = pytest.mark.parametrize(
    ("counts", "is_full"), [([10], True), ([9, 9, 10], True), ([9] * 5, False), ([3], False)]
)


def test_table(counts: list[int], is_full: bool) -> None:
    outputs = [str(value) for count in counts for value in (count, 10)]
    with mock.patch.object(conntrack, "read_now", side_effect=outputs):
        assert bool(check_conntrack_table(Stacks(Node({}), 4), "a")) is is_full


def test_zone(counts: list[int], is_full: bool) -> None:
    outputs = [f"default limit=0\nzone=18,limit=10,count={count}\n" for count in counts]
    with mock.patch.object(conntrack, "switch_output", side_effect=[*outputs, "client.default 18\n"]):
        assert bool(check_conntrack_zones(Stacks(Node({}), 4), "a", mock.MagicMock())) is is_full
