"""Reading the drop counters of a node: which flows are asked for, and what else has dropped packets."""

import time
from contextlib import closing
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import ToolFailedError
from ko_tui.backend.access.guard.tables import ALL_FLOWS
from ko_tui.backend.access.source import Cancel, NotInSnapshotError, PodRef
from ko_tui.backend.commands.drops.counters import DropReport, RuleDrops, new_packets, read_drop_counters
from ko_tui.backend.commands.drops.rules import CookieRows, RuleResolver, stand_in_flow
from ko_tui.backend.model.facts.drop_counters import (
    FULL_READ_SECONDS,
    NO_COOKIE,
    SMALL_NODE_FLOWS,
    TABLE_MISS,
    NodeCounters,
    choose_selection,
    has_dropped,
    parse_counters,
    parse_filtered,
    parse_tables,
)
from ko_tui.backend.model.flows.logical import datapaths
from ko_tui.backend.model.flows.owners import flow_objects
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.cli.entry import main
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.row_owners import find_owner
from ko_tui.ovn.explain.trace.verdict import main_outcome
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.dump_flows import OpenFlow, parse_line
from ko_tui.render.drops import drop_lines, drops_lines
from ko_tui.render.folding import folded
from ko_tui.render.lines import plain
from ko_tui.util.clock import now
from ko_tui.util.durations import parse_duration
from tests.support.changed_model import changed_model
from tests.support.saved import ON_MODEL, open_model, uncached

TABLES = """OFPST_TABLE reply (xid=0x2):
  table 0:
    active={0}, lookup=203, matched=200
    max_entries=1000000

  table 1:
    active=0, lookup=0, matched=0
    (same features)

  tables 2...7: ditto

  table 46:
    active={1}, lookup=20, matched=20
    (same features)
"""
FLOWS = """ cookie=0x5, duration=9.1s, table=46, n_packets=7, n_bytes=70, idle_age=1, priority=3000,ip,reg0=0x200/0x200,reg15=0x2,metadata=0x2 actions=drop
complete 0
complete 1
complete 2
complete 3
ct_mark=0x1/0x1
table=8
"""  # noqa: E501
COUNTERS = """datapath_drop_upcall_error   0.0/sec     0.000/sec        0.0000/sec   total: 3
drop_action_of_pipeline    0.0/sec     0.483/sec        0.1297/sec   total: 497
datapath_drop_userspace_action_error   0.0/sec     0.333/sec        0.0056/sec   total: 20
conntrack_full    0.0/sec     0.483/sec        0.1297/sec   total: 12
{0}
  lookups: hit:158253 missed:389 lost:4
  port 6: br-provider (tap)
    TX packets:0 errors:0 dropped:103 aborted:0 carrier:0
  port 7: a1b2c3_h
    RX packets:9 errors:0 dropped:5 overruns:0 frame:0
    TX packets:9 errors:0 dropped:6 aborted:0 carrier:0
""".splitlines()


def run(stdout: str, status: int = 0, stderr: str = "") -> CommandRun:
    return CommandRun(("sh",), PodRef("kube-system", "ovs-ovn-1"), stdout, stderr, status)


def test_the_tables_of_a_switch() -> None:
    tables = {number: rest for number, *rest in parse_tables(TABLES.format(11, 500))}
    assert tables[0] == [11, 203, 200] and tables[46] == [500, 20, 20]
    assert [tables[number] for number in range(1, 8)] == [[0, 0, 0]] * 7


@pytest.mark.parametrize(("datapath", "lost"), [("netdev@ovs-netdev:", 0), ("system@ovs-system:", 4)])
def test_what_the_datapath_and_its_ports_drop(datapath: str, lost: int) -> None:
    counters = dict(parse_counters([line.format(datapath) for line in COUNTERS]))
    assert counters.pop("upcalls_lost", 0) == lost
    # The ports of the kernel datapath are counted as devices: test_kernel_counters.py.
    ports = {} if lost else {"rx_dropped a1b2c3_h": 5, "tx_dropped a1b2c3_h": 6}
    assert counters == {"datapath_drop_upcall_error": 3, "conntrack_full": 12, **ports}


def test_a_large_node_is_asked_only_for_flows_that_can_drop() -> None:
    whole = parse_filtered(run(FLOWS + TABLES.format(11, SMALL_NODE_FLOWS)), ALL_FLOWS, None)
    assert [flow.packets for flow in whole.flows.values()] == [7, 3]  # and what no flow of table 0 matched
    selection = "ct_mark=0x1/0x1 reg0=0x200/0x200 table=8"
    assert choose_selection(whole) == selection
    # A table that has changed since may have other flows that drop: it is read whole, once.
    changed = parse_filtered(run(FLOWS + TABLES.format(11, SMALL_NODE_FLOWS + 1)), selection, whole)
    assert choose_selection(changed) == "ct_mark=0x1/0x1 reg0=0x200/0x200 table=46 table=8"
    again = parse_filtered(
        run(FLOWS + TABLES.format(11, SMALL_NODE_FLOWS + 1)), choose_selection(changed), changed
    )
    assert choose_selection(again) == selection
    assert (
        choose_selection(replace(again, fully_read_at=time.monotonic() - FULL_READ_SECONDS - 1)) == ALL_FLOWS
    )


def test_a_small_node_is_read_whole() -> None:
    assert choose_selection(None) == ALL_FLOWS
    assert choose_selection(parse_filtered(run(FLOWS + TABLES.format(11, 500)), ALL_FLOWS, None)) == ALL_FLOWS


def test_a_table_that_is_only_looked_up_drops_nothing() -> None:
    """OFTABLE_MAC_CACHE_USE counts how often a MAC binding is used; the packet goes on."""
    line = " cookie=0x1, duration=1.0s, table={}, n_packets=68, n_bytes=60, priority=100,ip,metadata=0x1 actions={}"
    assert not has_dropped(parse_line(line.format(79, "drop")))
    assert has_dropped(parse_line(line.format(65, "drop")))  # OFTABLE_LOG_TO_PHY
    assert has_dropped(parse_line(line.format(75, "load:0x1->NXM_NX_REG10[12]")))  # port security


def test_a_flow_of_several_subnets_belongs_to_the_one_that_dropped() -> None:
    """northd makes one logical flow of equal ACLs, with the hint of only one of them."""
    session = open_model()
    rules = RuleResolver(session)
    rules.load([])
    row = {"external_ids": {"stage-name": "ls_out_acl"}, "match": "udp", "actions": "drop;", "priority": 2300}
    CookieRows.of(session).logical_flows["b68bdd4f"] = {**row, "table_id": 4, "pipeline": "egress"}
    rules._owners["b68bdd4f"] = ObjectRef("ACL", "", owner=ObjectRef("Subnet", "ovn-default"))
    datapaths = session.rows("sb", "Datapath_Binding", ("tunnel_key", "external_ids")).value
    (key,) = (int(one["tunnel_key"]) for one in datapaths if one["external_ids"]["name"] == "attach-net")
    match = f"udp,metadata={key:#x}"
    found = rules.rule_of(OpenFlow("", "b68bdd4f", 46, 2300, match, "drop"), "kube-ovn-worker")
    session.close()
    assert (found.where, owner_label(found.owner)) == ("attach-net ls_out_acl", "Subnet attach-net")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("prefix", "status"), [("0.0.0.0/0", "down"), ("0.0.0.0/0", "up"), ("8.8.0.0/16", "down")]
)
def test_a_default_route_whose_bfd_session_is_down_is_named_as_a_trace_does(prefix: str, status: str) -> None:
    session = changed_model()
    bfd, route = "6f1d5b0e-1111-4222-8333-444455556660", "6f1d5b0e-1111-4222-8333-444455556661"
    database = uncached(session).database("nb")
    (router,) = database.find("Logical_Router", ("_uuid",), record="vpc2")
    of_route = {"ip_prefix": prefix, "nexthop": "10.16.0.200", "bfd": ["uuid", bfd]}
    changes = [
        ("BFD", bfd, {"dst_ip": "10.16.0.200", "logical_port": "vpc2-vpc2-net", "status": status}),
        ("Logical_Router_Static_Route", route, of_route),
        ("Logical_Router", str(router["_uuid"]), {"name": "vpc2", "static_routes": ["uuid", route]}),
    ]
    uncached(session)._databases["nb"] = database.changed(changes)
    result = trace_request(session, parse_words(["vpc2/tenant-a", "8.8.4.4", "icmp"]))
    traced = result.explained
    outcome = main_outcome(traced.trace)
    assert outcome is not None and outcome.decided is not None
    (here,) = (one for one in datapaths(session).value if one.name == "vpc2")
    flow = OpenFlow("", outcome.decided.uuid[:8], 21, 0, f"metadata={here.tunnel_key:#x}", "drop")
    rules = RuleResolver(session)
    rules.load([flow])
    rule = rules.rule_of(flow, "kube-ovn-worker")
    told = f"Route {prefix} via 10.16.0.200 is not used: its BFD session is down."
    assert (traced.cause == told) is (status == "down")
    assert rule.text == (told if status == "down" and prefix == "0.0.0.0/0" else "no route")
    assert rule.owner == traced.cause_object or not traced.cause
    assert rule.reason == result.diagnosis.reason_key == "no_route"


def test_a_shared_flow_has_no_object_of_one_subnet() -> None:
    session = open_model()
    rows = session.rows("sb", "Logical_Flow", ("_uuid", "external_ids", "logical_datapath")).value
    shared = {str(row["_uuid"])[:8]: row for row in rows if not row["logical_datapath"]}
    found = flow_objects(session, list(shared))
    session.close()
    stages = {shared[uuid]["external_ids"]["stage-name"] for uuid in found}
    assert {"ls_in_lb", "ls_out_acl"} <= stages  # a load balancer and a port group are shared too
    assert not stages & {"ls_in_nat_hairpin", "lr_in_ip_input"}


def test_half_an_answer_is_none() -> None:
    with pytest.raises(ToolFailedError, match="no socket"):
        parse_filtered(run("", 1, "ovs-ofctl: no socket"), ALL_FLOWS, None)
    with pytest.raises(ToolFailedError, match="ended early"):
        parse_filtered(run(FLOWS.replace("complete 2\n", ""), 0, "timeout"), ALL_FLOWS, None)


def test_a_busy_switch_is_named_by_its_daemon() -> None:
    with pytest.raises(ToolFailedError, match="ovs-vswitchd did not respond to ovs-ofctl"):
        parse_filtered(run("", 1, "Alarm clock"), ALL_FLOWS, None)


def test_a_counter_of_open_vswitch_is_no_flow() -> None:
    flow = OpenFlow("", NO_COOKIE, None, TABLE_MISS, "conntrack_full", "drop", packets=1)
    drop = RuleDrops("worker", "Open vSwitch", "", "the conntrack table is full", "conntrack_full", None, 1, 0, 0, None,
                None, None, flow)  # fmt: skip
    elsewhere = replace(drop, node="other", packets=7)
    rows = [drop, elsewhere, replace(elsewhere, owner=ObjectRef("NetworkPolicy", "another"))]
    text = "\n".join(map(plain, drop_lines(drop, rows)))
    assert "Total for this rule: 8 on other, worker\n" in text
    assert "\n 1 packet\n" in text and text.endswith("Open vSwitch counter\n   conntrack_full")
    assert plain(drops_lines(DropReport(0.0, [drop], nodes=1))[0]).startswith(
        "1 packet dropped in total  1 of 1 nodes read"
    )


def test_a_flow_that_was_replaced_counts_from_zero() -> None:
    reading = parse_filtered(run(FLOWS + TABLES.format(11, 500)), ALL_FLOWS, None)
    (flow, *_) = reading.flows.values()
    assert new_packets(replace(flow, packets=9), reading, 1) == 2
    assert new_packets(replace(flow, packets=4), reading, 1) == 4
    assert new_packets(flow, NodeCounters(0.0, {}), 1) == 7


def test_a_saved_cluster_without_flows_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    def gone(*_: object, **__: object) -> None:
        raise NotInSnapshotError("ovs-ofctl was not run when this cluster was saved.")

    session = open_model()
    assert read_drop_counters(session).rows
    monkeypatch.setattr(Cluster, "run", gone)
    with pytest.raises(NotInSnapshotError, match="no drop counters"):
        read_drop_counters(session)
    session.close()


def test_on_the_command_line(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "drops"]) == 1
    shown = capsys.readouterr().out
    assert "3 of 3 nodes read" in shown and "port security: address not allowed" in shown
    assert "do not forward RS" not in shown
    assert main([ON_MODEL, "drops", "--all"]) == 1
    assert "do not forward RS" in capsys.readouterr().out
    assert main([ON_MODEL, "drops", "--for", "3s"]) == 2
    assert main(["drops", "-w", "--for", "3s"]) == 2
    for interval in ("0", "-1", "inf", "nan"):
        assert main([ON_MODEL, "drops", "--interval", interval]) == 2


def test_times() -> None:
    assert [parse_duration(text, "--for") for text in ("30", "30s", "1.5m", "1h")] == [30, 30, 90, 3600]
    for text in ("", "0s", "s", "3x", "-3", "25h", "9999999999999"):
        with pytest.raises(UsageError):
            parse_duration(text, "--for")


def test_a_span_counts_from_the_first_reading(monkeypatch: pytest.MonkeyPatch) -> None:
    waited: list[float] = []
    monkeypatch.setattr(Cancel, "wait", lambda _cancel, seconds: waited.append(seconds))
    finished_at = float(int(now()))
    monkeypatch.setattr("ko_tui.backend.commands.drops.query.now", lambda: finished_at)
    monkeypatch.setattr(
        "ko_tui.backend.commands.drops.query.read_drop_counters", lambda *_, **__: DropReport(finished_at - 2)
    )  # it took two seconds
    monkeypatch.setattr("ko_tui.backend.commands.query.check_need", lambda *_: None)
    main([ON_MODEL, "drops", "--for", "6s"])
    assert waited[0] == 4


def test_the_table_fits_a_narrow_terminal() -> None:
    with closing(open_model()) as session:
        report = read_drop_counters(session)
    narrow, wide = (drops_lines(report, width=width) for width in (80, 200))
    assert ["TOTAL", "NODE", "RULE"] in [plain(line).split() for line in narrow]
    assert any("WHERE" in plain(line) for line in wide)
    assert len(folded(narrow, 80)) < 24


def test_the_owner_of_a_rule_is_looked_up_until_it_is_found() -> None:
    lookup = f"{RuleResolver.__module__}.find_owner"
    with closing(open_model()) as cluster:
        trace = trace_request(cluster, parse_words(["default/server", "prod/api-6b9f7", "tcp", "80"]))
        owners = flow_objects(
            cluster, [stage.stage.uuid for stage in trace.leg.flows.stages if stage.stage.uuid]
        )
        flows = [stand_in_flow(cookie, 1) for cookie, owner in owners.items() if owner.kind == "ACL"]
        with patch(lookup, return_value=None):
            RuleResolver(cluster).load(flows)
        with patch(lookup, wraps=find_owner) as first:
            RuleResolver(cluster).load(flows)
        with patch(lookup, wraps=find_owner) as second:
            RuleResolver(cluster).load(flows)
    assert first.called
    assert not second.called


@pytest.mark.parametrize(("table", "register"), [(73, "reg14"), (75, "reg15")])
def test_port_security_names_its_pod_after_the_binding_was_replaced(table: int, register: str) -> None:
    """ovn-controller 23.03.1 kept the cookie of the old Port_Binding on these flows."""
    with closing(open_model()) as cluster:
        switch = next(each for each in datapaths(cluster).value if each.name == "ovn-default")
        (binding,) = cluster.rows(
            "sb", "Port_Binding", ("tunnel_key",), where=("logical_port=server.default",)
        ).value
        flow = parse_line(
            f" cookie=0xee3efdb5, table={table}, n_packets=10, priority=80,{register}={binding['tunnel_key']:#x},"
            f"metadata={switch.tunnel_key:#x} actions=load:0x1->NXM_NX_REG10[12]"
        )
        rules = RuleResolver(cluster)
        rules.load([flow])
        rule = rules.rule_of(flow, "kube-ovn-worker")
    assert (rule.reason, owner_label(rule.owner)) == ("port_security", "Pod default/server")
    assert rule.where == "ovn-default server.default"
