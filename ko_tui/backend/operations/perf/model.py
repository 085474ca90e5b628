"""x"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Literal

from msgspec import Struct, field, to_builtins

from ko_tui.i18n import encode_phrase, tr

PerfPart = Literal["pod", "host", "service", "multicast", "host-multicast"]
PARTS: dict[PerfPart, str] = {
    "pod": tr("pod to pod"),
    "host": tr("node to node, on the host network"),
    "service": tr("pod to Service"),
    "multicast": tr("pod to pod, multicast"),
    "host-multicast": tr("node to node, multicast on the host network"),
}


class PerfRow(Struct, frozen=True):
    """One message size. What is None was not had, and ``problems`` says why.

    Latencies in microseconds (half a round trip, as qperf counts), jitter in milliseconds, loss in percent.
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
    part: PerfPart
    source: str
    target: str
    rows: list[PerfRow] = field(default_factory=list)

    @property
    def title(self) -> str:
        return PARTS[self.part]

    @property
    def multicast(self) -> bool:
        return self.part.endswith("multicast")


OnSection = Callable[[PerfSection, PerfRow], None]


class Recovery(Struct, frozen=True):
    """A leader that was killed. ``serving`` is the time until another (or the new pod) leads, ``whole`` until
    ovn-central has all its pods again, in seconds; None when that did not come, and ``problem`` says so."""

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
                    "{successor} took its place after {serving:.1f} s",
                    successor=self.successor,
                    serving=self.serving,
                )
            )
        if self.whole is not None:
            parts.append(tr("all recovered after {whole:.1f} s", whole=self.whole))
        return ", ".join(parts) + (f"; {self.problem}" if self.problem else "")


class PerfResult(Struct):
    """``left`` names what could not be removed from the cluster; ``problem`` what ended the run early."""

    image: str
    client: str
    server: str
    sections: list[PerfSection] = field(default_factory=list)
    recoveries: list[Recovery] = field(default_factory=list)
    problem: str = ""
    left: list[str] = field(default_factory=list)

    @property
    def complete(self) -> bool:
        rows = [row for section in self.sections for row in section.rows]
        missed = any(row.problems for row in rows) or any(r.problem for r in self.recoveries)
        return not (self.problem or self.left or missed)

    def to_json(self) -> dict[str, Any]:
        return {**to_builtins(self, enc_hook=encode_phrase), "complete": self.complete}
