"""The folds, the strip and the pages of step mode, for many kinds of paths."""

from collections.abc import Iterator
from contextlib import closing

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.debugger.flow_facts import FlowFacts
from ko_tui.ovn.explain.flow_names import FlowName, find_names
from ko_tui.ovn.explain.trace.rail import RailRow
from ko_tui.render.lines import plain
from ko_tui.render.trace.name_card import StageName
from ko_tui.render.trace.stages import path_lines
from ko_tui.render.trace.step_page import step_page
from ko_tui.render.trace.strip import draw_strip, strip_boxes
from tests.support.folders import FIXTURES
from tests.support.step_pages import (
    DEMO_TRACES,
    fold_defects,
    listed,
    page_defects,
    strip_defects,
    traced_path,
)

DNS = "server svc/kube-system/kube-dns udp 53"
OUTSIDE = "server 8.8.8.8 udp 53"
LOST_REPLY = "default/dhcp-pod default/web-0 tcp 8080"


@pytest.fixture(scope="module")
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(demo=True))) as cluster:
        yield cluster


def defects(cluster: Cluster, line: str) -> list[str]:
    path, facts = traced_path(cluster, line)
    assert path.stages
    return [*fold_defects(path), *strip_defects(path), *page_defects(path, facts)]


def first(path: WholePath, name: str) -> int:
    return next(index for index in listed(path) if path.stages[index].stage.name == name)


def page(path: WholePath, facts: FlowFacts, name: str) -> list[str]:
    """Return the rows of the first stage with a name, on a page in which nothing is wrapped."""
    return [" ".join(plain(row).split()) for row in step_page(path, first(path, name), facts, (200, 60))]


def strip(path: WholePath, stage: int, width: int = 80) -> list[str]:
    lines = draw_strip(strip_boxes(path), RailRow("stage", stage), width).lines
    return [" ".join(plain(line).split()) for line in lines]


@pytest.mark.parametrize("line", DEMO_TRACES)
def test_each_stage_of_a_demo_trace_is_explained_and_each_name_opens(demo: Cluster, line: str) -> None:
    assert not defects(demo, line)


def test_a_lost_reply_in_an_old_release(model: Cluster) -> None:
    assert not defects(model, LOST_REPLY)


def test_a_hairpin_with_ipv6() -> None:
    options = SessionOptions(snapshot=str(FIXTURES / "clusters" / "ipv6-nftables.kosnap"))
    with closing(open_session(options)) as cluster:
        assert not defects(cluster, "ko-tui-test-77bad8/far fd00:10:96::ad84 tcp 80")


def test_the_strip_has_six_pipelines_the_cursor_and_the_tunnel(demo: Cluster) -> None:
    path, _ = traced_path(demo, DNS)
    assert strip(path, first(path, "lr_in_policy")) == [
        "● server ─▶ ovn-default ─▶ ovn-cluster ─▶ ovn-default ─▶ ● coredns-7d9c4-abcde",
        "in · out [in]· out in ╎ out",
    ]


def test_the_strip_marks_where_the_packet_is_lost_also_out_of_sight(demo: Cluster, model: Cluster) -> None:
    blocked, _ = traced_path(demo, "server prod/api tcp 80")
    assert strip(blocked, 0)[1] == "[in]╎ out ⊘ not reached"
    lost, _ = traced_path(model, LOST_REPLY)
    assert strip(lost, 0)[0].endswith("…✖")
    top, bottom = strip(lost, lost.deciding_stage())
    assert top.startswith("…") and "[in]✖" in bottom


def test_the_shell_prints_each_pipeline(demo: Cluster) -> None:
    path, _ = traced_path(demo, DNS)
    words = [plain(line).split() for line in path_lines(path.result, 100)]
    assert [each[3] for each in words if each[1:2] in (["switch"], ["router"])] == ["ingress", "egress"] * 3


def test_a_policy_shows_its_set_and_the_next_hop_before_and_after(demo: Cluster) -> None:
    path, facts = traced_path(demo, OUTSIDE)
    rows = page(path, facts, "lr_in_policy")
    assert (
        "✔ ip4.src == $ovn.default.kube.ovn.worker_ip4 10.16.0.11 (default/server) is one of its 5 members"
        in rows
    )
    assert "reg0 100.64.0.1 → 100.64.0.3 next hop 21 arp_resolve" in rows
    name = FlowName("set", "$ovn.default.kube.ovn.worker_ip4")
    card = StageName(name, path.stages, first(path, "lr_in_policy"), facts).lines(76)
    assert [plain(row).split() for row in card if "matched" in plain(row)] == [
        ["●", "10.16.0.11", "Pod", "default/server", "matched"]
    ]


def test_an_unread_register_names_the_tables_that_would_read_it(demo: Cluster) -> None:
    rows = page(*traced_path(demo, DNS), "ls_in_acl_hint")
    assert "reg0[7] 0 → 1 an ACL may allow it as new no flow on this path" in rows
    assert "reg0[1] 0 → 1 the connection needs a commit 21 stateful" in rows
    assert "Other flows read reg0[7] in 8 ls_in_acl_eval, 18 ls_in_acl_after_lb_eval." in rows


def test_registers_that_an_action_reads_without_naming_them(demo: Cluster) -> None:
    path, facts = traced_path(demo, DNS)
    assert "reg4 stays 10.96.0.10 Service IP 15 pre_hairpin" in page(path, facts, "ls_in_lb")
    assert "reg4 0 → 10.96.0.10 Service IP no flow on this path" in page(path, facts, "ls_in_pre_stateful")
    routing = page(path, facts, "lr_in_ip_routing")
    assert "flags.loopback 0 → 1 it may leave via its input port output in table 27" in routing
    assert "reg0 part of xreg0[0..47] → 10.16.0.5 next hop 21 arp_resolve" in routing


def test_without_the_flows_no_member_reader_or_alternative_is_claimed(demo: Cluster) -> None:
    path, facts = traced_path(demo, "dhcp-pod 8.8.8.8 tcp 80")
    bare = FlowFacts.without_flows(path)
    assert [row[0] for row in page(path, bare, "lr_out_snat") if "!ct." in row] == ["?", "?"]
    assert [row[0] for row in page(path, facts, "lr_out_snat") if "!ct." in row] == ["·", "✔"]
    path, _ = traced_path(demo, OUTSIDE)
    text = " ".join(page(path, bare, "lr_in_policy"))
    assert "10.16.0.11" in text and "member" not in text and "Other flows" not in text


def test_a_value_that_the_trace_lacks_is_unknown(demo: Cluster) -> None:
    path, facts = traced_path(demo, DNS)
    stage = path.stages[first(path, "lr_in_ip_routing")]
    stage.packet_before = {**stage.packet_before, "ip4.dst": "?"}
    stage.registers = [replace(each, value="?", shown="?") for each in stage.registers if each.name == "reg5"]
    rows = page(path, facts, "lr_in_ip_routing")
    assert "✔ ip4.dst == 10.16.0.0/16 value unknown" in rows
    assert any(row.startswith("reg5 0 → unknown") for row in rows)


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ('inport == {"a.b", "c"} && ip6.src == fe80::a', "field:inport port:a.b port:c field:ip6.src"),
        ("outport == @np.x && ip4.src == $np.x_ip4", "field:outport group:@np.x field:ip4.src set:$np.x_ip4"),
        ("arp && eth.dst == ff:ff:ff:ff:ff:ff", "field:arp field:eth.dst"),
        (
            "arp { reg0[1..2] = 1; output; }; ip.ttl--;",
            "action:arp register:reg0[1..2] action:output action:ip.ttl--",
        ),
        ('log(name="tcp", verdict=drop); /* ip */', "action:log"),
    ],
)
def test_the_names_of_a_flow(text: str, names: str) -> None:
    assert [f"{span.name.kind}:{span.name.text}" for span in find_names(text)] == names.split()
