"""The results of tracing the connections that every pod needs: to its gateway, to DNS and to the API server."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, ClassVar, Literal, NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.crashes import (
    Crash,
)
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Problem
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.util.escaping import one_line

Target = Literal["gateway", "dns", "api"]
TARGET_NAMES: Mapping[Target, str] = {"gateway": N_("Gateway"), "dns": "DNS", "api": N_("API server")}
STEP_NAMES: Mapping[str, str] = dict([*TARGET_NAMES.items(), ("outside", N_("Way out"))])  # in ``why``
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


class TargetPacket(NamedTuple):
    """What a pod's trace to a target sends."""

    destination: str
    protocol: str
    port: int


class TargetCheck(Struct, frozen=True):
    """The traces from ``traced`` pods to one target. For ``unknown`` of them, the flows do not decide.

    ``unknown_pods`` has the keys of those. A failure that is too new to be reported counts as unknown.
    """

    target: Target
    traced: int = 0
    unknown: int = 0
    failures: Sequence[FailedPodConnection] = ()
    unknown_pods: Sequence[str] = ()
    unread_pods: Sequence[str] = ()  # those whose result is unknown for a reason inside the cluster
    packets: Mapping[str, TargetPacket] = {}  # by the key of each pod that was traced
    reasons: Mapping[str, str] = {}  # of ``unknown_pods``

    not_in_json: ClassVar = ("failures", "unknown_pods", "unread_pods", "packets", "reasons")
    also_in_json: ClassVar = ("reached", "failed", "partly", "blocked_by_policy")

    @classmethod
    def combined(cls, target: Target, checks: Iterable[TargetCheck]) -> TargetCheck:
        """Return the checks of different pods as one."""
        parts = list(checks)
        return cls(
            target,
            sum(check.traced for check in parts),
            sum(check.unknown for check in parts),
            [failure for check in parts for failure in check.failures],
            [pod for check in parts for pod in check.unknown_pods],
            [pod for check in parts for pod in check.unread_pods],
            {pod: packet for check in parts for pod, packet in check.packets.items()},
            {pod: reason for check in parts for pod, reason in check.reasons.items()},
        )

    def without(self, pods: Set[str]) -> TargetCheck:
        """Return the check of all other pods."""
        covered = {*self.packets, *self.unknown_pods, *(failure.pod for failure in self.failures)}
        unknown = [pod for pod in self.unknown_pods if pod not in pods]
        return TargetCheck(
            self.target,
            self.traced - len(covered & pods),
            len(unknown),
            [failure for failure in self.failures if failure.pod not in pods],
            unknown,
            [pod for pod in self.unread_pods if pod not in pods],
            {pod: packet for pod, packet in self.packets.items() if pod not in pods},
            {pod: reason for pod, reason in self.reasons.items() if pod not in pods},
        )

    @property
    def why_unknown(self) -> str:
        """The reason for :attr:`first_unknown`, or ""."""
        return self.reasons.get(self.first_unknown, "")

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


class NodeConnection(Struct, frozen=True):
    """The connection of a ``pod`` that was followed through the kernels and the OpenFlow, to test its ``node``."""

    node: str
    pod: str
    target: Target
    outcome: Outcome
    why: str
    failure: FailedPodConnection | None = None

    not_in_json: ClassVar = ("failure",)


class PodConnections(Struct, frozen=True):
    """A check for each target that the cluster has, or why they were ``not_checked``. ``is_error`` if a read failed."""

    checks: Sequence[TargetCheck] = ()
    not_checked: str = ""
    is_error: bool = False
    crashes: Sequence[Crash] = ()
    nodes: Sequence[NodeConnection] = ()

    not_in_json: ClassVar = ("is_error", "crashes")

    def check(self, target: Target) -> TargetCheck:
        """Return the check of a target; one without traces if there is none."""
        return next((check for check in self.checks if check.target == target), TargetCheck(target))

    def updated(self, pods: Set[str], traced: PodConnections) -> PodConnections:
        """Return the connections with those of some pods replaced. A pod that ``traced`` lacks is removed."""
        checks = (
            TargetCheck.combined(target, (self.check(target).without(pods), traced.check(target)))
            for target in TARGET_NAMES
        )
        return PodConnections([check for check in checks if check.traced], crashes=traced.crashes)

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
