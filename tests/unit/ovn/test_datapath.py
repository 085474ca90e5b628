"""Datapath flows as they were recorded, and what datapath actions do."""

import json
import lzma
from functools import cache

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ko_tui.ovn.output.datapath_flows import output_ports, parse_dump, parse_flow
from ko_tui.ovn.ovs_flow import split_actions
from tests.support.folders import FIXTURES

FIXTURE = FIXTURES / "openflow" / "datapath.jsonl.xz"


@cache
def recorded() -> dict[tuple[str, str], str]:
    with lzma.open(FIXTURE, "rt") as lines:
        return {((row := json.loads(line))["version"], row["name"]): row["stdout"] for line in lines}


@pytest.mark.parametrize("key", [k for k in recorded() if "dump-flows" in k[1]], ids=" ".join)
def test_every_datapath_flow(key: tuple[str, str]) -> None:
    text = recorded()[key]
    flows = list(parse_dump(text))
    assert len(flows) == text.count(", actions:") > 3
    for flow in flows:
        assert flow.known and flow.packets >= 0 and flow.actions, flow.raw
        # What was taken apart is what was printed, nothing is lost in between.
        assert f"{flow.match}, packets:{flow.packets}, bytes:{flow.bytes}, used:" in flow.raw
        assert f"actions:{flow.actions}" in flow.raw and "dp-extra-info" not in flow.actions
        assert "eth_type(" in flow.match and "in_port(" in flow.match and "ufid" not in flow.match
        assert (flow.used is None) == ("used:never" in flow.raw)


def test_parts_of_a_datapath_flow() -> None:
    flow = parse_flow(
        "ufid:88d4574b-f667-4079-942d-6fd8ba79a594, recirc_id(0x2),in_port(genev_sys_6081),ct_state(+est+trk),"
        "eth_type(0x0800),ipv4(dst=10.0.0.0/255.0.0.0,frag=no), packets:2, bytes:108, used:1.5s, flags:SFP., "
        "offloaded:yes, dp:tc, actions:set(eth(src=aa:bb:cc:dd:ee:ff)),4d2a8dad4081_h,8, dp-extra-info:bits(5,1)"
    )
    assert (flow.packets, flow.bytes, flow.used, flow.drops) == (2, 108, 1.5, False)
    assert flow.match.startswith("recirc_id(0x2),") and flow.match.endswith("frag=no)")
    assert output_ports(flow.actions) == ["4d2a8dad4081_h", "8"]
    drop = parse_flow(
        "recirc_id(0),in_port(3),eth_type(0x86dd),ipv6(frag=no), packets:0, bytes:0, used:never, actions:drop"
    )
    assert drop.drops and drop.used is None and not output_ports(drop.actions)


def test_actions() -> None:
    assert split_actions("ct(zone=24,nat(src)),recirc(0x3)") == ["ct(zone=24,nat(src))", "recirc(0x3)"]
    assert output_ports("clone(ct(commit),7),sample(sample=1%,actions(9)),pop_vlan,8,7") == ["7", "8"]
    assert output_ports("(" * 5000) == []


@given(st.text(max_size=200))
def test_any_text_is_borne(text: str) -> None:
    assert not parse_flow(text).known or ", actions:" in text
    list(parse_dump(text))
