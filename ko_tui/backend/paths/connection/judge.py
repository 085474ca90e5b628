"""Decide the outcome of a connection from the effect and the basis of its hops."""

from __future__ import annotations

from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.data import ConnectionData, Path
from ko_tui.backend.paths.hops import Hop, obstacle
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Basis, Effect, Part


def outcome(connection: ConnectionData) -> Outcome:
    """Return what happens to a connection. It is delivered only if it was tried, or read from socket to socket."""
    hop = deciding_hop(connection)
    is_read = all(map(_is_whole, connection.paths)) and all(
        each.basis is not Basis.ASSUMED for each in connection.shared
    )
    return _outcome_at(hop, is_whole=is_read or hop.basis is Basis.OBSERVED)


def deciding_hop(connection: ConnectionData) -> Hop:
    """Return the hop that gives the outcome: that of real packets, else the worst that was read.

    A loss that was read explains why real packets fail, so it decides then. One of only some packets or endpoints does
    not explain why all attempts of a probe fail.
    """
    end = worst_path(connection).end
    read = obstacle((end, *connection.shared)) or end
    attempts = [hop for hop in connection.attempts if hop.basis is Basis.OBSERVED]
    if not attempts:
        return read
    seen = obstacle(hop for hop in (*attempts, *connection.shared) if hop.basis is Basis.OBSERVED)
    if seen is None:
        return attempts[-1]
    is_worse = seen.part is Part.PROBE and seen.stops and read is end and not loses_all(connection)
    return read if read.is_loss and obstacle(attempts) and not is_worse else seen


def loses_all(connection: ConnectionData) -> bool:
    """Return whether each path was read to stop all packets."""
    return all(path.end.is_loss and path.end.stops for path in connection.paths)


def worst_path(connection: ConnectionData) -> Path:
    """Return the path with the worst outcome; the shown one if no other is worse."""
    return min((connection.path, *connection.paths), key=lambda path: path_outcome(path).rank)


def path_outcome(path: Path) -> Outcome:
    """Return what was read about the connections to one endpoint."""
    return _outcome_at(path.end, is_whole=_is_whole(path))


def unsent_outcome(error: KoError) -> Outcome:
    """Return the outcome of a connection for which no packet could be planned, so that it has no hops."""
    return Outcome.FAILS if error.exit_code == 1 else Outcome.NOT_CHECKED


def _is_whole(path: Path) -> bool:
    return path.is_read and not path.has_untested_wire


def _outcome_at(hop: Hop, *, is_whole: bool) -> Outcome:
    if hop.passes:
        return Outcome.DELIVERED if is_whole else Outcome.ALLOWED
    if hop.is_loss:
        return Outcome.BLOCKED if hop.effect is Effect.BLOCKS else Outcome.FAILS
    return Outcome.NOT_CHECKED
