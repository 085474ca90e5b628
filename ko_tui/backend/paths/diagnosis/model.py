"""The diagnosis of a trace: its findings, the cause in Kubernetes terms, and what to do next."""

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.model.fault import Category, Fault
from ko_tui.backend.model.finding import Detail, Finding
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.paths.faults import AtPlace, flow_reason
from ko_tui.backend.paths.hops import Hop, NextStep
from ko_tui.ovn.effects import ARRIVING, PASSING, Effect, Part
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_


class CauseOf(Detail, frozen=True):
    """The ``categories`` of the findings of a trace that follow from this note."""

    categories: Sequence[Category]

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        return facts | {"cause_of": [each.name for each in self.categories]}


class KernelRoute(AtPlace, frozen=True):
    """The routes of the pod or node ``place`` decide about the packet."""

    advice = N_("See which interface the kernel selects. In {place}: ip route get {address}")
    address: str


class Diagnosis(Struct, frozen=True):
    """The explanation of the ``hop`` that decides about a packet or a connection.

    A ``summary`` of all endpoints of a Service is shown in place of the hop's own finding. ``causes`` name the policy
    rule or route behind a loss.
    """

    hop: Hop
    notes: Sequence[Finding] = ()
    causes: Sequence[Finding] = ()
    next_steps: Sequence[NextStep] = ()
    summary: Finding | None = None

    @property
    def findings(self) -> list[Finding]:
        """All findings but the causes, that of the headline first."""
        return [*filter(None, (self.summary, self.hop.doubt)), self.of_packet, *self.notes]

    @property
    def deciding(self) -> Finding:
        """The finding of the headline."""
        return self.summary or self.hop.doubt or self.of_packet

    @property
    def verdict(self) -> Effect:
        return self.deciding.verdict or Effect.MAY_STOP

    @property
    def headline(self) -> str:
        """What happens to the packet and why, in one sentence. For a misrouted one, that is the route."""
        is_misrouted = self.causes and flow_reason(self.deciding) is Reason.MISROUTED
        return (self.causes[0] if is_misrouted else self.deciding).title

    @property
    def arrives(self) -> bool:
        """Whether some packets reach a port, which may be that of a node or a physical network, or OVN replies."""
        return self.verdict in ARRIVING

    @property
    def of_packet(self) -> Finding:
        """The finding that gives the verdict on this one packet, also after a summary of its Service or a doubt."""
        return self.hop.statement

    @property
    def is_by_flows(self) -> bool:
        """Whether the logical flows decide about the packet."""
        return self.hop.part is Part.TABLE

    @property
    def kernel_route(self) -> Finding | None:
        """The finding that the routes of a kernel select the packet's port, if there is one."""
        return self.find(KernelRoute)

    @property
    def reason(self) -> Finding:
        """The finding of why the packet is lost, or of what decides outside of OVN."""
        return (self.is_by_flows and self.kernel_route) or self.of_packet

    @property
    def reason_key(self) -> str:
        """The key of the ``reason``, for output; "" if the packet arrives."""
        reason = self.reason
        return "" if reason.verdict in PASSING - {Effect.LEAVES} else reason.key  # type: ignore[for-output]

    @property
    def cause_object(self) -> ObjectRef | None:
        """The object that a person would change."""
        return self.causes[0].cause if self.causes else None

    @property
    def reaches_other_host(self) -> bool:
        """Whether another host than the destination may reply, because it has the same address."""
        return self.of_packet.has(Trait.OTHER_HOST)

    def find(self, *kinds: type[Fault]) -> Finding | None:
        """Return the first finding with a fault of one of these classes."""
        return next((finding for finding in self.findings if isinstance(finding.fault, kinds)), None)
