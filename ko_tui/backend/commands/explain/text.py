"""Find the outputs within a pasted text, explain each, and report where they contradict each other."""

from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.commands.explain import openflow, switch_trace
from ko_tui.backend.commands.explain.expressions import explain_if_expression
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.explain.sections import ExplainedSection, OutputKind, SectionContent
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.errors import UsageError
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.clues import text_clues
from ko_tui.ovn.explain.flow import explain_lines
from ko_tui.ovn.explain.flow_records import TruncatedJsonError, holds_records
from ko_tui.ovn.explain.model import ExplainedFlow, ExplainedTrace
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.openflow.trace_tables import fitting_releases
from ko_tui.ovn.explain.outputs.explain import explain_state, kind_of_free_text, quotes_message
from ko_tui.ovn.explain.outputs.fragments import explain_fragment
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output import ofproto_trace, ovn_trace
from ko_tui.ovn.output.ofproto_trace import OfTrace, OfVerdict
from ko_tui.ovn.output.pasted import as_printed
from ko_tui.ovn.output.sections import (
    LOOKUP,
    NOISE,
    STATES,
    UNSUPPORTED,
    Section,
    diff_sides,
    sections,
    whole_log,
)
from ko_tui.ovn.ovs_flow import read_flow
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

LONG_LOG = 1_000_000  # characters from which a log is not searched for other outputs
_REFUSED_FLOW = regex(r"Error OFP\w+ for: .*")
_FLOW_LINE = "), action=("  # in each flow of lflow-list
_MAX_QUOTED = 60  # characters of a line that cannot be explained


class Disagreement(Fault, frozen=True):
    key = "explain.disagreement"
    severity = Severity.CRITICAL


class DroppedBySwitch(Disagreement, frozen=True):
    title = N_("OVN delivers the packet, but Open vSwitch on the sender's node drops it: {reason}.")
    not_in_facts = ("reason",)
    reason: str


class ForwardedBySwitch(Disagreement, frozen=True):
    title = N_(
        "OVN drops the packet, but Open vSwitch on the sender's node forwards it: its flows are out of "
        "date, or the connection is already tracked there."
    )


class Skipped(Fault, frozen=True):
    key = "explain.skipped"
    severity = Severity.UNKNOWN


class IncompleteFlows(Skipped, frozen=True):
    title = N_("Skipped: {count} lines that are not complete flows.")
    count: int


class UnknownText(Skipped, frozen=True):
    title = N_("Not explained: {line!r} ...")
    line: str


class Listing(UnknownText, frozen=True):
    advice = N_("Listings are not explained. Run ko-tui status or ko-tui why POD.")
    kind: str


class ExplainContext(Struct, frozen=True):
    """What is known besides the text. Without a ``version``, the OVN release is inferred from the text."""

    version: OvnVersion | None = None
    names: ObjectNames | None = None
    objects: Mapping[str, ObjectRef] = field(
        default_factory=dict
    )  # by the addresses, ports, UUIDs and cookies
    releases: Sequence[OvnVersion] = KNOWN  # that an ofproto/trace can be of


def explain_text(text: str, context: ExplainContext | None = None) -> ExplainResult:
    """Explain each output within a text. Raises UsageError for truncated JSON."""
    context = context or ExplainContext()
    if expression := explain_if_expression(text, context.version or DEFAULT):
        return expression
    outputs = split_outputs(text)
    is_diff = diff_sides(text) is not None
    if is_diff and context.version is None:
        context = replace(context, releases=_common_releases(outputs))
    explained: list[ExplainedSection] = []
    skipped: list[Finding] = []
    for kind, section in outputs:
        content = _explain_output(kind, section, context)
        skipped += map(Finding.of, _skipped_text(kind, section, content))
        if kind and content:
            explained.append(ExplainedSection(kind, content, section.command))
    if not explained:
        return _nothing_explained(text, skipped)
    findings = [*map(Finding.of, _trace_disagreements(explained)), *skipped]
    return ExplainResult(
        ok=True, findings=findings, sections=explained, is_diff=is_diff, objects=context.objects
    )


def _nothing_explained(text: str, skipped: Sequence[Finding]) -> ExplainResult:
    """Return the result for a text without a known output. Text of no known kind needs no finding then."""
    if any(isinstance(finding.fault, Listing) for finding in skipped):
        return ExplainResult(ok=False, findings=skipped)
    if commands := explain_fragment(text):  # the lines of a traced script look like prompts
        return ExplainResult(ok=True, sections=[ExplainedSection("state", commands)])
    return ExplainResult(
        ok=False, findings=[each for each in skipped if isinstance(each.fault, IncompleteFlows)]
    )


def is_long_log(text: str) -> bool:
    """Return whether a text is long, and starts like a log."""
    return len(text) >= LONG_LOG and whole_log(text) is not None


def split_outputs(text: str) -> list[tuple[OutputKind | None, Section]]:
    """Return the outputs within a pasted text, each with its kind; None for text of no known kind."""
    if is_long_log(text):
        return [("state", Section("log", text))]
    parts = diff_sides(text) or (text,)
    outputs = (section for part in parts for section in _with_whole_logs(sections(as_printed(part))))
    return [(kind_of(section), section) for section in outputs]


def _with_whole_logs(outputs: Sequence[Section]) -> list[Section]:
    """Return the outputs, with the lines that a start script printed before a log as part of that log."""
    joined: list[Section] = []
    for section in outputs:
        before = joined[-1] if joined else None
        if before and (before.kind, section.kind) == ("", "log") and _is_script_output(before, section):
            joined[-1] = replace(section, text=before.text + section.text)
        else:
            joined.append(section)
    return joined


def _is_script_output(before: Section, log: Section) -> bool:
    return (
        before.command == log.command and not kind_of_free_text(before.text) and _has_known_lines(before.text)
    )


def _has_known_lines(text: str) -> bool:
    return quotes_message(text) or bool(text_clues(text))


def kind_of(section: Section) -> OutputKind | None:
    """Return the kind of an output, or None."""
    text = section.text
    if section.kind in UNSUPPORTED:
        return "flows" if section.kind == "records" and holds_records(text) else None
    if section.kind in STATES:
        return "state"
    if (_FLOW_LINE in text and "table=" in text) or holds_records(text):
        return "flows"
    if kind_of_free_text(text):
        return "state"
    if ovn_trace.is_trace(text):
        return "trace"
    return _kind_of_switch_output(section) or ("state" if _has_known_lines(text) else None)


def _kind_of_switch_output(section: Section) -> OutputKind | None:
    text = section.text
    if "Datapath actions:" in text or 'bridge("' in text or LOOKUP.search(text):
        return "ofproto"
    if ", actions:" in text and "packets:" in text:
        return "datapath"
    if "actions=" in _REFUSED_FLOW.sub("", text) and any(
        field in text for field in ("table=", "table_id=", "cookie=", "priority=")
    ):
        return "openflow"
    return "ofproto" if "ofproto/trace" in section.command else None  # it printed only an error


def _common_releases(outputs: Sequence[tuple[OutputKind | None, Section]]) -> list[OvnVersion]:
    """Return the releases that fit both sides of a diff, each of which may have too few tables to decide."""
    both = ofproto_trace.parse("\n".join(section.text for kind, section in outputs if kind == "ofproto"))
    return fitting_releases(switch_trace.lookups_of(both))


def _explain_output(
    kind: OutputKind | None, section: Section, context: ExplainContext
) -> SectionContent | None:
    match kind:
        case "trace":
            trace = ovn_trace.parse(section.text, context.version)
            return explain_trace(trace, version=context.version, names=context.names)
        case "flows":
            return _explain_flows(section.text, context.version)
        case "state":
            return explain_state(section.text, section.kind, section.command)
        case "openflow":
            return openflow.explain_dump(section, context.version)
        case "ofproto":
            return switch_trace.explain_switch_trace(section, context.version, context.releases)
        case "datapath":
            return openflow.explain_datapath_dump(section)
    return None


def _explain_flows(text: str, version: OvnVersion | None) -> list[ExplainedFlow]:
    try:
        return list(explain_lines(text, version=version))
    except TruncatedJsonError as error:
        raise UsageError(
            tr("{error}.", error=error), tr("Provide the complete output of ovn-sbctl --format=json.")
        ) from error


def _skipped_text(kind: OutputKind | None, section: Section, content: SectionContent | None) -> list[Skipped]:
    """Return a fault for the incomplete flows of a section, or for a section that could not be explained."""
    if kind == "flows" and isinstance(content, list):
        count = sum(_FLOW_LINE in line for line in section.text.splitlines()) - len(content)
        if count > 0:
            return [IncompleteFlows(count)]
    if content:
        return []
    line = NOISE.sub("", section.text).strip().partition("\n")[0][:_MAX_QUOTED]
    if section.kind in UNSUPPORTED:
        return [Listing(line, section.kind)]
    return [UnknownText(line)] if line else []


def _trace_disagreements(explained: Sequence[ExplainedSection]) -> Iterator[Disagreement]:
    """Yield a fault for each ofproto/trace that ends differently from the ovn-trace of its packet before it."""
    logical: ExplainedTrace | None = None
    for section in explained:
        if isinstance(section.content, ExplainedTrace):
            logical = section.content
        elif isinstance(section.content, switch_trace.ExplainedSwitchTrace) and logical is not None:
            if _have_same_addresses(logical.trace.flow, section.packet):
                yield from _compare_verdicts(logical, section.content.trace)
            logical = None


def _compare_verdicts(logical: ExplainedTrace, switch: OfTrace) -> Iterator[Disagreement]:
    if logical.effect is Effect.PASSES and switch.verdict is OfVerdict.DROPPED:
        yield DroppedBySwitch(switch_trace.describe_drop(switch))
    is_forwarded = switch.verdict in (OfVerdict.OUTPUT, OfVerdict.TUNNEL)
    if logical.effect is Effect.STOPS and is_forwarded and not _is_dropped_on_other_node(logical, switch):
        yield ForwardedBySwitch()


def _is_dropped_on_other_node(logical: ExplainedTrace, switch: OfTrace) -> bool:
    """Return whether the drop is in an egress pipeline that runs behind a tunnel, or behind an underlay's bridge."""
    ends_in_egress = any(outcome.stage and "_out_" in outcome.stage.name for outcome in logical.outcomes)
    bridges = {lookup.bridge for lookup in switch_trace.lookups_of(switch)}
    return ends_in_egress and (switch.verdict is OfVerdict.TUNNEL or len(bridges) > 1)


def _have_same_addresses(first_packet: str, second_packet: str) -> bool:
    """Return whether two packets have the same IP addresses. Ports are ignored, since one often lacks them."""
    _, first = read_flow(first_packet)
    _, second = read_flow(second_packet)
    return all(
        first.get(name, "") == second.get(name, "") for name in ("nw_src", "nw_dst", "ipv6_src", "ipv6_dst")
    )
