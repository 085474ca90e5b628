"""A hop is one decision about a packet: by a logical table, a port, a route, a firewall, the wire or a socket."""

from collections.abc import Iterable, Sequence
from typing import TypedDict, Unpack

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Detail, Finding
from ko_tui.backend.paths.faults import HopRow, PhysicalRoute, UnreadRow, as_finding
from ko_tui.ovn.effects import LOSING, Basis, Effect, Part
from ko_tui.ovn.explain.model import ExplainedStage, PathStep
from ko_tui.texts.i18n import tr


class NextStep(Struct, frozen=True):
    """Advice, with the ``finding`` that it is from, if any."""

    text: str
    finding: Finding | None = None

    @classmethod
    def of(cls, finding: Finding) -> NextStep:
        return cls(finding.next_step, finding)


class InReply(Detail, frozen=True):
    """The finding is about the reply."""

    is_reply: bool = True


class AfterSyn(Detail, frozen=True):
    """Whether the loss comes only after the SYN and its reply have passed."""

    is_after_syn: bool = True


def is_after_syn(finding: Finding) -> bool:
    """Return whether a loss spares the SYN and its reply."""
    return finding.detail(AfterSyn) == AfterSyn()


class Hop(PathStep, frozen=True):
    """A step of a path with its explanation. Only ``effect`` and ``basis`` count for the outcome.

    ``finding`` states what happens, and ``causes`` name the rule or object behind that. ``doubt`` is why a loss is
    only assumed. The hop of a logical table has its ``stage``, with the flow, the headers and the registers.
    ``unsaved`` names a part that is assumed to pass the packet, because a snapshot lacks it.
    """

    finding: Finding | None = None
    causes: tuple[Finding, ...] = ()
    next_steps: tuple[NextStep, ...] = ()
    doubt: Finding | None = None
    stage: ExplainedStage | None = None
    unsaved: str = ""

    @classmethod
    def of(
        cls, part: Part, place: str, found: Fault | Finding, text: str = "", basis: Basis = Basis.READ
    ) -> Hop:
        """Return the hop for a fault or finding that has a verdict."""
        finding = as_finding(found)
        steps = (NextStep.of(finding),) if finding.next_step else ()
        return cls(part, place, text, finding.verdict or Effect.MAY_STOP, basis, finding, next_steps=steps)

    @classmethod
    def unread(cls, part: Part, place: str, finding: Finding, text: str = "") -> Hop:
        """Return the hop for a part that could not be read."""
        return cls.of(part, place, replace(finding, verdict=Effect.NOT_READ), text)

    @property
    def is_loss(self) -> bool:
        """Whether it is known to lose some or all packets."""
        return self.effect in LOSING and self.basis is not Basis.ASSUMED

    @property
    def statement(self) -> Finding:
        """Its finding, or else one that is made of its row."""
        if self.finding:
            return self.finding
        row = UnreadRow if self.effect is Effect.NOT_READ else HopRow
        return Finding.of(row(self.place, self.part, self.text, self.effect))

    def in_reply(self) -> Hop:
        """Return the hop with a finding that is worded for a reply."""
        if self.passes or self.finding is None:
            return self
        why = self.finding.title
        title = (
            tr("Reply lost: {reason}", reason=why)
            if self.stops
            else tr("The reply may be lost. {why}", why=why)
        )
        return replace(self, finding=replace(self.finding, title=title).having(InReply()))


class HopTexts(TypedDict, total=False):
    """The fields of a hop that only explain it."""

    finding: Finding | None
    causes: tuple[Finding, ...]
    next_steps: tuple[NextStep, ...]


def obstacle(hops: Iterable[Hop]) -> Hop | None:
    """Return the first hop that stops packets; else the first that may, or was not read. None if all pass.

    A loss in a logical table does not count if the OpenFlow of a node does not confirm it.
    """
    found = [hop for hop in hops if not hop.passes]
    is_unconfirmed = any(hop.part is Part.OPENFLOW and hop.doubt for hop in found)
    return min(
        (hop for hop in found if not (is_unconfirmed and hop.part is Part.TABLE)),
        key=lambda hop: (not hop.is_loss, not hop.stops, hop.effect is Effect.NOT_READ),
        default=None,
    )


def last_described(hops: Sequence[Hop]) -> Hop:
    """Return the hop that states where a passing packet goes."""
    return next((hop for hop in reversed(hops) if hop.finding), hops[-1])


def with_texts(hops: Iterable[Hop], hop: Hop, **texts: Unpack[HopTexts]) -> tuple[Hop, ...]:
    """Return the hops with the explanation of one of them. This cannot change an effect or a basis."""
    if finding := texts.get("finding"):
        texts["finding"] = replace(finding, verdict=hop.effect)
    return tuple(replace(each, **texts) if each is hop else each for each in hops)


def physical_route(address: str, exit_hop: Hop | None = None) -> Hop:
    """Return the hop at which a packet for an address of the cluster is left to the physical network.

    It keeps the explanation and the advice of the ``exit_hop`` that sends the packet there.
    """
    text = tr("its route on the physical network is unknown")
    if exit_hop is None:
        title = tr("The route to {address} on the physical network is unknown.", address=address)
        return _on_physical_network(address, text, title)
    hop = _on_physical_network(address, text, exit_hop.statement.title)
    return replace(hop, causes=exit_hop.causes, next_steps=exit_hop.next_steps)


def unread_gateway(address: str) -> Hop:
    """Return the hop of a packet for the gateway of an underlay, which is a device outside the cluster."""
    title = tr("The gateway {address} is on the physical network, and was not read.", address=address)
    return _on_physical_network(address, tr("the physical gateway was not read"), title)


def _on_physical_network(address: str, text: str, title: str) -> Hop:
    fault = PhysicalRoute(address, Part.WIRE, text, Effect.NOT_READ, title)
    return Hop.of(Part.WIRE, address, fault, text)
