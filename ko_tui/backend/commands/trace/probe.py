"""Try a traced connection for real. The attempt gives the verdict, and the trace explains it."""

from collections.abc import Callable, Sequence
from ipaddress import ip_address

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.guard.probe import MAX_COUNT
from ko_tui.backend.access.recorded import RecordedPackets
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.follow.model import ENOUGH, LastSeen
from ko_tui.backend.commands.trace.attempts import describe_error
from ko_tui.backend.commands.trace.captures import (
    Captured,
    captured,
    with_captures,
    with_recorded_capture,
)
from ko_tui.backend.commands.trace.probe_faults import (
    ProbeDiffers,
    ProbeFailed,
    ProbeInconclusive,
    ProbeLimit,
    ProbeNotCounted,
    ProbeNotRun,
    ProbeWorked,
)
from ko_tui.backend.commands.trace.probe_sources import LiveProbe, ProbeSource
from ko_tui.backend.model.facts.iptables import read_iptables
from ko_tui.backend.model.finding import Finding, quiet
from ko_tui.backend.model.findings import unread_finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.paths.connection.data import Attempt
from ko_tui.backend.paths.connection.faults import RuleFault, UnknownRule
from ko_tui.backend.paths.connection.hosts import stack_of
from ko_tui.backend.paths.connection.judge import deciding_hop, loses_all
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.recording import as_recorded, unless_outdated
from ko_tui.backend.paths.faults import place_of
from ko_tui.backend.paths.hops import Hop, is_after_syn
from ko_tui.backend.paths.trace.recorded import packets_not_recorded, recorded_packets
from ko_tui.errors import KoError, UsageError
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.packet import host_of, split_port
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

ATTEMPTS_PER_ENDPOINT = 6  # an endpoint is then missed in less than 1 of 400 probes
_PROXY_ACCEPTED = N_("A proxy, such as a sidecar, accepted the probe. Its own connection was not tested.")
_RAN_AS_ROOT = N_("The probe ran as root, but rules in the source depend on the user.")
_ON_OWNER = regex(r"-m (owner|cgroup)|\b(skuid|skgid|cgroupv2|uidrange)\b")
OnFailure = Callable[[Connection], None]
"""Gets the result of a failed attempt, before that is repeated under captures."""


def with_probe(cluster: Cluster, result: Connection, cancel: Cancel, on_failure: OnFailure) -> Connection:
    """Return the trace of a whole connection with the verdict of real attempts. Raises UsageError."""
    probed = _with_probe(cluster, replace(result, offers_probe=False, traffic=None), cancel, on_failure)
    return replace(probed, traffic=result.traffic)


def _with_probe(cluster: Cluster, result: Connection, cancel: Cancel, on_failure: OnFailure) -> Connection:
    plan = result.plan
    if not plan.can_be_probed:
        raise UsageError(
            tr("A probe cannot send this packet: {line}", line=plan.request.line()),
            tr("Use TCP, UDP or ICMP, without an endpoint or other fields of the packet."),
        )
    if not cluster.live:
        return _replayed(result, recorded_packets(cluster, plan))
    source = None
    try:
        source = LiveProbe(cluster, plan, cancel)
        return _probed(result, source, on_failure)
    except KoError as failure:
        error = UnreadError.of(failure, N_("probe"))
        if source and source.has_seen_failure:
            return result.depending_on(Hop.unread(Part.PROBE, "", unread_finding(error)))
        title = tr("The probe did not run. {why}", why=error.what)
        return result.noting(ProbeNotRun(join(" ", filter(None, (title, error.advice)))))


def with_counted_probe(cluster: Cluster, result: Connection, cancel: Cancel) -> Connection:
    """Return :func:`with_probe` with the counts of its packets, even if the verdict needs none."""
    probed = with_probe(cluster, result, cancel, quiet)
    if probed.packets.probe is None or probed.packets.capture:
        return probed
    count = _repeat_count(len(probed.packets.probe.responses))
    try:
        source = LiveProbe(cluster, result.plan, cancel)
        capture = captured(result, source.follow(result, count))
    except KoError as failure:
        why = UnreadError.of(failure, N_("probe")).what
        return probed.noting(ProbeNotCounted(why))
    return with_captures(probed, capture)


def _repeat_count(first_count: int) -> int:
    return min(max(ENOUGH + 2, 2 * first_count), MAX_COUNT)


def _replayed(result: Connection, packets: RecordedPackets) -> Connection:
    """Return a trace with what a snapshot has tried and counted for it. Raises UsageError if it has neither."""
    probe = packets.probe
    capture = packets.capture
    if probe is None:
        if capture is None or result.plan.request.hostname:
            raise packets_not_recorded(result.plan)
        return with_recorded_capture(result, capture)
    probed = _probed(as_recorded(result, probe.at), ProbeSource(result.plan, probe), quiet)
    result = unless_outdated(result, probed, probe.path_works, not probe.has_failed)
    if capture is None or capture == probe.capture:
        return result
    if capture.loss or not result.attempt:
        return with_recorded_capture(result, capture)
    return replace(result, counts=capture.points)


def _probed(result: Connection, source: ProbeSource, on_failure: OnFailure) -> Connection:
    lookup = source.look_up() if result.plan.request.hostname else None
    probed = _Probe(result, source, on_failure).run()
    record = replace(source.record, has_failed=probed.works is False, path_works=result.works)
    probed = replace(probed, packets=RecordedPackets(record, record.capture))
    if lookup is None or (lookup.verdict is not Effect.STOPS and _misses_some_servers(result)):
        return probed
    hop = Hop.of(Part.DNS, result.plan.client.display_key, lookup, lookup.title, Basis.OBSERVED)
    return replace(probed, shared=(hop, *(other for other in probed.shared if other.part is not Part.DNS)))


def _misses_some_servers(result: Connection) -> bool:
    """Return whether the client reaches only some name servers, which one real lookup does not refute."""
    return any((hop.part, hop.effect) == (Part.DNS, Effect.STOPS_SOME) for hop in result.shared)


class _Probe:
    """The attempts for one trace. The methods raise KoError."""

    def __init__(self, result: Connection, source: ProbeSource, on_failure: OnFailure) -> None:
        self._result = result
        self._source = source
        self._on_failure = on_failure
        self._limits: list[str] = []

    def run(self) -> Connection:
        self._source.send(self._first_count())
        finding = self._evidence()
        read = self._result
        hop = Hop(Part.PROBE, "", self._summary(), basis=Basis.ASSUMED)
        if finding:
            place = seen.place if (seen := finding.detail(LastSeen)) else place_of(finding)
            hop = Hop.of(Part.PROBE, place, finding, hop.text, Basis.OBSERVED)
        if finding and finding is (assumed := read.diagnosis.hop).finding:
            hop = replace(hop, causes=assumed.causes, next_steps=assumed.next_steps)
        times = [response.milliseconds for response in self._source.responses if not response.error]
        error = "".join(self._errors[:1])
        attempt = Attempt(
            len(self._source.responses), len(times), min(times, default=None), error, self._limits
        )
        result = replace(read, attempts=(hop,), attempt=attempt)
        if deciding_hop(result) is hop and not read.works:
            severity = Severity.INFO if read.works is None else Severity.WARNING
            fault = ProbeDiffers(severity, tr("Without the probe: {text}", text=read.headline))
            result = result.noting(fault)
        return result.noting(*map(ProbeLimit, self._limits))

    def _first_count(self) -> int:
        """Return 1, unless connections can take several paths."""
        endpoints = len(self._result.leg.service_endpoints)
        count = min(endpoints * ATTEMPTS_PER_ENDPOINT, MAX_COUNT) if endpoints > 1 else 1
        return max(count, ENOUGH) if self._result.diagnosis.verdict is Effect.STOPS_SOME else count

    @property
    def _errors(self) -> Sequence[str]:
        return [response.error for response in self._source.responses if response.error]

    def _summary(self) -> str:
        errors = self._errors
        count = len(self._source.responses)
        if len(errors) == count:
            return describe_error(errors[0])
        if errors:
            why = describe_error(errors[0])
            return tr("{failed} of {count} attempts failed: {why}", failed=len(errors), count=count, why=why)
        template = (
            N_("connected in {time} ms") if self._source.protocol == "tcp" else N_("reply in {time} ms")
        )
        text = tr(
            template, time=max(1, round(min(response.milliseconds for response in self._source.responses)))
        )
        return text if count == 1 else tr("{text} (best of {count})", text=text, count=count)

    def _evidence(self) -> Finding | None:
        """Return what the attempts show about the application's connection; None if they prove nothing."""
        if not self._errors and self._has_met_proxy():
            return self._inconclusive(tr(_PROXY_ACCEPTED))
        if read_or(False, self._depends_on_user):
            if self._result.works or not self._errors:
                return self._inconclusive(tr(_RAN_AS_ROOT))
            self._limits.append(tr(_RAN_AS_ROOT))
        return self._after_failure() if self._errors else self._after_success()

    def _inconclusive(self, why: str) -> Finding:
        self._limits.append(why)
        return Finding.of(ProbeInconclusive(why))

    def _after_success(self) -> Finding | None:
        result = self._result
        if result.diagnosis.reaches_other_host:
            self._limits.append(tr("Another host with this address replied to the probe."))
            return None
        if is_after_syn(result.diagnosis.of_packet):
            self._limits.append(tr("The probe does not detect a reset after the handshake."))
            return None
        failing = {address for address, path in result.endpoints.items() if path.end.is_loss}
        misses_loss = failing.intersection(self._missed_endpoints()) and len(failing) < len(result.paths)
        if misses_loss or _misses_some_servers(result):
            return None
        return Finding.of(ProbeWorked(tr("{text}.", text=self._summary())))

    def _has_met_proxy(self) -> bool:
        result = self._result
        client = result.plan.client
        targets = (
            self._source.address,
            *(split_port(endpoint)[0] for endpoint in result.leg.service_endpoints),
        )
        may_be_local = client.kind == "node" or not set(targets).isdisjoint(client.ips)
        may_be_local |= ip_address(self._source.address).is_loopback
        is_local = any(response.result == "local" for response in self._source.responses)
        return (is_local and not may_be_local) or any(
            (hop.part, hop.effect) == (Part.PROXY, Effect.NOT_READ) for hop in result.path.hops
        )

    def _depends_on_user(self) -> bool:
        """Return whether the probe does not confirm the trace, and a rule on a socket's owner may be why."""
        result = self._result
        if result.works is (not self._errors) or result.plan.client.kind == "node":
            return False
        stack = stack_of(result.leg.model, result.plan.client, result.plan.packet.family)
        if stack is None:
            return False
        fault = result.diagnosis.of_packet.fault
        rule = fault.rule if isinstance(fault, RuleFault | UnknownRule) else ""
        return any(
            map(_ON_OWNER.search, (rule, stack.routing_rules(), read_iptables(stack.run, stack.family)))
        )

    def _missed_endpoints(self) -> Sequence[str]:
        """Return the endpoints of a Service for which conntrack shows no attempt, and note that limit."""
        endpoints = self._result.leg.service_endpoints
        own = [
            each for each in endpoints if host_of(each) in self._result.plan.source.ips
        ]  # conntrack omits it
        if len(endpoints) < 2:
            return ()
        by_port = self._source.endpoints()
        hit = {by_port.get(response.source_port) for response in self._source.responses}.intersection(
            endpoints
        )
        if not hit:
            self._limits.append(
                tr("The probe may not have reached all {count} endpoints.", count=len(endpoints))
            )
        elif len(hit) + len(own) < len(endpoints):
            self._limits.append(
                tr("The probe was seen at {hit} of {count} endpoints.", hit=len(hit), count=len(endpoints))
            )
        return [endpoint for endpoint in endpoints if endpoint not in hit]

    def _after_failure(self) -> Finding | None:
        is_silent = self._source.is_silent
        result = self._result
        is_total = len(self._errors) == len(self._source.responses) and not self._met_only_faults()
        if loss := self._confirmed_loss(is_total):
            return loss
        is_explained = result.works is False and (is_silent or not is_total or loses_all(result))
        record, loss = (None if is_explained else self._capture(result)) or (None, None)
        self._result = replace(result, counts=record.points) if record else result
        if is_silent and (loss is None or (record and record.ends_outside)):
            if result.works is not False:
                self._limits.append(
                    tr("No UDP reply. This is inconclusive: most servers ignore an empty datagram.")
                )
            return None
        verdict = Effect.STOPS if is_total else Effect.STOPS_SOME
        loss = loss or Finding.of(ProbeFailed(verdict, tr("The cause was not found.")))
        return replace(
            loss, title=join(" ", (tr("{text}.", text=self._summary()), loss.title)), verdict=verdict
        )

    def _confirmed_loss(self, is_total: bool) -> Finding | None:
        """Return the loss that the trace only assumes, if it explains the failed attempts."""
        assumed = self._result.diagnosis.hop
        if self._source.is_silent or not assumed.doubt:
            return None
        is_explained = not is_total or all(path.end.stops for path in self._result.paths)
        return assumed.finding if is_explained else None

    def _met_only_faults(self) -> bool:
        """Return whether only some endpoints fail, and all attempts went to these, as with session affinity."""
        paths = self._result.endpoints
        failing = {address for address, path in paths.items() if path.end.stops}
        hit = set(self._source.endpoints().values()) if 0 < len(failing) < len(paths) else set()
        return bool(hit) and hit <= failing

    def _capture(self, result: Connection) -> Captured | None:
        """Repeat the attempt under captures. Return None if they fail or are cancelled."""
        title = tr("{why}; repeating the attempt under packet captures", why=self._summary())
        verdict = Effect.MAY_STOP if self._source.is_silent else Effect.STOPS
        hop = Hop.of(Part.PROBE, "", ProbeFailed(verdict, title), basis=Basis.OBSERVED)
        self._on_failure(replace(result, attempts=(hop,)))
        try:
            return self._source.capture(result, _repeat_count(len(self._source.responses)))
        except KoError as failure:
            self._limits.append(tr(ProbeNotCounted.title, why=failure.what))
            return None
