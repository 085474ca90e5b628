"""The results of tracing the connections that every pod needs: to its gateway, to DNS and to the API server."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, ClassVar, Literal, NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.crashes import (
    Crash,
)
from ko_tui.backend.model.finding import Severity
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import N_, abbreviate, join, tr

Target = Literal["gateway", "dns", "api"]
TARGET_NAMES: Mapping[Target, str] = {"gateway": N_("Gateway"), "dns": "DNS", "api": N_("API server")}
STEP_NAMES: Mapping[str, str] = dict([*TARGET_NAMES.items(), ("outside", N_("External"))])  # in ``why``
TARGET_PHRASES: Mapping[Target, str] = {
    "gateway": N_("the gateway"),
    "dns": "DNS",
    "api": N_("the API server"),
}


OTHER_VPC_DNS = "other_vpc_dns"
"""The reason of a failure of a pod in a custom VPC that uses the cluster's DNS. Without a VpcDns, it is intended."""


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
    def severity(self) -> Severity:
        """The same in every command, however many pods have it."""
        if self.is_intended:
            return Severity.INFO
        return Severity.WARNING if self.is_partial else Severity.CRITICAL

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

    def request(self, source: Endpoint) -> TraceRequest:
        """Return its trace from a NIC."""
        return TraceRequest(source.key, self.destination, Protocol(self.protocol), self.port, engine="local")


class PodPath(NamedTuple):
    """The result of a pod for a target, unless it has a failure. Without a ``packet``, no trace was tried.

    ``why`` is the reason if it was not checked, or a remark on how far it is allowed. It ``is_unread`` if a part inside
    the cluster could not be read.
    """

    packet: TargetPacket | None
    outcome: Outcome = Outcome.ALLOWED
    why: str = ""
    is_unread: bool = False


class TargetCheck(Struct, frozen=True):
    """The ``paths`` to one target by the key of each pod that needs it, and the ``failures`` among them."""

    target: Target
    paths: Mapping[str, PodPath] = {}
    failures: Sequence[FailedPodConnection] = ()

    not_in_json: ClassVar = ("paths", "failures")
    also_in_json: ClassVar = ("traced", "unknown", "reached", "failed", "partly", "blocked_by_policy")

    @classmethod
    def combined(cls, target: Target, checks: Iterable[TargetCheck]) -> TargetCheck:
        """Return the checks of different pods as one."""
        parts = list(checks)
        return cls(
            target,
            {pod: path for check in parts for pod, path in check.paths.items()},
            [failure for check in parts for failure in check.failures],
        )

    def without(self, pods: Set[str]) -> TargetCheck:
        """Return the check of all other pods."""
        return TargetCheck(
            self.target,
            {pod: path for pod, path in self.paths.items() if pod not in pods},
            [failure for failure in self.failures if failure.pod not in pods],
        )

    @property
    def traced(self) -> int:
        return len(self.paths)

    @property
    def unknown_pods(self) -> list[str]:
        return sorted(pod for pod, path in self.paths.items() if path.outcome is Outcome.NOT_CHECKED)

    @property
    def unknown(self) -> int:
        return len(self.unknown_pods)

    @property
    def reached(self) -> int:
        """The number of pods whose packets OVN delivers, or hands to the network outside."""
        return self.traced - self.unknown - len(self.failures)

    @property
    def failed(self) -> int:
        return sum(failure.severity is Severity.CRITICAL for failure in self.failures)

    @property
    def partly(self) -> int:
        return sum(failure.severity is Severity.WARNING for failure in self.failures)

    @property
    def blocked_by_policy(self) -> int:
        """The number of pods that a policy, or the isolation of their VPC, is meant to block."""
        return sum(failure.is_intended for failure in self.failures)


class NodeConnection(Struct, frozen=True):
    """A sample: the connection of a ``pod`` that was followed through the kernels and the OpenFlow of its ``node``.

    If it does not work, the same is assumed for the other pods that it ``stands_for``.
    """

    node: str
    pod: str
    target: Target
    outcome: Outcome
    why: str
    failure: FailedPodConnection | None = None
    stands_for: Literal["pod", "node", "cluster"] = "node"

    not_in_json: ClassVar = ("failure", "stands_for")

    @property
    def works(self) -> bool:
        return self.outcome in (Outcome.DELIVERED, Outcome.ALLOWED)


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

    def unread(self) -> dict[str, str]:
        """Return the reason for each pod with a trace that could not be finished."""
        return {pod: path.why for check in self.checks for pod, path in check.paths.items() if path.is_unread}

    def failures(self) -> Iterator[FailedPodConnection]:
        """Yield the failures of all checks, those to the gateway first."""
        for check in self.checks:
            yield from check.failures


def describe_counts(check: TargetCheck) -> str:
    """Return how many pods have each result: ``12 of 15 allowed, 3 not checked (default/a, …)``."""
    counts = (
        (
            check.unknown < check.traced,
            tr("{count:,} of {total:,} allowed", count=check.reached, total=check.traced),
        ),
        (check.failed, tr("{count:,} failing", count=check.failed)),
        (check.partly, tr("{count:,} partly failing", count=check.partly)),
        (check.blocked_by_policy, tr("{count:,} blocked on purpose", count=check.blocked_by_policy)),
        (
            check.unknown,
            tr(
                "{count:,} not checked ({names})",
                count=check.unknown,
                names=abbreviate(check.unknown_pods, 2),
            ),
        ),
    )
    return join(", ", (text for count, text in counts if count))


def describe_unread_pods(count: int | None) -> str:
    """Return the note that the inside of ``count`` pods was not read; None stands for all."""
    if count is None:
        return tr("Addresses inside pods were not read.")
    return tr("Addresses inside pods: {count:,} not read. To check a pod: ko-tui why POD", count=count)
