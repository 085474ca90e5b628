"""Why a branch of a trace ended, with the addresses and the policy that it was about."""

from collections.abc import Mapping, Sequence

from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.explain.labels import verdict_port_label
from ko_tui.ovn.explain.model import ExplainedStage
from ko_tui.ovn.explain.objects import ObjectNames, acl_name_object
from ko_tui.ovn.explain.other_platforms import SECURITY_GROUP_DROP
from ko_tui.ovn.explain.priorities import ACL_OFFSET, acl_use, admin_tier, group_rule_priority, port_group
from ko_tui.ovn.explain.trace.verdict import known_value, next_hop, packet_at
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Outcome, Stage
from ko_tui.ovn.reason import NOT_IN_TEXT, Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_LOG_NAME = regex(r'\blog\(name="([^"]+)"')
# OVN-Kubernetes has one such ACL for all policies of a namespace.
_DEFAULT_DENY = regex(r"^(?:NP:(?P<new>[^:]+):(?:In|E)gress$|(?P<old>[^:]+)_(?:in|e)gressDefaultDeny)")
_TIER_KINDS = {"1": "AdminNetworkPolicy", "3": "BaselineAdminNetworkPolicy"}
# The placeholders of each text ``reason.KEY``. Each is filled from the first of its fields that is known.
_PLACEHOLDERS: Mapping[str, Mapping[str, tuple[str, ...]]] = {
    "port_security_in": {"ip": ("ip4.src", "ip6.src", "arp.spa"), "mac": ("eth.src",)},
    "port_security_out": {"ip": ("ip4.dst", "ip6.dst"), "mac": ("eth.dst",)},
    "arp": {"ip": ("arp.spa",), "mac": ("arp.sha",)},
    "nd": {"ip": ("nd.target",), "mac": ("nd.tll",)},
    "loopback_ip": {"ip": ("ip4.dst", "ip6.dst")},
    "arp_request": {"ip": ("arp.tpa",)},
    "arp_reply": {"ip": ("arp.spa",)},
    "invalid_source": {"ip": ("ip4.src",)},
    "invalid_destination": {"ip": ("ip4.dst",)},
}


def drop_text(flow: Stage, datapath: str, pipeline: str, reason: Reason) -> str:
    """Return :func:`reason_text` for a dropping flow outside of any trace."""
    return reason_text(
        Outcome(Verdict.DROPPED, datapath, pipeline, reason=reason, decided=flow), (), ObjectNames()
    )


def reason_text(outcome: Outcome, stages: Sequence[ExplainedStage], names: ObjectNames) -> str:
    """Return the reason of an outcome as part of a sentence, as specific as the trace allows."""
    if outcome.reason in NOT_IN_TEXT:
        return text_for(f"reason.{outcome.reason}", port=verdict_port_label(outcome.port, names))
    if outcome.reason is Reason.ACL and outcome.decided is not None:
        specific = _describe_acl(outcome.decided, outcome.datapath, names)
    elif outcome.reason is Reason.ACL_DEFAULT and outcome.stage is not None:
        specific = _describe_default_drop(outcome.stage.name)
    elif outcome.reason is Reason.RESOLVE and (hop := next_hop(outcome, stages)):
        specific = text_for("reason.resolve", ip=hop)
    else:
        specific = _describe_with_addresses(outcome, packet_at(outcome, stages))
    return specific or section_text("outcomes", outcome.reason) or outcome.reason.value


def _describe_default_drop(stage: str) -> str:
    if "after_lb" in stage:
        return tr("no ACL allows it after load balancing (apply-after-lb), and default_acl_drop is set")
    return (
        tr("no ACL allows it at the receiver (to-lport), and default_acl_drop is set")
        if "_out_" in stage
        else tr("no ACL allows it at the sender (from-lport), and default_acl_drop is set")
    )


def _describe_with_addresses(outcome: Outcome, packet: Mapping[str, str]) -> str:
    """Return a reason that names the packet's addresses; "" if it has no such text, or an address is unknown."""
    key = _refine(outcome, packet)
    values = {name: known_value(packet, fields) for name, fields in _PLACEHOLDERS.get(key, {}).items()}
    return text_for(f"reason.{key}", **values) if values and all(values.values()) else ""


def _refine(outcome: Outcome, packet: Mapping[str, str]) -> str:
    """Return the case of the outcome's reason that applies to this packet."""
    match outcome.reason:
        case Reason.PORT_SECURITY:
            return "port_security_out" if outcome.pipeline == "egress" else "port_security_in"
        case Reason.LOOPBACK if _is_to_itself(packet):
            return "loopback_ip"
        case Reason.NEIGHBOUR:
            return {"1": "arp_request", "2": "arp_reply"}.get(packet.get("arp.op", ""), outcome.reason)
        case Reason.INVALID_ADDRESS:
            return (
                "invalid_destination"
                if packet.get("ip4.dst", "").startswith(("0.", "127."))
                else "invalid_source"
            )
    return outcome.reason


def _is_to_itself(packet: Mapping[str, str]) -> bool:
    destination = known_value(packet, ("ip4.dst", "ip6.dst"))
    return bool(destination) and destination in (packet.get("ip4.src"), packet.get("ip6.src"))


def _describe_acl(stage: Stage, switch: str, names: ObjectNames) -> str:
    """Return whose ACL refused the packet, by its port group or its logged name; "" if neither identifies it."""
    if stage.match.startswith("ct.inv"):
        return tr("the connection is invalid, or was blocked earlier")
    if acl_use(stage) == "acl_private_subnet":
        return tr("blocked by the default drop ACL of subnet {subnet}", subnet=switch)
    group = port_group(stage.match)
    if group == ("in", SECURITY_GROUP_DROP):
        return tr("no egress rule of the port's security groups allows it")
    if group == ("out", SECURITY_GROUP_DROP):
        return tr("no ingress rule of the port's security groups allows it")
    owner = names.for_match(stage.match, stage.version).known_port_group(group[1]) if group else None
    if owner is not None and (text := _describe_owner(owner, stage)):
        return text
    return _describe_logged_acl(stage) or _describe_port_group_acl(stage, names)


def _describe_logged_acl(stage: Stage) -> str:
    log = next(filter(None, map(_LOG_NAME.search, stage.actions)), None)
    if log is None:
        return ""
    if default_deny := _DEFAULT_DENY.match(log[1]):
        namespace = default_deny["new"] or default_deny["old"]
        return tr("no NetworkPolicy of namespace {namespace} allows it", namespace=namespace)
    policy = acl_name_object(log[1])
    if policy is None:
        return ""
    if policy.kind == "NetworkPolicy":
        return tr("blocked by NetworkPolicy {name}", name=policy.path)
    name = f"{policy.kind} {policy.path}"
    direction, _, number = policy.detail.partition(" ")
    if direction and number:
        return tr(
            "{direction} rule {number} of {name} denies it", name=name, direction=direction, number=number
        )
    return tr("{name} denies it", name=name)


def _describe_port_group_acl(stage: Stage, names: ObjectNames) -> str:
    group = port_group(stage.match)
    owner = names.port_group(group[1]) if group else None
    if group is None or owner is None:
        return ""
    tier = admin_tier(stage.match, stage.version)
    if tier and owner.kind in (
        "",
        "NetworkPolicy",
    ):  # the group's name only looks like that of a NetworkPolicy
        return tr("{name} denies it", name=f"{_TIER_KINDS[tier]} ({tr('port group {name}', name=group[1])})")
    return _describe_owner(owner, stage)


def _describe_owner(owner: ObjectRef, stage: Stage) -> str:
    if owner.kind == "NetworkPolicy":
        return (
            tr("blocked by NetworkPolicy {name}", name=owner.path) if acl_use(stage) == "acl_np_drop" else ""
        )
    if owner.kind.endswith("NetworkPolicy"):
        return tr("{name} denies it", name=f"{owner.kind} {owner.name}")
    if owner.kind != "SecurityGroup":
        return ""
    if acl_use(stage) == "acl_sg_deny_all":
        return tr("blocked by the port's security groups")
    priority = group_rule_priority(stage.priority - ACL_OFFSET) if stage.priority is not None else None
    if priority is None:
        return tr("blocked by a rule of security group {name}", name=owner.name)
    return tr(
        "blocked by security group {name}, rule with priority {number}", name=owner.name, number=priority
    )
