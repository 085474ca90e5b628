"""Why a logical flow drops a packet: one ordered table for traces, counters and simulated packets.

Source: ovn-northd(8) for the stages that drop; northd.c of OVN 22.03 to 26.09 for the matches.
"""

import re
from functools import lru_cache

# Facts: ovn-northd(8), which stages drop and for what; the matches are those of northd.c 22.03 to 26.09.

_ERROR_REPLY = r"\b(icmp[46]|tcp_reset|sctp_abort) *\{"  # the sender gets another packet
# The key, and patterns for the stage, the start of the match, and the actions. The first row that matches decides.
_REASONS = (
    ("no_backend", "ls_in_lb|lr_in_dnat", "", ""),
    ("reject", ".*_acl.*", "", r"\breject\b|reg8\[18\] = 1"),
    # Before OVN 23.06 the default for a switch with stateful ACLs has a match.
    ("acl_default", ".*_acl.*", r"(1|ip && (!ct\.est|ct\.est && ct_(mark|label)\.blocked == 1))$", ""),
    ("acl", ".*_acl.*", "", ""),
    ("vlan_tag", ".*_port_sec.*", r"vlan\.present", ""),
    ("multicast_source", ".*_port_sec.*", r"eth\.src\[40\]", ""),
    ("port_disabled", ".*_port_sec.*", r'(in|out)port == "[^"]*"$', r"^drop;|reg0\[15\] = 1;"),
    ("port_security", ".*_port_sec.*", "", ""),
    ("invalid_frame", "lr_in_admission", r"vlan\.present", ""),
    ("other_mac", "lr_in_admission", "1?$", ""),
    ("next_hop", ".*", "", r"\b(arp|nd_ns) *\{"),
    ("too_big", ".*", "", r"\bicmp[46]_error *\{"),
    ("ttl", "lr_in_ip_input", r".*ip\.ttl == \{0, 1\}", _ERROR_REPLY),
    ("only_ping", ".*", "", _ERROR_REPLY),
    ("neighbour", "lr_in_ip_input", r"arp \|\| nd", ""),
    ("broadcast", "lr_in_ip_input", r"eth\.bcast", ""),
    ("multicast", "lr_in_ip_input", r"ip4\.mcast|ip6\.mcast_rsvd", ""),
    ("ttl_silent", "lr_in_ip_input", r"ip\.ttl == \{0, 1\}", ""),
    ("invalid_address", "lr_in_ip_input", r"ip4\.src_mcast", ""),
    ("router_itself", "lr_in_ip_input", r"ip[46]\.dst == \{", ""),
    ("own_source", "lr_in_ip_input", r"ip[46]\.src == ", ""),
    ("nd_rs", "lr_in_ip_routing", "nd_rs", ""),
    ("no_route", "lr_in_ip_routing.*", "1?$", ""),
    ("route", "lr_in_ip_routing.*", "", ""),
    ("policy", "lr_in_policy.*", "", ""),
    ("next_hop", "lr_in_arp_resolve", "1?$", ""),
    ("not_translated", "lr_in_arp_resolve", "", ""),
    ("affinity", ".*_lb_aff_learn", "", ""),
    ("no_member", "ls_in_l2_lkup", r"ip4\.mcast", ""),
    ("receiver_disabled", "ls_in_l2_lkup", r"eth\.dst == ", ""),
    ("unknown_mac", "ls_in_l2_(lkup|unknown)", "", ""),
    ("implicit", ".*", "1?$", ""),
    ("explicit", ".*", "", ""),
)


@lru_cache(maxsize=4096)
def reason_of(stage: str, match: str, actions: str = "") -> str:
    """Return the key of why a flow of ``stage`` loses a packet; an empty ``match`` stands for no flow at all.

    For a flow that only applies a verdict (``ls_in_acl_action``), pass the flow that set the verdict.
    """
    text = match.lstrip("(")
    return next(
        key
        for key, stages, match_start, action in _REASONS
        if re.fullmatch(stages, stage) and re.match(match_start, text) and re.search(action, actions)
    )
