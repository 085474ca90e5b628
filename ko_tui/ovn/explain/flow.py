"""One logical flow explained, and the lines of ``ovn-sbctl lflow-list`` taken apart for it."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.i18n import tr
from ko_tui.ovn.explain.actions import action_sentences, parsed_actions
from ko_tui.ovn.explain.catalogue import meaning_of, purpose_text
from ko_tui.ovn.explain.flow_records import read_flows
from ko_tui.ovn.explain.match import MatchContext, match_objects, match_sentence
from ko_tui.ovn.explain.model import ExplainedFlow, RegisterValue
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.releases import infer_version
from ko_tui.ovn.explain.values import describe_value
from ko_tui.ovn.explain.verdict import purpose_of
from ko_tui.ovn.language.actions import Assign, Result, walk
from ko_tui.ovn.language.match import Expression, fields, parsed
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.versions import DEFAULT, OvnVersion


def explain_flow(
    stage: str, match: str, actions: str, *, priority: int | None = None, version: OvnVersion = DEFAULT
) -> ExplainedFlow:
    """Explain a logical flow: its table, match, actions and the registers that it reads or writes."""
    context = MatchContext(version, stage, ObjectNames().for_match(match))
    text = meaning_of("stages", stage)
    tree = parsed(match, version)
    return ExplainedFlow(
        stage=stage,
        title=text.title if text else tr("unknown table"),
        purpose=purpose_text(text) if text else tr("Unknown table: its flow is shown as it is."),
        known=text is not None,
        priority=priority,
        use=purpose_of(Stage(0, stage, match=match, priority=priority)),
        match=match_sentence(match, context),
        actions=action_sentences(actions, context),
        registers=_registers(tree, actions, context),
        objects=match_objects(tree, context.names) if tree is not None else [],
    )


def explain_lines(text: str, *, version: OvnVersion | None = None) -> Iterator[ExplainedFlow]:
    """Explain every flow of lflow-list text; without ``version`` the release is inferred from its tables."""
    lines = list(read_flows(text))
    if version is None:
        version = infer_version((line.stage, line.table) for line in lines) or DEFAULT
    for line in lines:
        flow = explain_flow(line.stage, line.match, line.actions, priority=line.priority, version=version)
        flow.datapath = line.datapath
        flow.pipeline = line.pipeline
        flow.table = line.table
        flow.uuid = line.uuid
        yield flow


def _registers(match: Expression | None, actions: str, context: MatchContext) -> list[RegisterValue]:
    names = {str(ref): "" for ref in fields(match)} if match is not None else {}
    for action in walk(parsed_actions(actions, context.version)):
        if isinstance(action, Assign):
            names[str(action.field)] = str(action.value)
        elif isinstance(action, Result):
            names.setdefault(str(action.field), "")
    registers = []
    for name, assigned in names.items():
        register = context.register(name)
        text = meaning_of("registers", register.key) if register else None
        if register is not None and text is not None:
            shown = describe_value(register.kind, assigned) if assigned else ""
            fact = context.fact(name, assigned == "1") if assigned in ("0", "1") else ""
            registers.append(RegisterValue(name, text.title, text.meaning, assigned, shown, fact))
    return registers
