"""Whole traces explained: recorded ones of two releases without a gap, and a few of them looked at closely."""

import json
from functools import cache

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ko_tui.ovn.explain.to_json import to_json
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.symbolic_packet import RunningPacket, packet_from_flow
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.texts.i18n import current_language
from tests.support.folders import FIXTURES
from tests.support.texts import translated_texts
from tests.unit.explain_fixtures import VERSIONS, traces


def explained(name, version="25.03.3", **options):
    if options:
        return explain_trace(parse(traces(version)[name]), **options)
    return _explained(name, version, current_language())


@cache
def _explained(name, version, _language):
    """Explained once for all tests that only read it."""
    return explain_trace(parse(traces(version)[name]))


def stage_of(trace, name, which=0):
    return [stage for stage in trace.stages if stage.stage.name == name][which]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("lang", ["en", "zh"])
@pytest.mark.parametrize("version", VERSIONS)
def test_every_recorded_trace_is_explained_without_a_gap(version, lang):
    for name in traces(version):
        made = explained(name, version)
        assert made.headline and made.version in ("22.03", "25.03"), name
        assert len(made.stages) == len(list(made.trace.stages())), name
        for stage in made.stages:
            assert stage.known and stage.title and stage.purpose, (name, stage.stage.name)
            assert stage.match is not None and stage.match.is_recognized, (name, stage.stage.match)
            assert all(sentence.is_recognized for sentence in stage.actions), (name, stage.stage.actions)
            assert set(stage.changed) <= set(stage.packet) | {"ct_state"}, (name, stage.changed)
            for value in stage.registers:
                assert value.title and value.shown, (name, value)
        if made.trace.outcomes:
            assert made.hops, name
        for outcome in made.trace.outcomes:
            assert outcome.reason in translated_texts(lang, "ovn/outcomes"), (name, outcome.reason)


def test_hairpin_shows_the_hidden_sender():
    made = explained("trace-svc-hairpin")
    assert stage_of(made, "ls_in_pre_hairpin").packet["reg0[6]"] == "1"
    assert stage_of(made, "ls_in_nat_hairpin").packet["ip4.src"] == "10.96.77.7"
    turned = stage_of(made, "ls_in_hairpin")
    assert turned.packet["outport"] == turned.packet["inport"]
    assert "hairpin" in made.hops[1].note


def test_a_flooded_packet_is_a_copy_in_every_branch():
    made = explained("trace-arp-request-unknown")
    assert {stage.depth for stage in made.stages} >= {0, 1}
    for stage in made.stages:
        if stage.depth == 1 and stage.block is not None:
            assert stage.packet["outport"] == stage.block.outport
    assert "and 6 more" in made.headline


def test_arp_answer_is_made_step_by_step():
    made = explained("trace-arp-request-router")
    answer = stage_of(made, "ls_in_arp_rsp")
    assert (answer.packet["arp.op"], answer.packet["arp.spa"]) == ("2", "10.16.0.1")
    assert answer.packet["eth.dst"] == "9e:82:a6:97:13:df"
    assert made.headline.endswith("an ARP reply, 10.16.0.1 is at ea:1c:e1:14:28:c8.")


def test_quiet_tables_can_be_folded():
    made = explained("trace-svc-dns-udp")
    assert stage_of(made, "lr_in_ip_routing_ecmp").quiet
    assert stage_of(made, "ls_in_acl_action").quiet
    assert not stage_of(made, "ls_in_lb").quiet
    drop = explained("trace-acl-np-ingress-drop")
    assert not drop.stages[-1].quiet


def test_errors_are_said():
    made = explain_trace(parse('unknown datapath "nosuch"\n'))
    assert made.headline == 'ovn-trace error: unknown datapath "nosuch"'
    assert explain_trace(parse("")).headline == "The trace has no result."


def test_an_unknown_table_is_shown_as_itself():
    text = (
        '# icmp,reg14=0x1\n\ningress(dp="s", inport="p")\n---------------------------\n'
        " 3. ls_in_from_the_future (northd.c:1): ip4, priority 7, uuid 12345678\n    reg0[3] = 1;\n    warp(9);\n"
    )
    made = explain_trace(parse(text))
    (stage,) = made.stages
    assert not stage.known and stage.match is not None and stage.match.text == "It is IPv4"
    assert stage.actions[-1].text == "warp(9); (not recognised)"
    assert any("ls_in_from_the_future" in note for note in made.notes)


def test_json_form_holds_what_its_page_promises():
    form = to_json(explained("trace-acl-np-ingress-drop"))
    again = json.loads(json.dumps(form, ensure_ascii=False))
    assert again == form
    assert {"verdict", "outputs", "commands", "stages", "headline", "hops", "schema"} <= set(form)
    for stage in form["stages"]:
        assert {"datapath", "pipeline", "table", "stage", "priority", "match", "uuid", "actions"} <= set(
            stage
        )
        assert {"explanation", "registers", "packet"} <= set(stage)
    page = (FIXTURES.parent.parent / "docs/reference/json.md").read_text()
    for name in [*form, *form["stages"][0]]:
        assert f"`{name}`" in page, name


@settings(max_examples=60, deadline=None)
@given(st.sampled_from(sorted(traces("25.03.3"))), st.data())
def test_a_trace_cut_or_torn_anywhere_is_still_explained(name, data):
    text = traces("25.03.3")[name]
    start = data.draw(st.integers(0, len(text)))
    end = data.draw(st.integers(start, len(text)))
    made = explain_trace(parse(text[start:end]))
    assert made.headline
    to_json(made)


def test_registers_overlap_as_their_bits_do():
    packet = RunningPacket()
    packet.write("xxreg0", "fd00::1")
    assert packet.read("reg3") == "1"
    assert packet.read("reg0") == str(0xFD000000)
    packet.write("reg0[7]", "1")
    assert packet.read("reg0[7..10]") == "1"
    assert "xxreg0" not in packet.registers
    packet.write("reg8[16..31]", "?")
    assert packet.read("reg8[16]") == "?"
    assert packet.read("reg8[0..15]") == "0"


def test_the_packet_is_read_from_the_first_line():
    packet = packet_from_flow(
        "# tcp6,reg14=0x3,vlan_tci=0x0000,dl_src=00:00:00:00:00:01,dl_dst=00:00:00:00:00:02,ipv6_src=fd00::1,"
        "ipv6_dst=fd00::2,nw_ttl=64,tp_src=1000,tp_dst=80,tcp_flags=syn"
    )
    assert packet.endpoint("dst") == "[fd00::2]:80"
    assert packet.fields["ip.ttl"] == "64"


@pytest.mark.parametrize(
    ("match", "priority", "words"),
    [
        ("outport == @np1.prod && ip", 3000, "blocked by NetworkPolicy prod/np1"),
        ("inport == @ovn.sg.web && ip", 3003, "blocked by the port's security groups"),
        ("outport == @ovn.sg.web && tcp", 3295, "blocked by security group web, rule with priority 5"),
        ("outport == @ovn.sg.web && tcp", 19474, "blocked by security group web, rule with priority 10"),
        ("ip", 2000, "blocked by the default drop ACL of subnet ovn-default"),
        ("ip4.src == 10.0.0.1", 2500, ""),
    ],
)  # fmt: skip
def test_a_refusal_names_whose_rule_it_was(match: str, priority: int, words: str) -> None:
    text = (
        f'egress(dp="ovn-default", inport="a.b", outport="c.d")\n{"-" * 53}\n'
        f" 4. ls_out_acl (northd.c:1): {match}, priority {priority}, uuid 01020304\n    drop;\n"
    )
    made = explain_trace(parse(text))
    assert made.headline == "Dropped on ovn-default in ls_out_acl" + (
        f": {words}." if words else " by an ACL."
    )
    assert match in made.decided
