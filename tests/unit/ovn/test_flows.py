"""Recorded lflow-list output: every flow is there, whatever the pieces it comes in."""

import lzma
import re
from functools import cache

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ko_tui.ovn.output.lflow_list import FlowStore
from tests.support.folders import FIXTURES
from tests.support.stored_flows import stored_flows

FOLDER = FIXTURES / "flows"
NAMES = sorted(p.name for p in FOLDER.glob("2*.xz"))


@cache
def recorded(name: str) -> bytes:
    return lzma.decompress((FOLDER / name).read_bytes())


def load(text: bytes, size: int) -> FlowStore:
    store = FlowStore()
    lines = text.splitlines(keepends=True)
    for at in range(0, len(lines), size):
        store.feed(b"".join(lines[at : at + size]))
    return store


def datapaths(text: bytes) -> list[str]:
    """Return the UUIDs in the headers, each once."""
    return list(dict.fromkeys(re.findall(r"^Datapath: .*\((\S+)\)  Pip", text.decode(), re.MULTILINE)))


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", NAMES)
def test_every_flow_is_taken_apart(name: str) -> None:
    text = recorded(name)
    store = load(text, 4096)
    lines = re.findall(rb"^  (?:uuid=\S+ )?table=.*$", text, re.MULTILINE)
    flows = [flow for datapath in datapaths(text) for flow in stored_flows(store, datapath)]
    assert len(flows) == len(lines)
    assert sorted(f.raw.encode() for f in flows) == sorted(lines)
    assert all(f.known and f.match and f.actions for f in flows)
    assert all(bool(f.uuid) == ("uuid" in name) for f in flows)


@given(st.integers(1, 50))
@settings(max_examples=15)
def test_the_pieces_do_not_matter(size: int) -> None:
    text = recorded("25.03.3-ovs.xz")[:40_000]
    whole, pieces = load(text, len(text)), load(text, size)
    assert datapaths(text)
    for datapath in datapaths(text):
        assert list(stored_flows(whole, datapath)) == list(stored_flows(pieces, datapath))


def test_stages() -> None:
    store = load(recorded("25.03.3-uuid.xz"), 65536)
    stages = store.stages("ovn-default")
    assert stages[0].stage == "ls_in_check_port_sec" and stages[-1].pipeline == "egress"
    flows = stored_flows(store, "ovn-default", "ls_in_lb")
    assert any("10.96.0.10" in flow.raw for flow in flows)


@given(st.binary(max_size=600))
def test_any_bytes_are_borne(text: bytes) -> None:
    load(text, 7)
