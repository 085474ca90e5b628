"""The diagnosis of a trace: its findings, the cause in Kubernetes terms, and what to do next."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.outcome import is_blocked_by_policy
from ko_tui.backend.model.packet_findings import SKIPS_POLICY, info_note, verdict_finding, warning_note
from ko_tui.i18n import Phrase, join, tr
from ko_tui.ovn.explain.model import EndpointRemark, ExplainedTrace, Hop, Remark
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.verdict import Verdict

SERVICE_SUMMARY = "endpoints"  # the key of the verdict on all endpoints of a Service
PATH_UNREAD = "path_unread"  # the key for a packet that passes a subject which could not be checked
UNCONFIRMED = "drop_unconfirmed"  # the key for a loss by flows that a node may not have
TO_ITSELF = "to_itself"  # the key for a packet that stays in the kernel of its sender
ENDPOINT_NOTES = frozenset({"random_endpoint", "shown_endpoint", "responding_endpoints"})
TIE = "equal_priority"  # the key of the note that several flows match
OFFER_PROBE = "probe"  # the key of a next step
BETWEEN_NODES = "between_nodes"
KERNEL_ROUTES = frozenset({"node_sends", "nic_sends", "nic_answers"})
"""The keys of findings where the routes of a kernel decide: those of ``facts["place"]`` to ``facts["address"]``."""


class NextStep(Struct, frozen=True):
    """Advice with a stable key."""

    key: str
    text: str


class Diagnosis(Struct, frozen=True):
    """The findings about a traced packet, in order of precedence.

    The first finding with a verdict decides, and there always is one. Findings without a verdict are notes.
    ``causes`` name the policy rule or route behind a loss. Only a detailed diagnosis has causes and next steps,
    and a ``network_difference``: the note on a row of a switch or router that changes the packet's way.
    """

    findings: tuple[Finding, ...]
    causes: tuple[Finding, ...] = ()
    next_steps: tuple[NextStep, ...] = ()
    network_difference: Finding | None = None

    @property
    def deciding(self) -> Finding:
        """The finding that gives the verdict."""
        return next(finding for finding in self.findings if finding.verdict is not None)

    @property
    def verdict(self) -> Verdict:
        return self.deciding.verdict or Verdict.UNKNOWN

    @property
    def headline(self) -> str:
        """What happens to the packet and why, in one sentence."""
        return self.deciding.title

    @property
    def arrives(self) -> bool:
        """Whether OVN delivers the packet to a port, which may be that of a node or a physical network."""
        return self.verdict in (Verdict.DELIVERED, Verdict.LEFT, Verdict.PARTLY)

    @property
    def of_packet(self) -> Finding:
        """The finding that gives the verdict on this one packet, also after a summary of its Service or a doubt."""
        verdicts = (finding for finding in self.findings if finding.verdict is not None)
        return next(finding for finding in verdicts if finding.key not in (SERVICE_SUMMARY, UNCONFIRMED))

    @property
    def is_by_flows(self) -> bool:
        """Whether the logical flows decide about the packet, because no other rule applies."""
        return self.of_packet.facts.get("decided_by") == "flows"

    @property
    def kernel_route(self) -> Finding | None:
        """The finding that the routes of a kernel select the packet's port, if there is one."""
        return self.find(KERNEL_ROUTES)

    @property
    def reason_key(self) -> str:
        """The stable key of why the packet is lost, or of what decides outside of OVN; "" if it arrives."""
        finding = self.kernel_route if self.is_by_flows and self.kernel_route else self.of_packet
        return "" if finding.verdict in (Verdict.DELIVERED, Verdict.REPLIED) else finding.key

    @property
    def notes(self) -> list[Finding]:
        return [finding for finding in self.findings if finding.verdict is None]

    @property
    def may_have_difference(self) -> bool:
        """Whether the packet's way depends on a row that does not match its object, or a failed read may hide one."""
        return any("difference" in finding.facts or finding.key == "unread" for finding in self.findings)

    @property
    def cause_object(self) -> ObjectRef | None:
        """The object that a person would change."""
        return self.causes[0].cause if self.causes else None

    @property
    def is_by_policy(self) -> bool:
        """Whether the packet is lost on purpose: by a rule that is in OVN as its object specifies."""
        if summary := self.find({SERVICE_SUMMARY}):
            return bool(summary.facts.get("is_by_policy"))
        is_outdated = any(is_of_problem(cause) or cause.key == "acl_removed" for cause in self.causes)
        cause = self.cause_object or self.of_packet.cause
        return not is_outdated and is_blocked_by_policy(self.reason_key, cause)

    @property
    def reaches_other_host(self) -> bool:
        """Whether another host than the destination may reply, because it has the same address."""
        return self.of_packet.key in ("other_vpc", "other_port", "ended", "kernel.own_address")

    def find(self, keys: Collection[str]) -> Finding | None:
        """Return the first finding with one of these keys."""
        return next((finding for finding in self.findings if finding.key in keys), None)

    def preceded_by(self, *findings: Finding) -> Diagnosis:
        """Return the diagnosis with the findings of a further trace, which take precedence."""
        return replace(self, findings=(*findings, *self.findings))

    def followed_by(self, *notes: Finding) -> Diagnosis:
        """Return the diagnosis with further notes at its end."""
        return replace(self, findings=(*self.findings, *notes))

    def without_notes(self, keys: Collection[str]) -> Diagnosis:
        """Return the diagnosis without the notes that have these keys."""
        kept = (finding for finding in self.findings if finding.verdict or finding.key not in keys)
        return replace(self, findings=tuple(kept))

    def applied_to(self, flows: ExplainedTrace) -> ExplainedTrace:
        """Return the explanation of the flows with the verdict and texts of this diagnosis, for renderers.

        The path of a packet that never enters OVN is only its sender, whatever the flows would do with it.
        """
        deciding = self.deciding
        is_by_flows = self.is_by_flows
        causes = (self.of_packet, *self.causes) if deciding.key == UNCONFIRMED else self.causes
        return replace(
            flows,
            verdict=deciding.verdict,
            headline=deciding.title,
            hops=self._path(flows.hops),
            nodes=flows.nodes[:1] if self.of_packet.facts.get("is_before_ovn") else flows.nodes,
            rule_verdict=None if is_by_flows else self.of_packet.verdict,
            reason=flows.reason if is_by_flows else self.of_packet.title,
            decided=flows.decided if is_by_flows else "",
            cause=_lines([cause.title for cause in causes]),
            cause_object=self.cause_object,
            skips_policy=any(SKIPS_POLICY in note.facts for note in self.notes),
            notes=[note_text(note) for note in self.notes],
            next_steps=[step.text for step in self.next_steps],
        )

    def _path(self, hops: Sequence[Hop]) -> Sequence[Hop]:
        """Return the hops that the packet passes. A pod that loses it is the last, and is marked as a drop."""
        deciding = self.deciding
        if self.of_packet.facts.get("is_before_ovn"):
            return hops[:1]
        if hops and deciding.facts.get("is_inside_pod"):
            *passed, pod = hops[:1] if deciding.facts.get("is_sender", True) else hops
            return [*passed, replace(pod, kind="drop")]
        if (
            hops
            and deciding.verdict is Verdict.DROPPED
            and (deciding.key == "no_route" or hops[-1].kind == "controller")
        ):
            return [*hops[:-1], replace(hops[-1], kind="drop")]
        return hops[:1] if self.find({TO_ITSELF}) else hops


def unconfirmed_drop(why: str, advice: str) -> Finding:
    """Return the verdict on a packet that is lost according to the databases, but perhaps not on the nodes."""
    title = tr("The logical flows lose the packet, but the nodes may differ. {why}", why=why)
    return verdict_finding(UNCONFIRMED, Verdict.UNKNOWN, title, advice)


def flow_notes(flows: ExplainedTrace) -> tuple[Finding, ...]:
    """Return the notes of an explanation as findings. A note from the catalog has its key, without ``note.``."""
    return tuple(map(_flow_note, flows.notes))


def _flow_note(text: str) -> Finding:
    if isinstance(text, EndpointRemark):
        return info_note("random_endpoint", str(text))
    key = text.context.removeprefix("note.") if isinstance(text, Phrase) else ""
    return warning_note(key or "flows", text)


def note_text(note: Finding) -> str:
    """Return the text of a note in the class by which renderers select its style."""
    if note.key in ENDPOINT_NOTES:
        return EndpointRemark(note.title)
    return Remark(note.title) if note.severity is Severity.INFO else note.title


def _lines(texts: list[str]) -> str:
    if len(texts) > 1:
        return join("\n", texts)
    return texts[0] if texts else ""
