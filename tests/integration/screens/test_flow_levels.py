"""Flows: its two levels, OVN's syntax, the register map, and the card of a flow in the console."""

from ko_tui.screens.flows.logical import FlowsScreen
from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives


@drives("flows.syntax")
async def test_tables_and_rules_each_have_the_whole_width(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows ovn-default")
        await driven.sees("EGRESS · Filter", "Why ", "Example TCP 80", "counted on all nodes")
        browser = driven.app.screen.browser
        assert (browser.tables.parent.region.width, browser.rules.region.width) == (80, 0)
        await driven.press("enter")
        await driven.sees("TCP 80, from peers of rule 1, to the pods of prod/np1")
        assert (browser.tables.region.width, browser.rules.parent.region.width) == (0, 80)
        rule = browser.rules.current
        await driven.press("s")
        assert "other traffic" not in await driven.sees("→ reg8[17] = 1; next;")
        await driven.press("s")
        await driven.sees("other traffic to the pods of prod/np1")
        assert browser.rules.current == rule


async def test_all_lines_of_the_selected_rule_are_in_sight(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows ovn-cluster lr_in_admission")
        await driven.sees("counted on all nodes")
        rules = driven.app.screen.browser.rules
        await driven.press("s", "z")
        for key in ("g", *"jjjj", "pagedown", "G", *"kkkk", "pageup"):
            await driven.press(key)
            rows = [rules.row_at(y) for y in range(1, rules.size.height)]
            assert rows.count(rules.cursor) == len(rules.row_lines(rules.cursor)), key
            assert None not in rows, key


@drives("flows.registers")
async def test_a_register_of_the_map_leads_to_its_flows(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows ovn-default ls_in_acl_hint")
        await driven.sees("counted on all nodes")
        await driven.press("R")
        await driven.sees("Switch ingress", "reg0[0]")
        while driven.app.screen.entries.selected.name != "reg0[7]":
            await driven.press("down")
        await driven.press("enter")
        await driven.sees("Set by 7 ls_in_acl_hint", "Read by 8 ls_in_acl_eval")
        await driven.run("Show the flows that set or read it")
        await driven.sees("/reg0[7]", "8 ls_in_acl_eval ·")


async def test_a_flow_in_the_console_opens_its_card_and_its_table(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("sbctl lflow-list ovn-default")
        await driven.sees("371 lines")
        await driven.settled()
        view = driven.app.screen.view
        view.move_to(next(index for index, text in enumerate(view.texts) if "@np1.prod && ip))" in text))
        await driven.press("enter")
        await driven.sees("6 ls_out_acl_eval · priority 3000", "other traffic to the pods of prod/np1")
        match = view.texts[view.cursor]
        await driven.run("Show this flow in Flows")
        await driven.sees("1 of 369 flows")
        assert isinstance(driven.app.screen, FlowsScreen)
        [flow] = driven.app.screen.shown_flows()
        assert f"match=({flow.match})" in match
