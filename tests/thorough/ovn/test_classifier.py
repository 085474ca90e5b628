"""The classifier finds what a search through all flows finds."""

import json
import re
from collections.abc import Iterator

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, Step
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.packet_state import State
from ko_tui.ovn.simulate.signature import required_address, signature
from tests.support.recorded_traces import VERSIONS, asked, member, simulator


def steps(version: str) -> Iterator[Step]:
    for line in member(version, "traces.jsonl").splitlines():
        run = json.loads(line)
        datapath, microflow, options = asked(run["argv"])
        if run["exit_code"] == 0:
            yield from simulator(version).run(datapath, microflow, options).steps


def by_searching(step: Step, state: State) -> CompiledFlow | None:
    stage = simulator_of(step).stage(step.datapath, step.pipeline, step.table)
    return next((f for f in sorted(stage.flows, key=lambda f: f.rank) if f.matches(state)), None)


def simulator_of(step: Step) -> object:  # the index that the step's datapath belongs to
    for version in VERSIONS:
        index = simulator(version).index
        if index.southbound.datapaths.get(step.datapath.uuid) is step.datapath:
            return index
    raise AssertionError("a step of no simulator")


@pytest.mark.parametrize("version", VERSIONS)
def test_every_look_up_of_the_recorded_runs(version: str) -> None:
    count = 0
    for step in steps(version):
        assert by_searching(step, step.state) is step.flow
        count += 1
    assert count > 1500


_KEYS = """
eth.dst eth.src nw_src nw_dst tp_dst nw_proto eth.type xxreg0 xreg4 inport outport ct_state flags nw_ttl arp_tha
"""
KEYS = _KEYS.split()


@settings(max_examples=60, deadline=None)
@given(st.data())
def test_packets_that_no_trace_had(data: st.DataObject) -> None:
    version = data.draw(st.sampled_from(VERSIONS))
    found = (
        simulator(version)
        .run(
            "ovn-default",
            'inport == "client-7c6f9d5b8-k2m4n.default" && ip.ttl == 255 && eth.src == 9e:82:a6:97:13:df && '
            "ip4.src == 10.16.0.11 && eth.dst == ea:1c:e1:14:28:c8 && ip4.dst == 10.96.0.10 && udp.dst == 53",
            SimulationOptions(("new",) * 4),
        )
        .steps
    )
    others = [s.state for s in found]
    step = data.draw(st.sampled_from(found))
    state = dict(step.state)
    for key in data.draw(st.lists(st.sampled_from(KEYS), max_size=4)):
        state[key] = data.draw(st.sampled_from([s[key] for s in others]) | st.integers(0, 0xFFFF))
    stage = simulator(version).index.stage(step.datapath, step.pipeline, step.table)
    assert stage.lookup(state) is by_searching(step, state)


@pytest.mark.parametrize(
    ("match", "dimensions", "key"),
    [
        ("1", (), ()),
        ("tcp.dst == 1 && ip.ttl == 2", (("nw_ttl", 0xFF), ("tp_dst", 0xFFFF)), (2, 1)),
        ("tcp.dst == 1 || ip.ttl == 2", (), ()),
        ("(tcp.dst == 1 && ip.ttl == 2) && ip4", (("nw_ttl", 0xFF), ("tp_dst", 0xFFFF)), (2, 1)),
        ("tcp.dst == 1 && (ip.ttl == 2 || udp)", (("tp_dst", 0xFFFF),), (1,)),
        ("(ip.ttl == 2 || udp) && tcp.dst == 1", (("tp_dst", 0xFFFF),), (1,)),
        ("!(tcp.src == 1) && tcp.dst == 2 && 3 < tcp.dst <= 4", (("tp_dst", 0xFFFF),), (2,)),
        ("tcp.dst == {1, 2} && ip.ttl == {3}", (("nw_ttl", 0xFF),), (3,)),
        ("80 == tcp.dst && tcp.src == 5", (), ()),
        ("reg0[3..4] == 2 && ip4.dst == 10.1.0.0/16", (("nw_dst", 0xFFFF << 16), ("xxreg0", 3 << 99)),
         (0x0A01 << 16, 2 << 99)),
        ('inport == "x && ip4.dst == 1.2.3.4" && ip.ttl == 5', (("nw_ttl", 0xFF),), (5,)),
        ('inport == "a\\"b" && ip.ttl == 5', (("nw_ttl", 0xFF),), (5,)),
        ('inport == {"a", "b"} && ip.ttl == 5', (("nw_ttl", 0xFF),), (5,)),
        ("inport == @group && ip.ttl == 5", (("nw_ttl", 0xFF), ("inport", 0)), (5, "group")),
        ("ip4.src == $set && ip.ttl == 5", (("nw_ttl", 0xFF),), (5,)),
        ("tcp.dst == 1 && nonsense", (), ()),
    ],
)  # fmt: skip
def test_what_a_match_requires(match: str, dimensions: object, key: object) -> None:
    index = simulator("25.03.3").index
    scope = index.scope(next(iter(index.southbound.datapaths.values())))
    assert signature(match, scope) == (dimensions, key)


def test_a_match_that_names_no_port_of_the_datapath() -> None:
    index = simulator("25.03.3").index
    scope = index.scope(next(iter(index.southbound.datapaths.values())))
    assert signature('inport == "nobody" && ip4', scope) is None


@pytest.mark.parametrize(
    ("match", "address"),
    [
        ("ct.new && ip4.dst == 10.0.0.1 && tcp.dst == 80", 0x0A000001),
        ('outport == "a" && reg0 == 10.0.0.1', 0x0A000001 << 96),
        ("eth.dst == 0a:00:00:00:00:ff", 0x0A00000000FF),
        ("ip6.dst == fd00::0:1", 0xFD00 << 112 | 1),
        ("ip4.dst == 10.0.0.0/8", None),
        ("ip4.dst == 10.0.0.1 && tcp || udp", None),
        ("!(tcp && ip4.dst == 10.0.0.1 && ip4)", None),
        ('inport == "x && ip4.dst == 10.0.0.1 && y"', None),
        ("ip4 /* && ip4.dst == 10.0.0.1 && */", None),
        ("nonsense == 10.0.0.1", None),
    ],
)
def test_a_flow_waits_only_for_an_address_that_every_matching_packet_has(
    match: str, address: int | None
) -> None:
    required = required_address(match, simulator("25.03.3").southbound.version)
    assert (required and required[1]) == address


def test_a_flow_for_one_address_is_loaded_when_a_packet_has_it() -> None:
    step = next(
        step
        for step in steps("25.03.3")
        if step.flow and re.fullmatch(r"eth.dst == [\da-f:]+", step.flow.match)
    )
    stage = FlowIndex(simulator("25.03.3").southbound).stage(step.datapath, step.pipeline, step.table)
    assert step.flow is not None
    stage.matching(step.state | {"eth.dst": 2})
    assert step.flow.uuid not in stage._loaded
    stage.matching(step.state)
    assert step.flow.uuid in stage._loaded
