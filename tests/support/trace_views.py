"""One trace as the shell prints it, with -v, and as JSON, and the facts in which these differ."""

import re
import shlex
from collections.abc import Iterator
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, to_json
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.backend.commands.trace.reports import TraceReport
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.ovn.explain.dataflow import registers_set
from ko_tui.render.blocks import block_lines
from ko_tui.render.lines import plain
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.page import Page
from ko_tui.render.trace.command import render_trace

STAGE_ROW = re.compile(r"^ ?(\S) +(\d+) (l[sr]_(?:in|out)_\w+)", re.MULTILINE)
STAGE_COUNT = re.compile(r"(\d+) stages(?! of cop)")
_OTHER_WORDS = {
    Outcome.BLOCKED: re.compile(r"✖|\bFails\b|\b[Dd]ropped (?:by|on)\b"),
    Outcome.FAILS: re.compile(r"⊘|\b[Bb]locked(?: by|:)|\bdenies\b"),
}


class TraceViews(NamedTuple):
    """The outputs of one trace."""

    path: WholePath
    shell: str
    verbose: str
    document: dict[str, Any]


def trace_views(cluster: Cluster, line: str, columns: int = 80) -> TraceViews | None:
    """Return the outputs of a trace; None if no packet is sent."""
    query = TraceQuery(words=tuple(shlex.split(line)))
    report = query.run(cluster, Cancel(), Frontend())
    if not isinstance(report, TraceReport):
        return None
    shell, verbose = (
        "\n".join(map(plain, block_lines(render_trace(report, each, Page(columns)), print)))
        for each in (query, replace(query, verbose=True))
    )
    return TraceViews(WholePath(report.trace), shell, verbose, to_json(report))


def other_words(outcome: Outcome, text: str) -> list[str]:
    """Return the signs and words of another outcome in a text."""
    return _OTHER_WORDS[outcome].findall(text) if outcome in _OTHER_WORDS else []


def disagreements(views: TraceViews) -> Iterator[str]:
    """Yield each fact in which the outputs differ, after its kind and a colon."""
    path, shell, verbose, document = views
    outcome = path.result.outcome
    rows = [(int(table), name) for _, table, name in STAGE_ROW.findall(verbose)]
    counts = {len(rows), len(document["stages"]), *map(int, STAGE_COUNT.findall(shell + verbose))}
    if len(counts) > 1:
        yield f"count: {counts}"
    if rows != [(stage["table"], stage["stage"]) for stage in document["stages"]]:
        yield "stages: JSON has others than -v"
    if not (shell.startswith(outcome_sign(outcome)[0]) and document["outcome"] == outcome):
        yield "outcome: another sign or value"
    if others := {"verdict", "outcomes"} & document.keys():
        yield f"second outcome: {others}"
    is_by_flows = outcome is Outcome.BLOCKED or path.result.diagnosis.is_by_flows
    if is_by_flows and len({each["outcome"] for each in document["paths"]}) == 1:
        yield from (f"word: {word}" for word in set(other_words(outcome, shell + verbose)))
    if outcome is Outcome.BLOCKED and (document.get("object") or {}).get("name", "?") not in shell:
        yield "object: not that of the headline"
    yield from _missing_facts(path, shell)


def _missing_facts(path: WholePath, shell: str) -> Iterator[str]:
    words = "".join(shell.replace("│", "").split())
    printed = {(int(table), name) for _, table, name in STAGE_ROW.findall(shell)}
    for step in path.result.explained.steps:
        if "".join(step.text.split()) not in words or step.place not in words:
            yield f"step: {step.text}"
    if path.deciding_row().step or not path.stages or path.is_lost_before_stages:
        return
    stage = path.stages[path.deciding_stage()]
    if (stage.stage.table, stage.stage.name) not in printed and not path.result.explained.skips_stages:
        yield f"deciding stage: {stage.stage.name}"
    elif (stage.stage.table, stage.stage.name) in printed:
        values = (f"{each.name}={each.value}" for each in registers_set(stage))
        yield from (f"register: {value}" for value in values if value not in words)
