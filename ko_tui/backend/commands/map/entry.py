"""The entries of the map of the network."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct, field

from ko_tui.backend.model.finding import NOTES, Finding, Severity


class MapEntry(Struct):
    """An entry of the map, with the ``entries`` below it."""

    kind: str  # vpc, subnet, gateway, nat, peering, provider or vlan
    name: str
    address: str = ""  # a CIDR or an IP address
    ports: int | None = None  # the number of pods, VMs and nodes
    details: tuple[str, ...] = ()
    problems: list[Finding] = field(default_factory=list)
    entries: list[MapEntry] = field(default_factory=list)
    free_ips: int | None = None  # of a subnet, in the IP family that has fewer

    def walk(self) -> Iterator[MapEntry]:
        """Yield this entry and all below it."""
        yield self
        for entry in self.entries:
            yield from entry.walk()

    def children(self, kind: str) -> list[MapEntry]:
        """Return the entries of one kind directly below this one."""
        return [entry for entry in self.entries if entry.kind == kind]


def is_serious(problem: Finding) -> bool:
    """Return whether something has failed. Other problems are notes, or facts that could not be read."""
    return problem.severity in (Severity.CRITICAL, Severity.WARNING)


def all_problems(entries: Sequence[MapEntry]) -> list[Finding]:
    """Return the problems of these entries and of all below them."""
    return [problem for top in entries for entry in top.walk() for problem in entry.problems]


def distinct_problems(entries: Sequence[MapEntry]) -> list[Finding]:
    """Return the problems to count, without notes."""
    return [problem for problem in all_problems(entries) if problem.severity not in NOTES]
