"""The record of a connection's path, and the ways in which it can end early."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from msgspec.structs import replace

from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.paths.diagnosis.model import PATH_UNREAD
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError
from ko_tui.errors import KoError
from ko_tui.i18n import join, tr
from ko_tui.ovn.explain.model import PathPart, PathStep, StepKind
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.verdict import Verdict


class PathEnds(Exception):
    """The packet is not followed further. Without a ``finding``, the rest is not checked."""

    def __init__(self, step: PathStep | None = None, finding: Finding | None = None) -> None:
        self.step = step
        self.finding = finding

    @classmethod
    def by(cls, part: PathPart, place: str, brief: str, finding: Finding) -> PathEnds:
        """Return the end for a finding, with a ``brief`` text for its row."""
        return cls(
            PathStep(part, place, brief, "drop" if finding.verdict is Verdict.DROPPED else "doubt"), finding
        )

    @classmethod
    def unread(cls, part: PathPart, place: str, why: str) -> PathEnds:
        """Return the end at a part inside the cluster that cannot be followed."""
        return cls(PathStep(part, place, why, "unread"))


class LeavesCluster(PathEnds):
    """The packet has passed the last part that can be read."""


class PathRecord:
    """The steps of one connection. Where it can go to several ``endpoints``, it goes to ``endpoint`` or the first."""

    def __init__(self, endpoint: str = "", expected: Sequence[str] = ()) -> None:
        self.expected = expected  # the endpoints that the Service has
        self.steps: list[PathStep] = []
        self.tunnels: set[tuple[str, str]] = set()  # the sending and the receiving node of each
        self.endpoint = endpoint
        self.endpoints: Sequence[str] = ()
        self.finding: Finding | None = None
        self.detour = ""  # a sentence on an unusual translation, which may explain a later loss
        self.is_reply = False
        self.has_ended_early = False
        self.leaves_cluster = False  # or enters the guest of a VM

    @property
    def is_whole(self) -> bool:
        """Whether each part was read, and the reply reaches the client's socket."""
        return not (self.leaves_cluster or self.finding or self.gap)

    @property
    def gap(self) -> Finding | None:
        """The verdict that a part inside the cluster was left out."""
        for step in self.steps:
            if step.kind == "unread":
                title = tr("{name}: {text}", name=step.place, text=step.text)
                return verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, title, place=step.place)
        if self.has_ended_early:
            return verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, tr("The path was not read to its end."))
        return None

    def add(self, part: PathPart, place: str, text: str, kind: StepKind = "plain") -> None:
        """Add a step once. Of the reply, only the unusual ones count."""
        step = PathStep(part, place, text, kind)
        if step not in self.steps and not (self.is_reply and kind in ("plain", "rewrite")):
            self.steps.append(step)

    def add_wire(self) -> None:
        """Add that the packet passes the physical network between two nodes."""
        self.add("wire", "", tr("not tested between the nodes; --probe tests it"), "untested")

    def choose(self, endpoints: Sequence[str]) -> str:
        """Return the ``ADDRESS:PORT`` that this connection is balanced to."""
        wanted = (endpoint for endpoint in endpoints if self.endpoint in (endpoint, split_port(endpoint)[0]))
        chosen = next(wanted, endpoints[0])
        if not self.endpoints:
            self.endpoints = endpoints
            self.endpoint = chosen
        return chosen

    def insert(self, index: int, other: PathRecord) -> None:
        """Insert the record of an earlier part of the path. If that loses the request, the later steps are removed."""
        loss = other.finding
        is_first_loss = loss is not None and loss.verdict is Verdict.DROPPED and not other.is_reply
        later = [] if is_first_loss else self.steps[index:]
        self.steps = list(dict.fromkeys((*self.steps[:index], *other.steps, *later)))
        self.tunnels |= other.tunnels
        self.has_ended_early |= other.has_ended_early
        if loss and (is_first_loss or self.finding is None or self.finding.verdict is Verdict.UNKNOWN):
            self.finding = loss

    @contextmanager
    def until_end(self) -> Iterator[None]:
        """Record where the block ends the path. A certain loss is not replaced."""
        try:
            yield
        except LeavesCluster:
            self.leaves_cluster = True
        except PathEnds as end:
            self.has_ended_early = True
            if end.step and end.step not in self.steps:
                self.steps.append(end.step)
            if end.finding and not (self.finding and self.finding.verdict is Verdict.DROPPED):
                self.finding = _of_reply(end.finding) if self.is_reply else end.finding
                if self.detour:
                    self.finding = replace(self.finding, title=join(" ", (self.finding.title, self.detour)))


def _of_reply(finding: Finding) -> Finding:
    title = tr("The reply may be lost. {why}", why=finding.title)
    if finding.verdict is Verdict.DROPPED:
        title = tr("Reply lost: {reason}", reason=finding.title)
    return replace(finding, title=title, facts={**finding.facts, "is_reply": True})


@contextmanager
def noting(sentence: str, **facts: object) -> Iterator[None]:
    """Add a sentence and facts to the finding with which the block ends the path."""
    try:
        yield
    except PathEnds as end:
        if end.finding:
            title = join(" ", (sentence, end.finding.title))
            end.finding = replace(end.finding, title=title, facts={**end.finding.facts, **facts})
        raise


@contextmanager
def reading(part: PathPart, place: str) -> Iterator[None]:
    """End the path if a read in the block fails."""
    try:
        yield
    except KoError as failure:
        error = UnreadError.of(failure, place)
        step = PathStep(part, place, tr("not read: {why}", why=error.what), "unread")
        title = error.what
        if not isinstance(failure, NoDestinationMacError):  # that concerns the next hop, and not this place
            title = tr("{name} could not be read: {why}", name=place, why=title)
        raise PathEnds(
            step, verdict_finding(PATH_UNREAD, Verdict.UNKNOWN, title, error.advice, place=place)
        ) from None
