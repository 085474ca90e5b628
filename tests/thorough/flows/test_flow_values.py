"""The row of a flow has the value that it sets, and a table of OpenFlow its drops."""

import pytest

from ko_tui.backend.commands.drops.query import Drops
from ko_tui.backend.commands.drops.tables import counted_tables
from ko_tui.backend.model.flows.openflow import dump_flows
from ko_tui.ovn.output.dump_flows import rates
from ko_tui.render.flows.openflow_rules import OpenFlowRules
from ko_tui.render.flows.pipeline import LogicalRules
from tests.integration.screens.conftest import open_demo

MAC = "0a:00:00:00:00:01"


@pytest.mark.parametrize(
    ("stage", "actions", "value"),
    [
        ("ls_in_arp_rsp", f"nd_na {{ nd.tll = {MAC}; output; }};", MAC),
        ("ls_in_arp_rsp", f"arp.op = 2; arp.sha = {MAC}; output;", MAC),
        ("ls_in_dhcp_options", "reg0[3] = put_dhcp_opts(offerip = 10.0.0.5); next;", "10.0.0.5"),
        ("ls_in_dhcp_options", "reg0[3] = put_dhcpv6_opts(ia_addr = fd00::5); next;", "fd00::5"),
        (
            "lr_in_nd_ra_options",
            f'reg0[5] = put_nd_ra_opts(addr_mode = "slaac", slla = {MAC}, prefix = fd00::/64); next;',
            "fd00::/64",
        ),
        ("lr_in_arp_resolve", f"eth.dst = {MAC}; next;", MAC),
        ("lr_in_chk_pkt_len", "reg9[1] = check_pkt_larger(1414); next;", "1414"),
        ("lr_in_larger_pkts", "icmp4_error { icmp4.type = 3; icmp4.frag_mtu = 1400; next; };", "1400"),
        ("ls_out_apply_port_sec", "set_queue(7); output;", "7"),
    ],
)
def test_a_row_has_the_value(stage: str, actions: str, value: str) -> None:
    line = f"  table=1 ({stage}), priority=50, match=(1), action=({actions})"
    action = LogicalRules().row((line.encode(),)).action
    assert value in action and " = " not in action


def test_openflow_replies_have_the_addresses_of_the_pods() -> None:
    demo = open_demo()
    pods = {end.name: end for end in demo.inventory().endpoints}
    dump = dump_flows(demo, "kube-ovn-worker")
    rules = OpenFlowRules(dump)
    client = pods["client"]
    for term, value in (
        (f"nd_target={client.ip(6)}", client.mac),
        (f"arp_tpa={client.ip(4)}", client.mac),
        ("tp_dst=67", pods["dhcp-pod"].ip(4)),
    ):
        assert any(
            rules.row(rate).action.endswith(value)
            for rate in rates((), dump.flows, 0)
            if term in rate.flow.match
        )


def test_the_drops_of_tables_are_those_of_the_command() -> None:
    demo = open_demo()
    nodes = (end.name for end in demo.inventory().endpoints if end.kind == "node")
    dumps = (dump_flows(demo, node) for node in nodes)
    drops = sum(table.drops for dump in dumps for table in counted_tables(dump, rates((), dump.flows, 0)))
    assert drops == sum(row.packets for row in Drops(all=True).run(demo).drops) > 0
