"""The base classes for the faults of a packet, and the faults that any part of a path can have."""

from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.texts.catalog import read_texts
from ko_tui.texts.i18n import N_, Phrase, tr

SEE_STATUS = N_("See ko-tui status.")


class Loss(Fault, frozen=True):
    packet_effect = Effect.STOPS


class PossibleLoss(Fault, frozen=True):
    packet_effect = Effect.MAY_STOP


class Exit(Fault, frozen=True):
    packet_effect = Effect.LEAVES


class Delivered(Fault, frozen=True):
    """The request and its reply arrive. Each variant has this key."""

    key = "delivered"
    packet_effect = Effect.PASSES


class AtPlace(Fault, frozen=True):
    """``place`` is the pod, node or port that decides about the packet."""

    place: str


def as_finding(found: Fault | Finding) -> Finding:
    return Finding.of(found) if isinstance(found, Fault) else found


def place_of(finding: Finding) -> str:
    """Return the place that a finding states, or ""."""
    fault = finding.fault
    return fault.place if isinstance(fault, AtPlace) and "place" not in fault.not_in_facts else ""


class TextOnly(Fault, frozen=True):
    """Its fields only fill its texts, and are not facts."""

    def facts(self) -> dict[str, object]:
        return {}


class Cause(TextOnly, frozen=True):
    """Explains a loss, and decides nothing."""

    severity = Severity.CRITICAL


class Composed(Fault, frozen=True):
    """Its title or advice is a finished text. The values in that are facts too."""

    def facts(self) -> dict[str, object]:
        texts = (text for text in (self.advice, self.title) if isinstance(text, Phrase) and not text.context)
        return {name: value for text in texts for name, value in text.named_values.items()} | super().facts()


class FlowEnd(Fault, frozen=True):
    """The logical flows end a packet: they deliver it, drop it, or reply."""

    not_in_facts = ("reason",)
    key_titles = tuple(
        (key, read_texts("ovn/outcomes").get(key, key))
        for key in (each.value or "no_outcome" for each in Reason)
    )
    reason: Reason
    title: str
    packet_effect: Effect

    @property
    def key(self) -> str:
        return self.reason.value or "no_outcome"


def flow_reason(finding: Finding) -> Reason:
    """Return why the logical flows end a packet, if that is what a finding states."""
    return finding.fault.reason if isinstance(finding.fault, FlowEnd) else Reason.NONE


class PathUnread(Fault, frozen=True):
    """A part of the path could not be read. Each variant has this key."""

    key = "path_unread"
    packet_effect = Effect.NOT_READ


class HopRow(AtPlace, frozen=True):
    """What the row of a hop states."""

    key_titles = tuple((part.value, "{name}: {text}") for part in Part)
    part: Part
    statement: str
    packet_effect: Effect

    @property
    def key(self) -> str:
        return self.part.value

    @property
    def title(self) -> str:
        return tr("{name}: {text}", name=self.place, text=self.statement)

    def facts(self) -> dict[str, object]:
        return {"name": self.place, "text": self.statement, "place": self.place}


class UnreadRow(PathUnread, HopRow, frozen=True):
    key_titles = ()


class PhysicalRoute(HopRow, frozen=True):
    """The path depends on a router outside of the cluster."""

    key = "physical_route"
    title: str


class PathSetting(Note, frozen=True):
    """The setting behind a step that turns, translates or tags the packet."""

    key = "path.setting"
    title: str
    owner: ObjectRef | None = None


class BetweenNodes(TextOnly, frozen=True):
    key = "between_nodes"
    title = N_(
        "Both nodes pass the packet, so the network between them probably drops the tunnel: {protocol} {port} "
        "between {near} and {far}."
    )
    advice = N_(
        "Check routes, firewalls and security groups between these addresses. To confirm it while pings run: ko-tui "
        "follow {source} {address} icmp"
    )
    protocol: str
    port: int
    near: str
    far: str
    source: str
    address: str
