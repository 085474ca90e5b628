"""The states of an endpoint's network that show how far it was checked, in place of a problem."""

from enum import Enum
from functools import cache

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, plain_facts
from ko_tui.backend.model.severity import Severity
from ko_tui.texts.i18n import N_, current_language, english


class RowState(Enum):
    """Each has a key, a severity and a title."""

    WELL = "network.well", "ok", N_("no problem found")
    NODE_UNQUERIED = "network.node_unqueried", "skipped", N_("port is bound; its node was not checked")
    INSIDE_SKIPPED = "network.inside_skipped", "skipped", N_("no problem found; not checked inside the pod")
    GUEST_SKIPPED = "network.guest_skipped", "skipped", N_("no problem found; not checked inside the guest")
    CHECKING = "network.checking", "ok", N_("checking connections")
    UNTRACED = "network.untraced", "unknown", N_("port is up; connections not checked")
    UNRECORDED = "network.unrecorded", "ok", N_("port is bound; its node was not recorded")
    INSIDE_UNREAD = (
        "network.inside_unread",
        "unknown",
        N_("port is up; addresses inside the pod could not be read"),
    )
    CANCELLED = "network.cancelled", "unknown", N_("not checked: cancelled")
    UNREAD = "network.unread", "unknown", N_("{name} could not be read")
    OTHER_CNI = "network.other_cni", "info", N_("not checked: from another CNI")
    STARTING = "network.starting", "unknown", N_("not connected yet")
    UNEXPLAINED = "network.unexplained", "unknown", N_("not connected; ko-tui why shows the cause")
    NOT_READY = "network.not_ready", "unknown", N_("not ready; ko-tui why checks its probes")
    NODE_UNREAD = "network.node_unread", "unknown", N_("its node could not be read")
    CONTAINERS = "network.containers", "info", N_("connected; its containers have not started")
    OLD = "connection.old", "ok", N_("checked {age}")

    def __init__(self, key: str, severity: str, title: str) -> None:
        self.key = key
        self.severity = Severity(severity)
        self.title = title

    def finding(self) -> Finding:
        """Return it in the current language, as one object for all rows."""
        return _shared(self, current_language())


PARTLY_CHECKED = (
    RowState.UNRECORDED,
    RowState.NODE_UNQUERIED,
    RowState.INSIDE_SKIPPED,
    RowState.GUEST_SKIPPED,
    RowState.CHECKING,
    RowState.OLD,
)
"""These have no problem, but get no tick: not everything was checked, or not recently."""


class InState(Fault, frozen=True):
    key_titles = tuple((state.key, state.title) for state in RowState)
    not_in_facts = ("state",)
    state: RowState
    evidence: str = ""
    advice: str = ""

    @property
    def key(self) -> str:
        return self.state.key

    @property
    def severity(self) -> Severity:
        return self.state.severity

    @property
    def title(self) -> str:
        return self.fill(self.state.title)


class StateUnread(InState, frozen=True, kw_only=True):
    name: str

    def facts(self) -> dict[str, object]:
        return {"name": english(self.name)}


class StateOld(InState, frozen=True, kw_only=True):
    age: str

    def facts(self) -> dict[str, object]:
        return plain_facts(super().facts())


def row_state(finding: Finding) -> RowState | None:
    """Return the state that a finding shows; None for a problem."""
    return finding.fault.state if isinstance(finding.fault, InState) else None


@cache
def _shared(state: RowState, _language: str) -> Finding:
    return Finding.of(InState(state))
