"""The states of an endpoint's network that show how far it was checked, in place of a problem."""

from enum import Enum
from functools import cache

from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.texts.i18n import N_, current_language, tr
lazy from ko_tui.backend.model.finding import Finding, plain_facts
lazy from ko_tui.backend.model.severity import Severity

CELL_TITLES = {
    "port": N_("PORT"),
    "gateway": N_("GATEWAY"),
    "dns": "DNS",
    "api": "API",
    "policy": N_("POLICY"),
}
"""The column of each result that an endpoint has."""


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

    @property
    def key(self) -> str:
        return self.value[0]

    def finding(self) -> Finding:
        """Return it in the current language, as one object for all rows."""
        return _shared(self, current_language())

    def with_details(self, evidence: str = "", **facts: str) -> Finding:
        """Return it with its evidence, and with the values of its title."""
        key, severity, title = self.value
        return untyped_finding(
            Severity(severity), key, tr(title, **facts), evidence, facts=plain_facts(facts)
        )


@cache
def _shared(state: RowState, _language: str) -> Finding:
    return state.with_details()
