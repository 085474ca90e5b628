"""The diagnosis of a trace: its findings, the cause in Kubernetes terms, and what to do next."""

from collections.abc import Collection, Sequence

from msgspec import Struct

from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.packet_findings import info_note, verdict_finding, warning_note
from ko_tui.backend.paths.hops import Hop, NextStep
from ko_tui.ovn.effects import ARRIVING, PASSING, Effect, Part
from ko_tui.ovn.explain.model import EndpointRemark, ExplainedTrace, Remark
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import Phrase, tr

SERVICE_SUMMARY = "endpoints"  # the key of the verdict on all endpoints of a Service
UNCONFIRMED = "drop_unconfirmed"  # the key for a loss by flows that a node may not have
TO_ITSELF = "to_itself"  # the key for a packet that stays in the kernel of its sender
ENDPOINT_NOTES = frozenset({"random_endpoint", "shown_endpoint", "responding_endpoints"})
UNRESOLVED = "unresolved_next_hop"  # the key of the note that a next hop is assumed to reply
TIE = "equal_priority"  # the key of the note that several flows match
OFFER_PROBE = "probe"  # the key of a next step
SOURCE_HASH = "source_hash"  # the key of the note that a client always gets the same endpoint
CHANGE_NOTE = "path.changed"
CAUSE_OF = "cause_of"  # the fact of a note that has the keys of the findings that follow from it
SWITCH_VIP = "switch_vip"  # the key for a packet that a router has translated to a VIP of a switch
BETWEEN_NODES = "between_nodes"
KERNEL_ROUTES = frozenset({"node_sends", "nic_sends", "nic_answers"})
"""The keys of findings where the routes of a kernel decide: those of ``facts["place"]`` to ``facts["address"]``."""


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
        return (
            self.causes[0] if self.causes and self.deciding.key == Reason.MISROUTED else self.deciding
        ).title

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
        return self.find(KERNEL_ROUTES)

    @property
    def reason_key(self) -> str:
        """The stable key of why the packet is lost, or of what decides outside of OVN; "" if it arrives."""
        finding = self.kernel_route if self.is_by_flows and self.kernel_route else self.of_packet
        return "" if finding.verdict in PASSING - {Effect.LEAVES} else finding.key

    @property
    def cause_object(self) -> ObjectRef | None:
        """The object that a person would change."""
        return self.causes[0].cause if self.causes else None

    @property
    def reaches_other_host(self) -> bool:
        """Whether another host than the destination may reply, because it has the same address."""
        return self.of_packet.key in ("other_vpc", "other_port", "ended", "kernel.own_address")

    def find(self, keys: Collection[str]) -> Finding | None:
        """Return the first finding with one of these keys."""
        return next((finding for finding in self.findings if finding.key in keys), None)


def unconfirmed_drop(why: str, advice: str) -> Finding:
    """Return the verdict on a packet that is lost according to the databases, but perhaps not on the nodes."""
    title = tr("The logical flows do not deliver the packet, but the nodes may differ. {why}", why=why)
    return verdict_finding(UNCONFIRMED, Effect.MAY_STOP, title, advice)


def flow_notes(flows: ExplainedTrace) -> tuple[Finding, ...]:
    """Return the notes of an explanation as findings. A note from the catalog has its key, without ``note.``."""
    return tuple(map(_flow_note, flows.notes))


def _flow_note(text: str) -> Finding:
    if isinstance(text, Remark):
        return info_note("random_endpoint" if isinstance(text, EndpointRemark) else "flows", str(text))
    key = text.context.removeprefix("note.") if isinstance(text, Phrase) else ""
    return warning_note(key or "flows", text)


def outranks_tie(finding: Finding) -> bool:
    """Return whether a finding holds whichever of several flows of equal priority a node takes."""
    return is_of_problem(finding) or finding.key == SWITCH_VIP


def undefined_path(notes: Sequence[Finding]) -> Finding | None:
    """Return the verdict on a packet whose notes have a tie between flows with different results, or None."""
    tie = next((note for note in notes if note.facts.get("changes_path")), None)
    if tie is None:
        return None
    if routes := tie.facts.get("routes"):  # OVN 26.09, after an ECMP route was deleted
        return verdict_finding(
            "undefined_path",
            Effect.MAY_STOP,
            tr(
                "The ECMP routes to {routes} have the same group ID, so each may use the next hops of another. "
                "This is a fault of ovn-northd.",
                routes=routes,
            ),
            tr("In the pod of the active ovn-northd, run: ovn-appctl -t ovn-northd inc-engine/recompute"),
        )
    return verdict_finding(
        "undefined_path",
        Effect.MAY_STOP,
        tr("Rules of equal priority have different results."),
        tr(
            "Give them different priorities. If the northbound rows do not conflict, make ovn-northd recompute."
        ),
    )
