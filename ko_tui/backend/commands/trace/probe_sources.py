"""Where a probe gets its facts: from real packets, which it records, or from such a recording."""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.recorded import RecordedLookup, RecordedProbe, RecordedResponse
from ko_tui.backend.access.source import Cancel, NotInSnapshotError
from ko_tui.backend.commands.follow.conntrack import tracked_endpoints
from ko_tui.backend.commands.follow.model import PathCapture
from ko_tui.backend.commands.follow.packets import follow
from ko_tui.backend.commands.trace.attempts import TIMED_OUT, Prober
from ko_tui.backend.commands.trace.captures import Captured, captured, replayed_capture
from ko_tui.backend.commands.trace.resolver import look_up
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.unsent import DnsLookup
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import Protocol, split_port
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import utc_time

_WORKS: dict[Effect | None, bool] = {Effect.PASSES: True, Effect.STOPS: False}
_VERDICTS = {True: Effect.PASSES, False: Effect.STOPS, None: Effect.MAY_STOP}


class ProbeSource:
    """Replays a ``record``. ``responses`` are those so far. The methods raise KoError."""

    def __init__(self, plan: TracePlan, record: RecordedProbe) -> None:
        self.record = record
        self.responses: list[RecordedResponse] = []
        self.address, port = split_port(plan.dialled)
        self.port = int(port or 0)
        protocol = plan.packet.protocol
        self.protocol = "a" if (protocol, self.port) == (Protocol.UDP, 53) else str(protocol)

    @property
    def is_silent(self) -> bool:
        """Whether only replies to empty datagrams are missing, which most servers ignore."""
        return self.protocol == "udp" and all(response.error == TIMED_OUT for response in self.responses)

    @property
    def has_seen_failure(self) -> bool:
        """Whether the lookup or an attempt has failed so far."""
        lookup = self.record.lookup
        return bool(lookup and lookup.works is False) or any(response.error for response in self.responses)

    def look_up(self) -> Finding | None:
        """Return the verdict on the DNS lookup of the host name."""
        lookup = self.record.lookup
        return Finding.of(DnsLookup(lookup.text, "", _VERDICTS[lookup.works])) if lookup else None

    def send(self, count: int) -> None:
        """Make the first attempts."""
        self.responses += self.record.responses

    def endpoints(self) -> Mapping[int, str]:
        """Return the endpoint of a Service that each source port was sent to."""
        return self.record.endpoints

    def capture(self, result: Connection, count: int) -> Captured | None:
        """Repeat the attempts under captures. Return None if that is cancelled."""
        self.responses += self.record.repeated
        if self.record.capture is None:
            raise NotInSnapshotError(tr("This snapshot has no packets of this connection."))
        return replayed_capture(self.record.capture)


class LiveProbe(ProbeSource):
    """Sends real packets, and keeps their results in ``record``."""

    def __init__(self, cluster: Cluster, plan: TracePlan, cancel: Cancel) -> None:
        super().__init__(plan, RecordedProbe(utc_time(cluster_now(cluster)), ()))
        self._cluster = cluster
        self._plan = plan
        self._cancel = cancel
        self._prober = Prober(cluster, plan.client, cancel)

    def look_up(self) -> Finding:
        finding = look_up(self._cluster, self._plan, self._cancel)
        lookup = RecordedLookup(self._plan.request.hostname, _WORKS.get(finding.verdict), finding.title)
        self.record = replace(self.record, lookup=lookup)
        return finding

    def send(self, count: int) -> None:
        self.record = replace(self.record, responses=self._send(count))

    def endpoints(self) -> Mapping[int, str]:
        tracked = self._prober.endpoints or read_or({}, tracked_endpoints, self._cluster, self._plan)
        ports = {response.source_port for response in self.responses}
        self.record = replace(self.record, endpoints={port: tracked[port] for port in ports & tracked.keys()})
        return self.record.endpoints

    def capture(self, result: Connection, count: int) -> Captured | None:
        paths = self.follow(result, count)
        if self._cancel.cancelled:
            return None
        capture = captured(result, paths, has_failed=not self.is_silent)
        self.record = replace(self.record, capture=capture.record)
        return capture

    def follow(self, result: Connection, count: int) -> Sequence[PathCapture]:
        """Return the packets of ``count`` attempts at each point of their path."""

        def connect() -> None:
            self.record = replace(self.record, repeated=self._send(count))

        return follow(self._cluster, result, connect=connect, cancel=self._cancel)

    def _send(self, count: int) -> tuple[RecordedResponse, ...]:
        responses = list(self._prober.connect(self._plan, self.protocol, count))
        self.responses += responses
        return tuple(RecordedResponse(item.result, item.milliseconds, item.source_port) for item in responses)
