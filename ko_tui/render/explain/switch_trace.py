"""An explained ``ofproto/trace``."""

from collections.abc import Iterator

from ko_tui.backend.commands.explain.switch_trace import ExplainedSwitchTrace, SwitchPass
from ko_tui.ovn.explain.model import RegisterValue
from ko_tui.ovn.explain.openflow.lookups import LookupRow
from ko_tui.ovn.explain.wording import capitalize
from ko_tui.render.explain.openflow import release_line, table_line
from ko_tui.render.lines import BLANK, Line, padded, points, text_lines, warnings
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line, visible

LABEL_CELLS = 10


def switch_verdict_line(trace: ExplainedSwitchTrace) -> Line:
    """Return what the switch does with the packet."""
    return [(visible(trace.headline), "bad" if trace.has_failed else "good")]


def switch_trace_lines(trace: ExplainedSwitchTrace, *, everything: bool) -> Iterator[Line]:
    """Yield the verdict and the release, then each pass. ``everything`` adds the actions of each lookup."""
    yield switch_verdict_line(trace)
    yield from text_lines(trace.next_step, indent="  ")
    yield from warnings(trace.slow_path, "  ")
    yield from _release_lines(trace)
    for switch_pass in trace.passes:
        yield BLANK
        yield from _pass_lines(switch_pass, everything=everything)


def _release_lines(trace: ExplainedSwitchTrace) -> list[Line]:
    fitting = ", ".join(trace.fitting)
    if not any(switch_pass.flows for switch_pass in trace.passes):
        return []
    if len(trace.releases) > 1:
        text = tr(
            "The trace fits OVN {versions}. To name the tables in which they differ, set --ovn-version.",
            versions=fitting,
        )
        return text_lines(text, tone="dim")
    version = next(iter(trace.releases), None)
    if fitting and version not in trace.fitting:
        text = tr(
            "The tables are named as in OVN {version}, but the trace fits OVN {versions}. Set --ovn-version.",
            version=version,
            versions=fitting,
        )
        return warnings([text], "")
    return [release_line(version)]


def _pass_lines(switch_pass: SwitchPass, *, everything: bool) -> Iterator[Line]:
    if switch_pass.recirculation:
        yield [(visible(f"recirc({switch_pass.recirculation}) {switch_pass.resumed_because}"), "dim")]
    for lookup in switch_pass.flows:
        if lookup.is_idle and not everything:
            yield [
                (tr("OpenFlow table {table}", table=lookup.table), "dim"),
                (f"  {visible(lookup.title)}", "dim"),
            ]
        else:
            yield from _lookup_lines(lookup, everything=everything)
    if switch_pass.datapath_actions == "drop":
        yield [(tr("The datapath drops the packet."), "head")]
    elif switch_pass.words:
        yield [(tr("Datapath actions on the packet:"), "head")]
        yield from points(switch_pass.words, "   ")


def _lookup_lines(lookup: LookupRow, *, everything: bool) -> Iterator[Line]:
    yield table_line(lookup)
    if lookup.summary:
        yield _labelled(tr("Table"), [(lookup.summary, "")])
    match = tr("{match} (priority {priority})", match=capitalize(lookup.matches), priority=lookup.priority)
    yield _labelled(tr("Match"), [(tr("no flow matches") if lookup.no_match else visible(match), "")])
    for number, register in enumerate(lookup.registers):
        yield _labelled("" if number else tr("Sets"), _value_pieces(register))
    if everything:
        for number, action in enumerate(lookup.does):
            yield _labelled("" if number else tr("Action"), [(visible(action), "dim")])


def _value_pieces(register: RegisterValue) -> Line:
    meaning = register.fact or register.title
    return [
        (one_line(register.name), "name"),
        (f"={one_line(register.value)}", "code"),
        (f" {one_line(meaning)}" if meaning != register.name else "", ""),
    ]


def _labelled(label: str, text: Line) -> Line:
    return [(padded(f"   {label}", LABEL_CELLS), "dim"), *text]
