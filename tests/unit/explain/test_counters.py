"""Pasted counters and lines of the kernel's log, recorded under Linux 6.1 or quoted in public reports."""

from __future__ import annotations

import pytest

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.ovn.explain.logs.messages import parse_messages
from ko_tui.ovn.explain.outputs.model import ExplainedState
from tests.support.folders import FIXTURES

RECORDED = FIXTURES / "kernel_state"
KINDS = {
    "dpctl-show": "datapaths",
    "coverage-show": "coverage",
    "conntrack-statistics": "conntrack_statistics",
    "proc-conntrack": "conntrack_statistics",
}
BUSY_NODE = """\
cpu=2 found=25588 invalid=71264 ignore=243330690 insert=0 insert_failed=0 drop=0 early_drop=0 error=0 search_restart=2319295
cpu=3 found=25706 invalid=70168 ignore=242616824 insert=0 insert_failed=0 drop=0 early_drop=0 error=18 search_restart=2320376
"""  # noqa: E501
LOST = """# ovs-dpctl show | head -n 4
system@ovs-system:
  lookups: hit:64902030 missed:1759191 lost:3
  flows: 63
  masks: hit:686354117 total:16 hit/pkt:10.30
"""


def recorded(name: str) -> str:
    return (RECORDED / f"{name}.txt").read_text()


def explained(text: str) -> list[ExplainedState]:
    result = explain_text(text)
    assert not result.findings
    return [section.content for section in result.sections]


def figures(lines: list[str]) -> list[str]:
    return [line.partition(":")[0] for line in lines]


def test_outputs_in_one_paste() -> None:
    names = ("dpctl-show", "conntrack-statistics", "coverage-show", "proc-conntrack")
    states = explained("".join(map(recorded, names)))
    assert [state.kind for state in states] == [KINDS[name] for name in names]
    assert [figures(state.problems) for state in states] == [[], ["drop 3"], [], ["drop 3"]]
    assert "abc_h: 3,140 packets received, 602 sent" in states[0].rows


@pytest.mark.parametrize("name", KINDS)
def test_collapsed_blanks_change_nothing(name: str) -> None:
    pasted = "\n".join(" ".join(line.split()) for line in recorded(name).split("\n"))
    assert explained(pasted) == explained(recorded(name))


def test_the_counters_of_a_busy_node_are_no_problem() -> None:
    (state,) = explained(BUSY_NODE)
    assert not state.problems
    assert figures(state.rows) == ["invalid 141,432", "error 18", "search_restart 4,639,671"]


def test_lost_upcalls() -> None:
    assert figures(explained(LOST)[0].problems) == ["lost 3"]
    assert not explained(LOST.replace("system@ovs-system", "netdev@ovs-netdev"))[0].problems


def test_only_recent_events_are_a_problem() -> None:
    (state,) = explained(
        "drop_action_of_pipeline    0.0/sec     0.483/sec        0.1297/sec   total: 497\n"
        "datapath_drop_upcall_error   0.0/sec     0.000/sec        0.0000/sec   total: 3\n"
        "conntrack_full    0.0/sec     0.483/sec        0.1297/sec   total: 12\n"
    )
    assert [problem.split()[0] for problem in state.problems] == ["conntrack_full"]
    assert len(state.rows) == 2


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


def test_an_internal_port_has_errors_but_routine_drops() -> None:
    text = """system@ovs-system:
  lookups: hit:29338 missed:434 lost:0
  port 2: ovn0 (internal)
    RX packets:8642 errors:0 dropped:7 overruns:0 frame:0
    TX packets:847 errors:409 dropped:0 aborted:0 carrier:0
"""
    assert figures(explained(text)[0].problems) == ["ovn0 tx_errors 409"]
