"""What Kube-OVN uses the priorities of ACLs and router policies for.

A purpose is a key of ``texts/ovn/purposes.toml``. The priorities are in ``data/purposes.toml``.
"""

from __future__ import annotations

from collections.abc import Mapping

from ko_tui.ovn.explain.catalogue import read_data, section_text
from ko_tui.util.regex import regex

ACL_OFFSET = 1000
"""What ovn-northd adds to the priority of an ACL for its flows (northd.c, OVN_ACL_PRI_OFFSET)."""
ACL_PURPOSES = tuple(map(tuple, read_data("purposes")["acls"]))
"""The lowest priority, highest priority and purpose of northbound ACLs. The first range that fits decides."""
POLICY_PURPOSES: Mapping[int, str] = {
    int(priority): purpose for priority, purpose in read_data("purposes")["policies"].items()
}

_ADMIN_TIER = regex(r"\breg8\[30\.\.31\] == ([13])\b")
_ADDRESS_TEST = r"ip[46]\.(?:src|dst) == (?:\$[\w.]+|[\da-f.:]+(?:/\d+)?)"
_USUAL_POLICY_MATCH = regex(f"{_ADDRESS_TEST}(?: && {_ADDRESS_TEST})?")
_POLICY_MATCHES = {
    "policy_subnet": regex(r"ip[46]\.dst == [\da-f.:]+/\d+"),
    "policy_node": regex(r"ip[46]\.dst == [\da-f.:]+"),
}


def admin_tier(match: str) -> str:
    """Return "1" for the flow of an ACL in the tier of admin policies, "3" in that of baseline policies, else ""."""
    tier = _ADMIN_TIER.search(match)
    return tier[1] if tier else ""


def acl_purpose(priority: int) -> str | None:
    """Return the purpose of a northbound ACL priority; None outside of Kube-OVN's ranges.

    3000 also lies within the range of security group rules, so check the port group first if it is available.
    """
    return next((purpose for low, high, purpose in ACL_PURPOSES if low <= priority <= high), None)


def group_rule_priority(priority: int) -> int | None:
    """Return the priority of the security group rule behind a northbound ACL priority; None if it has no rule.

    Kube-OVN counts down from 18484 since 1.16. Before that it counts down from 2300, and rules have 1 to 200.
    """
    highest = 2300 if priority < 2300 else 18484
    return highest - priority if 2100 <= priority < highest else None


def policy_purpose(priority: int, match: str) -> str | None:
    """Return the purpose of a logical router policy; None if Kube-OVN does not write such a policy."""
    purpose = POLICY_PURPOSES.get(priority)
    if purpose and _POLICY_MATCHES.get(purpose, _USUAL_POLICY_MATCH).fullmatch(match):
        return purpose
    return None


def describe_purpose(purpose: str | None) -> str:
    """Return the text of a purpose; "" for none."""
    return section_text("purposes", purpose or "") or ""
