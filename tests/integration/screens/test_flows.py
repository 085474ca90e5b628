"""Pipeline and OpenFlow: from a switch to a flow in words."""

import pytest

from ko_tui.ovn.output.dump_flows import Rate, parse_line
from ko_tui.screens.flows.logical import FlowsScreen
from ko_tui.screens.flows.logical_filter import flow_test
from ko_tui.screens.flows.openflow_filter import filter_flows
from ko_tui.widgets.commands import BY_MODE
from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.recorded import open_recorded
from tests.support.saved import open_model


async def test_from_a_datapath_to_a_flow_explained(running: Running) -> None:
    async with running((160, 48), open_session=lambda: open_recorded(kind="snapshot")) as driven:
        assert "snapshot" in driven.text()
        driven.app.screen.run_line("lflow ovn-default ls_in_lb")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen))
        await driven.settled()
        driven.app.screen.filter_changed("ip4.dst=10.96.0.10")
        await driven.until(lambda: "10.16.0.4:53" in driven.text())
        shown = driven.text()
        assert "10.96.99.10" not in shown
        assert "ls_in_lb" in shown
        driven.app.screen.run_line("lflow ovn-default ls_in_acl_eval")
        await driven.sees("ls_in_acl_eval", "324 flows")


async def test_a_pod_finds_flows_whose_sets_and_groups_have_it(running: Running) -> None:
    async with running((160, 48), open_session=open_model) as driven:
        driven.app.screen.run_line("lflow ovn-default ls_out_acl")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen))
        await driven.settled()
        shown = driven.app.screen.shown_flows
        for name, found in (
            ("prod/api-6b9f7", "@np1.prod"),
            ("10.16.0.10", "$np1.prod.ingress.allow.IPv4.0"),
        ):
            driven.app.screen.filter_changed(name)
            await driven.until(lambda found=found: any(found in flow.match for flow in shown()))
            assert not any("10.16.0.101" in flow.match or "@ovn.sg.sg1" in flow.match for flow in shown())
        await driven.go(BY_MODE["flows"])
        await driven.press("slash", *"api", "enter")
        await driven.sees("15 of 268", "3 of 12 rows")


@pytest.mark.parametrize(
    ("typed", "match", "fits"),
    [
        ("ip4.dst=10.96.0.10", "ct.new && ip4.dst == 10.96.0.10 && udp.dst == 53", True),
        ("ip4.dst=10.96.0.1", "ip4.dst == 10.96.0.10", False),
        ("ip4.dst=10.0.0.2", "ip4.dst == {10.0.0.1, 10.0.0.2}", True),
        ("udp.dst=53", "udp.dst == 53", True),
        ("reg0[1]=1", "reg0[1] == 1", True),
        ("!tcp.dst=80", "udp.dst == 53", True),
        ("port=53", "ct.new && ip4 && udp.dst == 53", True),
        ("port=5", "udp.dst == 53", False),
    ],
)
def test_filter_by_field(typed: str, match: str, fits: bool) -> None:
    assert bool(flow_test(typed)(match.encode())) is fits


@pytest.mark.parametrize(
    ("words", "tables"),
    [("table=8", [8]), ("n_packets>0", [0]), ("table=0 and n_packets>0", [0]), ("drop", [8]), ("!drop", [0]),
     ("priority>=100", [0]), ("cookie=0xb054cd99", [0]), ("rate>1", [0]), ("stage=lb", [8]), ("", [0, 8]),
     ("n_packets > 0", [0]), ("table = 8 or table = 0", [0, 8]), ("not drop", [0]), ("drop || in_port=2", [0, 8]),
     ("n_packets>0 or", [0]), ("in_port=20", []), ("in_port=0x2", [0]), ("metadata=7", [8]), ("metadata!=7", []),
     ("nw_src~=10.16.0.0/24", [8]), ("nw_src~=10.17.0.9", []), ("nw_src=10.16.0.10", [8]), ("reg10~=0x3", [8]),
     ("!metadata=7", [0]), ("resubmit(,8)", [0]), ("table=0 drop || table=8 drop", [8]),
     ("port=80", [8]), ("port!=80", [0]), ("port=8", []),
     ("default/web-0", [0])],
)  # fmt: skip
def test_flow_words(words: str, tables: list[int]) -> None:
    lines = (
        " cookie=0xb054cd99, table=0, n_packets=57, n_bytes=90, priority=100,in_port=2 actions=resubmit(,8)",
        " cookie=0x1, duration=3.2s, table=8, n_packets=0, n_bytes=0, priority=50,ip,reg10=0x1/0x1,metadata=0x7,"
        "nw_src=10.16.0.10,tp_dst=80 actions=drop",
    )
    rates = [Rate(parse_line(lines[0]), 2.0), Rate(parse_line(lines[1]), None)]
    matches = filter_flows(
        rates,
        words,
        lambda r: "ls_in_lb" if r.flow.table == 8 else "",
        lambda r: "" if r.flow.table == 8 else "web-0.default default/web-0",
    )
    assert [r.flow.table for r in matches] == tables


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("size", "table", "texts"),
    [
        ((80, 24), "ovn-cluster lr_in_policy", ("OWNER", "rerouted via 203.0.113.1  ")),
        (
            (160, 48),
            "ovn-default ls_in_arp_rsp",
            ("for default/client", "replies with MAC 9a:64:e3:be:4a:ba  "),
        ),
    ],
)
async def test_owners_and_whole_addresses_fit(
    running: Running, size: tuple[int, int], table: str, texts: tuple[str, ...]
) -> None:
    async with running(size, open_session=open_demo) as driven:
        await driven.command(f"flows {table}")
        await driven.sees(*texts)


async def test_a_search_needs_no_enter_and_selects_the_largest_of_equal_switches(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("flows")
        await driven.sees("1,736 flows")
        await driven.press("slash", *"10.96.0.10", "enter")
        await driven.sees("6 of 220", "6 of 369")
        assert not driven.app.screen.table.no_match_hint
        assert driven.app.screen.table.current.name == "ovn-default"


async def test_a_filter_that_names_a_service_keeps_the_router_in_the_title(running: Running) -> None:
    async with running((80, 24), open_session=open_demo) as driven:
        driven.app.screen.run_line("lflow ovn-cluster")
        await driven.until(lambda: isinstance(driven.app.screen, FlowsScreen))
        await driven.settled()
        await driven.press("slash", *"hairpin", "enter")
        await driven.until(lambda: bool(driven.app.screen.subjects.endpoints))
        await driven.sees("ovn-cluster › /hairpin")


async def test_a_concept_does_not_open_the_service_of_its_name(running: Running) -> None:
    async with running((80, 24), open_session=open_demo) as driven:
        driven.app.screen.run_line("explain hairpin")
        await driven.sees("ls_in_pre_hairpin")
        await driven.press("enter")
        await driven.sees("This line")
        assert "default/hairpin" not in driven.text()


async def test_the_key_bar_shows_how_to_read_long_flows(running: Running) -> None:
    async with running((80, 24), open_session=open_demo) as driven:
        driven.app.screen.run_line("sbctl lflow-list")
        await driven.sees("table=0", "← → scroll")


async def test_explain_takes_a_question_and_an_action_without_its_semicolon(running: Running) -> None:
    async with running((80, 24), open_session=open_demo) as driven:
        driven.app.screen.run_line("explain where is a hairpin detected")
        await driven.sees("explain takes one term", "Try:")
        driven.app.screen.run_line("explain ct_lb_mark(backends=1.1.1.1:53)")
        await driven.sees("the only endpoint 1.1.1.1:53")
