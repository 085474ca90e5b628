"""For every predicate and field, the simulator accepts the microflows that the real ovn-trace accepted."""

import json
import lzma
import re
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.simulator import Simulator
from tests.support.folders import FIXTURES

FILES = sorted((FIXTURES / "simulate").glob("microflows-*.json.xz"))
# A negated predicate of another protocol holds, which ovn-trace does not see.
# OVN 25.03.0 lacks flags.network_id; the symbol table is that of a later 25.03.
ONLY_WE_ACCEPT = re.compile(
    r"(ip4|ip6|0x8100) && (!ip[46]?\.\w+|ip[46]?\.\w*(frag|mcast)\w* (== 0|!= 1))$|flags\.network_id"
)


@cache
def recorded(file: Path) -> Any:
    return json.loads(lzma.decompress(file.read_bytes()))


@cache
def simulator(file: Path) -> Simulator:
    return Simulator(loads(recorded(file)["southbound"].encode(), file.name))


def packet(file: Path, microflow: str) -> str | None:
    made = simulator(file).run("s", microflow)
    return None if made.failed else made.text.splitlines()[0]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("file", "symbol"),
    [
        pytest.param(file, symbol, id=f"{file.name.removesuffix('.json.xz')}-{symbol}")
        for file in FILES
        for symbol in recorded(file)["packets"]
    ],
)
def test_the_same_packet_or_none(file: Path, symbol: str) -> None:
    real = recorded(file)["packets"][symbol]
    compared = {flow: made for flow, made in real.items() if made or not ONLY_WE_ACCEPT.search(flow)}
    assert {microflow: packet(file, microflow) for microflow in compared} == compared


def test_many_choices_are_refused_without_trying_them_all() -> None:
    unequal = " && ".join(f"xxreg{number} != {value}" for number in (0, 1) for value in (1, 2))
    assert "more than one packet" in simulator(FILES[0]).run("s", f'inport == "p" && {unequal}').text


def test_the_error_names_the_term_that_leaves_a_choice() -> None:
    made = simulator(FILES[0]).run("s", 'inport == "p" && tcp.dst == {80, 443} && ip4')
    assert "tcp.dst == {80, 443} matches more than one packet" in made.text


def test_a_bound_beyond_the_width_of_a_bit_holds_for_no_packet() -> None:
    assert simulator(FILES[0]).run("s", 'inport == "p" && reg0[0] >= 70000').failed
