"""The commands of the trace screen that add real packets to its result."""

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.recorded import RecordedPackets
from ko_tui.backend.commands.query import Probe, check_need
from ko_tui.backend.commands.trace.probe_faults import ProbeDiffers
from ko_tui.backend.commands.trace.recent_changes import with_changes
from ko_tui.backend.paths.trace.recorded import packets_not_recorded, recorded_packets
from ko_tui.errors import KoError
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.commands.follow.packets import follow
lazy from ko_tui.backend.commands.trace import captures
lazy from ko_tui.backend.commands.trace.probe import with_probe
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.screens.trace.verdict import VerdictScreen

TOPIC = "packets"


class RealPackets:
    """Tries the connection of a screen, or counts its packets. Ctrl+C diagnoses the packets seen so far."""

    def __init__(self, screen: VerdictScreen) -> None:
        self._screen = screen

    def action_probe(self) -> None:
        if self._is_allowed(
            tr("trace --probe sends packets"), lambda packets: packets.probe or packets.capture
        ):
            self._screen.when_complete(self._probe)

    def action_follow(self) -> None:
        if self._is_allowed(tr("A capture reads the payload of packets"), lambda packets: packets.capture):
            self._screen.when_complete(self._follow)

    def _is_allowed(self, reason: str, recording: Callable[[RecordedPackets], object]) -> bool:
        session = self._screen.session
        assert session is not None
        plan = self._screen.result.plan
        if not session.live and not recording(recorded_packets(session, plan)):
            self._screen.notices.warn(packets_not_recorded(plan).what)
            return False
        try:
            check_need(Probe(reason), session.options)
        except KoError as error:
            self._screen.notices.show_error(error)
            return False
        if TOPIC in self._screen.tasks:
            self._screen.notices.warn(tr("A probe or capture is running. Press Ctrl+C to stop it."))
        return TOPIC not in self._screen.tasks

    def _probe(self, traced: Connection) -> None:
        screen = self._screen

        def probe(session: Cluster, cancel: Cancel) -> Connection:
            probed = with_probe(
                session, traced, cancel, lambda failed: screen.report_progress(cancel, failed)
            )
            return with_changes(session, probed)

        screen.run_task(TOPIC, probe, self._show, label=tr("probing"), on_progress=self._show, cleans_up=True)

    def _follow(self, traced: Connection) -> None:
        screen = self._screen
        shown = screen.result if screen.result.attempt else traced

        def count(session: Cluster, cancel: Cancel) -> Connection:
            if record := recorded_packets(session, traced.plan).capture:
                return captures.with_recorded_capture(shown, record)
            paths = follow(
                session,
                traced,
                cancel=cancel,
                on_text=lambda text: screen.report_progress(cancel, text, latest=True),
                on_counts=lambda paths: screen.report_progress(
                    cancel, partial(captures.with_counts, paths=paths)
                ),
            )
            return captures.with_captures(shown, captures.captured(traced, paths))

        screen.run_task(
            TOPIC,
            count,
            self._show,
            label=tr("following packets"),
            on_progress=self._show_progress,
            cleans_up=True,
        )

    def _show_progress(self, progress: str | Callable[[Connection], Connection]) -> None:
        if isinstance(progress, str):
            self._screen.notices.show(progress)
        else:
            self._screen.show_result(progress(self._screen.result))

    def _show(self, result: Connection) -> None:
        screen = self._screen
        screen.notices.clear()
        if result.works and result.diagnosis.find(ProbeDiffers):
            screen.notices.show(tr("If the cluster has changed, press r to trace again."))
        if result.attempt:
            screen.failed_probe = result.diagnosis.deciding if result.works is False else None
        earlier = screen.packets
        screen.packets = RecordedPackets(
            result.packets.probe or earlier.probe, result.packets.capture or earlier.capture
        )
        screen.show_result(replace(result, datapath=screen.result.datapath))
