"""``ko-tui explain`` on outputs as people paste them: the first line tells the truth about the packet."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.ovn.explain.objects import port_group_object
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.verdict import main_outcome
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.output.sections import sections, shell_command
from ko_tui.ovn.verdict import Verdict
from ko_tui.render.explain.sections import explanation_lines
from ko_tui.render.lines import plain
from tests.support.changed_model import changed_model
from tests.support.folders import FIXTURES
from tests.support.saved import ON_MODEL
from tests.unit.explain_fixtures import traces

PASTED = FIXTURES / "pasted"
Explain = Callable[..., str]


@pytest.fixture
def explain(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Explain:
    """Run ``ko-tui explain`` on a file of the fixtures; gives what it printed."""
    monkeypatch.setenv("LANG", "C")
    monkeypatch.delenv("LC_ALL", raising=False)

    def run(name: str, *options: str) -> str:
        assert main(["explain", str(PASTED / f"{name}.txt"), *options]) == 0
        return capsys.readouterr().out

    return run


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize(
    ("name", "first"),
    [
        ("ko-trace-ct-new", "No verdict: the trace has an impossible connection state"),
        ("ko-trace-ovs-drops", "Open vSwitch on the sender's node drops it: no flow matches in table 10"),
        ("interconnect-remote", "The packet leaves ts via ts-az2 for availability zone az2"),
        ("metered-controller", "Sent to ovn-controller"),
        ("summary-drop", "Dropped on blue-net on the way out to rates-7.bank"),
        (
            "only-the-last-tables",
            "Dropped in ls_out_acl: blocked by NetworkPolicy bank/onlyfriends.",
        ),
        ("anp-name", "egress rule 5 of AdminNetworkPolicy house-rules denies it."),
        (
            "tunnel-has-no-route",
            "Dropped by Open vSwitch: no route to tunnel endpoint 192.0.2.77.",
        ),
        ("sender-is-the-router", "the source is one of the router's own"),
        ("trimmed-by-hand", "Dropped on priv-net in ls_out_acl_eval: blocked by the default drop ACL"),
        ("old-acl-drop", "Dropped on net-o in ls_in_acl"),
        ("redacted-router", "Dropped on CUSTOMER-ROUTER in lr_in_ip_routing: no route."),
        ("minimal-delivered", "OVN forwards the packet to b."),
        ("summary-delivered", "OVN forwards the packet to b."),
        ("gateway-snat", "No verdict: ovn-trace stops at the source NAT of router gr"),
        ("gateway-snat-summary", "No verdict: ovn-trace stops at the source NAT of router gr"),
        ("summary-arp-reply", "OVN answered client.default"),
        ("too-many-resubmits", "Dropped by Open vSwitch: too many table lookups"),
        (
            "redacted-quotes",
            "Dropped on REDACTED in ls_in_acl: no NetworkPolicy of namespace team allows it.",
        ),
    ],
)
def test_the_first_line_is_the_verdict(explain: Explain, name: str, first: str) -> None:
    assert first in explain(name).splitlines()[0]


@pytest.mark.parametrize(
    ("name", "part"),
    [
        ("before-and-after", "tcp 10.55.0.10:10000 -> 10.55.0.20:8080\n"),
        ("before-and-after", "Dropped on blue-net in ls_out_acl"),
        ("before-and-after", "OVN forwards the packet to cart-5.shop"),
        ("ko-trace-switch-error", "OVN forwards the packet to c.d"),
        ("ko-trace-switch-error", "The trace shows no result: ovs-appctl:"),
        ("three-commands", "Dropped on net"),
        ("three-commands", "Bridge br-ex is not OVN's integration bridge"),
        ("diff-of-two-traces", "This is a diff of two traces"),
        ("diff-of-two-traces", "OVN forwards the packet to cart-5.shop"),
        ("diff-of-two-traces", "blocked by NetworkPolicy bank/onlyfriends"),
    ],
)
def test_the_first_paragraph_has_the_verdict_of_each_output(explain: Explain, name: str, part: str) -> None:
    assert part in explain(name).partition("\n\n")[0]


@pytest.mark.sample(cases=8)
@pytest.mark.parametrize(
    ("name", "present", "absent"),
    [
        ("ko-trace-ct-new", "--ct=new", ""),
        ("left-out-nodeport", "No verdict: ovn-trace skipped a flow", "|ovntrace|WARN|"),
        ("no-openflow-for-one-table", "This node has no OpenFlow flow for ls_in_l2_lkup", ""),
        ("tunnel-has-no-route", "ovs-appctl ovs/route/show", ""),
        ("root-prompt-flows", "OpenFlow table 0", ""),
        ("diff-of-switch-traces", "Dropped in lr_in_ip_routing (table 21): no route", ""),
        ("diff-of-switch-traces", "lr-route-list", "lr_in_nd_ra"),
        ("flow-broken-by-hand", "the ARP target IP is 10.60.0.100", ""),
        ("flow-broken-by-hand", "source MAC to 0a:00:00:00:00:13", ""),
        ("flows-of-breth0", "not OVN's integration bridge", "ls_in"),
        ("datapath-flows", "packets seen: 57,097", "bytes:"),
        ("ko-trace-receiver-drops", "Dropped on blue-net in ls_out_acl", "out of date"),
        ("tunnel-trace-without-its-option", "table 40  delivery on this node", "too big"),
        ("dnat-flow-of-a-router", "table 15  lr_in_dnat", "ls_in"),
        ("default-drop-after-lb", "(apply-after-lb)", "incomplete"),
        ("neutron-priority", "", "private subnet"),
        ("openflow-in-words", "the source IP is fd00:55::3; the destination IP is in 2001:db8::/64", ""),
        ("openflow-in-words", "set the DSCP to 48", ""),
        ("openflow-in-words", "ls_in_qos_mark", ""),
    ],
)
def test_a_report_gets_its_answer_and_no_wrong_one(
    explain: Explain, name: str, present: str, absent: str
) -> None:
    out = explain(name)
    assert present in out
    assert not absent or absent not in out


def words(text: str) -> str:
    return "\n".join(map(plain, explanation_lines(explain_text(text), 80)))


ROUTES = "IPv4 Routes\n  0.0.0.0/0  100.64.0.1 dst-ip\n"
FLOW = " cookie=0x0, duration=1s, table=0, n_packets=0, n_bytes=0, priority=0 actions=drop\n"


@pytest.mark.parametrize(
    ("text", "told", "untold"),
    [
        (FLOW + "and then the pod lost its network\n", "then drop\n", "dropand"),
        ("1c1\n<" + FLOW + "---\n>" + FLOW + ROUTES, "Not explained: 'IPv4 Routes'", "dropIPv4"),
    ],
    ids=lambda value: value[:20],
)
def test_an_output_is_judged_with_its_context(text: str, told: str, untold: str) -> None:
    assert told in words(text) and untold not in words(text)


def test_a_drop_at_the_sender_that_its_switch_does_not_make_is_told() -> None:
    text = (PASTED / "ko-trace-receiver-drops.txt").read_text()
    assert "out of date" in words(text.replace(" 4. ls_out_acl", " 8. ls_in_acl"))


def test_a_cluster_gives_its_names_and_its_release(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    session = changed_model()
    end = main_outcome(trace_request(session, parse_line("default/server prod/api tcp 80")).explained.trace)
    assert end is not None and end.decided is not None
    flow = FLOW.replace("0x0", f"0x{end.decided.uuid}").replace("table=0", "table=46")
    (tmp_path / "text").write_text(flow)
    assert main([ON_MODEL, "--lang", "en", "explain", str(tmp_path / "text")]) == 0
    out = capsys.readouterr().out
    named = ("table 46  ls_out_acl", "NetworkPolicy prod/np1")
    assert [name for name in named if name not in out] == []


PROMPTS = (
    "vpc-nat-gw-gw1-0:/kube-ovn# ", "probe-5d9c7-x2k4q:~# ", "ops@host:~/dir$ ", "\u279c  ~ ", "\u276f ", "host% ",
    "PS C:\\> ", "(prod) ops@host:~$ ", "[ops@host dir]$ ", "bash-5.1# ", "/ # ", "~ $ ", "root@host:/# ",
    "ops@host ~> ", "12:30:01 ops@host$ ", "[12:00] ops@host:~ \u00bb ", "",
)  # fmt: skip


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize("prompt", PROMPTS)
def test_any_prompt_begins_a_command(prompt: str) -> None:
    assert shell_command(f"{prompt}kubectl ko nbctl show") == "kubectl ko nbctl show"


def test_json_holds_every_output(explain: Explain) -> None:
    document = json.loads(explain("ko-trace-ovs-drops", "--json"))
    assert [section["kind"] for section in document["sections"]] == ["trace", "ofproto"]
    assert [section["explanation"]["verdict"] for section in document["sections"]] == ["delivered", "dropped"]
    assert document["findings"][0]["key"] == "explain.disagreement"
    assert "table 10" in document["findings"][0]["title"]


def test_the_first_pass_stands_above_its_recirculation(explain: Explain) -> None:
    out = explain("openflow-trace-without-flow")
    assert out.index("OpenFlow table 8 ") < out.index("resume conntrack") < out.index("OpenFlow table 9 ")


def test_a_sampled_drop_is_a_drop() -> None:
    trace = parse(
        'ingress(dp="net", inport="a")\n-----------------------------\n'
        " 1. ls_in_apply_port_sec (northd.c:9369): reg0[15] == 1, priority 50, uuid a9d6f235\n"
        "    sample(probability=65535,collector_set=1,obs_domain=1,obs_point=$cookie);\n"
    )
    assert trace.verdict is Verdict.DROPPED
    assert "port security" in explain_trace(trace).headline


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize(
    ("line", "command"),
    [
        ("$ ovn-trace net x", "ovn-trace net x"),
        ("# kubectl ko nb status", "kubectl ko nb status"),
        ("root@node-a:~# ovs-vsctl show", "ovs-vsctl show"),
        ("[root@node-a ~]# ovs-vsctl show", "ovs-vsctl show"),
        ("sh-4.4# ovs-vsctl show", "ovs-vsctl show"),
        ("+ kubectl exec pod -- ovn-trace net x", "kubectl exec pod -- ovn-trace net x"),
        ("# tcp,reg14=0x4,nw_src=10.0.0.1", ""),
        ("    reg0[0] = 1;", ""),
        (" 0. in_port=9, priority 100", ""),
    ],
)
def test_a_prompt_is_known(line: str, command: str) -> None:
    assert shell_command(line) == command


def test_another_bridge_on_the_way_has_no_tables_of_ovn(explain: Explain) -> None:
    out = explain("through-another-bridge")
    assert out.count("from the physical port") == 1
    assert "Bridge br-external is not OVN's integration bridge" in out


def test_flows_of_another_bridge_have_no_tables_of_ovn(explain: Explain) -> None:
    out = explain("provider-bridge")
    assert out.startswith("Bridge br-external is not OVN's integration bridge")
    assert "the OpenFlow input port is 2" in out
    assert "southbound" not in out
    assert "logical" not in out


DISABLED_SENDER = """\
 0. ls_in_check_port_sec (northd.c:5673): inport == "b", priority 100, uuid a3ffaead
    reg0[15] = 1;
    next;
 1. ls_in_apply_port_sec (northd.c:8435): reg0[15] == 1, priority 50, uuid d95cc3a9
    drop;
"""
DISABLED_RECEIVER = """\
25. ls_in_l2_lkup (northd.c:9122): eth.dst == 0a:00:00:00:00:02, priority 50, uuid ede7e06e
    drop;
"""
OWN_ACL = """\
 4. ls_out_acl (northd.c:6588): outport == "b" && ip4, priority 2000, uuid 90b75b3d
    drop;
"""
NO_BACKEND = """\
 5. ls_in_pre_lb (northd.c:12277): ip4.dst == 10.9.9.9 && tcp && tcp.dst == 80, priority 130, uuid fd2f55f3
    trigger_event(event = "empty_lb_backends", vip = "10.9.9.9:80", protocol = "tcp", load_balancer = "acb1b388");
"""


@pytest.mark.parametrize(
    ("tables", "reason"),
    [
        (DISABLED_SENDER, "the port is disabled"),
        (DISABLED_RECEIVER, "the port with the destination MAC is disabled"),
        (OWN_ACL, "by an ACL."),
        (NO_BACKEND, "the load balancer has no active backend"),
    ],
    ids=["disabled sender", "disabled receiver", "own ACL", "no endpoint"],
)
def test_the_reason_is_the_real_one(tables: str, reason: str) -> None:
    trace = parse(f'ingress(dp="net", inport="b")\n-----------------------------\n{tables}')
    assert reason in explain_trace(trace).headline


def test_a_node_with_a_dot_in_its_name_is_not_guessed() -> None:
    assert port_group_object("node.ip.10.0.0.1.ec2.internal") is None
    assert port_group_object("node.worker") == ObjectRef("Node", "worker")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("version", ["22.03.8", "25.03.3"])
def test_a_recorded_trace_is_one_section(version: str) -> None:
    recorded = traces(version)
    assert len(recorded) > 100
    assert [name for name, text in recorded.items() if text and len(sections(text)) != 1] == []


def test_traces_without_their_packets_are_told_apart() -> None:
    text = (PASTED / "before-and-after.txt").read_text()
    text = "\n".join(line for line in text.split("\n") if line.startswith((" ", "in", "eg", "ct", "--")))
    assert [parse(section.text).verdict for section in sections(text)] == [Verdict.DROPPED, Verdict.DELIVERED]


@pytest.mark.parametrize(("tier", "kind"), [(1, "AdminNetworkPolicy"), (3, "BaselineAdminNetworkPolicy")])
def test_a_tier_names_the_kind_of_policy_and_its_port_group(tier: int, kind: str) -> None:
    trace = parse(
        'egress(dp="net-c", outport="a.team")\n'
        f" 4. ls_out_acl_eval (x): reg8[30..31] == {tier} && reg0[9] == 1 && (outport == @house.rules && ip),"
        " priority 30000, uuid 369e6001\n    reg8[17] = 1;\n    next;\n"
        " 6. ls_out_acl_action (northd.c:6691): reg8[17] == 1, priority 1000, uuid 0cd7e901\n    reg8[17] = 0;\n"
    )
    headline = explain_trace(trace).headline
    assert headline == f"Dropped on net-c in ls_out_acl_eval: {kind} (port group house.rules) denies it."
