"""The results of ``perf``."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

from msgspec import Struct, field

from ko_tui.texts.i18n import N_, tr

PerfPart = Literal["pod", "host", "service", "multicast", "host-multicast"]
PARTS: dict[PerfPart, str] = {
    "pod": N_("pod to pod"),
    "host": N_("node to node, on the host network"),
    "service": N_("pod to Service"),
    "multicast": N_("pod to pod, multicast"),
    "host-multicast": N_("node to node, multicast on the host network"),
}


def is_multicast(part: PerfPart) -> bool:
    return part in ("multicast", "host-multicast")


class PerfRow(Struct, frozen=True):
    """The measurements for one message ``size`` in bytes. A missing value is None, and ``problems`` has the reason.

    A latency is half a round trip, as in qperf. Throughput is in bits per second, and loss in percent.
    """

    size: int
    tcp_latency_us: float | None = None
    tcp_bits: float | None = None
    udp_latency_us: float | None = None
    udp_bits: float | None = None
    udp_lost: float | None = None
    jitter_ms: float | None = None
    problems: tuple[str, ...] = ()


class PerfSection(Struct):
    """The measurements for one kind of path, with a row for each message size."""

    part: PerfPart
    source: str
    target: str
    rows: list[PerfRow] = field(default_factory=list)

    @property
    def title(self) -> str:
        return tr(PARTS[self.part])

    @property
    def multicast(self) -> bool:
        return is_multicast(self.part)


OnSection = Callable[[PerfSection, PerfRow], None]


class Recovery(Struct, frozen=True):
    """The failover after the leader ``pod`` was deleted. ``what`` is its role.

    ``serving`` is the seconds until a pod leads again, and ``whole`` until all members are healthy. A time is None if
    that did not happen, and ``problem`` then has the reason.
    """

    what: str
    pod: str
    successor: str = ""
    serving: float | None = None
    whole: float | None = None
    problem: str = ""

    def text(self) -> str:
        """Return the recovery in one sentence."""
        parts = [tr("{what}: {pod} was killed", what=self.what, pod=self.pod)]
        if self.serving is not None:
            parts.append(
                tr(
                    "{successor} took over after {serving:.1f} s",
                    successor=self.successor,
                    serving=self.serving,
                )
            )
        if self.whole is not None:
            parts.append(tr("all recovered after {whole:.1f} s", whole=self.whole))
        return ", ".join(parts) + (f"; {self.problem}" if self.problem else "")


class PerfResult(Struct):
    """A whole run. ``problem`` is what ended it early, and ``left`` what could not be removed from the cluster."""

    image: str
    client: str
    server: str
    sections: list[PerfSection] = field(default_factory=list)
    recoveries: list[Recovery] = field(default_factory=list)
    problem: str = ""
    left: list[str] = field(default_factory=list)

    @property
    def complete(self) -> bool:
        """Whether everything was measured and removed."""
        lacks_values = any(row.problems for section in self.sections for row in section.rows)
        lacks_recovery = any(recovery.problem for recovery in self.recoveries)
        return not (self.problem or self.left or lacks_values or lacks_recovery)
