"""Outputs of Debian's OVN 26.09, alone and with parts of 25.03, on one switch with a load balancer and a router."""

import pytest

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, NodePass, TableLookup
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.logs.messages import parse_messages
from ko_tui.ovn.output.ofproto_trace import OfVerdict
from ko_tui.ovn.verdict import Verdict
from ko_tui.render.explain.switch_trace import switch_trace_lines
from ko_tui.render.lines import plain
from ko_tui.render.openflow import lookup_match, step_lines
from tests.support.folders import FIXTURES


def recorded(name: str) -> str:
    return (FIXTURES / "mixed_versions" / f"{name}.txt").read_text()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", ["vip", "default"])
def test_a_switch_trace_to_a_service_needs_the_fields_of_conntrack(name: str) -> None:
    """Since 26.03, load balancers match conntrack's protocol and port, which ofproto/trace leaves at 0.

    So the router drops the traced packet, or sends it to its default route, while a real one reaches the backend.
    """
    (section,) = explain_text(recorded(name)).sections
    assert section.content.verdict is OfVerdict.UNKNOWN
    assert "ct_nw_proto=6,ct_tp_dst=80" in section.content.next_step


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("name", "verdict"),
    [("noroute", OfVerdict.DROPPED), ("pod", OfVerdict.OUTPUT), ("again", OfVerdict.UNFINISHED)],
)
def test_other_switch_traces_keep_their_verdict(name: str, verdict: OfVerdict) -> None:
    """They are for an address without a route, for a pod, and for the Service with the fields of conntrack."""
    (section,) = explain_text(recorded(name)).sections
    assert section.content.verdict is verdict


def test_northd_cannot_write_to_an_older_schema() -> None:
    """ovn-northd 26.09 uses table 33, and the schema of 25.03 ends at 32. Every transaction fails."""
    assert {message.key for message in parse_messages([recorded("northd")]) if message.weight == "bad"} == {
        "schema_refuses"
    }


def test_an_older_ovn_trace_has_no_verdict() -> None:
    """ovn-trace 25.03 puts the flows of tables 33 and 34 into table 0, and so drops a packet that is delivered."""
    trace = explain_text(recorded("old")).sections[-1].content
    assert trace.verdict is Verdict.UNKNOWN
    assert trace.trace.tool_is_too_old


@pytest.mark.parametrize("name", ["template", "template-26.09"])
def test_a_trace_that_skipped_a_template_for_its_packet_has_no_verdict(name: str) -> None:
    """Nodes use the skipped flow of a load balancer for port 80. Only 26.09 gives no reason for skipping it."""
    assert explain_text(recorded(name)).sections[-1].content.effect is Effect.MAY_STOP
    to_other_port = explain_text(recorded(name).replace("tp_dst=80", "tp_dst=81")).sections[-1].content
    assert to_other_port.effect is to_other_port.verdict.effect is not Effect.MAY_STOP


def test_the_lookups_of_a_switch_trace_have_the_registers_of_ovn() -> None:
    explained = explain_text(recorded("vip")).sections[0].content
    rule = explained.trace.blocks[0].rules[-1]
    lookup = TableLookup(rule, "br-int", 0, "ls_in_pre_stateful", release=explained.releases[0])
    card = step_lines(DatapathTrace(()), NodePass("node", 1, "pod", "", ""), lookup)
    assert "reg0[2] == 1" in lookup_match(lookup)
    for lines in (card, switch_trace_lines(explained, everything=True)):
        text = " ".join(map(plain, lines))
        assert "Service IP (reg4) to 10.96.0.1" in text
        assert not any(raw in text for raw in ("set_field", "NXM_", "/0x"))


def test_errors_that_ovn_trace_logs_belong_to_its_trace() -> None:
    """The recording is of OVN 23.03, with a template load balancer."""
    log = "2027-01-03T18:00:00Z|00001|reconnect|WARN|tcp:192.0.2.1:6642: connection dropped\n"
    trace, below = explain_text(recorded("template") + log).sections
    assert (trace.kind, below.kind) == ("trace", "state")
    assert any("^vip" in note for note in trace.content.notes)
