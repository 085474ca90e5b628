"""The pane with the details of an endpoint."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from textual.timer import Timer

from ko_tui.errors import KoError
from ko_tui.render.endpoint import endpoint_lines, labelled, other_fact_lines
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line
from ko_tui.screens.frame.worker import WorkerScreen
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.link_pane import LinkPane

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.cluster.endpoints import Endpoint
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.model.finding import Finding

REST_SECONDS = 0.2  # that the cursor stays on a row before its details are read
SECTIONS = {
    "detail-backends": N_("Backends"),
    "detail-services": N_("Services"),
    "detail-policies": N_("Policies"),
    "detail-interface": N_("Interface"),
    "detail-router": N_("Router"),
}
"""The labels of the sections that are read from the cluster, in order, by the topic of their task."""
_POD_SECTIONS = {"detail-services", "detail-policies"}
_SECTIONS_BY_KIND = {"service": {"detail-backends"}, "address": set(), "node": set()}


class EndpointDetails(LinkPane):
    """Shows an endpoint at once, and each section as it arrives. The tasks run on ``worker``."""

    def __init__(self, worker: WorkerScreen) -> None:
        super().__init__(id="details", title=tr("Details"))
        self._worker = worker
        self._endpoint: Endpoint | None = None
        self._state: Finding | None = None  # of the endpoint's network
        self._sections: dict[str, Sequence[Line]] = {}  # those that have arrived
        self._rest_timer: Timer | None = None

    def show_sentence(self, title: str, sentence: Line) -> None:
        """Show one sentence in place of an endpoint."""
        self._stop_reading()
        self.show_titled([[(title, "")], sentence])

    def show_endpoint(self, endpoint: Endpoint | None, state: Finding | None = None) -> None:
        """Show another endpoint, or a change of the same one. A closed pane reads nothing."""
        if not self.display:
            self._stop_reading()
            return
        if endpoint is None:
            self.show_sentence(tr("Details"), [(tr("No row selected."), "dim")])
            return
        if state != self._state:
            self._state = state
            self._draw()
        if endpoint == self._endpoint:
            return
        is_update = self._endpoint is not None and self._endpoint.key == endpoint.key
        self._stop_reading(keep_sections=is_update)
        self._endpoint = endpoint
        self._draw(stay=is_update)
        self._rest_timer = self.set_timer(REST_SECONDS, partial(self._read, endpoint))

    def _stop_reading(self, *, keep_sections: bool = False) -> None:
        if self._rest_timer is not None:
            self._rest_timer.stop()
            self._rest_timer = None
        if self._endpoint is not None:
            for section in sections_of(self._endpoint):
                self._worker.cancel_task(section)
        self._endpoint = None
        if not keep_sections:
            self._sections.clear()

    def _read(self, endpoint: Endpoint) -> None:
        for section in sections_of(endpoint):
            self._worker.run_task(
                section,
                partial(_read_section, section, endpoint),
                partial(self._show_section, section),
                on_error=partial(self._show_error, section),
            )

    def _show_section(self, section: str, lines: Sequence[Line]) -> None:
        self._sections[section] = lines
        self._draw()

    def _show_error(self, section: str, error: KoError) -> None:
        problem: Line = [(f"{glyphs().warn} {tr(error.title)}: ", "warn"), (tr(error.what), "")]
        self._show_section(section, [problem, [(tr(error.next_step), "dim")]])

    def _draw(self, *, stay: bool = True) -> None:
        if self._endpoint is None:
            return
        waiting: Line = [(f"{tr('loading')}{glyphs().ellipsis}", "dim")]
        lines = endpoint_lines(self._endpoint, self._state)
        for section in sections_of(self._endpoint):
            lines += labelled(tr(SECTIONS[section]), self._sections.get(section, [waiting]))
        self.show_titled([*lines, *other_fact_lines(self._endpoint)], stay=stay)


def sections_of(endpoint: Endpoint) -> list[str]:
    """Return the keys of SECTIONS that apply to an endpoint."""
    sections = set(_SECTIONS_BY_KIND.get(endpoint.kind, _POD_SECTIONS))
    if endpoint.kind not in ("service", "address") and endpoint.lsp and not endpoint.host_network:
        sections |= {"detail-interface", "detail-router"}
    return [section for section in SECTIONS if section in sections]


def _read_section(section: str, endpoint: Endpoint, session: Cluster, _cancel: Cancel) -> Sequence[Line]:
    from ko_tui.screens.pods.queries import read_section  # loads the backend

    return read_section(section, endpoint, session)
