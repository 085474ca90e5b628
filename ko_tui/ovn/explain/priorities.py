"""Part of the explanation of flows."""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.util.regex import regex

ACL_PURPOSES = tuple(map(tuple, read_data("purposes")["acls"]))
"""Priority ranges of NB ACLs, of which the first that fits decides, and the key of what they are for."""
POLICY_PURPOSES: Mapping[int, str] = {int(at): key for at, key in read_data("purposes")["policies"].items()}
_ADMIN_TIER = regex(r"\breg8\[30\.\.31\] == ([13])\b")


def admin_tier(match: str) -> str:
    """Return "1" for an ACL in the tier of admin policies, "3" for one in that of baseline policies, else ""."""
    tier = _ADMIN_TIER.search(match)
    return tier[1] if tier else ""


def acl_purpose(priority: int) -> str | None:
    """Return the key of Kube-OVN's purpose for an NB ACL priority; None outside of its ranges.

    3000 lies within the range of security group rules: a caller that knows the port group should prefer that.
    """
    return next((key for low, high, key in ACL_PURPOSES if low <= priority <= high), None)


def group_rule_priority(priority: int) -> int | None:
    """Return the priority that a security group gives the rule behind an NB ACL; None when no rule is behind it.

    Kube-OVN counts down from 18484 since 1.16, from 2300 before, where rules have 1 to 200.
    """
    highest = 2300 if priority < 2300 else 18484
    return highest - priority if 2100 <= priority < highest else None


_POLICY_MATCH = r"ip[46]\.(?:src|dst) == (?:\$[\w.]+|[\da-f.:]+(?:/\d+)?)"
_POLICY_MATCHES = {
    "policy_subnet": regex(r"ip[46]\.dst == [\da-f.:]+/\d+"),
    "policy_node": regex(r"ip[46]\.dst == [\da-f.:]+"),
    "": regex(f"{_POLICY_MATCH}(?: && {_POLICY_MATCH})?"),
}


def policy_purpose(priority: int, match: str) -> str | None:
    """Return the key of what Kube-OVN uses a logical router policy for; None when the match is not one of its own."""
    key = POLICY_PURPOSES.get(priority, "")
    return key if key and _POLICY_MATCHES.get(key, _POLICY_MATCHES[""]).fullmatch(match) else None


ACL_OFFSET = 1000
"""What ovn-northd adds to the priority of an ACL for its flows (northd.c, OVN_ACL_PRI_OFFSET)."""
