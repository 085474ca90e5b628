"""What a snapshot holds for a connection, besides the output of its commands.

Real packets cannot be read again, and their payload is private. So only their results and counts are kept.
"""

from typing import Annotated

from msgspec import Meta, Struct
from msgspec.structs import force_setattr

from ko_tui.ovn.packet import split_port

_Time = Annotated[str, Meta(pattern=r"^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:]{8}Z\Z")]
_Word = Annotated[str, Meta(pattern=r"^(?!-)\S*\Z")]  # of a suggested command, where it must not be an option
_Port = Annotated[int, Meta(ge=0, le=0xFFFF)]
_Count = Annotated[int, Meta(ge=0, le=1 << 32)]


class PointCounts(Struct, frozen=True):
    """The packets at one point of a path. The counts are None if its node could not be watched."""

    kind: str
    node: str
    name: str | None
    interface: str | None
    requests: _Count | None
    replies: _Count | None


class RecordedCapture(Struct, frozen=True):
    """The counts along a path. ``loss`` is a sentence on packets that end at ``place``, or ""."""

    at: _Time
    points: tuple[PointCounts, ...]
    is_delivered: bool = False
    loss: str = ""
    place: str = ""
    ends_outside: bool = False
    notes: tuple[str, ...] = ()
    path_works: bool | None = True  # the result of the path as it was read before the capture


class RecordedResponse(Struct, frozen=True):
    """How one attempt ended; see ``guard/probe.py``."""

    result: Annotated[str, Meta(pattern=r"^(ok|local|E[A-Z]{1,20})\Z")]
    milliseconds: Annotated[float, Meta(ge=0, le=1e6)]
    source_port: _Port

    @property
    def error(self) -> str:
        """The name of the errno; "" for a success."""
        return self.result if self.result.isupper() else ""


class RecordedLookup(Struct, frozen=True):
    """The DNS lookup of a probe. ``text`` is a sentence."""

    hostname: str
    works: bool | None
    text: str


class RecordedProbe(Struct, frozen=True):
    """The attempts of a probe, and those that were ``repeated`` under a ``capture``."""

    at: _Time
    responses: Annotated[tuple[RecordedResponse, ...], Meta(min_length=1)]
    repeated: tuple[RecordedResponse, ...] = ()
    capture: RecordedCapture | None = None
    endpoints: dict[_Port, str] = {}  # by source port, from conntrack
    lookup: RecordedLookup | None = None
    has_failed: bool = False
    path_works: bool | None = True  # the result of the path as it was read before the probe


class RecordedPackets(Struct, frozen=True):
    """What was tried and counted for a connection."""

    probe: RecordedProbe | None = None
    capture: RecordedCapture | None = None

    @property
    def show_failure(self) -> bool:
        return bool((self.probe and self.probe.has_failed) or (self.capture and self.capture.loss))


class ConnectionKey(Struct, frozen=True):
    """A connection, however its ends were named. ``target`` is the ``ADDRESS[:PORT]`` that the client connects to."""

    client: _Word
    target: _Word
    protocol: _Word
    source_port: _Port = 0
    backend: _Word = ""
    receiver: _Word = ""  # the pod that was named, if the address may lead to another

    def __post_init__(self) -> None:
        for field in ("client", "receiver"):  # 0.3.0 saved a node as node//NAME
            force_setattr(self, field, getattr(self, field).replace("node//", "node/"))

    def line(self) -> str:
        """Return the words with which ``trace`` replays it."""
        port = split_port(self.target)[1]
        ends = (self.receiver, self.protocol, port) if self.receiver else (self.target, self.protocol)
        settings = (
            self.source_port and f"src-port={self.source_port}",
            self.backend and f"backend={self.backend}",
        )
        return " ".join(str(word) for word in (self.client, *ends, *settings) if word)


class RecordedConnection(Struct, frozen=True):
    """A connection whose whole path was read. ``works`` is the result of that, which a replay must reproduce.

    Version 0.3.0 wrote no ``has_gap``, and gave no result for some paths that it had read in full.
    """

    key: ConnectionKey
    at: _Time
    works: bool | None
    packets: RecordedPackets = RecordedPackets()
    has_gap: bool = False  # a hop was in doubt, or was not read

    @property
    def has_failed(self) -> bool:
        return self.works is False or self.packets.show_failure
