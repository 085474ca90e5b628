"""Redact a recorded connection. Its sentences are left out, since they can quote any rule."""

import errno
from collections.abc import Iterable

from msgspec.structs import replace

from ko_tui.backend.access.recorded import (
    ConnectionKey,
    PointCounts,
    RecordedCapture,
    RecordedConnection,
    RecordedPackets,
    RecordedProbe,
    RecordedResponse,
)
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor

_LOSS = "Packets were lost. The cause is not recorded in a redacted snapshot."
_NOTE = "The notes on the capture are not recorded in a redacted snapshot."
_LOOKUP = "The DNS lookup is not recorded in a redacted snapshot."
_RESULTS = frozenset({"ok", "local", *errno.errorcode.values()})


def redact_connection(redactor: TextRedactor, connection: RecordedConnection) -> RecordedConnection:
    """Return a connection with its names and addresses replaced."""
    text = redactor.text
    key = connection.key
    packets = connection.packets
    return RecordedConnection(
        ConnectionKey(
            text(key.client),
            text(key.target),
            text(key.protocol),
            key.source_port,
            text(key.backend),
            text(key.receiver),
        ),
        connection.at,
        connection.works,
        RecordedPackets(_redact_probe(redactor, packets.probe), _redact_capture(redactor, packets.capture)),
        connection.has_gap,
    )


def _redact_probe(redactor: TextRedactor, probe: RecordedProbe | None) -> RecordedProbe | None:
    if probe is None:
        return None
    lookup = probe.lookup
    return RecordedProbe(
        probe.at,
        _known_results(probe.responses),
        _known_results(probe.repeated),
        _redact_capture(redactor, probe.capture),
        {port: redactor.text(endpoint) for port, endpoint in probe.endpoints.items()},
        lookup and replace(lookup, hostname=redactor.text(lookup.hostname), text=_LOOKUP),
        probe.has_failed,
        probe.path_works,
    )


def _known_results(responses: Iterable[RecordedResponse]) -> tuple[RecordedResponse, ...]:
    return tuple(item if item.result in _RESULTS else replace(item, result="ERROR") for item in responses)


def _redact_capture(redactor: TextRedactor, capture: RecordedCapture | None) -> RecordedCapture | None:
    if capture is None:
        return None
    return RecordedCapture(
        capture.at,
        tuple(_redact_point(redactor, point) for point in capture.points),
        capture.is_delivered,
        capture.loss and _LOSS,
        redactor.text(capture.place),
        capture.ends_outside,
        (_NOTE,) if capture.notes else (),
        capture.path_works,
    )


def _redact_point(redactor: TextRedactor, point: PointCounts) -> PointCounts:
    text = redactor.text
    name = point.name and text(point.name)
    interface = point.interface and text(point.interface)
    return PointCounts(text(point.kind), text(point.node), name, interface, point.requests, point.replies)
