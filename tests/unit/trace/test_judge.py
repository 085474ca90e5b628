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
        ([path(hop(Effect.LEAVES), hop(Effect.COPIES))], Outcome.DELIVERED),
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
