"""Pasted lines of the kernel's log, recorded under Linux 6.1 or quoted in public reports."""

import pytest

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.ovn.explain.logs.messages import parse_messages
from ko_tui.ovn.explain.outputs.model import ExplainedState
from tests.support.folders import FIXTURES

RECORDED = FIXTURES / "kernel_state"


def recorded(name: str) -> str:
    return (RECORDED / f"{name}.txt").read_text()


def explained(text: str) -> list[ExplainedState]:
    result = explain_text(text)
    assert not result.findings
    return [section.content for section in result.sections]


@pytest.mark.parametrize("with_time", [True, False])
def test_lines_of_the_kernel(with_time: bool) -> None:
    lines = [
        *recorded("dmesg").splitlines(),
        "[Wed Sep 21 16:54:59 2022] openvswitch: ovs-system: deferred action limit reached, drop recirc action",
        "[  862.694409] eth0: hw csum failure",
    ]
    keys = "mtu neighbours_full conntrack_full zone_limit action_limit checksum"
    for line, key in zip(lines, keys.split(), strict=True):
        text = line if with_time else line.partition("] ")[2]
        assert [message.key for message in parse_messages([text])] == [f"kernel_{key}"]
        assert explained(text)[0].problems
