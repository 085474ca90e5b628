"""Summarize what each stage did to the traced packet, in a few words.

The first rule of ``_RULES`` that fits decides. The priorities of northd's own ACL flows are those of ovn-northd(8).
"""

from collections.abc import Callable, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.explain.catalogue import meaning_of, section_text
from ko_tui.ovn.explain.dataflow import registers_set
from ko_tui.ovn.explain.labels import address_label, port_label
from ko_tui.ovn.explain.model import EffectKey, ExplainedStage, StageEffect, Weight
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.priorities import ACL_OFFSET, NORTHD_PRIORITY, acl_use, admin_tier
from ko_tui.ovn.explain.rules import is_from_acl
from ko_tui.ovn.explain.trace.lossy_actions import Meter, lossy_actions
from ko_tui.ovn.explain.trace.reasons import reason_text
from ko_tui.ovn.explain.trace.symbolic_packet import NO_MAC, UNKNOWN, RunningPacket
from ko_tui.ovn.explain.trace.trail import ROUTING_STAGES
from ko_tui.ovn.explain.trace.verdict import known_value
from ko_tui.ovn.layout.register_layout import RegisterLayout
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Outcome
from ko_tui.ovn.packet import split_port, with_port
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_ACL_STAGE = regex(r"ls_(?:in|out)_acl(?:_after_lb)?(?:_eval)?")
_ROUTE = regex(r"\bip[46]\.(src|dst) == ([\da-f.:]+/\d+)")
_CALL = regex(r"(\w+) ?[({;]")
_CONNTRACK = ("ct_next", "ct_lb", "ct_dnat", "ct_snat")
# Without an address, these actions apply the NAT of the connection. For a reply they change the other end.
_RESTORES_SOURCE = {"ct_lb;": "lb", "ct_lb_mark;": "lb", "ct_dnat;": "dnat", "ct_dnat_in_czone;": "dnat"}
_RESTORES_DESTINATION = {"ct_snat;": "snat", "ct_snat_in_czone;": "snat"}
_POLICY_KINDS = ("NetworkPolicy", "SecurityGroup")


class _Visit(Struct, frozen=True):
    """A stage with its surroundings: the next stage of the same packet, and how the packet ended here, if it did."""

    explained: ExplainedStage
    following: ExplainedStage | None
    outcome: Outcome | None
    names: ObjectNames

    @property
    def name(self) -> str:
        return self.explained.stage.name

    @property
    def layout(self) -> RegisterLayout:
        return self.explained.stage.layout

    def sets(self, *bits: str) -> bool:
        """Return whether the stage sets one of these bits."""
        return self.runs(*(f"{bit} = 1;" for bit in bits))

    def runs(self, *prefixes: str) -> bool:
        """Return whether an action of the stage begins with one of the prefixes."""
        return any(action.startswith(prefixes) for action in self.explained.stage.actions)

    def wrote(self, *fields: str) -> str:
        """Return the value that the stage gave to the first of the fields that it wrote; "" if it wrote none."""
        return next((value.value for value in self.explained.registers if value.name in fields), "")


def add_effects(stages: Sequence[ExplainedStage], outcomes: Sequence[Outcome], names: ObjectNames) -> None:
    """Set ``effect`` of every stage of a trace."""
    outcome_at = {id(outcome.stage): outcome for outcome in reversed(outcomes)}
    following = {index - stages[index].distance: stages[index] for index in reversed(range(len(stages)))}
    for index, stage in enumerate(stages):
        stage.effect = stage_effect(stage, names, following.get(index), outcome_at.get(id(stage.stage)))


def stage_effect(
    stage: ExplainedStage,
    names: ObjectNames,
    following: ExplainedStage | None = None,
    outcome: Outcome | None = None,
) -> StageEffect:
    """Return what a stage does. In a trace it has a ``following`` stage, or an ``outcome`` if the packet ends in it."""
    visit = _Visit(stage, following, outcome, names)
    return next(filter(None, (rule(visit) for rule in _RULES)))


def sets_next_hop(stage: ExplainedStage) -> bool:
    """Return whether a route or a router policy chooses the next hop in this stage."""
    flow = stage.stage
    return flow.name in ROUTING_STAGES and any(
        value.name in flow.layout.next_hops for value in stage.registers
    )


def _effect(key: str, weight: Weight, /, **facts: object) -> StageEffect:
    return StageEffect(key, text_for(f"effect.{key}", **facts), weight)


def _rewrite(key: str, weight: Weight, /, **facts: object) -> StageEffect:
    return StageEffect(key, text_for(f"effect.{key}", **facts), weight, "rewrite")


def _outcome(visit: _Visit) -> StageEffect | None:
    outcome = visit.outcome
    if outcome is None or (outcome.reason is Reason.LOOPBACK and visit.following is not None):
        return None  # a flood skips the input port and continues
    if outcome.verdict in (Verdict.DELIVERED, Verdict.REPLIED):
        return _effect("delivered", Weight.DETAIL, port=port_label(outcome.port, visit.names))
    if outcome.reason is Reason.RESOLVE:
        hop = known_value(visit.explained.packet, visit.layout.next_hops) or UNKNOWN
        key = "waits_for_nd" if ":" in hop else "waits_for_arp"
        return StageEffect(key, text_for(f"effect.{key}", hop=hop), Weight.MAJOR, "doubt")
    reason = reason_text(outcome, [visit.explained], visit.names)
    if outcome.decided not in (None, visit.explained.stage):  # the stage that decided names the rule
        reason = text_for("effect.verdict_drop")
    elif outcome.reason is Reason.MISROUTED:  # a row has room for one name of the port
        reason = text_for("reason.misrouted", port=port_label(outcome.port, visit.names))
    if outcome.verdict is not Verdict.DROPPED:
        return StageEffect(outcome.reason, reason, Weight.MAJOR, "doubt")
    is_by_policy = is_from_acl(visit.explained.stage) and acl_owner(visit.explained)
    return StageEffect(outcome.reason, reason, Weight.MAJOR, "block" if is_by_policy else "drop")


def _reply(visit: _Visit) -> StageEffect | None:
    replies = {
        "arp": visit.runs("arp.op = 2;"),
        "nd": visit.runs("nd_na"),
        "icmp": visit.runs("icmp4.type = 0;", "icmp6.type = 129;"),
        "dhcp": visit.name == "ls_in_dhcp_response",
        "dns": visit.name == "ls_in_dns_response",
        "nd_ra": visit.name == "lr_in_nd_ra_response",
    }
    kind = next((kind for kind, is_sent in replies.items() if is_sent and not visit.explained.quiet), "")
    return _rewrite("reply", Weight.MAJOR, reply=section_text("outcomes", kind)) if kind else None


def _translation(visit: _Visit) -> StageEffect | None:
    before = RunningPacket(visit.explained.packet_before)
    after = RunningPacket(visit.explained.packet)
    if before.endpoint("dst") != after.endpoint("dst"):
        target = named_endpoint(after.endpoint("dst"), visit.names)
        effect = _rewrite("new_destination", Weight.MAJOR, before=before.endpoint("dst"), after=target)
        return _as_reversal(effect, visit, _RESTORES_DESTINATION, target)
    if before.endpoint("src") != after.endpoint("src"):
        addresses = [split_port(packet.endpoint("src"))[0] for packet in (before, after)]
        effect = _rewrite("new_source", Weight.MAJOR, before=addresses[0], after=addresses[1])
        return _as_reversal(effect, visit, _RESTORES_SOURCE, addresses[1])
    return None


def _as_reversal(effect: StageEffect, visit: _Visit, undone: Mapping[str, str], address: str) -> StageEffect:
    """Return a rewrite in the words for a reply, if one of the ``undone`` actions caused it."""
    key = next((key for action, key in undone.items() if visit.runs(action)), "")
    return replace(effect, text=text_for(f"effect.undone.{key}", address=address)) if key else effect


def named_endpoint(endpoint: str, names: ObjectNames) -> str:
    """Return ``web-1:8080`` for the address and port of a pod."""
    if UNKNOWN in endpoint:
        return tr("one of its endpoints")
    address, port = split_port(endpoint)
    owner = names.addresses.get(address)
    return with_port(owner.name, port) if owner is not None else endpoint


def _acl(visit: _Visit) -> StageEffect | None:
    stage = visit.explained.stage
    if not _ACL_STAGE.fullmatch(stage.name) or stage.priority is None:
        return None
    if stage.priority < ACL_OFFSET:
        return _no_acl_matches(visit)
    if stage.priority >= NORTHD_PRIORITY:
        return _built_in_acl(visit)
    layout = stage.layout
    bits = {
        layout.acl_allow: EffectKey.ALLOWED,
        layout.acl_drop: EffectKey.DENIED,
        layout.acl_reject: EffectKey.REJECTED,
    }
    verdict = next((verdict for bit, verdict in bits.items() if visit.sets(bit)), None)
    verdict = verdict or (EffectKey.PASSED if stage.name.endswith("_eval") else EffectKey.ALLOWED)
    return acl_effect(verdict, stage.priority, acl_owner(visit.explained))


def acl_effect(verdict: str, priority: int, owner: str) -> StageEffect:
    """Return the effect of an ACL whose flow has a ``priority``. Only one with an ``owner`` blocks; others drop."""
    rule = owner or tr("an ACL of priority {priority}", priority=priority - ACL_OFFSET)
    if verdict not in (EffectKey.DENIED, EffectKey.REJECTED):
        return _effect(verdict, Weight.MAJOR, rule=rule)
    text = text_for(
        "effect.dropped" if verdict == EffectKey.DENIED and not owner else f"effect.{verdict}", rule=rule
    )
    return StageEffect(verdict, text, Weight.MAJOR, "block" if owner else "drop")


def mark_loss(stage: ExplainedStage, policy: ObjectRef | None) -> None:
    """Set the effect of a stage that loses the packet: it is blocked by a ``policy``, or else dropped by an ACL."""
    verdict = EffectKey.REJECTED if stage.effect.rejects else EffectKey.DENIED
    effect = acl_effect(verdict, stage.stage.priority or 0, _policy_name(policy) if policy else "")
    stage.effect = replace(effect, key=stage.effect.key)


def _policy_name(policy: ObjectRef) -> str:
    return policy.path if policy.kind == "NetworkPolicy" else f"{policy.kind} {policy.path}"


def _no_acl_matches(visit: _Visit) -> StageEffect:
    """Return the default of an ACL stage. With tiers, OVN evaluates the stage once for each of them."""
    is_applied = visit.following is not None and "next;" in visit.following.stage.actions
    if visit.name.endswith("_eval") and not is_applied and not visit.sets(visit.layout.acl_allow):
        return _effect(EffectKey.NO_RULE_IN_TIER, Weight.DETAIL)
    return _effect("no_rule", Weight.MAJOR)


def _built_in_acl(visit: _Visit) -> StageEffect:
    terms = visit.explained.stage.match.split(" && ")
    if visit.sets(visit.layout.acl_drop):
        return StageEffect("bad_connection", text_for("effect.bad_connection"), Weight.MAJOR, "drop")
    if "ct.rpl" in terms:
        return _effect("allowed_reply", Weight.MAJOR)
    if "ct.rel" in terms:
        return _effect("allowed_related", Weight.MAJOR)
    return _effect("no_acls" if terms == ["1"] else "always_allowed", Weight.MINOR)


def acl_owner(stage: ExplainedStage) -> str:
    """Return the policy or security group behind an ACL, else its purpose; "" if neither is known."""
    owner = next((owner for owner in stage.objects if owner.kind.endswith(_POLICY_KINDS)), None)
    if owner is not None and owner.kind == "SecurityGroup" and acl_use(stage.stage) == "acl_sg_deny_all":
        return tr("the default of security groups")
    if owner is not None:
        return _policy_name(owner)
    if tier := admin_tier(stage.stage.match, stage.stage.version):
        return text_for(f"effect.owner.tier{tier}")
    use = acl_use(stage.stage)
    if use in ("acl_node_allow", "acl_gateway", "acl_subnet_allow", "acl_private_subnet", "acl_east_west"):
        return text_for(f"effect.owner.{use}")
    return ""


def _acl_hints(visit: _Visit) -> StageEffect | None:
    if not visit.name.endswith("_acl_hint"):
        return None
    may_allow = visit.sets(visit.layout.hint_allow_new, visit.layout.hint_allow)
    may_drop = visit.sets(visit.layout.hint_drop, visit.layout.hint_block)
    return _effect("any_acl", Weight.DETAIL) if may_allow and may_drop else None


def _acl_verdict(visit: _Visit) -> StageEffect | None:
    if "_acl" not in visit.name or not visit.name.endswith("_action"):
        return None
    if visit.runs("next("):
        return _effect(EffectKey.NEXT_TIER, Weight.DETAIL, tier=visit.wrote(visit.layout.acl_tier))
    has_verdict = f"{visit.layout.acl_allow} == 1" in visit.explained.stage.match
    return _effect("verdict_allow" if has_verdict else "default_allow", Weight.DETAIL)


def _route(visit: _Visit) -> StageEffect | None:
    route = _ROUTE.search(visit.explained.stage.match)
    if visit.name != "lr_in_ip_routing" or route is None:
        return None
    side, prefix = route.groups()
    if side == "src":
        prefix = tr("from {prefix}", prefix=prefix)
    elif prefix.endswith("/0"):
        prefix = tr("default route")
    if visit.runs(f"{visit.layout.next_hop4} = ip4.dst", f"{visit.layout.next_hop6} = ip6.dst"):
        return _rewrite(EffectKey.CONNECTED, Weight.MAJOR, prefix=prefix)
    if hop := visit.wrote(*visit.layout.next_hops):
        return _rewrite("routed", Weight.MAJOR, prefix=prefix, hop=hop)
    return _rewrite("several_hops", Weight.MAJOR, prefix=prefix)


def _router_policy(visit: _Visit) -> StageEffect | None:
    if visit.name not in ROUTING_STAGES:
        return None
    if hop := visit.wrote(*visit.layout.next_hops):
        return _rewrite("rerouted" if visit.name == "lr_in_policy" else "next_hop", Weight.MAJOR, hop=hop)
    if visit.name == "lr_in_policy" and visit.wrote(visit.layout.ecmp_member):
        return _effect("rerouted_ecmp", Weight.MAJOR)
    if visit.name == "lr_in_policy":
        return _effect("as_routed", Weight.MINOR)
    return _effect("single_hop", Weight.DETAIL)


def _next_hop_mac(visit: _Visit) -> StageEffect | None:
    if visit.name != "lr_in_arp_resolve" or not visit.wrote("eth.dst"):
        return None
    hop = address_label(known_value(visit.explained.packet, visit.layout.next_hops), visit.names)
    if visit.wrote("eth.dst") == NO_MAC:
        return _effect("mac_unknown", Weight.MINOR, hop=hop)
    return _rewrite("mac_of", Weight.MINOR, hop=hop)


def _output_port(visit: _Visit) -> StageEffect | None:
    port = visit.wrote("outport")
    if not port:
        return None
    if port == "_MC_flood_l2":
        return _effect("copied_and_flooded" if visit.runs("clone") else "flooded_l2", Weight.MINOR)
    if port.startswith("_MC_"):
        return _effect("flooded_unknown" if port == "_MC_unknown" else "flooded", Weight.MINOR)
    if port.startswith("cr-"):
        return _effect("to_gateway", Weight.MINOR)
    if port in ("none", UNKNOWN):
        return _effect("no_port", Weight.DETAIL)
    if visit.runs("outport = inport"):
        return _rewrite("returned", Weight.MAJOR)
    label = port_label(port, visit.names)
    return _effect("to_port", Weight.DETAIL if label == port else Weight.MINOR, port=label)


def _mirror(visit: _Visit) -> StageEffect | None:
    port = visit.explained.stage.mirror_port
    return _effect("mirror", Weight.MAJOR, port=port) if port else None


def _qos(visit: _Visit) -> StageEffect | None:
    if dscp := visit.wrote("ip.dscp"):
        return _rewrite("dscp", Weight.MAJOR, value=dscp)
    meter = next(lossy_actions([visit.explained]), None)
    return StageEffect("rate_limit", meter.text, Weight.MAJOR) if isinstance(meter, Meter) else None


def _conntrack(visit: _Visit) -> StageEffect | None:
    if visit.runs("ct_snat_to_vip"):
        return _rewrite("source_is_service", Weight.MAJOR)
    if visit.runs("ct_commit"):
        return _effect("committed", Weight.DETAIL)
    if visit.runs("ct_clear"):
        return _effect("state_cleared", Weight.DETAIL)
    if not visit.runs(*_CONNTRACK):
        return None
    flags = visit.following.packet.get("ct_state", "").split("|") if visit.following is not None else []
    state = next((flag for flag in ("inv", "rpl", "rel", "new", "est") if flag in flags), "unknown")
    return _effect(f"tracked.{state}", Weight.MINOR)


def _fixed_step(visit: _Visit) -> StageEffect | None:
    """Return the effect of a table that does the same to every packet that it lets pass."""
    if visit.name == "lr_in_admission":
        is_multicast = visit.explained.stage.match.startswith("eth.mcast")
        return _effect("admitted_multicast" if is_multicast else "admitted", Weight.DETAIL)
    if visit.name == "lr_in_gw_redirect" and visit.wrote("eth.src"):
        return _effect("stays_on_node", Weight.DETAIL)
    if visit.name.endswith(("_pre_acl", "_pre_lb")) and visit.explained.quiet:
        return _effect("skips_conntrack", Weight.DETAIL)
    if visit.runs("clone"):
        return _effect("looped" if visit.name == "lr_out_egr_loop" else "copied", Weight.MINOR)
    if visit.runs("put_arp", "put_nd", "put_fdb"):
        return _effect("mac_learned", Weight.MINOR)
    if visit.runs("mac_cache_use"):
        return _effect("mac_in_use", Weight.DETAIL)
    if visit.explained.stage.actions[:1] == ["output;"]:
        return _effect("output", Weight.DETAIL)
    return None


def _registers(visit: _Visit) -> StageEffect | None:
    """Return what the registers that the stage set mean: those that are not zero, else the first."""
    registers = registers_set(visit.explained)
    if not registers:
        return None
    shown = [register for register in registers if register.value != "0"] or registers[:1]
    texts = [
        register.fact or tr("{title}: {value}", title=register.title, value=register.shown)
        for register in shown
    ]
    return StageEffect(EffectKey.REGISTERS, tr("; ").join(texts), Weight.DETAIL)


def _other(visit: _Visit) -> StageEffect:
    stage = visit.explained
    if stage.quiet:
        return StageEffect(EffectKey.UNCHANGED, text_for("effect.continues"), Weight.DETAIL)
    if not stage.stage.actions:
        return _effect(EffectKey.UNCHANGED, Weight.DETAIL)
    if not stage.known:
        return StageEffect("unknown_stage", " ".join(stage.stage.actions), Weight.MAJOR, "doubt")
    actions = [_action_title(action) for action in stage.stage.actions if action != "next;"]
    return StageEffect("action", tr("; ").join(actions), Weight.DETAIL)


def _action_title(action: str) -> str:
    call = _CALL.match(action)
    meaning = meaning_of("actions", call[1]) if call else None
    return meaning.title if meaning else action.removesuffix(";")


_RULES: tuple[Callable[[_Visit], StageEffect | None], ...] = (
    _outcome,
    _reply,
    _translation,
    _acl,
    _acl_hints,
    _acl_verdict,
    _route,
    _router_policy,
    _next_hop_mac,
    _output_port,
    _mirror,
    _qos,
    _conntrack,
    _fixed_step,
    _registers,
    _other,
)
