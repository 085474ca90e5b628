"""A pod keeps the annotation ``vlan_id`` when its Vlan gets another ID."""

from __future__ import annotations

from contextlib import closing
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.subnets import Vlan
from ko_tui.backend.access.snapshot.copied_source import CopiedSource
from ko_tui.backend.commands.when.replay import trace_on_state
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.ovn.simulate.simulator import Simulator
from tests.support.changed_model import changed_model


@pytest.mark.parametrize(("tag", "works"), [(100, True), (101, None), (102, False)])
def test_the_states_of_a_vlan_that_changed_from_100_to_101(tag: int, works: bool | None) -> None:
    saved: Any = changed_model(("sb", "Port_Binding", "localnet.vlan100", {"tag": tag})).source
    south, north = saved.database("sb"), saved.database("nb")
    vlan = replace(saved.get(Vlan.resource, "", "vlan100"), spec={"id": 101})
    source: Any = CopiedSource(saved, {"sb": south, "nb": north}, {(Vlan.resource, vlan.name): vlan})
    request = parse_line("default/underlay 192.168.100.1 icmp")
    with closing(Cluster(source)) as cluster:
        plan = replace(make_plan(cluster, replace(request, dst_mac="02:00:00:00:00:01")), request=request)
        trace = trace_on_state(cluster, plan, Simulator(south), south, north, 1.0)
    assert trace.works is works
    assert b"localnet.vlan100" in trace.footprint.names
