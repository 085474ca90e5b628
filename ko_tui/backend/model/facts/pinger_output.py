"""Parse the output of kube-ovn-pinger, which is the same in its log and from a job.

Each round tests the API server, all pingers, all nodes, DNS, and then any external targets (Kube-OVN 1.12 to 1.16,
pkg/pinger/ping.go). Its checks of Open vSwitch and ovn-controller are ignored: they always fail without hostPID.
"""

from collections.abc import Iterator
from typing import Literal, NamedTuple

from ko_tui.util.regex import regex

ProbeKind = Literal["pod", "node", "dns", "api", "external", "port", "unsent"]

_LINE = regex(
    r"(?:(?P<time>\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-][\d:]+)) )?(?P<level>[IWEF])\d{4} [\d:.]+ +\d+ \S+:\d+\] (?P<text>.*)"
)
_COUNTS = r"count: (?P<sent>\d{1,6}), loss count (?P<lost>\d{1,6})"
_FORMS: tuple[tuple[ProbeKind, str], ...] = (
    ("pod", rf"ping pod: (?P<name>\S+) (?P<address>\S+), {_COUNTS}"),
    ("node", rf"ping node: (?P<name>\S+) (?P<address>\S+), {_COUNTS}"),
    ("external", rf"ping external address: (?P<address>\S+), total {_COUNTS}"),
    ("dns", r"(?P<failed>failed to )?resolve dns (?P<name>[^\s,]+)"),
    ("api", r"(?P<failed>failed to )?connect to apiserver"),
    ("port", r"(?P<name>TCP|UDP) connectivity to .* (?P<address>\S+) (?:success|(?P<failed>failed))$"),
    ("unsent", r"(?P<failed>failed to )(?:init pinger|run pinger|list nodes|list peer pods|get peer ds)"),
)
_PATTERNS = [(kind, regex(form)) for kind, form in _FORMS]


class Probe(NamedTuple):
    """One test of one target. ``time`` (RFC 3339) is from the container runtime; "" for a job."""

    kind: ProbeKind
    name: str
    address: str
    sent: int
    lost: int
    text: str
    time: str

    @property
    def has_failed(self) -> bool:
        """Whether there was no reply at all."""
        return self.lost >= self.sent


def parse_probes(output: str) -> Iterator[Probe]:
    """Yield the tests in the output of a pinger, the oldest first."""
    error = ""  # the previous line, if that is an error without a target
    may_be_internal = False  # only their order shows which of the two DNS tests is that of the cluster
    for line in filter(None, map(_LINE.match, output.splitlines())):
        probe = _parse_probe(line["text"].strip(), line["time"] or "")
        if probe is None:
            error = line["text"] if line["level"] == "E" else ""
            continue
        if probe.kind == "dns" and not may_be_internal:
            probe = probe._replace(kind="external")
        elif probe.kind == "port" and probe.lost and error:
            probe = probe._replace(text=f"{probe.text}: {error}")
        yield probe
        error = ""
        may_be_internal = probe.kind not in ("dns", "external")


def _parse_probe(text: str, time: str) -> Probe | None:
    for kind, pattern in _PATTERNS:
        if match := pattern.match(text):
            values = match.groupdict("")
            sent = int(values.get("sent", 1))
            lost = int(values.get("lost", bool(values.get("failed"))))
            return Probe(kind, values.get("name", ""), values.get("address", ""), sent, lost, text, time)
    return None
