"""The notes of an explained trace, as findings and back."""

from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.ovn.explain.model import EndpointRemark, ExplainedTrace, Remark
from ko_tui.texts.catalog import read_texts
from ko_tui.texts.i18n import N_, Phrase


class FlowWarning(Fault, frozen=True):
    """A note from the catalog has its key, without ``note.``."""

    key_titles = tuple(
        (key.removeprefix("note."), text)
        for key, text in read_texts("explain").items()
        if key.startswith("note.") and not key.startswith(("note.network.", "note.random_backend"))
    )
    title: str

    @property
    def key(self) -> str:
        return (self.title.context.removeprefix("note.") if isinstance(self.title, Phrase) else "") or "flows"


class DroppedCopies(FlowWarning, frozen=True):
    key_titles = ()


class TunnelNotShown(FlowWarning, frozen=True):
    key_titles = ()


class FlowRemark(Note, frozen=True):
    """A note of the logical flows, such as that a mirror gets a copy."""

    key = "flows"
    title: str


class EndpointNote(Note, frozen=True):
    """Which endpoints of a Service respond, or which of them the trace shows."""


class RandomEndpoint(EndpointNote, frozen=True):
    """The trace shows one of several endpoints."""

    key = "random_endpoint"
    title: str


class SourceHash(Note, frozen=True):
    key = "source_hash"
    title = N_(
        "The endpoint is selected by a hash of the source address only, so all connections from {source} go to "
        "the same one. It may not be the one shown."
    )
    not_in_facts = ("source",)
    source: str
    fields: list[str]


_WARNINGS = {"note.drops": DroppedCopies, "note.gateway": TunnelNotShown}


def flow_notes(flows: ExplainedTrace) -> tuple[Finding, ...]:
    """Return the notes of an explanation as findings."""
    return tuple(Finding.of(_fault_of(text)) for text in flows.notes)


def _fault_of(text: str) -> Fault:
    if isinstance(text, Remark):
        return (RandomEndpoint if isinstance(text, EndpointRemark) else FlowRemark)(str(text))
    return _WARNINGS.get(text.context if isinstance(text, Phrase) else "", FlowWarning)(text)


def note_text(note: Finding) -> str:
    """Return the text of a note in the class by which renderers select its style."""
    if isinstance(note.fault, EndpointNote):
        return EndpointRemark(note.title)
    return Remark(note.title) if note.severity is Severity.INFO else note.title
