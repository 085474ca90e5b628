"""From a trace to the OpenFlow of its nodes and back, on real switches."""

import json
import re

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.config import Settings
from ko_tui.render.flows.pipeline import flows_of
from ko_tui.render.lines import plain
from ko_tui.render.trace.export import FORMATS, export
from ko_tui.render.trace.whole_path import row_card
from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.flows.openflow import NodeFlowsScreen
from ko_tui.screens.frame.tasks import TaskError, TaskResult
from ko_tui.screens.frame.text import TextScreen
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.support.lab.release import ingress_table
from tests.support.lab.running import RunningLab

START = Settings(start="trace")

lab = pytest.mark.lab
SAME_NODE = "default/client default/server icmp"
ACROSS = "default/client default/web-0 tcp 8080"


def opening(running_lab: RunningLab):  # type: ignore[no-untyped-def]
    options = SessionOptions(kubeconfig=str(running_lab.kubeconfig), context="admin")

    def opened() -> Cluster:
        return open_session(options)

    return opened


def topics(driven: Driven) -> list[str]:
    return [message.topic for message in driven.heard(TaskResult)]


@lab
@drives(
    "trace.openflow",
    "trace.unfold",
)
async def test_the_openflow_of_a_trace_as_a_tree(running: Running, running_lab: RunningLab) -> None:
    async with running((160, 48), open_session=opening(running_lab), settings=START) as driven:
        await driven.traced(ACROSS)
        await driven.press("F")
        await driven.until(lambda: driven.app.screen.stages.rail.datapath, "the tree")
        await driven.settled()
        screen = driven.app.screen
        assert topics(driven).count("datapath") == 1 and not driven.heard(TaskError)
        shown = driven.text()
        assert "OpenFlow kube-ovn-worker " in shown and "ls_in_check_port_sec" in shown
        assert "The logical trace matches the same flow." in shown
        rows = len(screen.stages.rows)
        await driven.press("z")
        assert len(screen.stages.rows) > rows
        await driven.press("z")
        assert len(screen.stages.rows) == rows
        await driven.press("slash")
        await driven.paste("sent out of web-0")
        await driven.press("enter")
        assert screen.current_node() == "kube-ovn-worker2" and screen.current_lookup is None
        assert re.search(
            r"(\d+) of \1 stages compared",
            plain(row_card(screen.stages.rail, screen.stages.current_row, {})[1][0]),
        )
        await driven.sees("Datapath actions", "sent out of web-0.default")
        await driven.press("F")
        assert not any(row.table for row in screen.stages.rows)
        exported = export(screen.result, FORMATS[".txt"], None, 0.0)
        assert "=== OpenFlow" in exported and "sent out of web-0.default" in exported
        facts = json.loads(export(screen.result, "json", None, 0.0))
        assert facts["openflow"]["agrees"] is True
        assert facts["traced"]["at"] == "1970-01-01T00:00:00Z" and facts["traced"]["microflow"]
        assert "kube-ovn-worker2  in via" in screen.save_text()
        await driven.command("shell")
        await driven.sees("ofproto/trace --ct-next trk,new")
        assert "tun_metadata0=" in driven.app.screen.save_text()


@lab
@drives("trace.logical", "openflow.logical")
async def test_from_a_flow_to_its_logical_flow_and_back(running: Running, running_lab: RunningLab) -> None:
    async with running((160, 48), open_session=opening(running_lab), settings=START) as driven:
        screen = await driven.traced("default/client prod/db-0 tcp 80")
        acl = screen.stages.current.stage
        assert acl.name in ("ls_out_acl", "ls_out_acl_action")
        await driven.press("F")
        await driven.until(lambda: driven.app.screen.stages.rail.datapath)
        await driven.settled()
        tree = driven.app.screen
        assert tree.current_lookup.uuid == acl.uuid  # the tree begins where the trace stood
        await driven.press("P")
        await logical_flow(driven, acl.uuid)
        await driven.press("3")
        await driven.until(lambda: driven.app.screen is tree)
        await driven.command(f"openflow kube-ovn-worker cookie=0x{acl.uuid}")
        await driven.until(lambda: isinstance(driven.app.screen, NodeFlowsScreen))
        await driven.until(lambda: driven.app.screen.shown)
        await driven.settled()
        flows = driven.app.screen
        assert flows.node == "kube-ovn-worker"
        assert {flow.cookie for flow in flows.shown_flows()} == {acl.uuid}
        await driven.press("P")
        await logical_flow(driven, acl.uuid)
        await driven.press("3")
        await driven.until(lambda: driven.app.screen is screen)
        await driven.press("F", "P")
        await logical_flow(driven, acl.uuid)


async def logical_flow(driven: Driven, uuid: str) -> None:
    await driven.until(
        lambda: isinstance(driven.app.screen, FlowsScreen) and driven.app.screen.taken_at, "Pipeline"
    )
    await driven.settled()
    assert uuid in [flow.uuid for flow in flows_of(driven.app.screen.selected_rule())]


@lab
@drives("trace.object", "flows.object")
async def test_the_object_behind_a_flow_as_yaml(running: Running, running_lab: RunningLab) -> None:
    async with running((160, 48), open_session=opening(running_lab), settings=START) as driven:
        screen = await driven.traced("default/server prod/api tcp 80")
        uuid = screen.result.explained.outcomes[0].decided.uuid
        await driven.press("o")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        first = driven.app.screen.text
        assert "kind: NetworkPolicy" in first, first
        await driven.press("escape", "F")
        await driven.until(lambda: driven.app.screen.stages.rail.datapath)
        await driven.settled()
        await driven.press("o")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        assert driven.app.screen.text == first
        driven.app.screen.run_line(f"openflow kube-ovn-worker2 cookie=0x{uuid}")
        await driven.until(lambda: isinstance(driven.app.screen, NodeFlowsScreen) and driven.app.screen.shown)
        await driven.settled()
        await driven.press("o")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        assert driven.app.screen.text == first
        await driven.press("escape", "P")
        await logical_flow(driven, uuid)
        await driven.press("o")
        await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
        assert driven.app.screen.text == first


@lab
async def test_where_they_part_is_shown_first(running: Running, running_lab: RunningLab) -> None:
    switch = running_lab.cluster.node_place("kube-ovn-worker")
    match = f"table={ingress_table('ls_in_l2_lkup')},priority=60000,icmp,nw_src=10.16.0.10,nw_dst=10.16.0.11"
    async with running((80, 24), open_session=opening(running_lab), settings=START) as driven:
        screen = await driven.traced(SAME_NODE)
        switch.run("ovs-ofctl", "add-flow", "br-int", f"{match},actions=drop")
        try:
            await driven.press("F")
            await driven.until(lambda: screen.result.datapath is not None)
        finally:
            switch.run("ovs-ofctl", "--strict", "del-flows", "br-int", match)
        await driven.sees("does not follow the logical flows")
        assert screen.result.works is False, "as for trace --ovs"
        await driven.until(lambda: driven.app.screen.stages.rail.datapath)
        assert driven.app.screen.current_lookup.fit == "parts"
        await driven.sees("Paths diverge here.")


@lab
async def test_a_big_cluster_is_traced_here(
    running: Running, running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.paths.trace.engine.SECONDS_PER_CELL", 1.0)
    async with running((160, 48), open_session=opening(running_lab), settings=START) as driven:
        screen = await driven.traced(SAME_NODE)
        assert screen.result.leg.engine == "local" and screen.result.plan.request.engine == "auto"
        await driven.sees("Traced by ko-tui on")
        await driven.press("e")
        assert driven.app.screen.field("engine").value == ""
