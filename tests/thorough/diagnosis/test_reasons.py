"""Why a packet was lost has one key, whoever asks: a trace, "why not" or the counters of drops."""

import pytest

from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.paths.connection.round_trip import complete_connection
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.errors import KoError
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.ovn.explain.row_owners import find_owner
from ko_tui.ovn.output.drop_reasons import reason_of
from ko_tui.ovn.output.ovn_trace import parse
from ko_tui.ovn.simulate.random_choices import closest_simulation
from ko_tui.ovn.verdict import Verdict
from tests.support.recorded_traces import VERSIONS, asked, runs, simulator
from tests.support.saved import open_model

ICMP = "icmp4 {eth.dst <-> eth.src; };"


@pytest.mark.parametrize(
    ("stage", "match", "actions", "reason"),
    [
        ("lr_in_ip_input", "ip.ttl == {0, 1}", "drop;", "ttl_silent"),
        ("lr_in_ip_input", 'inport == "a" && ip4 && ip.ttl == {0, 1} && !ip.later_frag', ICMP, "ttl"),
        (
            "lr_in_ip_input",
            "ip4.dst == {10.16.0.1} && tcp",
            "tcp_reset {eth.dst <-> eth.src; };",
            "only_ping",
        ),
        ("lr_in_ip_input", "arp || nd", "drop;", "neighbour"),
        ("lr_in_larger_pkts", "reg9[1]", "icmp4_error {reg9[0] = 1; };", "too_big"),
        ("lr_in_arp_request", "eth.dst == 0 && ip4", "arp { eth.dst = ff:ff:ff:ff:ff:ff; };", "next_hop"),
        ("lr_in_ip_routing", "nd_rs || nd_ra", "drop;", "nd_rs"),
        ("lr_in_ip_routing", "1", "drop;", "no_route"),
        ("lr_in_ip_routing", "", "", "no_route"),  # no flow at all, before OVN 23.06
        ("ls_in_acl", "ip4", "ct_commit { ct_mark.blocked = 1; };  reg0 = 0; reject { next; };", "reject"),
        ("ls_in_acl_eval", "ip4", "reg8[18] = 1; next;", "reject"),
        ("ls_in_acl_eval", "ip4", "reg8[17] = 1; next;", "acl"),
        ("ls_out_acl_action", "1", "reg8[16] = 0;", "acl_default"),
        ("ls_in_acl", "ip && !ct.est", "drop;", "acl_default"),
        ("ls_out_acl", "ip && ct.est && ct_mark.blocked == 1", "drop;", "acl_default"),
        ("ls_in_acl", "reg0[9] == 1 && (ip && !ct.est)", "drop;", "acl"),
        ("ls_in_check_port_sec", "vlan.present", "drop;", "vlan_tag"),
        ("ls_in_check_port_sec", "1", "reg0[15] = check_in_port_sec(); next;", "port_security"),
        ("ls_in_check_port_sec", 'inport == "a"', "reg0[15] = 1; next;", "port_disabled"),
        ("ls_in_check_port_sec", 'inport == "a"', "reg0[15] = check_in_port_sec(); next;", "port_security"),
        ("ls_in_lb", "ct.new && ip4.dst == 10.96.0.1", "reject { outport <-> inport; };", "no_backend"),
    ],
)
def test_a_flow_has_one_reason(stage: str, match: str, actions: str, reason: str) -> None:
    assert reason_of(stage, match, actions) == reason


@pytest.mark.parametrize("version", VERSIONS)
def test_a_trace_why_not_and_the_counters_name_the_same_reason(version: str) -> None:
    """The texts are of the real ovn-trace; the rows are what the counters of drops know of the flow."""
    compared = 0
    rows = {
        str(row["_uuid"])[:8]: row
        for row in simulator(version).southbound.database.table("Logical_Flow").rows()
    }
    for _, run in (each.values for each in runs() if each.values[0] == version):
        datapath, microflow, options = asked(run["argv"])
        if run["exit_code"] or "drop" not in run["stdout"]:
            continue
        drops = [end for end in parse(run["stdout"]).outcomes if end.verdict is Verdict.DROPPED]
        simulation = closest_simulation(simulator(version), datapath, microflow, options, run["stdout"])
        simulated = {(end.stage.table, end.reason) for end in simulation.trace().outcomes if end.stage}
        for end in drops:
            if end.decided is None or end.stage is None or end.reason == "loopback":
                continue
            assert (end.stage.table, end.reason) in simulated, run["id"]
            if row := rows.get(end.decided.uuid):
                name = dict(row["external_ids"])["stage-name"]
                assert reason_of(name, str(row["match"]), str(row["actions"])) == end.reason, run["id"]
                compared += 1
    assert compared > 20


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "destination",
    [
        "default/completed tcp 80", "default/server tcp 80", "default/underlay tcp 80", "prod/api-6b9f7 tcp 80",
        "vpc2/tenant-b tcp 80", "svc/default/web tcp 8080", "svc/default/empty tcp 80", "10.16.0.1 tcp 80",
    ],
)  # fmt: skip
def test_a_pair_of_the_model_has_the_same_reason_in_reach_and_trace(destination: str) -> None:
    session = open_model()
    compared = 0
    for source, one in reach(session, parse_words(["everybody", *destination.split()])):
        if not one.key:
            continue
        compared += 1
        try:
            result = trace_request(session, parse_line(f"{source.key} {destination}"))
            result = complete_connection(session, result, cancel=None, ovn_only=True)
        except KoError as error:
            assert one.why in error.what
            continue
        explained = result.explained
        assert result.diagnosis.reason_key == one.key, source.key
        told = " ".join([explained.headline, explained.cause, *explained.notes]).lower()
        assert one.why.lower() in told or one.cause, source.key
    session.close()
    assert compared


def test_a_flow_with_an_old_hint_belongs_to_the_acl_that_is_like_it() -> None:
    """Kube-OVN writes a policy's ACLs again when its pods change, and ovn-northd keeps the flow with its hint."""
    session = open_model()
    rows, compared = NorthboundRows(session), 0
    for flow in session.rows("sb", "Logical_Flow").value:
        hint = str((flow["external_ids"] or {}).get("stage-hint", ""))
        now = find_owner(hint, rows) if hint else None
        if now is not None and now.kind == "ACL" and now.owner is not None:
            then = find_owner("0" * 8, rows, str(flow["match"]), int(flow["priority"]))
            assert then is not None and owner_label(then) == owner_label(now)
            compared += 1
    session.close()
    assert compared
