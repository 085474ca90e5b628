"""The results of tracing the connections that every pod needs: to its gateway, to DNS and to the API server."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Literal

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.crashes import (
    Crash,
)
from ko_tui.backend.model.problem import Problem
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.util.escaping import one_line

Target = Literal["gateway", "dns", "api"]
TARGET_NAMES: Mapping[Target, str] = {"gateway": N_("Gateway"), "dns": "DNS", "api": N_("API server")}
TARGET_PHRASES: Mapping[Target, str] = {
    "gateway": N_("the gateway"),
    "dns": "DNS",
    "api": N_("the API server"),
}


class FailedPodConnection(Struct, frozen=True):
    """A connection from ``pod`` that fails. ``reason`` is the key of its trace, and ``why`` the sentence.

    ``destination``, ``protocol`` and ``port`` are those of the trace. It ``is_intended`` if an object is meant to
    block it, and ``is_partial`` if some endpoints of the Service respond. ``ends`` are the pods and the Service
    that may be at fault, the most likely first. ``problem`` is what the checks have found as its cause.
    """

    pod: str
    target: Target
    reason: str
    why: str
    cause: ObjectRef | None = None
    destination: str = ""
    protocol: str = ""
    port: int = 0
    is_intended: bool = False
    is_partial: bool = False
    ends: Sequence[Endpoint] = ()
    problem: Problem | None = None
    advice: str = ""  # if a trace would not show more

    @property
    def packet(self) -> dict[str, Any]:
        """The facts that repeat the trace."""
        return {
            "pod": self.pod,
            "destination": self.destination,
            "protocol": self.protocol,
            "port": self.port,
        }


class TargetCheck(Struct, frozen=True):
    """The traces from ``traced`` pods to one target. For ``unknown`` of them, the flows do not decide.

    ``unknown_pods`` has the keys of those. A failure that is too new to be reported counts as unknown.
    """

    target: Target
    traced: int = 0
    unknown: int = 0
    failures: Sequence[FailedPodConnection] = ()
    unknown_pods: Sequence[str] = ()
    why_unknown: str = ""  # for the first of them
    is_unread: bool = False  # a result is unknown for a reason inside the cluster

    not_in_json: ClassVar = ("failures", "unknown_pods", "why_unknown", "is_unread")
    also_in_json: ClassVar = ("reached", "failed", "partly", "blocked_by_policy")

    @property
    def first_unknown(self) -> str:
        """The key of one pod with an unknown result, or ""."""
        return next(iter(self.unknown_pods), "")

    @property
    def reached(self) -> int:
        """The number of pods whose packets OVN delivers, or hands to the network outside."""
        return self.traced - self.unknown - len(self.failures)

    @property
    def cut_off(self) -> list[str]:
        """The pods that cannot connect at all, although no object is meant to block them."""
        return [failure.pod for failure in self.failures if not (failure.is_intended or failure.is_partial)]

    @property
    def failed(self) -> int:
        return len(self.cut_off)

    @property
    def partly(self) -> int:
        return sum(failure.is_partial and not failure.is_intended for failure in self.failures)

    @property
    def blocked_by_policy(self) -> int:
        return sum(failure.is_intended for failure in self.failures)

    @property
    def is_outage(self) -> bool:
        """Whether most of the pods that should connect cannot."""
        return 2 * self.failed > self.traced - self.blocked_by_policy


class PodConnections(Struct, frozen=True):
    """A check for each target that the cluster has, or why they were ``not_checked``. ``is_error`` if a read failed."""

    checks: Sequence[TargetCheck] = ()
    not_checked: str = ""
    is_error: bool = False
    crashes: Sequence[Crash] = ()

    not_in_json: ClassVar = ("is_error", "crashes")

    def check(self, target: Target) -> TargetCheck:
        """Return the check of a target; one without traces if there is none."""
        return next((check for check in self.checks if check.target == target), TargetCheck(target))

    def failures(self) -> Iterator[FailedPodConnection]:
        """Yield the failures of all checks, those to the gateway first."""
        for check in self.checks:
            yield from check.failures


def describe_counts(check: TargetCheck) -> str:
    """Return how many pods have each result: ``12 of 15 allowed, 3 not checked (default/underlay, …)``."""
    counts = (
        (
            check.unknown < check.traced,
            tr("{count:,} of {total:,} allowed", count=check.reached, total=check.traced),
        ),
        (check.failed, tr("{count:,} failing", count=check.failed)),
        (check.partly, tr("{count:,} partly failing", count=check.partly)),
        (check.blocked_by_policy, tr("{count:,} blocked by policy", count=check.blocked_by_policy)),
        (check.unknown, _unknown_count(check)),
    )
    return join(", ", (text for count, text in counts if count))


def describe_unread_pods(count: int | None) -> str:
    """Return the note that the inside of ``count`` pods was not read; None stands for all."""
    if count is None:
        return tr("Addresses inside pods were not read.")
    return tr("Addresses inside pods: {count:,} not read. To check a pod: ko-tui why POD", count=count)


def _unknown_count(check: TargetCheck) -> str:
    count = tr("{count:,} not checked", count=check.unknown)
    if not check.first_unknown:
        return count
    named = check.unknown_pods if check.unknown == 2 else [check.first_unknown]
    more = ", …" if check.unknown > len(named) else ""
    return join(" ", (count, f"({one_line(', '.join(named))}{more})"))
