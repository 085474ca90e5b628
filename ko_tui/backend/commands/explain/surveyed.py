"""Explain tables, registers and pipelines from the flows of a cluster, or else from those of the demo."""

from collections.abc import Sequence

from msgspec import UNSET

from ko_tui.backend.commands.explain.result import ExplainResult, FlowOrigin, TableExample
from ko_tui.backend.model.fault import Note
from ko_tui.backend.model.finding import Finding
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.explain.demo_flows import demo_survey
from ko_tui.ovn.explain.derived_terms import with_register_use, with_table_use
from ko_tui.ovn.explain.flow import explain_flow
from ko_tui.ovn.explain.flow_survey import FlowSurvey
from ko_tui.ovn.explain.glossary import REGISTERS, Term
from ko_tui.ovn.explain.numbered_tables import numbered_tables
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.pipeline_tables import list_pipeline
from ko_tui.ovn.layout.releases import PIPELINES
from ko_tui.ovn.output.lflow_list import Flow
from ko_tui.ovn.versions import OvnVersion
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.model.flows.pipeline import datapath_names
lazy from ko_tui.backend.model.flows.survey import flow_survey
lazy from ko_tui.backend.model.unread import UnreadError


class FlowsUnread(Note, frozen=True):
    key = "explain.flows_unread"
    title = N_("The flows of this cluster were not read. {reason}")
    not_in_facts = ("reason",)
    reason: str


def explain_terms(
    terms: Sequence[Term], findings: Sequence[Finding], cluster: Cluster | None
) -> ExplainResult:
    """Return terms with what the flows show about them, and an example for each table."""
    survey, origin, unread = _survey(cluster)
    derived = []
    examples = []
    for term in terms:
        if term.register and term.register.holds_in(survey.version):
            derived.append(with_register_use(term, term.register, survey.registers))
        elif term.is_stage and (table := survey.table(term.name)):
            derived.append(with_table_use(term, table.use, is_numbered=origin.source == "cluster"))
            if table.example:
                examples.append(_example(table.example, survey.version, cluster if not unread else None))
        else:
            derived.append(term)
    is_derived = any(new is not old for new, old in zip(derived, terms, strict=True))
    return ExplainResult(
        terms=derived,
        examples=examples,
        flows=origin if is_derived else UNSET,
        ok=True,
        findings=[*findings, *unread],
    )


def explain_topic(topic: str, version: OvnVersion, cluster: Cluster | None) -> ExplainResult:
    """Return the register map, or the tables of a pipeline. Without a cluster, those are of ``version``."""
    if topic == REGISTERS:
        survey, origin, unread = _survey(cluster)
        return ExplainResult(registers=survey.registers, flows=origin, ok=True, findings=unread)
    name = topic.replace(" ", "_")
    own, unread = _survey_cluster(cluster) if cluster else (None, [])
    counts = own.flow_counts(name) if own else {}
    origin = FlowOrigin("cluster" if counts else "release", version)
    return ExplainResult(
        pipeline=list_pipeline(name, version, counts), flows=origin, ok=True, findings=unread
    )


def explain_number(number: int, version: OvnVersion, cluster: Cluster | None) -> ExplainResult:
    """Explain the tables with a number, as a cluster or else ``version`` numbers them. Raises UsageError."""
    own, _ = _survey_cluster(cluster) if cluster else (None, [])
    pipelines = (list_pipeline(name, version, own.flow_counts(name) if own else {}) for name in PIPELINES)
    if terms := numbered_tables(number, pipelines, version):
        return explain_terms(terms, [], cluster)
    raise UsageError(
        tr("OVN {version} does not have table {number}.", version=version, number=number),
        tr("List the tables of a pipeline: {command}", command="explain switch ingress"),
    )


def _survey(cluster: Cluster | None) -> tuple[FlowSurvey, FlowOrigin, list[Finding]]:
    """Return the survey of a cluster; else that of the demo, with a finding if the cluster could not be read."""
    own, unread = _survey_cluster(cluster) if cluster else (None, [])
    if own:
        return own, FlowOrigin("cluster", own.version), []
    return demo_survey(), FlowOrigin("demo", demo_survey().version), unread


def _survey_cluster(cluster: Cluster) -> tuple[FlowSurvey | None, list[Finding]]:
    try:
        return flow_survey(cluster), []
    except KoError as error:
        return None, [Finding.of(FlowsUnread(UnreadError.of(error, "Logical_Flow").reason))]


def _example(flow: Flow, version: OvnVersion, cluster: Cluster | None) -> TableExample:
    names = ObjectNames()
    if cluster:
        names = datapath_names(cluster, flow.datapath)
    explained = explain_flow(
        flow.stage, flow.match, flow.actions, priority=flow.priority, version=version, names=names
    )
    return TableExample(flow.stage, flow.datapath, flow.priority, flow.match, flow.actions, explained)
