"""The base class of Status and its tables."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.tasks import short_switch_interval
from ko_tui.texts.i18n import N_
from ko_tui.util.escaping import json_text
from ko_tui.widgets.commands import Command
from ko_tui.widgets.shortcuts import Shortcut

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.commands.status.model import Health
    from ko_tui.backend.commands.status.overview import Overview

PAUSE = Command("status.pause", None, N_("Pause or resume automatic refresh"), colon=("pause",))
FIND = Command("status.filter", Shortcut.FILTER, N_("Find; n: next, N: previous"), N_("/find"))


class OverviewScreen(BaseScreen):
    """A screen that queries the health of the cluster every few seconds."""

    mode = "status"
    topic = "health"
    legend = {
        "✔ ■": N_("healthy"),
        "▲": N_("warning"),
        "✖": N_("critical"),
        "?": N_("not checked"),
        "·": N_("note"),
        "└": N_("consequence"),
        "━": N_("observed time"),
        "∆": N_("change"),
        "◆": N_("new leader"),
    }
    activity = N_("querying all members and nodes")
    waits_longer = False  # a member or node that does not respond in time is a result here
    overview: Overview | None = None

    @property
    def health(self) -> Health | None:
        """The last result; None before the first."""
        return self.overview.health if self.overview is not None else None

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Overview:
        from ko_tui.backend.commands.status.overview import read_overview  # after the first paint

        return read_overview(session, cancel)

    def trace_connections(self, on_traced: Callable[[Overview], None]) -> None:
        """Trace the pods' connections if the cluster has changed, and pass on the overview with them."""

        def trace(session: Cluster, cancel: Cancel) -> Cluster:
            from ko_tui.backend.commands.status.overview import trace_overview

            with short_switch_interval():
                if self.overview is not None:
                    trace_overview(session, self.overview, cancel)
            return session

        def show(session: Cluster) -> None:
            from ko_tui.backend.commands.status.overview import with_last_connections

            if self.overview is not None and session is self.session:
                on_traced(with_last_connections(session, self.overview))

        def start() -> None:
            if "connections" not in self.tasks:
                self.run_task("connections", trace, show)

        if self.overview is not None and self.overview.connections is not None:
            self.call_later(start)
        else:
            self.set_timer(self.ko.timing.connections_delay, start)

    def refresh_interval(self) -> float:
        return 0 if self.session and not self.session.live else self.ko.timing.status_refresh

    def raw_text(self) -> tuple[str, str]:
        """Return the output of the database servers, followed by all collected data as JSON."""
        if self.health is None:
            return "", "plain"
        servers = [
            f"# {database.upper()} on {member.pod}, node {member.node}\n{member.output.strip()}\n"
            for database, members in self.health.plane.members.items()
            for member in members
            if member.output.strip()
        ]
        from ko_tui.backend.commands.status.query import status_json  # not before the first paint

        collected = json_text(status_json(self.health), indent=2)
        return "\n".join([*servers, "# all collected data", collected]), "plain"

    def exact_commands(self) -> list[str]:
        from ko_tui.backend.commands.status.overview import table_commands  # not before the first paint

        if self.health is None or self.session is None:
            return []
        return ["ko-tui status --json", *(table_commands(self.health) if self.session.live else ())]
