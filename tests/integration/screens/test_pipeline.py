"""Pipeline: every command of its two screens, given by key or by name, on the snapshot."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from textual.events import Hide

from ko_tui.config import Settings
from ko_tui.render.lines import plain
from ko_tui.screens.flows.datapaths import PipelineScreen
from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.widgets.bars import KeyBar
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.prompt import PromptLine
from tests.integration.screens.conftest import Driven, Running, open_demo
from tests.integration.screens.driving import drives
from tests.support.saved import open_model


@asynccontextmanager
async def pipeline(
    running: Running, size: tuple[int, int] = (80, 24), line: str = "", screen: type[Any] = PipelineScreen
) -> AsyncIterator[Driven]:
    """The program on the pipeline browser, or further in by a ``:`` line."""
    async with running(size, open_session=open_model, settings=Settings(start="flows")) as driven:
        if line:
            await driven.command(line)
            await driven.until(lambda: isinstance(driven.app.screen, screen) and driven.app.screen.taken_at)
            await driven.settled()
        yield driven


@drives("list.choose", "list.bottom", "app.back")
async def test_from_the_datapaths_to_the_tables_and_the_flows(running: Running) -> None:
    async with pipeline(running) as driven:
        await driven.sees("12 rows, 1,275 flows", "router ovn-cluster Vpc", "switch ovn-default Subnet")
        await driven.press("G", "up", "up", "up")
        assert driven.heard(LineView.Moved)[-1].index == 8
        await driven.press("enter")
        await driven.sees("› vpc2", "0 lr_in_admission")
        assert driven.heard(LineView.Chosen)[-1].index == 8
        await driven.press("slash")
        await driven.paste("lr_in_policy")
        await driven.press("enter")
        shown = await driven.sees("lr_in_policy", "2 of 29")
        assert "lr_in_admission" not in shown
        await driven.press("escape")
        screen = driven.app.screen
        assert screen.filter_text() == ""
        await driven.press("enter")
        assert driven.app.focused is screen.browser.rules
        await driven.press("escape")
        assert driven.app.focused is screen.browser.tables
        await driven.press("escape")
        await driven.until(lambda: isinstance(driven.app.screen, PipelineScreen))
        assert driven.app.screen.table.cursor == 8, "the line is kept"


async def test_the_tables_keep_the_focus_if_esc_follows_enter_at_once(running: Running) -> None:
    async with pipeline(running, line="flows vpc2", screen=FlowsScreen) as driven:
        tables = driven.app.screen.browser.tables
        await driven.press("enter", "escape")
        tables.post_message(Hide())  # as from a layout between the two keys
        await driven.handled()
        assert driven.app.focused is tables


async def test_a_pane_keeps_the_focus_if_it_is_hidden_late(running: Running) -> None:
    async with pipeline(running, line="flows vpc2", screen=FlowsScreen) as driven:
        screen = driven.app.screen
        await driven.press("enter")
        await driven.until(lambda: screen.browser.tables not in screen.focus_chain)
        screen.set_focus(screen.browser.tables)
        screen.browser.tables.blur()  # as a Hide event does that overtakes the Focus event
        await driven.handled()
        assert (driven.app.focused, screen.in_rules) == (screen.browser.tables, False)


async def test_the_key_bar_follows_the_card(running: Running) -> None:
    async with pipeline(running, line="flows vpc2 lr_in_policy", screen=FlowsScreen) as driven:
        bar = driven.app.screen.query_one(KeyBar)
        for key, is_open in (("enter", True), ("escape", False)):
            await driven.press(key)
            await driven.until(lambda wanted=is_open: ("close" in plain(bar.shown)) is wanted)


@drives("datapaths.filter")
async def test_an_address_is_found_in_the_flows_of_all_datapaths(running: Running) -> None:
    async with pipeline(running) as driven:
        await driven.press("slash")
        await driven.paste("198.51.100")
        await driven.press("enter")
        await driven.sees("No flow matches '198.51.100'")
        await driven.press("slash", "ctrl+u")
        await driven.paste("203.0.113.10")
        await driven.press("enter")
        await driven.sees("of 12 rows", "› /203.0.113.10")
        assert "ovn-cluster" in {each.name for each in driven.app.screen.table.shown()}
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen) and driven.app.screen.taken_at)
        await driven.settled()
        count = sum(table.count for table in driven.app.screen.shown)
        await driven.sees(f"{count} of 225 flows", "203.0.113.10")


async def test_the_filter_looks_in_all_tables(running: Running) -> None:
    async with pipeline(running, line="lflow ovn-default", screen=FlowsScreen) as driven:
        screen = driven.app.screen
        await driven.press("slash")
        await driven.paste("ip4.dst=10.96.0.10")
        await driven.press("enter")
        await driven.sees("› /ip4.dst=10.96.0.10", "6 of 268 flows", "2 of 37")
        assert [table.stage for table in screen.shown] == ["ls_in_pre_stateful", "ls_in_lb"]
        await driven.press("slash")  # as it was typed, to be changed
        assert screen.query_one(PromptLine).field.value == "ip4.dst=10.96.0.10"
        await driven.press("enter", "j", "escape")
        assert len(screen.shown) == 37
        assert screen.browser.table.stage == "ls_in_lb", "the table stays selected"


@drives("pods.logical", "pods.openflow")
async def test_a_pod_opens_its_flows(running: Running) -> None:
    async with running(open_session=open_model) as driven:
        pods = driven.app.screen
        pods.filter_changed("api-6b9f7")
        await driven.press("P")
        await driven.sees("15 of 268 flows", "ls_out_acl")
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is pods)
        await driven.press("F")
        await driven.sees("kube-ovn-worker2 › /prod/api-6b9f7")


async def test_stages_are_completed(running: Running) -> None:
    async with pipeline(running) as driven:
        await driven.press("colon")
        await driven.paste("lflow ovn-default lr_in_pol")
        await driven.sees("lr_in_policy")
        await driven.press("ctrl+u")
        await driven.paste("lflow ovn-default ls_in_acl_h")
        await driven.sees("ls_in_acl_hint")
        await driven.press("tab")
        await driven.press("enter")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen) and driven.app.screen.taken_at)
        assert driven.app.screen.browser.table.stage == "ls_in_acl_hint"
        await driven.press("colon")
        await driven.paste("lflow ovn-default l")
        shown = await driven.sees("ls_in_check_port_sec")
        assert "lr_in_policy" not in shown, "a switch that was opened has its own stages"


@drives("flows.pane", "flows.filter", "list.down")
async def test_a_rule_is_explained_below_the_lists(running: Running) -> None:
    async with pipeline(running, line="lflow ovn-default ls_in_acl", screen=FlowsScreen) as driven:
        browser = driven.app.screen.browser
        await driven.press("z", "g", "j")
        await driven.sees("(ct.est && ct.rpl && ct_mark.blocked == 1)", "→ ✖ dropped")
        await driven.press("enter")
        await driven.sees("8 ls_in_acl · priority 65532", "Table Applies the sender's matching ACL")
        await driven.press("escape", "tab")
        assert driven.app.focused is browser.tables
        await driven.sees("Why These ACLs", "more: Kube-OVN")
        await driven.press("right")
        await driven.sees("Kube-OVN Egress")
        await driven.run("Show its rules")
        assert driven.app.focused is browser.rules
        await driven.press("slash")
        await driven.paste("icmp6.type")
        await driven.press("enter")
        await driven.sees(" of 268 flows")
        await driven.press("slash")
        await driven.press("ctrl+u")
        await driven.paste("no such flow")
        await driven.press("enter")
        shown = await driven.sees("0 of 268 flows", "No match for")
        assert "Match" not in shown, "no flow, no explanation"
        await driven.press("F")
        await driven.sees("Select a flow first")


@drives("flows.filter")
async def test_flows_are_found_by_field_and_by_priority(running: Running) -> None:
    async with pipeline(running, line="lflow ovn-default ls_in_acl", screen=FlowsScreen) as driven:
        for typed, priorities in (("3005", {3005}), ("priority=65532", {65532}), ("!priority=0", None)):
            await driven.press("slash", "ctrl+u")
            await driven.paste(typed)
            await driven.press("enter")
            await driven.sees(" of 268 flows")
            found = {flow.priority for flow in driven.app.screen.shown_flows()}
            assert (0 not in found and len(found) > 3) if priorities is None else found == priorities, typed


async def test_flows_of_a_load_balancer_name_their_service(running: Running) -> None:
    async with pipeline(running, (160, 48), "lflow ovn-default ls_in_lb", FlowsScreen) as driven:
        await driven.sees("svc/kube-system/kube-dns")
        await driven.press("slash")
        await driven.paste("kube-dns")
        await driven.press("enter")
        await driven.sees(" of 268 flows")
        assert all("10.96.0.10" in f.match or "ip6" in f.match for f in driven.app.screen.shown_flows())
        await driven.press("enter")
        await driven.sees("Owner Service kube-system/kube-dns")
        await driven.press("escape", "o")
        await driven.sees("kind: Service", "name: kube-dns")


async def test_registers_mean_what_they_do_in_the_release_that_made_the_flows(running: Running) -> None:
    async with pipeline(running, (160, 48), "lflow ovn-default ls_in_lb", FlowsScreen) as driven:
        await driven.press("g")
        await driven.sees("reg4=10.16.0.12 remembered backend")


@drives("flows.object")
async def test_the_object_behind_a_flow_is_found(running: Running) -> None:
    async with pipeline(running, (160, 48), "lflow ovn-default ls_in_acl", FlowsScreen) as driven:
        await driven.press("g", "o")  # a built-in flow is the switch's own
        await driven.sees("kind: Subnet")
        await driven.press("escape")
        await driven.press("slash")
        await driven.paste("3005")
        await driven.press("enter", "o")
        await driven.sees("kind: SecurityGroup", "name: sg1")
        await driven.press("escape")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen))


@drives("app.exact", "app.raw", "app.save", "app.refresh", "app.copy")
async def test_the_commands_behind_it_its_text_and_its_age(running: Running, tmp_path: Any) -> None:
    async with pipeline(running, (120, 40), "lflow ovn-cluster", FlowsScreen) as driven:
        await driven.command("shell")
        await driven.sees("read from model-1.12.kosnap", "ovn-sbctl --uuid lflow-list ovn-cluster")
        await driven.press("escape", "g", "enter")
        await driven.sees("lr_in_admission", " 12 flows")
        await driven.command("raw")
        await driven.sees("raw", "table=0 (lr_in_admission), priority=")
        await driven.press("escape")
        await driven.command(f"save {tmp_path}/flows.txt")
        await driven.sees("Saved to")
        assert (tmp_path / "flows.txt").read_text().count("priority=") == 225
        asked = len([m for m in driven.heard(TaskResult) if m.topic == "flows"])
        await driven.press("r")
        await driven.until(lambda: len([m for m in driven.heard(TaskResult) if m.topic == "flows"]) > asked)
        await driven.press("y")
        await driven.sees("to the terminal")


@drives("table.sort", "table.reverse")
async def test_tables_are_sorted_by_any_column(running: Running) -> None:
    async with pipeline(running) as driven:
        table = driven.app.screen.table
        names = [d.name for d in table.shown()]
        await driven.press("S", "S")
        await driven.sees("^NAME")
        assert [d.name for d in table.shown()] == sorted(names)
        await driven.command("reverse")
        await driven.sees("vNAME")
        assert [d.name for d in table.shown()] == sorted(names, reverse=True)
        await driven.press("S", "S")
        await driven.sees("FLOWS")
        counts = [driven.app.screen.counts.get(d.uuid, 0) for d in table.shown()]
        assert counts == sorted(counts, reverse=True), "by number, not by text"


@drives("go.flows")
async def test_the_line_takes_datapath_stage_and_filter(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.command("lflow ovn-default /acl")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen))
        await driven.sees(" of 268 flows", "ls_out_acl")
        assert all("acl" in f.raw for f in driven.app.screen.shown_flows())
        await driven.command("lflow vpc2 lr_in_ip_routing")
        await driven.sees("› vpc2", "lr_in_ip_routing ·")
        await driven.command("lflow nowhere")
        await driven.sees("router 'nowhere' not found. All names:", "ovn-default")
        await driven.command("lflow vpc")
        await driven.sees("router 'vpc' not found. Similar names:", "vpc2-net")
        await driven.command("lflow vpc2 lr_in_pol")
        await driven.sees("Table 'lr_in_pol' not found.", "lr_in_policy")


async def opened(driven: Driven, *keys: str) -> FlowsScreen:
    before = driven.app.screen
    await driven.press(*keys)
    await driven.until(lambda: driven.app.screen is not before and driven.app.screen.taken_at)
    await driven.settled()
    return driven.app.screen


async def test_from_a_trace_along_a_register_and_back(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        trace = await driven.traced("server prod/api tcp 80")
        flows = await opened(driven, "P")
        egress = [table.number for table in flows.shown if table.taken and table.pipeline == "egress"]
        assert egress == list(range(9)), "also the tables that the trace omits, and none after the drop"
        await driven.press("slash")
        await driven.paste("reg0[9]")
        await driven.press("enter")
        egress_stages = [table.stage for table in flows.shown if table.pipeline == "egress"]
        assert egress_stages[:2] == ["ls_out_acl_hint", "ls_out_acl_eval"]
        await driven.press("escape", "escape")
        assert driven.app.screen is trace


@drives("flows.unfold")
async def test_a_group_unfolds_and_every_row_can_be_reached(running: Running) -> None:
    async with pipeline(running, line="lflow ovn-default ls_in_arp_rsp", screen=FlowsScreen) as driven:
        browser = driven.app.screen.browser
        rules = browser.rules
        await driven.press("g")
        folded = rules.line_count()
        await driven.press("enter")
        assert rules.line_count() == folded + len(rules.selected)
        await driven.press("z")
        for key in ("G", "pageup", *"kkkkkkkk", "g", "pagedown", *"jjjjjjjj"):
            await driven.press(key)
            assert rules.cursor in map(rules.row_at, range(rules.size.height)), key
