"""Export an explained trace as text or JSON."""

import time
from datetime import datetime

from ko_tui.render.lines import BLANK, plain
from ko_tui.render.openflow import datapath_lines
from ko_tui.render.trace.commands import shell_commands
from ko_tui.render.trace.stages import MAX_CELLS, path_lines
from ko_tui.texts.i18n import for_shell, join, tr
from ko_tui.util.escaping import json_text, visible
lazy from ko_tui.backend.access.source import SourceInfo
lazy from ko_tui.backend.commands.query import to_json
lazy from ko_tui.backend.commands.trace.reporting import trace_report
lazy from ko_tui.backend.paths.connection.model import Connection

FORMATS = {".txt": "text", ".json": "json"}


def export(result: Connection, file_format: str, info: SourceInfo | None, taken_at: float) -> str:
    """Return the content of a file. ``file_format`` is a value of ``FORMATS``.

    It includes the cluster and the time ``taken_at``, in seconds since the epoch. Text has a snapshot's own time.
    """
    if file_format == "json":
        # Only JSON needs the report, whose import would delay the trace screen.
        return json_text(to_json(trace_report(result, info, taken_at)), indent=2) + "\n"
    if info is not None and info.taken_at:
        taken_at = datetime.fromisoformat(info.taken_at).timestamp()
    origin = describe_origin(result, info.label if info is not None else "", taken_at)
    return as_text(result, origin)


def describe_origin(result: Connection, cluster: str, taken_at: float) -> str:
    """Return when, where and how a trace ran; ``taken_at`` is in seconds since the epoch."""
    when = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(taken_at))
    release = result.explained.version
    parts = (
        tr("Traced {when}", when=when),
        tr("cluster {cluster}", cluster=cluster),
        tr("by {engine}", engine=result.leg.engine),
        f"OVN {release}" if release else "",
    )
    return visible(tr(join(", ", filter(None, parts))))


def summary_lines(result: Connection) -> list[str]:
    """Return the packet, the verdict, the notes and the next steps as plain lines."""
    explained = result.explained
    verdict = result.headline
    causes = filter(None, (explained.cause, explained.decided))
    notes = (f"! {note}" for note in explained.notes)
    steps = (f"> {for_shell(step)}" for step in explained.next_steps)
    return [visible(line) for line in (result.plan.request.line(), verdict, *causes, *notes, *steps)]


def as_text(result: Connection, origin: str = "") -> str:
    """Return the summary, all stages and the commands as plain text. ``origin`` is from :func:`describe_origin`."""
    lines = path_lines(result, MAX_CELLS, is_verbose=True)
    if result.datapath is not None:
        lines += [BLANK, [("=== OpenFlow", "")], BLANK, *datapath_lines(result.datapath)]
    stages = (plain(line).rstrip() for line in lines)
    commands = map(visible, shell_commands(result))
    return "\n".join([*summary_lines(result), *([origin] if origin else []), *stages, "", *commands]) + "\n"
