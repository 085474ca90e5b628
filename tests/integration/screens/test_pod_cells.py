"""The Pods screen: its cells, its groups, and the names that can be opened."""

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from tests.integration.screens.conftest import ALL_POD_STATES, Driven, Running
from tests.integration.screens.driving import drives
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.vms import ATTACHED, make_vm
from tests.support.saved import open_model


async def opens(driven: Driven, name: str) -> None:
    await driven.until(lambda: type(driven.app.screen).__name__ == name, name)
    await driven.settled()


@pytest.mark.parametrize("width", [80, 160])
async def test_columns_stay_and_the_menu_opens_a_cell(running: Running, width: int) -> None:
    async with running((width, 24), open_session=open_model, timing=ALL_POD_STATES) as driven:
        screen = driven.app.screen
        table = screen.table
        widths = table.widths()
        await driven.until(lambda: "connections" in screen.state_reader.parts_read)
        assert table.widths() == widths
        assert ("POLICY" in await driven.sees("NODE", "STATE", "10.16.0.12", "no problem found")) == (
            width > 80
        )
        table.select("default/web-0")
        await driven.press("enter")
        await driven.sees("✖ Fails")
        await driven.run("Trace to DNS")
        await opens(driven, "TraceScreen")
        await driven.sees("203.0.113.1")
        await driven.press("escape")
        await opens(driven, "PodsScreen")
        screen.filter_changed("api")
        assert "default/underlay" not in [row.key for row in table.shown()]
        table.select("prod/api-6b9f7")
        await driven.run("NetworkPolicy prod/np1", "Show its rules and pods")
        await opens(driven, "PoliciesScreen")
        await driven.sees("prod/api-6b9f7")
        await driven.press("escape")
        await opens(driven, "PodsScreen")


@drives("pods.groups", "pods.unfold")
async def test_groups_fold_and_keep_the_cursor(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        table = driven.app.screen.table
        await driven.run("Group by", "Pods by node")
        await driven.press("z")
        assert len(table.entries) == 4
        await driven.press("enter", "down")
        selected = table.current
        assert selected.node == table.entries[0].key[0]
        table.apply({table.group(table.entries[2]): ()})
        assert table.current == selected
        await driven.command("group subnet")
        await driven.sees("VPC vpc2", "gw 10.16.0.1", " free")
        await driven.command("group none")
        assert not table.entries


async def test_names_open_their_pods_and_escape_returns(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        table = driven.app.screen.table
        table.select("vpc2/tenant-a")
        await driven.run("Subnet vpc2-net", "List its pods")
        await driven.until(
            lambda: {row.name for row in driven.app.screen.table.shown()} == {"tenant-a", "tenant-b"}
        )
        await driven.press("escape")
        assert (
            driven.app.screen.table is table and table.current.key == "vpc2/tenant-a" and not table.narrowed
        )
        await driven.command("sg")
        await opens(driven, "GroupsScreen")
        driven.app.screen.filter_changed("sg1")
        await driven.run("that it selects", "Pod prod/db-0", "Show it in Pods")
        await opens(driven, "PodsScreen")
        await driven.until(lambda: [row.key for row in driven.app.screen.table.shown()] == ["prod/db-0"])


@drives("object.trace")
async def test_why_on_a_healthy_pod_leads_to_a_trace(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        driven.app.screen.table.select("vpc2/tenant-a")
        await driven.run("Check its setup")
        await driven.sees("✔ Setup", "INFO", "t trace")  # its VPC has no default route
        await driven.press("t")
        await driven.opened("trace")
        await driven.until(lambda: driven.app.screen.field("source").value == "vpc2/tenant-a")


async def test_a_nic_that_the_guest_lacks_is_listed_as_that_of_its_pod(running: Running) -> None:
    cluster = ChangedCluster(str(demo_path()))
    make_vm(cluster, ATTACHED, network="net1")
    async with running((120, 50), open_session=lambda: cluster.session) as driven:
        await driven.sees("multi-peer@ovn", "multi-peer@net1")
