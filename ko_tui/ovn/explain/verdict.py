"""Why a branch of a trace ended as it did, with the addresses that it was about."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.explain.labels import object_label
from ko_tui.ovn.explain.model import ExplainedStage, Hop
from ko_tui.ovn.explain.objects import ObjectNames, acl_name_object, describe_object
from ko_tui.ovn.explain.priorities import (
    ACL_OFFSET,
    acl_purpose,
    admin_tier,
    group_rule_priority,
    policy_purpose,
)
from ko_tui.ovn.explain.symbolic_packet import UNKNOWN, RunningPacket
from ko_tui.ovn.explain.wording import in_parentheses
from ko_tui.ovn.output.trace_model import (
    GATEWAY_SNAT,
    IMPOSSIBLE_STATE,
    NO_PORT,
    NOT_IN_TEXT,
    REMOTE,
    UNFINISHED,
    Block,
    Outcome,
    Stage,
    Trace,
    Verdict,
)
from ko_tui.util.regex import regex

_PORT_GROUP = regex(r"\b(in|out)port == @([A-Za-z0-9._]+)")
_EVERY_IP = regex(r"(?:^|&& )\(?ip\)?$")  # the whole match of a private subnet's default drop
_BY_ADDRESS = regex(r"\bip[46]\.(?:src|dst) == ")
_LOG_NAME = regex(r'\blog\(name="([^"]+)"')
_DEFAULT_DENY = regex(  # of OVN-Kubernetes, one for all policies of a namespace
    r"^(?:NP:(?P<new>[^:]+):(?:In|E)gress$|(?P<old>[^:]+)_(?:in|e)gressDefaultDeny)"
)
_TIER_KINDS = {"1": "AdminNetworkPolicy", "3": "BaselineAdminNetworkPolicy"}
# Phrase ``reason.<key>`` -> its blanks, each from the first field of the packet that is known.
_BLANKS: Mapping[str, Mapping[str, tuple[str, ...]]] = {
    "port_security_in": {"ip": ("ip4.src", "ip6.src", "arp.spa"), "mac": ("eth.src",)},
    "port_security_out": {"ip": ("ip4.dst", "ip6.dst"), "mac": ("eth.dst",)},
    "arp": {"ip": ("arp.spa",), "mac": ("arp.sha",)},
    "nd": {"ip": ("nd.target",), "mac": ("nd.tll",)},
    "resolve": {"ip": ("reg0", "xxreg0")},
    "loopback_ip": {"ip": ("ip4.dst", "ip6.dst")},
    "arp_request": {"ip": ("arp.tpa",)},
    "arp_reply": {"ip": ("arp.spa",)},
    "invalid_source": {"ip": ("ip4.src",)},
    "invalid_destination": {"ip": ("ip4.dst",)},
}


def main_outcome(trace: Trace) -> Outcome | None:
    """The outcome that the verdict of the whole trace rests on: the first one with that verdict."""
    return next((outcome for outcome in trace.outcomes if outcome.verdict is trace.verdict), None)


def reason_text(outcome: Outcome, stages: Sequence[ExplainedStage], names: ObjectNames) -> str:
    """Return the reason in words, with the addresses where the packet is known, and with whose rule it was."""
    key = outcome.reason
    if key == "acl" and (text := _refusal(outcome, names)):
        return text
    if key == "acl_default" and outcome.stage is not None:  # each of the three sets of ACLs has its own
        name = outcome.stage.name
        return text_for(
            f"reason.default_{'lb' if 'after_lb' in name else 'out' if '_out_' in name else 'in'}"
        )
    if key in NOT_IN_TEXT:
        return text_for(f"reason.{key}", port=_port(outcome.port, names))
    packet = packet_at(outcome, stages)
    if exact := _exact(key, outcome.pipeline, packet):
        values = {blank: known_value(packet, fields) for blank, fields in _BLANKS[exact].items()}
        if all(values.values()):
            return text_for(f"reason.{exact}", **values)
    return section_text("outcomes", key) or key


def _exact(key: str, pipeline: str, packet: Mapping[str, str]) -> str:
    """The phrase of ``_BLANKS`` that fits the packet; "" where the words for all packets are exact."""
    match key:
        case "port_security":
            return "port_security_out" if pipeline == "egress" else "port_security_in"
        case "loopback" if _to_itself(packet):
            return "loopback_ip"
        case "neighbour" if packet.get("arp.op") in ("1", "2"):
            return "arp_request" if packet["arp.op"] == "1" else "arp_reply"
        case "invalid_address" if packet.get("ip4.dst", "").startswith(("0.", "127.")):
            return "invalid_destination"
        case "invalid_address":
            return "invalid_source"
    return key if key in _BLANKS else ""


def _refusal(outcome: Outcome, names: ObjectNames) -> str:
    """Whose rule refused the packet, by the ACL's name, or its port group and priority; "" when they do not tell."""
    stage = outcome.decided
    if stage is None:
        return ""
    purpose = acl_use(stage)
    group = port_group(stage.match)
    owner = names.port_group(group[1]) if group else None
    if purpose == "acl_private_subnet":
        return text_for("reason.acl_private_subnet", subnet=outcome.datapath)
    if rule := _named_rule(stage):
        return rule
    if group and (tier := admin_tier(stage.match)) and owner and owner.kind in ("", "NetworkPolicy"):
        return tr("{name} denies it", name=f"{_TIER_KINDS[tier]} ({tr('port group {name}', name=group[1])})")
    if owner is None:
        return ""
    if owner.kind.endswith("NetworkPolicy") and owner.kind != "NetworkPolicy":
        return tr("{name} denies it", name=f"{owner.kind} {owner.name}")
    if purpose == "acl_np_drop" and owner.kind == "NetworkPolicy":
        return text_for("reason.acl_np_drop", name=owner.path)
    if owner.kind == "SecurityGroup" and purpose == "acl_sg_deny_all":
        return text_for("reason.acl_sg_deny_all")
    if owner.kind == "SecurityGroup":
        number = group_rule_priority(stage.priority - ACL_OFFSET) if stage.priority is not None else None
        key = "reason.acl_sg_rule" if number is None else "reason.acl_sg_rule_priority"
        return text_for(key, name=owner.name, number=number)
    return ""


def _named_rule(stage: Stage) -> str:
    """The policy, and its rule, that the logged name of an ACL tells; "" when it is of no known form."""
    found = next(filter(None, map(_LOG_NAME.search, stage.actions)), None)
    if found and (isolated := _DEFAULT_DENY.match(found[1])):
        return tr(
            "no NetworkPolicy of namespace {namespace} allows it",
            namespace=isolated["new"] or isolated["old"],
        )
    policy = acl_name_object(found[1]) if found else None
    if policy is None:
        return ""
    name = f"{policy.namespace}/{policy.name}" if policy.namespace else policy.name
    if policy.kind == "NetworkPolicy":
        return text_for("reason.acl_np_drop", name=name)
    direction, _, number = policy.detail.partition(" ")
    if direction and number:
        return tr(
            "{direction} rule {number} of {name} denies it",
            name=f"{policy.kind} {name}",
            direction=direction,
            number=number,
        )
    return tr("{name} denies it", name=f"{policy.kind} {name}")


def port_group(match: str) -> tuple[str, str] | None:
    """``in`` or ``out`` and the port group that an ACL's match is about."""
    found = _PORT_GROUP.search(match)
    return (found[1], found[2]) if found else None


def next_hop(outcome: Outcome, stages: Sequence[ExplainedStage]) -> str:
    """The router's next hop where the branch ended, or "" when the trace does not tell."""
    return known_value(packet_at(outcome, stages), _BLANKS["resolve"]["ip"])


def packet_at(outcome: Outcome, stages: Sequence[ExplainedStage]) -> Mapping[str, str]:
    """The packet's known fields where the branch ended."""
    return next((made.packet for made in stages if made.stage is outcome.stage), {})


def egress_port(outcome: Outcome, stages: Sequence[ExplainedStage]) -> str:
    """Return the port for which the packet was where the branch ended; "" where that was not chosen yet."""
    blocks = (made.block for made in stages if made.stage is outcome.stage and made.block is not None)
    return next((block.outport for block in blocks if block.pipeline == "egress"), "")


def _to_itself(packet: Mapping[str, str]) -> bool:
    """A packet whose destination is its own sender."""
    return any(
        packet.get(f"{field}.dst", UNKNOWN) not in (UNKNOWN, "")
        and packet.get(f"{field}.dst") == packet.get(f"{field}.src")
        for field in ("ip4", "ip6")
    )


def known_value(packet: Mapping[str, str], fields: Sequence[str]) -> str:
    return next((packet[name] for name in fields if packet.get(name, UNKNOWN) != UNKNOWN), "")


# -- The verdict as one sentence, and the flow that decided --


SHOWN_PORTS = 5
"""Ports that a flooded packet's headline names; of more their number."""


def headline(
    trace: Trace, outcome: Outcome | None, decided: Stage | None, reason: str, names: ObjectNames
) -> str:
    """One sentence: what became of the packet, and why."""
    if outcome is None:
        if trace.errors:
            key = "headline.no_port" if "not specify ingress port" in trace.errors[0] else "headline.error"
            return text_for(key, message=trace.errors[0])
        alone = trace.flow and not any(isinstance(node, Block | Stage) for node in trace.children)
        return text_for("headline.packet_alone" if alone else "headline.unknown")
    match outcome.verdict:
        case Verdict.DELIVERED:
            ports = [_port(port, names) for port in dict.fromkeys(trace.outputs)]
            shown = ports[:SHOWN_PORTS]
            if len(ports) > SHOWN_PORTS:
                shown.append(tr("and {count} more", count=len(ports) - SHOWN_PORTS))
            listed = text_for("join.list").join(shown)
            if len(ports) == 1:
                return text_for("headline.delivered", ports=listed)
            return tr("Delivered to {count} ports: {ports}.", count=len(ports), ports=listed)
        case Verdict.REPLIED:
            if outcome.port:
                return tr("OVN answered {port}: {reason}.", port=_port(outcome.port, names), reason=reason)
            return text_for("headline.replied", reason=reason)
        case Verdict.CONTROLLER:
            return text_for("headline.controller", reason=reason)
        case Verdict.DROPPED:
            place = outcome.datapath
            if outcome.reason in NOT_IN_TEXT or not (decided or outcome.port or place):
                key = "dropped_bare"
            elif decided is None:
                key = "dropped_towards" if outcome.port else "dropped_on"
            elif not place:
                key = "dropped_in"
            else:
                key = "rejected" if outcome.reason == "reject" else "dropped"
            facts = {"datapath": place, "port": _port(outcome.port, names), "stage": decided and decided.name}
            return text_for(f"headline.{key}", reason=reason, **facts)
    if outcome.reason == REMOTE:
        if not outcome.datapath:
            return tr(
                "Leaves by {port} for another availability zone (OVN interconnection).", port=outcome.port
            )
        zone = remote_zone(outcome)
        key = "headline.remote_zone" if zone else "headline.remote"
        return text_for(key, datapath=outcome.datapath, port=outcome.port, zone=zone)
    if outcome.reason == IMPOSSIBLE_STATE:
        return text_for("headline.impossible_state")
    if outcome.reason in (GATEWAY_SNAT, NO_PORT):
        return text_for(f"headline.{outcome.reason}", datapath=outcome.datapath)
    if outcome.reason == UNFINISHED:
        if outcome.stage is None:
            return text_for("note.partial")
        return text_for("headline.unfinished", datapath=outcome.datapath, stage=outcome.stage.name)
    if trace.errors:
        return text_for("headline.error", message=trace.errors[0])
    return text_for("headline.unknown")


def remote_zone(outcome: Outcome) -> str:
    """Return the availability zone behind a port of a transit switch, which Kube-OVN names SWITCH-ZONE; else ""."""
    switch, dash, zone = outcome.port.partition(f"{outcome.datapath}-")
    return zone if dash and not switch and outcome.datapath else ""


def deciding_flow(outcome: Outcome | None, decided: Stage | None) -> str:
    """The flow that dropped the packet, and what Kube-OVN uses its priority for; "" where no flow did."""
    if outcome is None or outcome.verdict is not Verdict.DROPPED or outcome.reason in NOT_IN_TEXT:
        return ""
    if decided is None or decided.no_match or decided.priority is None:
        return ""
    key = "headline.decided" if decided.uuid else "headline.decided_short"
    text = text_for(key, match=decided.match, priority=decided.priority, uuid=decided.uuid)
    purpose = purpose_of(decided)
    return text_for("headline.purpose", text=text, purpose=purpose) if purpose else text


def purpose_of(stage: Stage) -> str:
    """What Kube-OVN uses the flow's priority for; empty when it has no fixed use there."""
    if stage.priority is None or stage.no_match:
        return ""
    key = None
    if "_acl" in stage.name:
        key = acl_use(stage)
    elif stage.name == "lr_in_policy":
        key = policy_purpose(stage.priority, stage.match)
    return (section_text("purposes", key) or "") if key else ""


def acl_use(stage: Stage) -> str | None:
    """Key of what Kube-OVN uses an ACL's flow for; None when its match is not one that Kube-OVN writes.

    The priority alone proves nothing: Neutron, OVN-Kubernetes and people by hand use the same numbers.
    """
    if stage.priority is None or not 2000 <= stage.priority < 32768:
        return None
    key = acl_purpose(stage.priority - ACL_OFFSET)
    group = port_group(stage.match)
    if group is not None:
        if group[1].startswith("ovn.sg."):  # the node's 3000 lies within the range of its rules
            return "acl_sg_rule" if key == "acl_node_allow" else key
        of_policy = key in ("acl_np_allow", "acl_np_drop") and "." in group[1]
        return key if of_policy else None
    if key == "acl_private_subnet":
        return key if _EVERY_IP.search(stage.match) else None
    if key == "acl_np_allow":
        return _always_allowed(stage.match)
    by_address = _BY_ADDRESS.search(stage.match) is not None and "port == " not in stage.match
    return key if by_address and key in ("acl_subnet_allow", "acl_east_west", "acl_node_allow") else None


def _always_allowed(match: str) -> str:
    """Rules of the priority of NetworkPolicies that Kube-OVN adds for all pods (pkg/ovs/ovn-nb-acl.go)."""
    if match.startswith("nd ||"):
        return "acl_nd"
    return "acl_gateway" if re.fullmatch(r"ip[46]\.(?:src|dst) == \S+", match) else "acl_np_allow"


def _port(name: str, names: ObjectNames) -> str:
    """Return the Kubernetes name of a port. Where only its form suggests one, OVN's name comes first."""
    if label := object_label(names.ports.get(name)):
        return label
    owner = names.port(name)
    return name + (in_parentheses(describe_object(owner)) if owner else "")


# -- Ports, switches and routers on the path --


_TRANSLATING = ("_lb", "nat", "defrag", "pre_stateful", "hairpin")


def enter_block(hops: list[Hop], block: Block) -> None:
    """Add what entering a pipeline tells: the first port, and the switch or router itself."""
    if block.kind == "ingress":
        if not hops and block.inport:
            hops.append(Hop("port", block.inport))
        first = next((child.name for child in block.children if isinstance(child, Stage)), "")
        hops.append(Hop("router" if first.startswith("lr_") else "switch", block.datapath))
    elif block.kind == "multicast" and _copies(block) > 1:
        _note(hops, tr("copied to {count} ports", count=_copies(block)))


def _copies(block: Block) -> int:
    return sum(1 for child in block.children if isinstance(child, Block) and child.kind == "egress")


def note_change(hops: list[Hop], before: RunningPacket, after: RunningPacket, stage: Stage) -> None:
    """Say on the present hop what a stage did to the addresses."""
    if not hops:
        return
    translates = any(part in stage.name for part in _TRANSLATING)
    for side, plain in (("dst", "hop.dnat"), ("src", "hop.snat")) if translates else ():
        old = before.endpoint(side)
        new = after.endpoint(side)
        if old and new and old != new:
            key = "hop.lb" if stage.name.startswith(("ls_in_lb", "ls_in_pre_stateful")) else plain
            new = tr("one of its endpoints") if UNKNOWN in new else new
            _note(hops, text_for(key, before=old, after=new))
    if stage.name in ("lr_in_ip_routing", "lr_in_policy", "lr_in_ip_routing_ecmp", "lr_in_policy_ecmp"):
        for register in ("reg0", "xxreg0"):
            if register in after.registers and before.registers.get(register) != after.registers[register]:
                key = "hop.policy" if stage.name.startswith("lr_in_policy") else "hop.route"
                if key == "hop.policy":
                    overruled = text_for("hop.route", address=before.registers.get(register, ""))
                    hops[-1].note = "; ".join(part for part in hops[-1].note.split("; ") if part != overruled)
                _note(hops, text_for(key, address=after.registers[register]))
    if stage.name == "ls_in_hairpin":
        _note(hops, tr("hairpin: the client is also the endpoint"))
    if stage.name == "lr_in_gw_redirect" and before.read("outport") != after.read("outport"):
        _note(hops, tr("by the gateway node"))


def leave_trail(
    hops: list[Hop], outcome: Outcome | None, decided: Stage | None, reason: str, others: int = 0
) -> list[Hop]:
    """The hops with their end: the port, the drop (by the stage that decided it), the reply or the controller.

    ``others`` is the number of further ports that copies of the packet reached.
    """
    if outcome is None:
        return hops
    match outcome.verdict:
        case Verdict.DELIVERED:
            notes = [outcome.port_type] if outcome.port_type else []
            notes += [tr("and {count} more", count=others)] if others else []
            hops.append(Hop("port", outcome.port, "; ".join(notes)))
        case Verdict.DROPPED:
            where = decided.name if decided else outcome.datapath
            where = outcome.port if outcome.reason in NOT_IN_TEXT else where
            hops.append(Hop("drop", where, tr("dropped: {reason}", reason=reason)))
        case Verdict.REPLIED:
            hops.append(Hop("reply", outcome.port, tr("{reason}", reason=reason)))
        case Verdict.CONTROLLER:
            hops.append(Hop("controller", outcome.datapath, reason))
    return hops


def _note(hops: list[Hop], text: str) -> None:
    if hops and text not in hops[-1].note:
        hops[-1].note = f"{hops[-1].note}; {text}" if hops[-1].note else text
