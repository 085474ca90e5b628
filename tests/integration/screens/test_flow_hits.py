"""Flows opens on what is being hit, and folds only the rules that are known to have no packets."""

from threading import Event
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.model.flows.counts import FlowCounts, count_packets
from ko_tui.render.flows.pipeline import flows_of
from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.flows.openflow import LoadedDump
from tests.integration.screens.conftest import Driven, Running, open_demo
from tests.integration.screens.driving import drives

COUNTER = "ko_tui.screens.frame.flow_counter.count_packets"


async def counted(driven: Driven) -> FlowsScreen:
    await driven.until(
        lambda: isinstance(driven.app.screen, FlowsScreen) and driven.app.screen.loaded.rules.counts
    )
    await driven.settled()
    return driven.app.screen


async def test_enter_leads_from_the_list_to_the_rule_that_blocks(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows")
        await driven.sees("counted on all nodes")
        assert driven.app.screen.table.current.name == "ovn-default"
        await driven.press("enter")
        screen = await counted(driven)
        rules = screen.browser.rules
        assert (rules.table.stage, flows_of(rules.current)[0].priority) == ("ls_out_acl_eval", 3000)
        assert any(text.strip() == "⊘ blocked" and tone == "drop" for text, tone in rules.line(rules.cursor))
        await driven.press("enter", "enter")
        shown = await driven.sees("Table Finds the receiver's")
        assert driven.app.screen is screen
        assert shown.count("reg0[9] == 1") == 1
        await driven.press("escape")
        assert (screen.menus.is_open, screen.in_rules) == (False, True)


@drives("flows.unfold")
async def test_shown_and_folded_rules_are_the_total_in_two_states(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows ovn-default ls_out_acl_eval")
        rules = (await counted(driven)).browser.rules
        first = [rules.plain(row) for row in range(rules.line_count())]
        folded = [
            group for index, group in enumerate(rules.table.groups) if index not in rules.contents.listed
        ]
        traffic = rules.renderer.traffic([rule for group in folded for rule in group.rules])
        assert traffic.packets == 0
        assert sum(len(rules.row_lines(row)) for row in range(len(first))) == rules.page
        await driven.sees(f"{sum(len(group.rules) for group in folded)} more rules, without packets")
        await driven.press("z", "g")
        assert not rules.contents.folded
        assert rules.line_count() >= len(rules.table.rules)
        await driven.press("z")
        assert [rules.plain(row) for row in range(rules.line_count())] == first
        await driven.press("G", "enter")
        assert not rules.contents.folded


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("size", "text"), [((160, 56), ""), ((80, 24), " /outport")])
async def test_rules_that_fit_or_match_a_filter_are_not_folded(
    running: Running, size: tuple[int, int], text: str
) -> None:
    async with running(size, open_session=open_demo) as driven:
        await driven.command(f"flows ovn-default ls_out_acl_eval{text}")
        rules = (await counted(driven)).browser.rules
        assert rules.line_count() > 10
        assert not rules.contents.folded


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("nodes", "footer"), [(0, "packets not read"), (2, "counted on 2 of 3 nodes")])
async def test_no_rule_is_folded_if_a_node_was_not_read(
    running: Running, monkeypatch: pytest.MonkeyPatch, nodes: int, footer: str
) -> None:
    def failing(cluster: Any, flows: Any, *_: Any, **__: Any) -> FlowCounts:
        some = flows._replace(nodes=("kube-ovn-worker", "kube-ovn-control-plane"))
        return replace(count_packets(cluster, some) if nodes else FlowCounts(), error="timeout")

    monkeypatch.setattr(COUNTER, failing)
    async with running(open_session=open_demo) as driven:
        await driven.command("flows ovn-default ls_out_acl_eval")
        await driven.sees(footer)
        assert not driven.app.screen.browser.rules.contents.folded


async def test_a_late_count_leaves_the_cursor_where_the_user_put_it(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_count = Event()
    monkeypatch.setattr(
        COUNTER, lambda *args, **options: may_count.wait(30) and count_packets(*args, **options)
    )
    async with running(open_session=open_demo) as driven:
        driven.app.screen.run_line("flows ovn-default ls_out_acl_eval")
        await driven.sees("counting packets")
        rules = driven.app.screen.browser.rules
        assert not rules.contents.folded
        rules.move_to(0)
        chosen = rules.current
        may_count.set()
        await driven.sees("counted on all nodes")
        assert rules.contents.folded
        assert rules.current == chosen


async def test_the_rows_of_an_earlier_filter_do_not_stay(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_search = Event()
    matching = LoadedDump.matching
    async with running(open_session=open_demo) as driven:
        await driven.command("openflow kube-ovn-worker nw_dst=10.96.0.1")
        await driven.sees("TCP 443")
        monkeypatch.setattr(
            LoadedDump,
            "matching",
            lambda *args, **options: may_search.wait(30) and matching(*args, **options),
        )
        driven.app.screen.filter_changed("nw_dst=10.96.0.100,tp_dst=80")
        shown = await driven.sees("Searching the flows")
        assert "TCP 443" not in shown and "8 of" not in shown
        may_search.set()
        await driven.sees("TCP 80", "8 of")


async def test_an_openflow_group_names_its_backends(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("openflow kube-ovn-worker nw_dst=10.96.0.100 stage=ls_in_lb")
        await driven.sees("group:14", "web-0:8080", "web-1:8080")


async def test_the_tables_get_the_focus_back_after_a_filter_without_flows(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows ovn-default")
        tables = (await counted(driven)).browser.tables
        await driven.press("slash", *"zzz", "enter")
        assert "Tables" not in await driven.sees("No match for 'zzz'. Esc clears the filter.")
        await driven.press("escape")
        await driven.sees("Tables")
        assert driven.app.focused is tables
