"""Explained outputs of Open vSwitch: ``dump-flows`` and ``dpctl/dump-flows``."""

from collections.abc import Iterator

from ko_tui.backend.commands.explain.openflow import (
    ExplainedDatapathDump,
    ExplainedDump,
)
from ko_tui.ovn.explain.openflow.explain import ExplainedOpenFlow
from ko_tui.ovn.versions import KNOWN, OvnVersion
from ko_tui.render.lines import Line, points, text_lines
from ko_tui.texts.i18n import join, tr
from ko_tui.util.escaping import visible


def dump_lines(dump: ExplainedDump) -> Iterator[Line]:
    """Yield each flow with the purpose of its table, its match and its actions."""
    yield from text_lines(dump.headline, tone="strong")
    for flow in dump.flows:
        yield from _flow_lines(flow)
    if not dump.headline:
        yield release_line(dump.version)


def datapath_dump_lines(dump: ExplainedDatapathDump) -> Iterator[Line]:
    """Yield each flow of the datapath with its number of packets and its actions."""
    for flow in dump.flows:
        usage = [_describe_packets(flow.packets)]
        if flow.used is None:
            usage.append(tr("never used"))
        yield [(visible(flow.match), "strong")]
        yield [(f"   {'; '.join(usage)}", "dim")]
        yield from points(flow.words, "   ")


def table_line(flow: ExplainedOpenFlow) -> Line:
    """Return the number and purpose of a flow's table, and the row that the flow was made from."""
    origin = tr("created from southbound row {cookie}...", cookie=flow.cookie)
    return [
        (tr("OpenFlow table {table}", table=flow.table), "strong"),
        (f"  {visible(flow.title)}", "" if flow.known else "warn"),
        (f"  {origin}" if flow.cookie else "", "dim"),
    ]


def _flow_lines(flow: ExplainedOpenFlow) -> Iterator[Line]:
    yield table_line(flow)
    yield [(f"   {tr('if')} ", "dim"), (visible(flow.matches), "")]
    yield [(f"   {tr('then')} ", "dim"), (visible(join("; ", flow.does)), "")]
    if flow.packets is not None:
        yield [(f"   {_describe_packets(flow.packets)}", "dim")]
    yield [(f"   {visible(flow.source)}", "dim")]


def _describe_packets(count: int) -> str:
    return tr("packets seen: {count}", count=f"{count:,}")


def release_line(version: OvnVersion | None) -> Line:
    """Return which release names the tables, or that it is unknown."""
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
