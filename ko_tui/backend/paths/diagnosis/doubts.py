"""Why the nodes may treat a packet differently than the traced flows do."""

from collections.abc import Sequence

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.paths.faults import Composed, PossibleLoss
from ko_tui.texts.i18n import N_


class UnconfirmedDrop(PossibleLoss, Composed, frozen=True):
    key = "drop_unconfirmed"
    title = N_("The logical flows do not deliver the packet, but the nodes may differ. {why}")
    why: str
    advice: str


class OutdatedNode(UnconfirmedDrop, frozen=True):
    traits = Trait.OF_PROBLEM


class EqualPriority(Fault, frozen=True):
    """``routes`` are those that select the ECMP group of the flows, if there are several."""

    key = "equal_priority"
    title = N_(
        "{stage} of {datapath}: several flows of priority {priority} match, and each node may choose a different "
        "one: {choices}."
    )
    stage: str
    datapath: str
    priority: int
    choices: str
    changes_path: bool
    routes: Sequence[str]

    def facts(self) -> dict[str, object]:
        shared = {"routes": self.routes} if self.routes else {}
        return {"stage": self.stage, "changes_path": self.changes_path, **shared}


class UndefinedPath(PossibleLoss, frozen=True):
    key = "undefined_path"
    title = N_("Rules of equal priority have different results.")
    advice = N_(
        "Give them different priorities. If the northbound rows do not conflict, make ovn-northd recompute."
    )


class SharedEcmpGroup(UndefinedPath, frozen=True):
    """Seen with OVN 26.09, after an ECMP route was deleted."""

    title = N_(
        "The ECMP routes to {routes} have the same group ID, so each may use the next hops of another. "
        "This is a fault of ovn-northd."
    )
    advice = N_("In the pod of the active ovn-northd, run: ovn-appctl -t ovn-northd inc-engine/recompute")
    routes: Sequence[str]


def outranks_tie(finding: Finding) -> bool:
    """Return whether a finding holds whichever of several flows of equal priority a node takes."""
    return is_of_problem(finding) or finding.has(Trait.OUTRANKS_TIE)


def undefined_path(notes: Sequence[Finding]) -> Finding | None:
    """Return the verdict on a packet whose notes have a tie between flows with different results, or None."""
    for note in notes:
        if isinstance(tie := note.fault, EqualPriority) and tie.changes_path:
            return Finding.of(SharedEcmpGroup(tie.routes) if tie.routes else UndefinedPath())
    return None
