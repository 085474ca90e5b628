"""Trace a request and its reply."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.backend.paths.trace.return_path import trace_return_path
from ko_tui.backend.paths.trace.whole import trace_request
from ko_tui.errors import KoError
from ko_tui.ovn.verdict import Verdict


def traced(session: Cluster, line: str) -> str:
    """ "" when the way there and the way back are both delivered, else what stands against it."""
    try:
        there = trace_request(session, parse_line(line))
    except KoError as error:
        return error.what
    if there.explained.verdict is not Verdict.DELIVERED:
        return there.explained.headline
    back = trace_return_path(
        session, there
    )  # None for a hairpin: its reply is told by learned flows, which ovn-trace lacks
    return back.why if back is not None else ""
