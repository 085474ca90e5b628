"""Each of OVN's actions is evaluated, cannot lose the packet, or is reported. Source: ovn-sb(5) of 26.09."""

from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.lossy_actions import lossy_actions
from ko_tui.ovn.language.action_forms import ALL_FORMS
from ko_tui.ovn.output.ovn_trace import parse

DECISIONS = {
    "reported": "set_meter fwd_group",
    "evaluated": """output drop next clone select push pop ip.ttl-- check_in_port_sec check_out_port_sec
        ct_clear ct_next ct_commit ct_commit_nat ct_commit_to_zone ct_dnat ct_dnat_in_czone ct_snat ct_snat_in_czone
        ct_snat_to_vip ct_lb ct_lb_mark ct_lb_mark_local commit_lb_aff chk_lb_hairpin chk_lb_hairpin_reply
        get_arp get_nd get_fdb lookup_arp lookup_nd lookup_arp_ip lookup_nd_ip lookup_fdb""",
    "replaces the packet, which is an outcome": """reject tcp_reset sctp_abort icmp4 icmp4_error icmp6 icmp6_error
        arp nd_ns nd_na nd_na_router""",
    "ends in ovn-controller, which is an outcome": """igmp trigger_event handle_bfd_msg handle_svc_check
        handle_dhcpv6_reply""",
    "evaluated for a small and valid packet": """check_pkt_larger put_dhcp_opts put_dhcpv6_opts put_nd_ra_opts
        dhcp_relay_req_chk dhcp_relay_resp_chk""",
    "a lookup on the node, which is traced as a miss": """chk_lb_aff chk_ecmp_nh chk_ecmp_nh_mac dns_lookup
        get_remote_fdb chk_evpn_arp nf_lookup_orig_inport""",
    "only stores a value": """put_arp put_nd put_fdb bind_vport commit_ecmp_nh mac_cache_use nf_learn_orig_inport
        ct_nw_dst ct_ip6_dst ct_tp_dst ct_proto ct_state_save""",
    "can lose only a copy": "log sample mirror flood_remote",
    "selects a queue of the kernel's qdisc": "set_queue",
}


def test_every_action_has_one_decision() -> None:
    assert sorted(" ".join(DECISIONS.values()).split()) == sorted(ALL_FORMS)


def test_only_the_reported_actions_are_reported() -> None:
    stage = " 0. ls_in_qos (northd.c:1): 1, priority 1, uuid 00000001\n"
    traces = {name: explain_trace(parse(f"{stage}    {name}(1);\n")) for name in ALL_FORMS}
    reported = {name for name, trace in traces.items() if any(lossy_actions(trace.stages))}
    assert reported == set(DECISIONS["reported"].split())
