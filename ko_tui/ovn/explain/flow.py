"""Explain logical flows by themselves, without a packet."""

from collections.abc import Iterator

from msgspec.structs import replace

from ko_tui.ovn.explain.actions import action_sentences, parsed_actions
from ko_tui.ovn.explain.catalogue import meaning_of, purpose_text
from ko_tui.ovn.explain.flow_records import read_flows
from ko_tui.ovn.explain.match import MatchContext, match_objects, match_sentence
from ko_tui.ovn.explain.model import ExplainedFlow, RegisterValue
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.priorities import purpose_of
from ko_tui.ovn.explain.trace.stage import register_value
from ko_tui.ovn.language.actions import Assign, ResultCall, walk
from ko_tui.ovn.language.match import Expression, fields
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.layout.releases import infer_version
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr


def explain_flow(
    stage: str,
    match: str,
    actions: str,
    *,
    priority: int | None = None,
    version: OvnVersion = DEFAULT,
    names: ObjectNames | None = None,
) -> ExplainedFlow:
    """Explain a logical flow: its table, match, actions and the registers that it reads or writes."""
    context = MatchContext(version, stage, (names or ObjectNames()).for_match(match, version))
    meaning = meaning_of("stages", stage)
    tree = parse_or_none(match, version)
    return ExplainedFlow(
        stage=stage,
        title=meaning.title if meaning else tr("unknown table"),
        purpose=purpose_text(meaning) if meaning else tr("Unknown table: its flow is shown as is."),
        known=meaning is not None,
        priority=priority,
        use=purpose_of(Stage(0, stage, match=match, priority=priority)),
        match=match_sentence(match, context.for_reads()),
        actions=action_sentences(actions, context),
        registers=list(_explain_registers(_used_fields(tree, actions, version), context)),
        objects=match_objects(tree, context.names) if tree is not None else [],
    )


def explain_lines(text: str, *, version: OvnVersion | None = None) -> Iterator[ExplainedFlow]:
    """Explain each flow that ``lflow-list`` or ``list Logical_Flow`` printed. Raises TruncatedJsonError.

    Without ``version``, the release is inferred from the table numbers.
    """
    flows = list(read_flows(text))
    version = version or infer_version((flow.stage, flow.table) for flow in flows) or DEFAULT
    for flow in flows:
        explained = explain_flow(
            flow.stage, flow.match, flow.actions, priority=flow.priority, version=version
        )
        yield replace(
            explained, datapath=flow.datapath, pipeline=flow.pipeline, table=flow.table, uuid=flow.uuid
        )


def _used_fields(match: Expression | None, actions: str, version: OvnVersion) -> dict[str, str]:
    """Return each field that a flow tests or writes, with the value that it assigns, or ""."""
    values = {str(field): "" for field in fields(match)} if match is not None else {}
    for action in walk(parsed_actions(actions, version)):
        if isinstance(action, Assign):
            values[str(action.field)] = str(action.value)
        elif isinstance(action, ResultCall):
            values.setdefault(str(action.field), "")
    return values


def _explain_registers(values: dict[str, str], context: MatchContext) -> Iterator[RegisterValue]:
    return (register_value(name, value, context) for name, value in values.items() if context.register(name))
