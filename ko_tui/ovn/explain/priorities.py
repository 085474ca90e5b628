"""What Kube-OVN uses the priorities of ACLs and router policies for.

A purpose is a key of ``texts/ovn/purposes.toml``. The priorities are in ``data/purposes.toml``.
"""

from collections.abc import Mapping

from ko_tui.ovn.explain.catalogue import read_data, section_text
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

ACL_OFFSET = 1000
"""What ovn-northd adds to the priority of an ACL for its flows (northd.c, OVN_ACL_PRI_OFFSET)."""
NORTHD_PRIORITY = 34000
"""From this priority up, the flows of an ACL stage are northd's own."""
GROUP_BASE_PRIORITIES = (2005, 18484)
"""Of a security group's ACLs for ARP, ND, DHCP and VRRP. Since 1.16.22 and 1.17.3, they rank above its rules."""
GUARD_PRIORITY = 32700
"""Of the ACL that keeps the physical network from the load balancers of NodePorts, since 1.17.2."""
ACL_PURPOSES = tuple(map(tuple, read_data("purposes")["acls"]))
"""The lowest priority, highest priority and purpose of northbound ACLs. The first range that fits decides."""
POLICY_PURPOSES: Mapping[int, str] = {
    int(priority): purpose for priority, purpose in read_data("purposes")["policies"].items()
}

_PORT_GROUP = regex(r"\b(in|out)port == @([A-Za-z0-9._]+)")
_ANY_IP = regex(r"(?:^|&& )\(?ip\)?$")  # the whole match of a private subnet's default drop
_ONE_ADDRESS = regex(r"\bip[46]\.(?:src|dst) == \S+")
_ADDRESS_TEST = r"ip[46]\.(?:src|dst) == (?:\$[\w.]+|[\da-f.:]+(?:/\d+)?)"
_USUAL_POLICY_MATCH = regex(f"{_ADDRESS_TEST}(?: && {_ADDRESS_TEST})?")
_POLICY_MATCHES = {
    "policy_subnet": regex(r"ip[46]\.dst == [\da-f.:]+/\d+"),
    "policy_node": regex(r"ip[46]\.dst == [\da-f.:]+"),
    "policy_unused_service": regex(
        r'inport == "[^"]+" && ip[46]\.dst == [\da-f.:]+/\d+(?: && ip[46]\.dst != \S+)*'
    ),
    "policy_service_proxy": regex(r'inport == "[^"]+" && ip[46]\.src == \$service\.proxy\..*'),
}


def admin_tier(match: str, version: OvnVersion) -> str:
    """Return "1" for the flow of an ACL in the tier of admin policies, "3" in that of baseline policies, else ""."""
    tier = register_layout(version).tests_tier.search(match)
    return tier[1] if tier and tier[1] in "13" else ""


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


def purpose_of(stage: Stage) -> str:
    """Return the text of what Kube-OVN uses a flow for; "" if its priority has no fixed use in that stage."""
    if stage.priority is None or stage.no_match:
        return ""
    if "_acl" in stage.name:
        return describe_purpose(acl_use(stage))
    return (
        describe_purpose(policy_purpose(stage.priority, stage.match)) if stage.name == "lr_in_policy" else ""
    )


def port_group(match: str) -> tuple[str, str] | None:
    """Return ``in`` or ``out`` and the port group that the match of an ACL applies to, or None."""
    group = _PORT_GROUP.search(match)
    return (group[1], group[2]) if group else None


def acl_use(stage: Stage) -> str | None:
    """Return the purpose of the flow of an ACL; None if Kube-OVN does not write such a match.

    The priority alone proves nothing: Neutron, OVN-Kubernetes and hand-written ACLs use the same numbers.
    """
    if stage.priority is None or not 2000 <= stage.priority < NORTHD_PRIORITY:
        return None
    purpose = acl_purpose(stage.priority - ACL_OFFSET)
    if group := port_group(stage.match):
        return _purpose_in_port_group(purpose, group[1])
    return _purpose_on_switch(purpose, stage.match)


def _purpose_in_port_group(purpose: str | None, group: str) -> str | None:
    if group.startswith(
        "ovn.sg."
    ):  # the priority of the node's rule lies within the range of a group's rules
        return "acl_sg_rule" if purpose == "acl_node_allow" else purpose
    return purpose if purpose in ("acl_np_allow", "acl_np_drop") and "." in group else None


def _purpose_on_switch(purpose: str | None, match: str) -> str | None:
    match purpose:
        case "acl_private_subnet" if _ANY_IP.search(match):
            return purpose
        # Kube-OVN adds these two for all pods, with the priority of NetworkPolicies (pkg/ovs/ovn-nb-acl.go).
        case "acl_np_allow" if match.startswith("nd ||"):
            return "acl_nd"
        case "acl_np_allow":
            return "acl_gateway" if _ONE_ADDRESS.fullmatch(match) else purpose
        case "acl_node_port_guard":
            return purpose if 'inport == "localnet.' in match else None
        case "acl_subnet_allow" | "acl_east_west" | "acl_node_allow":
            return purpose if _ONE_ADDRESS.search(match) and "port == " not in match else None
    return None
