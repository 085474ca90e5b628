"""What an address set or a port group is for, by its name and its owner.

Source: the names that ovn-northd and kube-ovn-controller give to them.
"""

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.objects import POLICY_KINDS
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.catalog import find_text, text_for
from ko_tui.util.regex import regex

_BY_NAME = {
    "router_vips": regex(r"\$_rtr_lb_\d+_ip[46]"),
    "deny_all": regex(r"@ovn\.sg\.kubeovn_deny_all"),
    "associated": regex(r"\$ovn\.sg\..+\.associated\.v[46]"),
    "overlay_cidrs": regex(r"\$.+\.u2o_overlay_cidrs\.ip[46]"),
    "underlay_nodes": regex(r"\$.+\.u2o_exclude_ip\.ip[46]"),
}
_POLICY_RULE = regex(r"\$.+\.(ingress|egress)\.(allow|except)\.IPv[46]\.(\d+)")


def set_purpose(reference: str, owner: ObjectRef | None) -> str:
    """Return what ``$name`` or ``@name`` is for; "" if that is unknown."""
    if built_in := meaning_of("fields", reference):
        return built_in.meaning
    if key := next((key for key, pattern in _BY_NAME.items() if pattern.fullmatch(reference)), ""):
        return text_for(f"set.{key}")
    if rule := _POLICY_RULE.fullmatch(reference):
        return text_for(f"set.{rule[1]}_{rule[2]}", number=int(rule[3]) + 1)
    return _purpose_by_owner(reference, owner) if owner else ""


def _purpose_by_owner(reference: str, owner: ObjectRef) -> str:
    if owner.kind in POLICY_KINDS.values():
        return text_for("set.policy_pods" if reference.startswith("@") else "set.policy_peers")
    if owner.kind == "Subnet" and owner.owner is not None:
        return text_for("set.subnet_on_node")
    return find_text(f"set.of.{owner.kind}") or ""
