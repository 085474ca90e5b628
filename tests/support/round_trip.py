"""Trace a request and its reply."""

from collections.abc import Mapping
from typing import Any

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.connection.tracing import trace_reply, trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect


def traced(session: Cluster, line: str) -> str:
    """ "" when the way there and the way back are both delivered, else what stands against it."""
    try:
        there = trace_request(session, parse_line(line))
    except KoError as error:
        return error.what
    if there.explained.effect is not Effect.PASSES:
        return there.explained.headline
    back = trace_reply(session, there)
    return back.diagnosis.headline if back.works is False else ""


def json_hops(document: Mapping[str, Any]) -> list[Mapping[str, str]]:
    """Return the hops in the JSON of a trace, apart from the logical tables."""
    hops = (hop for path in document.get("paths", ()) for hop in (*path["request"], *path["reply"]))
    return [hop for hop in (*hops, *document.get("shared", ())) if hop["part"] != "table"]
