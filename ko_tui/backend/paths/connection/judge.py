"""Decide the outcome of a connection from the effect and the basis of its hops.

The evidence has one order: what a probe saw, what the application's own connections show, what a node has, what the
logical flows do, and what could happen. The last three are ordered by :func:`obstacle`.
"""

from msgspec.structs import replace

from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.data import ConnectionData, Path
from ko_tui.backend.paths.faults import PossibleLoss
from ko_tui.backend.paths.hops import Hop, is_after_syn, obstacle
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.texts.i18n import N_


class TrafficContradicts(PossibleLoss, frozen=True):
    key = "traffic.contradicts"
    title = N_("{seen} But the trace shows a loss.")
    seen: str


def outcome(connection: ConnectionData) -> Outcome:
    """Return what happens to a connection. It is delivered only if real packets were seen to arrive."""
    return _outcome_at(deciding_hop(connection))


def predicted_hop(connection: ConnectionData) -> Hop:
    """Return the hop that gives the outcome without real packets: the worst that was read."""
    end = worst_path(connection).end
    return obstacle((end, *connection.shared)) or end


def deciding_hop(connection: ConnectionData) -> Hop:
    """Return the hop that gives the outcome."""
    read = predicted_hop(connection)
    unprobed = _with_traffic(connection, read, connection.traffic) if connection.traffic else read
    attempts = [hop for hop in connection.attempts if hop.basis is Basis.OBSERVED]
    if not attempts:
        return unprobed
    seen = obstacle(hop for hop in (*attempts, *connection.shared) if hop.basis is Basis.OBSERVED)
    if seen is None:
        is_unrefuted = attempts[-1].part is Part.PROBE and outlasts_handshake(unprobed)
        return unprobed if is_unrefuted else attempts[-1]
    # A loss that was read explains failed attempts. One of only some packets or endpoints does not explain all.
    is_worse = (
        seen.part is Part.PROBE and seen.stops and _is_of_path(connection, read) and not loses_all(connection)
    )
    return read if read.is_loss and obstacle(attempts) and not is_worse else seen


def _with_traffic(connection: ConnectionData, read: Hop, seen: Hop) -> Hop:
    """Return the hop that decides between what was ``read`` and what the application's connections show."""
    if not seen.passes:
        return read if read.is_loss or not (read.passes or seen.is_loss) else seen
    if read.passes:
        return seen
    if outlasts_handshake(read) or not _is_of_path(connection, read):
        return read
    if not read.is_loss:
        return seen
    doubt = Finding.of(TrafficContradicts(seen.statement.title))
    causes = (replace(read.statement, verdict=None), *read.causes)
    return replace(seen, effect=Effect.MAY_STOP, finding=doubt, causes=causes, next_steps=read.next_steps)


def _is_of_path(connection: ConnectionData, hop: Hop) -> bool:
    return all(hop is not shared for shared in connection.shared)


def outlasts_handshake(hop: Hop) -> bool:
    """Return whether a hop loses only some packets, or may, so that one short connection does not refute it."""
    is_of_open_connections = hop.part is Part.TRAFFIC and is_after_syn(hop.statement)
    return not hop.passes and (
        hop.effect is Effect.STOPS_SOME or hop.part is Part.METER or is_of_open_connections
    )


def loses_all(connection: ConnectionData) -> bool:
    """Return whether each path was read to stop all packets."""
    return all(path.end.is_loss and path.end.stops for path in connection.paths)


def worst_path(connection: ConnectionData) -> Path:
    """Return the path with the worst outcome; the shown one if no other is worse."""
    return min(
        (connection.path, *connection.paths), key=lambda path: (path_outcome(path).rank, path.is_whole)
    )


def path_outcome(path: Path) -> Outcome:
    """Return what was read about the connections to one endpoint."""
    return _outcome_at(path.end)


def unsent_outcome(error: KoError) -> Outcome:
    """Return the outcome of a connection for which no packet could be planned, so that it has no hops."""
    return Outcome.FAILS if error.exit_code == 1 else Outcome.NOT_CHECKED


def _outcome_at(hop: Hop) -> Outcome:
    if hop.passes:
        return Outcome.DELIVERED if hop.basis is Basis.OBSERVED else Outcome.ALLOWED
    if hop.is_loss:
        return Outcome.BLOCKED if hop.effect is Effect.BLOCKS else Outcome.FAILS
    return Outcome.NOT_CHECKED
