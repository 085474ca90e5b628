"""Compare a connection that is replayed from a snapshot with what was recorded for it."""

from msgspec.structs import replace

from ko_tui.backend.access.recorded import RecordedConnection
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.faults import PossibleLoss, TextOnly
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.recorded import time_text
from ko_tui.ovn.effects import Part
from ko_tui.texts.i18n import N_, tr


class RecordingNote(Note, frozen=True):
    key = "recorded"


class RecordedAt(RecordingNote, frozen=True):
    at: str

    @property
    def title(self) -> str:
        return tr("Recorded at {time}.", time=time_text(self.at))


class HasRecordedPackets(RecordingNote, frozen=True):
    title = N_("Show them with --probe.")


class RecordedUnchecked(Fault, frozen=True):
    key = "recorded.unchecked"
    title = N_("An older ko-tui recorded this connection as not checked.")


class RecordingDiffers(PossibleLoss, frozen=True):
    key = "recorded.differs"
    title = N_(
        "The result of the recording differs from that of the live cluster. Redaction, a failed "
        "read or a change while saving can cause that."
    )


class RecordedFailure(PossibleLoss, frozen=True):
    key = "recorded.failure"
    title = N_("The path shows no fault, but the recorded packets were lost.")


class OutdatedPackets(TextOnly, frozen=True):
    key = "recorded.outdated"
    title = N_("The packets of {time} are ignored: the path had a different result then.")
    time: str


def as_recorded(result: Connection, at: str) -> Connection:
    """Return a connection with the time at which its last part was recorded, ready for its recorded packets."""
    shared = tuple(hop for hop in result.shared if hop.part is not Part.PROBE)
    return replace(result.noting(RecordedAt(at), replacing=(RecordingNote,)), shared=shared, recorded_at=at)


def checked_replay(result: Connection, recording: RecordedConnection) -> Connection:
    """Return a replayed connection. It is in doubt if the live one or the real packets had another result."""
    result = as_recorded(result, recording.at)
    # A loss in OVN needs no output of a node.
    is_lost_in_ovn = result.works is False and not result.path.end.text
    if recording.works is None and (is_lost_in_ovn or (result.works and not recording.has_gap)):
        result = result.noting(RecordedUnchecked())
    elif result.works not in (None, recording.works):
        doubt = Hop.of(Part.RECORDING, "", RecordingDiffers())
        return replace(result, paths=(Path(result.path.legs, (doubt,)),), shown=0)
    if result.works and recording.packets.show_failure:
        result = result.noting(HasRecordedPackets())
        return result.depending_on(Hop.of(Part.PROBE, "", RecordedFailure()))
    return result


def unless_outdated(
    result: Connection, replayed: Connection, path_works: bool | None, have_arrived: bool
) -> Connection:
    """Return the trace with its ``replayed`` packets, unless they contradict another path than they were sent on."""
    probe = result.packets.probe
    read = as_recorded(result, result.recorded_at)
    is_same_path = path_works is (probe.path_works if probe else read.works)
    agrees = replayed.works is read.works and not (have_arrived and read.works is False)
    if (is_same_path or agrees) and not result.diagnosis.find(RecordingDiffers):
        return replayed
    note = OutdatedPackets(time_text(replayed.recorded_at))
    return result.noting(note, replacing=(RecordingNote, OutdatedPackets))
