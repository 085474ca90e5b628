"""The results of tracing the connections that every pod needs: to its gateway, to DNS and to the API server."""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from functools import cached_property
from typing import ClassVar, Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.model.crashes import (
    Crash,
)
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.texts.i18n import N_, abbreviate, join, tr

Target = Literal["gateway", "dns", "api"]
TARGET_NAMES: Mapping[Target, str] = {"gateway": N_("Gateway"), "dns": "DNS", "api": N_("API server")}
STEP_NAMES: Mapping[str, str] = dict([*TARGET_NAMES.items(), ("outside", N_("External"))])  # in ``why``
TARGET_PHRASES: Mapping[Target, str] = {
    "gateway": N_("the gateway"),
    "dns": "DNS",
    "api": N_("the API server"),
}


class OtherVpcDns(Fault, frozen=True):
    """A pod in a custom VPC uses the cluster's DNS. Without a VpcDns, the failure is intended."""

    key = "other_vpc_dns"
    title = N_("It uses the cluster's DNS at {address}, which its VPC cannot reach.")
    address: str


class PodConnection(Struct, frozen=True):
    """The connection from a NIC, which has the key ``pod``, to a target."""

    pod: str
    target: Target
    summary: ConnectionSummary

    not_in_json: ClassVar = ("summary",)
    also_in_json: ClassVar = {"summary.outcome": "outcome", "summary.why": "why"}


class TargetCheck(Struct, frozen=True, dict=True):
    """The ``results`` for one target, by the key of each pod that needs it."""

    target: Target
    results: Mapping[str, ConnectionSummary] = {}

    not_in_json: ClassVar = ("results",)
    also_in_json: ClassVar = ("traced", "unknown", "reached", "failed", "partly", "blocked_by_policy")

    @classmethod
    def combined(cls, target: Target, checks: Iterable[TargetCheck]) -> TargetCheck:
        """Return the checks of different pods as one."""
        return cls(target, {pod: summary for check in checks for pod, summary in check.results.items()})

    @cached_property
    def failures(self) -> dict[str, ConnectionSummary]:
        return {pod: summary for pod, summary in self.results.items() if summary.is_lost}

    @property
    def traced(self) -> int:
        return len(self.results)

    @cached_property
    def unchecked(self) -> dict[str, ConnectionSummary]:
        return {pod: summary for pod, summary in self.results.items() if summary.works is None}

    @property
    def unknown(self) -> int:
        return len(self.unchecked)

    @property
    def reached(self) -> int:
        """The number of pods whose packets OVN delivers, or hands to the network outside."""
        return self.traced - self.unknown - len(self.failures)

    @property
    def failed(self) -> int:
        return sum(failure.severity is Severity.CRITICAL for failure in self.failures.values())

    @property
    def partly(self) -> int:
        return sum(failure.severity is Severity.WARNING for failure in self.failures.values())

    @property
    def blocked_by_policy(self) -> int:
        """The number of pods that a policy, or the isolation of their VPC, is meant to block."""
        return sum(failure.is_intended for failure in self.failures.values())


class PodConnections(Struct, frozen=True, dict=True):
    """A check for each target that the cluster has, or why they were ``not_checked``. ``is_error`` if a read failed."""

    checks: Sequence[TargetCheck] = ()
    not_checked: str = ""
    is_error: bool = False
    crashes: Sequence[Crash] = ()
    followed: Sequence[PodConnection] = ()  # through the kernels and the OpenFlow on their paths

    not_in_json: ClassVar = ("is_error", "crashes")
    also_in_json: ClassVar = ("pods_read",)

    @property
    def pods_read(self) -> int:
        """The number of pods with a connection that was followed to an outcome."""
        return len({each.pod for each in self.followed if each.summary.works is not None})

    @cached_property
    def coverage(self) -> str:
        """In how many pods the routes were checked, in a few words."""
        pods = {key.partition("@")[0] for check in self.checks for key in check.results}
        if not pods:
            return tr("connections not checked")
        if not self.pods_read:
            return tr("routes in pods: not checked")
        return tr("routes checked in {count:,} of {total:,} pods", count=self.pods_read, total=len(pods))

    def check(self, target: Target) -> TargetCheck:
        """Return the check of a target; one without traces if there is none."""
        return next((check for check in self.checks if check.target == target), TargetCheck(target))

    def updated(self, pods: Set[str], traced: PodConnections) -> PodConnections:
        """Return the connections with those of some pods replaced. A pod that ``traced`` lacks is removed."""
        checks = []
        for target in TARGET_NAMES:
            kept = {pod: summary for pod, summary in self.check(target).results.items() if pod not in pods}
            checks.append(TargetCheck(target, {**kept, **traced.check(target).results}))
        return PodConnections([check for check in checks if check.traced], crashes=traced.crashes)

    def with_results(self, connections: Sequence[PodConnection]) -> PodConnections:
        """Return the connections with some of them replaced."""
        checks = []
        for check in self.checks:
            new = {each.pod: each.summary for each in connections if each.target == check.target}
            checks.append(TargetCheck(check.target, {**check.results, **new}) if new else check)
        return replace(self, checks=checks)

    def unread(self) -> dict[str, ConnectionSummary]:
        """Return the connections that could not be read to an outcome, one for each pod."""
        return {pod: each for check in self.checks for pod, each in check.unchecked.items() if each.is_unread}

    def failures(self) -> Iterator[PodConnection]:
        """Yield the failures of all checks, those to the gateway first."""
        for check in self.checks:
            yield from (PodConnection(pod, check.target, summary) for pod, summary in check.failures.items())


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
                names=abbreviate(sorted(check.unchecked), 2),
            ),
        ),
    )
    return join(", ", (text for count, text in counts if count))
