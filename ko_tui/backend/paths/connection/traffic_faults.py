"""What the application's own connections show."""

from ko_tui.backend.model.facts.traffic import State
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.paths.faults import Composed, Delivered, TextOnly
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_

FAILED_CONNECTIONS = N_("From {source} to {target}, {text}.")


class FailingTraffic(Composed, frozen=True):
    """``count`` connections are in a ``state``, the newest since ``age`` seconds."""

    not_in_facts = ("state",)
    key_titles = tuple(
        (f"traffic.{state}", FAILED_CONNECTIONS)
        for state in ("unanswered", "refused", "unacknowledged", "abandoned", "unaccepted", "streaming")
    )
    state: State
    packet_effect: Effect
    title: str
    advice: str
    count: int
    age: int

    @property
    def key(self) -> str:
        return f"traffic.{self.state.name.lower()}"


class OtherFamilyFails(Fault, frozen=True):
    """The connections to the same destination fail in the other IP family."""

    key = "traffic.other_family"
    title: str


class FailedBackends(Note, frozen=True):
    """The failed connections have gone to these endpoints."""

    key = "traffic.backends"
    title: str
    endpoints: list[str]


class NoCause(Note, frozen=True):
    key = "traffic.no_cause"
    title = N_("The cause was not found in the rules, routes and devices of the path.")


class MayHaveEnded(NoCause, frozen=True):
    title = N_("Another connection is open. If it is newer than these attempts, the fault has ended.")


class TrafficUnread(Note, TextOnly, frozen=True):
    key = "traffic.unread"
    title = N_("The recent connections of {source} were not all read. {why}")
    source: str
    why: str


class ConnectionWorked(Delivered, frozen=True):
    title = N_("A connection from {source} to {target} worked {age} s ago.")
    source: str
    target: str
    age: int


class _PastConnection(Note, TextOnly, frozen=True):
    age: int


class WorkedEarlier(_PastConnection, frozen=True):
    key = "traffic.earlier"
    title = N_("A connection worked {age} s ago, perhaps before the cause arose.")


class ClosedNormally(_PastConnection, frozen=True):
    key = "traffic.closed"
    title = N_("A connection was closed normally {age} s ago. It may have been opened long before.")


class ResetAfterHandshake(_PastConnection, frozen=True):
    key = "traffic.reset"
    title = N_(
        "A connection was reset after its handshake, {age} s ago. Health checks do that, and so do clients that "
        "give up."
    )


class ClientStopped(_PastConnection, frozen=True):
    key = "traffic.stopped"
    title = N_(
        "The last connection worked {age} s ago. Since then, the client has paused, or has no free source port."
    )


class ReachedUnknownEndpoint(_PastConnection, frozen=True):
    key = "traffic.some_endpoints"
    title = N_("A connection worked {age} s ago, but it is not known to which endpoint.")


class ReachedSomeEndpoints(ReachedUnknownEndpoint, frozen=True):
    title = N_(
        "Connections have reached {endpoints}, the last {age} s ago. None was seen to the other endpoints."
    )
    endpoints: str
