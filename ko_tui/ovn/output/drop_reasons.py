"""Why a logical flow drops a packet: one ordered table for traces, counters and simulated packets.

Source: ovn-northd(8) for the stages that drop; northd.c of OVN 22.03 to 26.09 for the matches.
"""

import re
from functools import lru_cache

from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.versions import DEFAULT, OvnVersion

# Facts: ovn-northd(8), which stages drop and for what; the matches are those of northd.c 22.03 to 26.09.

_ERROR_REPLY = r"\b(icmp[46]|tcp_reset|sctp_abort) *\{"  # the sender gets another packet
# The reason, and patterns for the stage, the start of the match, and the actions. The first row that matches decides.
_REASONS = (
    (Reason.NO_BACKEND, "ls_in_lb|lr_in_dnat", "", ""),
    (Reason.REJECT, ".*_acl.*", "", r"\breject\b"),
    # Before OVN 23.06 the default for a switch with stateful ACLs has a match.
    (Reason.ACL_DEFAULT, ".*_acl.*", r"(1|ip && (!ct\.est|ct\.est && ct_(mark|label)\.blocked == 1))$", ""),
    (Reason.ACL, ".*_acl.*", "", ""),
    (Reason.VLAN_TAG, ".*_port_sec.*", r"vlan\.present", ""),
    (Reason.MULTICAST_SOURCE, ".*_port_sec.*", r"eth\.src\[40\]", ""),
    (Reason.PORT_DISABLED, ".*_port_sec.*", r'(in|out)port == "[^"]*"$', "^drop;"),
    (Reason.PORT_SECURITY, ".*_port_sec.*", "", ""),
    (Reason.INVALID_FRAME, "lr_in_admission", r"vlan\.present", ""),
    (Reason.OTHER_MAC, "lr_in_admission", "1?$", ""),
    (Reason.NEXT_HOP, ".*", "", r"\b(arp|nd_ns) *\{"),
    (Reason.TOO_BIG, ".*", "", r"\bicmp[46]_error *\{"),
    (Reason.TTL, "lr_in_ip_input", r".*ip\.ttl == \{0, 1\}", _ERROR_REPLY),
    (Reason.ONLY_PING, ".*", "", _ERROR_REPLY),
    (Reason.NEIGHBOUR, "lr_in_ip_input", r"arp \|\| nd", ""),
    (Reason.BROADCAST, "lr_in_ip_input", r"eth\.bcast", ""),
    (Reason.MULTICAST, "lr_in_ip_input", r"ip4\.mcast|ip6\.mcast_rsvd", ""),
    (Reason.TTL_SILENT, "lr_in_ip_input", r"ip\.ttl == \{0, 1\}", ""),
    (Reason.INVALID_ADDRESS, "lr_in_ip_input", r"ip4\.src_mcast", ""),
    (Reason.ROUTER_ITSELF, "lr_in_ip_input", r"ip[46]\.dst == \{", ""),
    (Reason.OWN_SOURCE, "lr_in_ip_input", r"ip[46]\.src == ", ""),
    (Reason.ND_RS, "lr_in_ip_routing", "nd_rs", ""),
    (Reason.NO_ROUTE, "lr_in_ip_routing.*", "1?$", ""),
    (Reason.ROUTE, "lr_in_ip_routing.*", "", ""),
    (Reason.POLICY, "lr_in_policy.*", "", ""),
    (Reason.NEXT_HOP, "lr_in_arp_resolve", "1?$", ""),
    (Reason.NOT_TRANSLATED, "lr_in_arp_resolve", "", ""),
    (Reason.AFFINITY, ".*_lb_aff_learn", "", ""),
    (Reason.NO_MEMBER, "ls_in_l2_lkup", r"ip4\.mcast", ""),
    (Reason.RECEIVER_DISABLED, "ls_in_l2_lkup", r"eth\.dst == ", ""),
    (Reason.UNKNOWN_MAC, "ls_in_l2_(lkup|unknown)", "", ""),
    (Reason.IMPLICIT, ".*", "1?$", ""),
    (Reason.EXPLICIT, ".*", "", ""),
)


@lru_cache(maxsize=4096)
def reason_of(stage: str, match: str, actions: str = "", version: OvnVersion = DEFAULT) -> Reason:
    """Return why a flow of ``stage`` loses a packet; an empty ``match`` stands for no flow at all.

    For a flow that only applies a verdict (``ls_in_acl_action``), pass the flow that set the verdict.
    """
    layout = register_layout(version)
    for bit, action in ((layout.acl_reject, "reject;"), (layout.port_security_drop, "drop;")):
        if f"{bit} = 1" in actions:  # a later table runs the action
            actions = f"{action} {actions}"
    text = match.lstrip("(")
    return next(
        reason
        for reason, stages, match_start, action in _REASONS
        if re.fullmatch(stages, stage) and re.match(match_start, text) and re.search(action, actions)
    )
