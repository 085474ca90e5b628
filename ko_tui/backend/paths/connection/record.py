"""The hops of a walk through the hosts, and the ways in which it can end early."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from msgspec.structs import replace

from ko_tui.backend.model.facts.pingers import PingTest
from ko_tui.backend.model.finding import Detail, Finding
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.paths.faults import AtPlace, Composed, PathUnread
from ko_tui.backend.paths.hops import Hop, obstacle
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.packet import split_port
from ko_tui.texts.i18n import english, join, tr


class PartUnread(PathUnread, Composed, AtPlace, frozen=True):
    """A read in a pod or on a node has failed."""

    title: str
    advice: str
    is_not_saved: bool


class PathEnds(Exception):
    """The packet is not followed beyond a ``hop``. Without one, it has passed the last part that can be read."""

    def __init__(self, hop: Hop | None = None) -> None:
        self.hop = hop

    @classmethod
    def unread(cls, part: Part, place: str, why: str) -> PathEnds:
        """Return the end at a part inside the cluster that cannot be followed."""
        return cls(Hop(part, place, why, Effect.NOT_READ))


class PathRecord:
    """The hops of one connection. Where it can go to several ``endpoints``, it goes to ``endpoint`` or the first.

    With ``skips_unsaved``, it continues past the parts that a snapshot lacks.
    """

    def __init__(
        self, endpoint: str = "", expected: Sequence[str] = (), *, skips_unsaved: bool = False
    ) -> None:
        self.skips_unsaved = skips_unsaved
        self.expected = expected  # the endpoints that the Service has
        self.request: list[Hop] = []
        self.reply: list[Hop] = []
        self.tunnels: set[frozenset[str]] = set()  # the two nodes of each
        self.endpoint = endpoint
        self.endpoints: Sequence[str] = ()
        self.detour = ""  # a sentence on an unusual translation, which may explain a later loss
        self.is_reply = False
        self.has_ended_early = False

    @property
    def hops(self) -> list[Hop]:
        return self.request + self.reply

    @property
    def current(self) -> list[Hop]:
        """The hops of the packet that is being followed."""
        return self.reply if self.is_reply else self.request

    @property
    def finding(self) -> Finding | None:
        """The fault that stops a packet, or may."""
        hop = obstacle(hop for hop in self.hops if hop.finding)
        return hop.finding if hop else None

    @property
    def is_whole(self) -> bool:
        """Whether each part was read, and passes the packets."""
        return not (self.has_ended_early or obstacle(self.hops))

    def add(self, part: Part, place: str, text: str, effect: Effect = Effect.PASSES) -> None:
        """Add a hop that was read."""
        self.current.append(Hop(part, place, text, effect))

    def assume(self, part: Part, place: str, text: str) -> None:
        """Add a part that cannot be read, and is taken to pass the packet."""
        self.current.append(Hop(part, place, text, basis=Basis.ASSUMED))

    @contextmanager
    def if_saved(self, part: Part, place: str, name: str) -> Iterator[None]:
        """Skip the rest of the block if a snapshot lacks what it reads. The verdict then has that ``name``."""
        try:
            yield
        except KoError as error:
            if not (self.skips_unsaved and UnreadError.of(error, place).is_not_saved):
                raise
            self.current.append(Hop(part, place, basis=Basis.ASSUMED, unsaved=name))

    def add_wire(self, ping: PingTest | None = None, tunnel: str = "") -> None:
        """Add the physical network between two nodes, with the last ``ping`` that has tested it.

        ``tunnel`` describes the tunnel that it must pass.
        """
        if ping is None:
            self.assume(Part.WIRE, "", tr("{link}: not tested", link=tunnel or tr("link between the nodes")))
        elif ping.failures:
            self.add(
                Part.WIRE,
                "",
                tr("a ping between the nodes was lost {age:.0f} s ago", age=ping.age),
                Effect.MAY_STOP,
            )
        else:
            text = tr("a ping between the nodes passed {age:.0f} s ago", age=ping.age)
            self.current.append(Hop(Part.WIRE, "", text, basis=Basis.OBSERVED))

    def choose(self, endpoints: Sequence[str]) -> str:
        """Return the ``ADDRESS:PORT`` that this connection is balanced to."""
        wanted = (endpoint for endpoint in endpoints if self.endpoint in (endpoint, split_port(endpoint)[0]))
        chosen = next(wanted, endpoints[0])
        if not self.endpoints:
            self.endpoints = endpoints
            self.endpoint = chosen
        return chosen

    @contextmanager
    def until_end(self) -> Iterator[None]:
        """Record the hop at which the block ends the path."""
        try:
            yield
        except PathEnds as end:
            self.has_ended_early = True
            if hop := end.hop:
                hop = _retitled(hop, "", self.detour) if self.detour else hop
                self.current.append(hop.in_reply() if self.is_reply else hop)


def _retitled(hop: Hop, before: str, after: str, *details: Detail) -> Hop:
    if hop.finding is None:
        return hop
    title = hop.finding.title
    if after and not english(title).endswith("."):  # it ends with a rule or a route
        title = tr("{text}.", text=title)
    title = join(" ", filter(None, (before, title, after)))
    return replace(hop, finding=replace(hop.finding, title=title).having(*details))


@contextmanager
def noting(sentence: str, *details: Detail) -> Iterator[None]:
    """Add a sentence and details to the finding with which the block ends the path."""
    try:
        yield
    except PathEnds as end:
        end.hop = end.hop and _retitled(end.hop, sentence, "", *details)
        raise


@contextmanager
def reading(part: Part, place: str) -> Iterator[None]:
    """End the path if a read in the block fails."""
    try:
        yield
    except KoError as failure:
        error = UnreadError.of(failure, place)
        place = f"node/{error.node}" if error.node and place.startswith("node/") else place
        title = error.what
        if not isinstance(failure, NoDestinationMacError):  # that concerns the next hop, and not this place
            title = tr("{name} could not be read: {why}", name=place, why=title)
        fault = PartUnread(place, title, error.advice, error.is_not_saved)
        raise PathEnds(Hop.of(part, place, fault, tr("not read: {why}", why=error.what))) from None
