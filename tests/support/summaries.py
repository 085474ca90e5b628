"""Results as short texts, to be recorded."""

import re
from collections.abc import Iterator
from typing import Any

from ko_tui.backend.commands.query import Result, to_json
from tests.support.folders import ROOT

_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def stable(text: str) -> str:
    """Return a text without what differs between runs and checkouts."""
    return _UUID.sub("UUID", text).replace(f"{ROOT}/", "")


def trace_summary(result: Result) -> str:
    """Return the verdict of a trace, and its hops apart from the tables that pass the packet."""
    return stable("\n".join(_trace_lines(to_json(result))))


def _trace_lines(trace: dict[str, Any]) -> Iterator[str]:
    for name in ("outcome", "reason", "headline", "cause", "decided", "notes", "next_steps", "shared"):
        yield f"{name}: {trace.get(name)}"
    for path in trace.get("paths", ()):  # a drop by kube-proxy alone has none
        for direction in ("request", "reply"):
            hops = (
                hop
                for hop in path.get(direction) or ()
                if hop["part"] != "table" or hop["effect"] not in ("passes", "rewrites")
            )
            yield from (" | ".join(map(str, (direction, *hop.values()))) for hop in hops)
