"""Save the connection of the trace screen in a snapshot."""

import time
from pathlib import Path

from ko_tui.backend.commands.query import Live, Probe, check_need
from ko_tui.errors import KoError
from ko_tui.screens.frame.dialogs import YesOrNo
from ko_tui.screens.frame.exporter import Exporter
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.trace.real_packets import TOPIC
from ko_tui.texts.i18n import tr
from ko_tui.util.files import short_path
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.commands.query import Result
lazy from ko_tui.backend.commands.snapshot.connections import NamedConnection
lazy from ko_tui.backend.commands.snapshot.query import REDACT_QUESTION, SnapshotQuery
lazy from ko_tui.screens.trace.verdict import VerdictScreen

SUFFIX = ".kosnap"


class ConnectionExporter(Exporter):
    """Also saves the cluster with the shown connection. Its path is read again, and no probe is repeated."""

    def __init__(self, screen: VerdictScreen) -> None:
        super().__init__(screen)
        self._trace = screen

    def propose_snapshot(self) -> None:
        """Propose the path of a new snapshot on the command line."""
        if self._can_record():
            name = f"ko-tui-{time.strftime('%Y%m%d-%H%M%S')}{SUFFIX}"
            open_command_prompt(self._trace, f"save {short_path(self._trace.ko.save_folder / name)}")

    def write(self, path: Path) -> None:
        if path.suffix != SUFFIX:
            super().write(path)
        elif self._can_record():
            self._ask_to_redact(path)

    def _ask_to_redact(self, path: Path) -> None:
        def save(redact: bool | None) -> None:
            if redact is not None:
                self._save_snapshot(path, redact=redact)

        hint = tr("Enter: redact. n: keep the names. Esc: cancel.")
        self._trace.app.push_screen(YesOrNo(tr(REDACT_QUESTION), hint), save)

    def _can_record(self) -> bool:
        session = self._trace.session
        assert session is not None
        try:
            check_need(Live("snapshot save"), session.options)
            check_need(Probe(tr("Recording a connection runs commands inside pods")), session.options)
        except KoError as error:
            self._notices.show_error(error)
            return False
        if TOPIC in self._trace.tasks:
            self._notices.warn(tr("A probe or capture is running. Press Ctrl+C to stop it."))
        return TOPIC not in self._trace.tasks

    def _save_snapshot(self, path: Path, *, redact: bool) -> None:
        plan = self._trace.result.plan
        packets = self._trace.packets

        def save(session: Cluster, cancel: Cancel) -> Result:
            return SnapshotQuery(
                "save", str(path), redact=redact, traced=(NamedConnection(plan, packets),)
            ).run(session, cancel)

        def report(saved: Result) -> None:
            self.report_saved(path)
            if listing := getattr(saved, "replacements_file", None):
                text = tr(
                    "Saved to {path}. The private list of replacements: {listing}",
                    path=short_path(path),
                    listing=listing,
                )
                self._notices.show(text, "good")
            if not saved.ok:
                self._notices.warn(
                    tr("Partially saved. See: ko-tui snapshot show {path}", path=short_path(path))
                )

        self._trace.run_task("snapshot", save, report, label=tr("saving the snapshot"))
