"""The outcome of a connection follows from the effect and the basis of its hops alone."""

import pytest

from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.judge import deciding_hop
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Basis, Effect, Part

SOCKET = Hop(Part.SOCKET, "server")


def hop(effect: Effect, basis: Basis = Basis.READ) -> Hop:
    return Hop(Part.NODE, "place", effect=effect, basis=basis)


def path(*hops: Hop) -> Path:
    return Path((), (*hops, SOCKET), (SOCKET,))


@pytest.mark.parametrize(
    ("paths", "outcome"),
    [
        ([path(hop(Effect.LEAVES), hop(Effect.COPIES))], Outcome.ALLOWED),
        ([path(), Path((), (SOCKET,))], Outcome.ALLOWED),
        ([path(Hop(Part.SOCKET, "guest", basis=Basis.ASSUMED))], Outcome.ALLOWED),
        ([path(), path(hop(Effect.NOT_READ))], Outcome.NOT_CHECKED),
        ([path(hop(Effect.STOPS, Basis.ASSUMED))], Outcome.NOT_CHECKED),
        ([path(hop(Effect.MAY_STOP), hop(Effect.BLOCKS), hop(Effect.STOPS))], Outcome.BLOCKED),
        ([path(hop(Effect.BLOCKS)), path(hop(Effect.STOPS_SOME))], Outcome.FAILS),
    ],
)
def test_the_first_loss_of_the_worst_path_decides(paths: list[Path], outcome: Outcome) -> None:
    assert Connection(tuple(paths)).outcome is outcome


@pytest.mark.parametrize(
    ("read", "attempt", "outcome"),
    [
        (Effect.STOPS, hop(Effect.PASSES, Basis.OBSERVED), Outcome.DELIVERED),
        (Effect.PASSES, hop(Effect.STOPS, Basis.OBSERVED), Outcome.FAILS),
        (Effect.BLOCKS, hop(Effect.STOPS, Basis.OBSERVED), Outcome.BLOCKED),
        (Effect.NOT_READ, hop(Effect.PASSES, Basis.ASSUMED), Outcome.NOT_CHECKED),
    ],
)
def test_real_packets_come_first(read: Effect, attempt: Hop, outcome: Outcome) -> None:
    assert Connection((path(hop(read)),), attempts=(attempt,)).outcome is outcome


@pytest.mark.parametrize("paths", [(path(hop(Effect.STOPS_SOME)),), (path(hop(Effect.BLOCKS)), path())])
@pytest.mark.parametrize(("effect", "part"), [(Effect.STOPS, Part.PROBE), (Effect.STOPS_SOME, Part.NODE)])
def test_a_partial_loss_does_not_explain_a_total_one(
    paths: tuple[Path, ...], effect: Effect, part: Part
) -> None:
    probe = Hop(Part.PROBE, "", effect=effect, basis=Basis.OBSERVED)
    assert deciding_hop(Connection(paths, attempts=(probe,))).part == part


@pytest.mark.parametrize(
    ("read", "seen", "outcome", "part"),
    [
        (Effect.PASSES, Effect.PASSES, Outcome.DELIVERED, Part.TRAFFIC),
        (Effect.PASSES, Effect.STOPS, Outcome.FAILS, Part.TRAFFIC),
        (Effect.PASSES, Effect.MAY_STOP, Outcome.NOT_CHECKED, Part.TRAFFIC),
        (Effect.NOT_READ, Effect.STOPS, Outcome.FAILS, Part.TRAFFIC),
        (Effect.NOT_READ, Effect.PASSES, Outcome.DELIVERED, Part.TRAFFIC),
        (Effect.MAY_STOP, Effect.MAY_STOP, Outcome.NOT_CHECKED, Part.NODE),
        (Effect.BLOCKS, Effect.STOPS, Outcome.BLOCKED, Part.NODE),
        (Effect.BLOCKS, Effect.PASSES, Outcome.NOT_CHECKED, Part.TRAFFIC),
        (Effect.STOPS_SOME, Effect.PASSES, Outcome.FAILS, Part.NODE),
    ],
)
def test_the_connections_of_the_application_come_before_what_was_read(
    read: Effect, seen: Effect, outcome: Outcome, part: Part
) -> None:
    traffic = Hop(Part.TRAFFIC, "client", effect=seen, basis=Basis.OBSERVED)
    connection = Connection((path(hop(read)),), traffic=traffic)
    assert (connection.outcome, deciding_hop(connection).part) == (outcome, part)


def test_a_connection_that_worked_does_not_show_that_its_name_is_resolved() -> None:
    traffic = Hop(Part.TRAFFIC, "client", basis=Basis.OBSERVED)
    lookup = Hop(Part.DNS, "client", effect=Effect.STOPS)
    assert Connection((path(),), shared=(lookup,), traffic=traffic).outcome is Outcome.FAILS


@pytest.mark.parametrize(
    ("read", "traffic", "outcome"),
    [
        (Hop(Part.METER, "node", effect=Effect.MAY_STOP), None, Outcome.NOT_CHECKED),
        (hop(Effect.STOPS_SOME), None, Outcome.FAILS),
        (SOCKET, Hop(Part.TRAFFIC, "", effect=Effect.STOPS_SOME, basis=Basis.OBSERVED), Outcome.FAILS),
        (SOCKET, Hop(Part.TRAFFIC, "", effect=Effect.STOPS, basis=Basis.OBSERVED), Outcome.DELIVERED),
    ],
)
def test_a_probe_shows_a_repair_but_does_not_disprove_a_partial_loss(
    read: Hop, traffic: Hop | None, outcome: Outcome
) -> None:
    probe = Hop(Part.PROBE, "", basis=Basis.OBSERVED)
    assert Connection((path(read),), traffic=traffic, attempts=(probe,)).outcome is outcome
