"""Verdicts beside real connections: ``make test-cluster`` records them, and a unit test replays them."""

from pathlib import Path

import msgspec

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.trace.query import TraceQuery
from ko_tui.errors import KoError


class Result(msgspec.Struct, frozen=True):
    """A connection. ``line`` has the arguments of ``trace``; ``real`` is "ok", or the error of the socket.

    The ``outcome`` "read" is Allowed for a path that was read to its end.
    """

    name: str
    line: str
    is_inside: bool
    real: str
    outcome: str

    @property
    def grade(self) -> str:
        """Either "right", "wrong" or "unknown". A path inside the cluster must be read to its end."""
        if self.outcome in {"not_checked", "refused"}:
            return "unknown"
        if (self.outcome in {"delivered", "read", "allowed"}) != (self.real == "ok"):
            return "wrong"
        return "unknown" if self.is_inside and self.outcome == "allowed" else "right"


def trace(cluster: Cluster, line: str) -> tuple[str, str]:
    """Return the outcome and the headline of a trace without a probe, or "refused" and the error."""
    try:
        result = TraceQuery(tuple(line.split())).run(cluster)
    except KoError as error:
        return "refused", str(error)
    is_read = result.outcome == "allowed" and result.trace.is_whole
    return "read" if is_read else result.outcome.value, result.headline


def write_results(snapshot: Path, results: list[Result]) -> None:
    """Write the results beside their snapshot, one on each line."""
    snapshot.with_suffix(".jsonl").write_bytes(msgspec.json.Encoder().encode_lines(results))


def read_results(snapshot: Path) -> list[Result]:
    """Return the results that belong to a snapshot."""
    return msgspec.json.Decoder(Result).decode_lines(snapshot.with_suffix(".jsonl").read_bytes())
