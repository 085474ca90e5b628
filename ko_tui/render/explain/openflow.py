"""Explained outputs of Open vSwitch: ``dump-flows``, ``ofproto/trace`` and ``dpctl/dump-flows``."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.commands.explain.openflow import (
    ExplainedDatapathDump,
    ExplainedDump,
    ExplainedSwitchTrace,
    SwitchPass,
)
from ko_tui.ovn.explain.openflow.explain import ExplainedOpenFlow
from ko_tui.ovn.output.ofproto_trace import OfVerdict
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.render.lines import BLANK, Line, points, text_lines, warnings
from ko_tui.texts.i18n import join, tr
from ko_tui.util.escaping import visible


def dump_lines(dump: ExplainedDump) -> Iterator[Line]:
    """Yield each flow with the purpose of its table, its match and its actions."""
    yield from text_lines(dump.headline, tone="strong")
    for flow in dump.flows:
        yield from _flow_lines(flow)
    if not dump.headline:
        yield _release_line(dump.version)


def switch_verdict_line(trace: ExplainedSwitchTrace) -> Line:
    """Return what the switch does with the packet."""
    has_failed = trace.verdict in (OfVerdict.DROPPED, OfVerdict.UNKNOWN)
    return [(visible(trace.headline), "bad" if has_failed else "good")]


def switch_trace_lines(trace: ExplainedSwitchTrace, *, everything: bool) -> Iterator[Line]:
    """Yield the verdict, then each pass with its lookups. ``everything`` adds the actions of each lookup."""
    yield switch_verdict_line(trace)
    yield from text_lines(trace.next_step, indent="  ")
    yield from warnings(trace.slow_path, "  ")
    for switch_pass in trace.passes:
        yield BLANK
        yield from _pass_lines(switch_pass, everything=everything)
    yield BLANK
    yield _release_line(trace.version)


def _pass_lines(switch_pass: SwitchPass, *, everything: bool) -> Iterator[Line]:
    if switch_pass.recirculation:
        yield [(visible(f"recirc({switch_pass.recirculation}) {switch_pass.resumed_because}"), "dim")]
    for lookup in switch_pass.flows:
        match = tr("{match}, priority {priority}", match=lookup.matches, priority=lookup.priority)
        yield _table_line(lookup)
        yield from text_lines(tr("no flow matches") if lookup.no_match else match, indent="   ")
        if everything:
            yield from text_lines(*lookup.does, tone="dim", indent="      ")
    yield [(tr("in the datapath"), "head")]
    yield from points(switch_pass.words, "   ")


def datapath_dump_lines(dump: ExplainedDatapathDump) -> Iterator[Line]:
    """Yield each flow of the datapath with its number of packets and its actions."""
    for flow in dump.flows:
        usage = [_describe_packets(flow.packets)]
        if flow.used is None:
            usage.append(tr("never used"))
        yield [(visible(flow.match), "strong")]
        yield [(f"   {'; '.join(usage)}", "dim")]
        yield from points(flow.words, "   ")


def _table_line(flow: ExplainedOpenFlow) -> Line:
    origin = tr("created from southbound row {cookie}...", cookie=flow.cookie)
    return [
        (tr("OpenFlow table {table}", table=flow.table), "strong"),
        (f"  {visible(flow.title)}", "" if flow.known else "warn"),
        (f"  {origin}" if flow.cookie else "", "dim"),
    ]


def _flow_lines(flow: ExplainedOpenFlow) -> Iterator[Line]:
    yield _table_line(flow)
    yield [(f"   {tr('if')} ", "dim"), (visible(flow.matches), "")]
    yield [(f"   {tr('then')} ", "dim"), (visible(join("; ", flow.does)), "")]
    if flow.packets is not None:
        yield [(f"   {_describe_packets(flow.packets)}", "dim")]
    yield [(f"   {visible(flow.source)}", "dim")]


def _describe_packets(count: int) -> str:
    return tr("packets seen: {count}", count=f"{count:,}")


def _release_line(version: OvnVersion | None) -> Line:
    if version is None:
        text = tr(
            "Unknown OVN release: its tables are not named. Set --ovn-version to one of {versions}.",
            versions=", ".join(KNOWN),
        )
        return [(text, "warn")]
    return [
        (
            tr(
                "Using the tables of OVN {version}. Select another release with --ovn-version.",
                version=version,
            ),
            "dim",
        )
    ]
