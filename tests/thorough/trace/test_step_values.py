"""The values on the pages of step mode: which stage sets each, and which reads it."""

from collections.abc import Iterator
from contextlib import closing

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.debugger.flow_facts import FlowFacts
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.render.lines import plain
from ko_tui.render.trace.rail import row_line
from ko_tui.render.trace.stage_card import read_items
from ko_tui.render.trace.step_page import step_page
from ko_tui.render.trace.strip import draw_strip, strip_boxes
from ko_tui.texts.i18n import set_language
from tests.support.step_pages import SMALL_PAGE, listed, traced_path

type Traced = tuple[WholePath, FlowFacts]

REPLY = "kube-system/coredns-7d9c4-abcde default/client udp 40000 --ct=est,rpl"
IPV6 = "default/client fd00:10:96::59f3 tcp 8080"
TWO_PIPELINES = """# tcp,nw_src=10.0.0.1,nw_dst=10.0.0.2,nw_ttl=64,tp_src=1,tp_dst=2

ingress(dp="r", inport="a")
---------------------------
 5. lr_in_defrag (northd.c:1): ip, priority 100, uuid 00000001
    ct_dnat;

ct_dnat /* assuming no un-dnat entry, so no change */
-----------------------------------------------------
15. lr_in_ip_routing (northd.c:1): ip4.dst == 10.0.0.0/24, priority 74, uuid 00000002
    outport = "b";
    flags.loopback = 1;
    output;

egress(dp="r", inport="a", outport="b")
---------------------------------------
 1. lr_out_undnat (northd.c:1): flags.loopback == {flag}, priority 50, uuid 00000003
    next;
 6. lr_out_delivery (northd.c:1): outport == "b", priority 100, uuid 00000004
    output;
"""


@pytest.fixture(scope="module")
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(demo=True))) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def snat(demo: Cluster) -> Traced:
    return traced_path(demo, "default/dhcp-pod 8.8.8.8 tcp 443")


def page(traced: Traced, number: int, size: tuple[int, int] = (200, 60)) -> list[str]:
    """Return the rows of the page that has "Stage ``number``" in its title."""
    path, facts = traced
    return [" ".join(plain(row).split()) for row in step_page(path, listed(path)[number - 1], facts, size)]


def test_a_state_is_whole_from_its_lookup(demo: Cluster) -> None:
    traced = traced_path(demo, REPLY)
    assert "ct_state none → est|rpl|trk 7 acl_hint" in page(traced, 4)
    assert "Here reply of a connection" in page(traced, 4)
    assert "ct state est|rpl" in " ".join(page(traced, 6))
    assert [each.stage.name for each in traced[0].stages if "ct_state" in each.changed] == [
        "ls_in_pre_stateful"
    ]


def test_later_matches_reveal_the_state_of_a_pasted_trace(demo: Cluster) -> None:
    stages = explain_trace(parse(traced_path(demo, REPLY)[0].result.explained.trace.text)).stages
    [lookup] = (stage for stage in stages if "ct_state" in stage.changed)
    assert (lookup.stage.name, lookup.packet["ct_state"]) == ("ls_in_pre_stateful", "est|rpl|trk")


def test_a_given_state_needs_no_match() -> None:
    trace = parse(TWO_PIPELINES.format(flag=0))
    assert explain_trace(trace, states=["est,rpl"]).stages[0].packet["ct_state"] == "est|rpl|trk"
    assert "ct_state" not in explain_trace(trace).stages[0].packet


def test_output_replaces_a_gateway_port_and_a_group(snat: Traced) -> None:
    for number in (33, 34, 35):
        assert "output port (set by output in ingress table 27)" in " ".join(page(snat, number))
    assert "outport none → _MC_unknown this flow" in page(snat, 43)


def test_a_state_from_another_datapath_is_an_assumption(snat: Traced) -> None:
    path, _ = snat
    stages = enumerate((path.stages[index] for index in listed(path)), 1)
    assert [n for n, stage in stages if "carried_state" in stage.assumption_keys] == [33, 38, 39, 40, 45]
    assert "A real packet loses it at the patch port" in " ".join(page(snat, 40))


def test_a_patch_port_of_a_real_node_clears_the_state(demo: Cluster) -> None:
    path, _ = traced_path(demo, "default/client 10.96.0.10 udp 53")
    stages = explain_trace(replace(path.result.explained.trace, models_nodes=True)).stages
    assert not any("carried_state" in stage.assumption_keys for stage in stages)
    assert "ct_state" not in next(each for each in stages if each.stage.name == "lr_in_admission").packet


@pytest.mark.parametrize(
    ("flag", "origin", "assumptions"),
    [(0, "(cleared by the trace)", ["cleared_flags"]), (1, "(set in ingress table 15)", [])],
)
def test_a_flag_in_the_egress_pipeline(flag: int, origin: str, assumptions: list[str]) -> None:
    stages = explain_trace(parse(TWO_PIPELINES.format(flag=flag))).stages
    [read] = map(plain, read_items(stages, 2))
    assert read.startswith(f"flags.loopback={flag}") and read.endswith(origin)
    assert stages[2].assumption_keys == assumptions


def test_a_loss_at_the_receiver_is_one_end_of_the_strip(demo: Cluster) -> None:
    path, _ = traced_path(demo, "default/client default/server tcp 80")
    top, _ = draw_strip(strip_boxes(path), RailRow("receiver", path.request.path[-1]), 160).lines
    assert plain(top).endswith("[✖ default/server]") and plain(top).count("server") == 1


def test_the_hairpin_check_reads_the_destination(demo: Cluster) -> None:
    rows = page(traced_path(demo, "default/client svc/default/hairpin"), 8)
    assert "ip4.dst 10.96.0.101 → 10.16.0.10 15 pre_hairpin" in rows
    assert "tcp.dst 80 → 8080 15 pre_hairpin" in rows


def test_readers_in_two_pipelines_have_their_whole_names(snat: Traced) -> None:
    assert "ip4.src 10.17.0.5 → 203.0.113.254 15 ls_in_pre_hairpin" in page(snat, 34)


def test_a_list_of_backends_is_wrapped_after_a_comma(demo: Cluster) -> None:
    assert "[fd00:10:16::4]:8080);" in page(traced_path(demo, IPV6), 8, SMALL_PAGE)


def test_a_register_on_the_path_has_a_value_or_a_verb(snat: Traced) -> None:
    path, _ = snat
    for width in range(50, 100, 3):
        for index in listed(path):
            sets = row_line(path.request, RailRow("stage", index), width)[-1][0].strip()
            assert not sets or "=" in sets or sets.startswith("sets "), sets


def test_an_empty_output_port_stays(snat: Traced) -> None:
    assert "outport stays none 29 l2_unknown" in page(snat, 42)


def test_a_plain_next_continues() -> None:
    assert explain_trace(parse(TWO_PIPELINES.format(flag=0))).stages[2].effect.text == "continues"


def test_an_empty_set(demo: Cluster) -> None:
    path, facts = traced_path(demo, "server 8.8.8.8 udp 53")
    empty = replace(facts, sets={name: replace(each, members=[]) for name, each in facts.sets.items()})
    rows = (row for number in range(1, len(listed(path))) for row in page((path, empty), number))
    assert any(row.endswith("10.16.0.11 (default/server) The set is empty.") for row in rows)


def test_chinese_has_its_own_parentheses(snat: Traced) -> None:
    set_language("zh")
    assert "（在表 5 中设置）" in " ".join(page(snat, 4))
