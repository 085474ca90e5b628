"""What the order and the ages of an application's connections show."""

import pytest

from ko_tui.backend.access.guard.probe import FIRST_SOURCE_PORT
from ko_tui.backend.model.facts.traffic import SeenConnection, State
from ko_tui.backend.paths.connection.failures import find_failure, has_stopped, recent_successes
from ko_tui.ovn.effects import Effect

STATES = {
    "lost": State.UNANSWERED,
    "refused": State.REFUSED,
    "ok": State.COMPLETED,
    "reset": State.RESET,
    "open": State.OPEN,
    "new": State.CONNECTING,
    "stuck": State.UNACKNOWLEDGED,
    "abandoned": State.ABANDONED,
    "queued": State.UNACCEPTED,
    "stream": State.STREAMING,
}
BACKENDS = ("a", "b")


def seen(text: str) -> list[SeenConnection]:
    """Return the connections ``STATE:AGE[:BACKEND]``. Those that end with "!" still have a socket."""
    connections = []
    for port, word in enumerate(text.split()):
        state, age, *backend = word.rstrip("!").split(":")
        connections.append(
            SeenConnection(
                "tcp", "", port, "vip", STATES[state], int(age), "".join(backend), word.endswith("!")
            )
        )
    return connections


@pytest.mark.parametrize(
    ("text", "effect", "count"),
    [
        ("lost:2 lost:5", Effect.STOPS, 2),
        ("refused:2 refused:5", Effect.STOPS, 2),
        ("lost:0!", Effect.STOPS, 1),
        ("lost:2", Effect.MAY_STOP, 1),
        ("lost:60 lost:63", Effect.STOPS, 2),
        ("lost:61 lost:64", Effect.MAY_STOP, 2),
        ("lost:1 lost:2 ok:3 lost:40", Effect.STOPS, 2),
        ("lost:2 lost:5 open:0", Effect.STOPS, 2),
        ("lost:8 lost:11 open:0", Effect.MAY_STOP, 2),
        ("lost:8 lost:11 open:500", Effect.STOPS, 2),
        ("ok:0 lost:2 ok:3 lost:5", Effect.STOPS_SOME, 2),
        ("lost:2:a lost:2:a ok:2:b", Effect.STOPS_SOME, 2),
        ("lost:1:gone lost:2:gone", Effect.STOPS, 2),
        ("stuck:4 ok:0", Effect.STOPS_SOME, 1),
        ("stuck:90", Effect.MAY_STOP, 1),
        ("abandoned:5! ok:9", Effect.STOPS, 1),
        ("abandoned:2! ok:4 abandoned:6!", Effect.STOPS_SOME, 2),
        ("queued:3 ok:4", Effect.STOPS, 1),
        ("queued:3 lost:2", Effect.STOPS, 1),
        ("stream:0:vip stream:0:a", Effect.STOPS_SOME, 1),
    ],
)
def test_failure(text: str, effect: Effect, count: int) -> None:
    failure = find_failure(seen(text), BACKENDS)
    assert failure and (failure.effect, len(failure.connections)) == (effect, count)


@pytest.mark.parametrize(
    "text",
    [
        "",
        "new:0 new:0 open:900 stream:0:a",
        "ok:1 lost:2 lost:3 ok:9",  # repaired
        "reset:1 lost:2 lost:3",  # by a health check that works again
        "ok:1:b lost:2:a lost:3:a",
        "open:10 lost:20 lost:23",  # a client that has connected again, and stays connected
        "lost:9:gone lost:10:gone",  # a rollout
        "ok:0 lost:20 ok:21 lost:22",
        "ok:0 lost:3 lost:3 ok:4 lost:4 lost:5",  # a short outage that has ended
        "ok:0 abandoned:9!",  # the client has replaced a connection that hung
        "queued:4 queued:3 ok:1",  # a busy server
    ],
)
def test_no_failure(text: str) -> None:
    assert find_failure(seen(text), BACKENDS) is None


@pytest.mark.parametrize(
    ("text", "ages"),
    [
        ("ok:15 ok:2 ok:16", [2, 15]),
        ("ok:0 ok:1 new:0", [0]),
        ("ok:3 new:0", []),
        ("ok:3 lost:3", []),
        ("ok:2 lost:3 ok:4", [2]),
        ("open:0", []),  # it may be older than a policy
    ],
)
def test_a_success_counts_if_it_is_recent_and_the_last_attempt(text: str, ages: list[int]) -> None:
    assert [each.age for each in recent_successes(seen(text))] == ages


def test_a_probe_does_not_refute_lost_data() -> None:
    lost, handshake = seen("abandoned:9! ok:0")
    assert find_failure([lost, handshake._replace(port=FIRST_SOURCE_PORT)])


@pytest.mark.parametrize(
    ("text", "is_overdue"),
    [
        ("ok:4 ok:4 ok:4 ok:5 ok:5", True),
        ("ok:3 ok:3 ok:4 ok:4 ok:4", False),
        ("ok:4 ok:6 ok:8 ok:10 ok:12", False),
        ("ok:9 ok:9 ok:10", False),  # a person has tried it
    ],
)
def test_a_busy_client_that_has_stopped(text: str, is_overdue: bool) -> None:
    assert has_stopped(recent_successes(seen(text))) == is_overdue
