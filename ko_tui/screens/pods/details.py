"""The details of an endpoint, for its menu and for the pane below the list."""

from collections.abc import Callable
from functools import partial

from textual.timer import Timer

from ko_tui.errors import KoError
from ko_tui.render.endpoint import endpoint_lines, labelled, related_lines, state_piece
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, text_lines
from ko_tui.screens.frame.worker import WorkerScreen
from ko_tui.screens.pods.section import Section
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.backend.commands.pod_states.cells import PodCells
lazy from ko_tui.backend.network.services.related_objects import RelatedObject
lazy from ko_tui.render.pod_cells import cell_lines
lazy from ko_tui.screens.pods.queries import read_section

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


class EndpointDetails:
    """Reads the sections of one endpoint on ``worker``, and calls ``on_change`` as each arrives."""

    def __init__(self, worker: WorkerScreen, on_change: Callable[[], None]) -> None:
        self._worker = worker
        self._on_change = on_change
        self._endpoint: Endpoint | None = None
        self._sections: dict[str, Section] = {}  # those that have arrived
        self._rest_timer: Timer | None = None

    def follow(self, endpoint: Endpoint | None) -> None:
        """Read another endpoint, or a changed one again. With None, stop reading."""
        previous = self._endpoint
        if endpoint == previous:
            return
        self._endpoint = endpoint
        if self._rest_timer is not None:
            self._rest_timer.stop()
        if previous:
            for section in sections_of(previous):
                self._worker.cancel_task(section)
        if not (endpoint and previous and endpoint.key == previous.key):
            self._sections.clear()
        if endpoint is not None:
            self._rest_timer = self._worker.set_timer(REST_SECONDS, partial(self._read, endpoint))

    def _read(self, endpoint: Endpoint) -> None:
        for section in sections_of(endpoint):
            self._worker.run_task(
                section,
                partial(_read_section, section, endpoint),
                partial(self._keep, section),
                on_error=partial(self._keep_error, section),
            )

    def _keep(self, name: str, section: Section) -> None:
        self._sections[name] = section
        self._on_change()

    def _keep_error(self, name: str, error: KoError) -> None:
        problem: Line = [(f"{glyphs().warn} {tr(error.title)}: ", "warn"), (tr(error.what), "")]
        self._keep(name, Section([problem, [(tr(error.next_step), "dim")]]))

    def related(self, endpoint: Endpoint) -> list[RelatedObject]:
        """Return the objects of an endpoint that were read so far."""
        names = SECTIONS if endpoint == self._endpoint else ()
        return [item for name in names for item in self._sections.get(name, Section()).related]

    def lines(
        self, endpoint: Endpoint, state: PodCells | None, width: int, *, is_menu: bool = False
    ) -> list[Line]:
        """Return all facts of an endpoint. A menu has the related objects among its actions instead."""
        lines: list[Line] = [[state_piece(state.state)]] if state else []
        lines += endpoint_lines(endpoint, width)
        waiting = Section([[(f"{tr('loading')}{glyphs().ellipsis}", "dim")]])
        for name in sections_of(endpoint):
            section = self._sections.get(name, waiting)
            lines += labelled(
                tr(SECTIONS[name]), [*section.lines, *(() if is_menu else related_lines(section.related))]
            )
        uid = labelled("UID", text_lines(endpoint.uid))
        return [*lines, *(cell_lines(state, only_exceptions=is_menu) if state else ()), *uid]


def sections_of(endpoint: Endpoint) -> list[str]:
    """Return the keys of SECTIONS that apply to an endpoint."""
    sections = set(_SECTIONS_BY_KIND.get(endpoint.kind, _POD_SECTIONS))
    if endpoint.kind not in ("service", "address") and endpoint.lsp and not endpoint.host_network:
        sections |= {"detail-interface", "detail-router"}
    return [section for section in SECTIONS if section in sections]


def _read_section(section: str, endpoint: Endpoint, session: Cluster, _cancel: Cancel) -> Section:
    return read_section(section, endpoint, session)
