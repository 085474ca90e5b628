"""What a logical flow does, in the words of a trace.

The flow is treated as a stage, and ``effect.py`` words it. This module only adds what a trace takes from its packet:
whether it is dropped, its new addresses, and the results of lookups.
"""

from collections.abc import Sequence

from ko_tui.ovn.explain.actions import parsed_actions
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import registers_read
from ko_tui.ovn.explain.match import MatchContext, match_objects
from ko_tui.ovn.explain.model import EffectKey, ExplainedStage, StageEffect
from ko_tui.ovn.explain.priorities import purpose_of
from ko_tui.ovn.explain.rules import assignments, holds_acls, is_from_acl, verdict_of
from ko_tui.ovn.explain.trace.effect import acl_effect, acl_owner, named_endpoint, stage_effect
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.language.actions import Action, ActionCall, Exchange, Next, ResultCall, UnknownAction
from ko_tui.ovn.language.match_parser import parse_or_none, required_values
from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.ovn.output.trace_model import Stage, TraceLine
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr

MAX_NAMED_BACKENDS = 2
_TESTS = ("check_", "chk_lb", "chk_ecmp", "lookup_")  # actions whose title is the condition that they test


def flow_as_stage(flow: Flow, context: MatchContext) -> ExplainedStage:
    """Return a flow as the stage of any packet that matches it. Registers have the values that the flow spells out."""
    actions = parsed_actions(flow.actions, context.version)
    lines = [TraceLine("action", str(action)) for action in actions]
    stage = Stage(
        flow.table,
        flow.stage,
        match=flow.match,
        priority=flow.priority,
        uuid=flow.uuid,
        lines=lines,
        version=context.version,
    )
    tree = parse_or_none(flow.match, context.version)
    required = required_values(flow.match, context.version) if tree is not None else {}
    tested = {name: str(values[0]) for name, values in required.items() if len(values) == 1}
    read = registers_read(flow.match, (flow.actions,), context.version)
    explained = ExplainedStage(
        stage=stage,
        block=None,
        depth=0,
        datapath=flow.datapath,
        pipeline=flow.pipeline,
        title="",
        purpose="",
        known=meaning_of("stages", flow.stage) is not None,
        registers=[register_value(name, value, context) for name, value in assignments(actions).items()],
        reads=[register_value(name, tested.get(name, ""), context.for_reads()) for name in read],
        packet=tested,
        packet_before=tested,
        objects=match_objects(tree, context.names) if tree is not None else [],
        quiet=all(isinstance(action, Next) for action in actions),
        use=purpose_of(stage),
    )
    explained.effect = _packet_effect(flow, explained, actions, context) or stage_effect(
        explained, context.names
    )
    return explained


def _packet_effect(
    flow: Flow, stage: ExplainedStage, actions: Sequence[Action], context: MatchContext
) -> StageEffect | None:
    if any(isinstance(action, UnknownAction) for action in actions):
        return StageEffect("unknown_action", flow.actions, kind="doubt")
    verdict = verdict_of(flow.stage, flow.actions, context.version)
    is_applied_later = holds_acls(flow.stage) and flow.stage.endswith("_eval")
    if verdict in ("drop", "reject") and not is_applied_later:
        if not is_from_acl(stage.stage):
            return StageEffect(verdict, text_for(f"effect.{verdict}"), kind="drop")
        return acl_effect(
            EffectKey.DENIED if verdict == "drop" else EffectKey.REJECTED, flow.priority, acl_owner(stage)
        )
    return next(filter(None, (_action_effect(action, context) for action in actions)), None)


def _action_effect(action: Action, context: MatchContext) -> StageEffect | None:
    match action:
        case ActionCall(_, {"backends": [_, *_] as backends}):
            if len(backends) > MAX_NAMED_BACKENDS:
                return _rewrite("backends", count=len(backends))
            names = (named_endpoint(str(backend), context.names) for backend in backends)
            return _rewrite("backend", names=", ".join(names))
        case ActionCall("ct_dnat" | "ct_dnat_in_czone", arguments) if arguments:
            return _rewrite("dnat", address=":".join(map(str, arguments.values())))
        case ActionCall("ct_snat" | "ct_snat_in_czone", arguments) if arguments:
            return _rewrite("snat", address=":".join(map(str, arguments.values())))
        case ActionCall("ct_dnat" | "ct_dnat_in_czone" | "ct_snat" | "ct_snat_in_czone"):
            return _rewrite("same_nat")
        case ResultCall(name) if not name.startswith(("select", "ct_")):
            meaning = meaning_of("actions", name)
            title = meaning.title if meaning else name
            is_test = name.startswith(_TESTS)
            return StageEffect("lookup", tr("check for {condition}", condition=title) if is_test else title)
        case Exchange(left, right) if {left.name, right.name} == {"inport", "outport"}:
            return _rewrite("ports_swapped")
    return None


def _rewrite(key: str, **facts: object) -> StageEffect:
    return StageEffect(key, text_for(f"effect.{key}", **facts), kind="rewrite")
