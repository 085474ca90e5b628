"""Find the IPsec policy that applies to the tunnel packets, in the output of ``ip xfrm policy`` (ip-xfrm(8))."""

import re
from itertools import pairwise

from msgspec import Struct

from ko_tui.ovn.addresses import in_networks

_UNKNOWN_CONDITIONS = ("sport", "dev", "mark", "if_id", "socket")


class XfrmPolicy(Struct, frozen=True):
    """A policy. ``selector`` is its first line, as ip(8) also accepts it."""

    selector: str
    priority: int
    blocks: bool
    requires_ipsec: bool


def find_policy(text: str, direction: str, source: str, target: str, port: int) -> XfrmPolicy | None:
    """Return the policy that decides about UDP packets to a port; None without one. ``direction`` is in or out."""
    policies = []
    for section in re.split(r"(?m)^(?=src )", text):
        heading, _, templates = section.partition("tmpl ")
        fields = dict(pairwise(heading.split()))
        is_for_port = fields.get("proto", "udp") == "udp" and fields.get("dport", str(port)) == str(port)
        if fields.get("dir") != direction or not is_for_port or fields.keys() & _UNKNOWN_CONDITIONS:
            continue
        if in_networks(source, fields.get("src", "")) and in_networks(target, fields.get("dst", "")):
            priority = fields.get("priority", "")
            policies.append(
                XfrmPolicy(
                    heading.partition("\n")[0].strip(),
                    int(priority) if priority.isdecimal() else 0,
                    blocks=fields.get("action") == "block",
                    requires_ipsec=bool(templates) and "level use" not in templates,
                )
            )
    return min(policies, key=lambda policy: policy.priority, default=None)
