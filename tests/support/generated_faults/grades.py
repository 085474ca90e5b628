"""Grade the answer of a trace by what a real connection did."""

from dataclasses import dataclass
from typing import Any, Literal

from tests.support.round_trip import json_hops

Grade = Literal[
    "right",
    "not checked",  # where that is a valid answer
    "not named",
    "false delivered",
    "false alarm",
    "no wire row",
    "healthy not checked",
    "error",
]
WRONG: tuple[Grade, ...] = ("false delivered", "false alarm", "no wire row", "healthy not checked", "error")
_STATUSES = {"delivered": 0, "allowed": 0, "blocked": 1, "fails": 1, "not_checked": 3}


@dataclass(frozen=True)
class Answer:
    """The exit status and the JSON of a trace."""

    status: int
    document: dict[str, Any]

    @property
    def explanation(self) -> str:
        return read_claim(self.document).explanation


@dataclass(frozen=True)
class Claim:
    """``explanation`` has the verdict and its causes; not the path, the notes or the advice, which name many things."""

    outcome: str
    headline: str
    explanation: str
    loss_places: str
    is_ovn_only: bool
    has_wire_row: bool
    has_attempt: bool


def read_claim(document: dict[str, Any]) -> Claim:
    """Return what the JSON of a trace states. Only this function depends on its shape."""
    steps = json_hops(document)
    places = [step["place"] for step in steps if step["effect"] in ("stops", "blocks", "stops_some")]
    places += [f"OVN {end['stage']}" for end in document.get("branches", ()) if end["verdict"] == "dropped"]
    parts = [document.get(key) for key in ("headline", "cause", "decided")]
    parts += [path["why"] for path in document.get("paths", ())]
    for finding in document.get("findings", ()):
        if finding.get("verdict") or finding["severity"] in ("critical", "warning"):
            parts += [finding.get(key) for key in ("title", "evidence", "object", "cause")]
        if finding.get("verdict") in ("stops", "blocks"):
            places.append(str(finding["facts"].get("place", "")))
    return Claim(
        outcome=document.get("outcome", ""),
        headline=document["headline"],
        explanation="\n".join(str(part) for part in parts if part),
        loss_places="\n".join(places),
        is_ovn_only=document.get("outcome") == "allowed" and not _is_whole(steps),
        has_wire_row=any((step["part"], step["basis"]) == ("wire", "assumed") for step in steps),
        has_attempt=bool(document.get("attempt")),
    )


def _is_whole(steps: list[dict[str, Any]]) -> bool:
    """Return whether a path was read to its sockets, without an assumption."""
    return any(step["part"] == "socket" for step in steps) and all(
        step["basis"] != "assumed" for step in steps
    )


@dataclass(frozen=True)
class Truth:
    works: bool
    is_broken: bool = False  # by the changes, not by the lab's own policies
    is_wire_loss: bool = False  # it works without the changes of the wire
    is_usual: bool = False  # healthy, and within what ko-tui must read
    is_inside: bool = True  # all ends are in the cluster
    is_refused: bool = False  # some execs get 403


def grade_answer(answer: Answer, truth: Truth, *, is_probe: bool, is_named: bool) -> Grade:
    """Return the grade. ``is_named``: the answer has the cause of the loss or, with a probe, its place."""
    claim = read_claim(answer.document)
    if answer.status not in (0, 1, 3) or _STATUSES.get(claim.outcome, answer.status) != answer.status:
        return "error"
    is_partial_yes = (
        answer.status == 0
        and truth.works
        and truth.is_inside
        and claim.is_ovn_only
        and not claim.has_wire_row
    )
    if answer.status == 3 or is_partial_yes:
        return "healthy not checked" if truth.is_usual else "not checked"
    if truth.works:
        return "false alarm" if answer.status else "right"
    if answer.status == 1:
        return "not named" if truth.is_broken and not is_named else "right"
    if truth.is_wire_loss and claim.is_ovn_only and not is_probe:
        return "right" if claim.has_wire_row else "no wire row"
    return "false delivered"
