"""Live updates of the Pods screen, from watches on the API server."""

import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace
from textual.message import Message

from ko_tui.errors import KoError
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.tasks import cancel_in_background, new_cancel
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.clock import now
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.cluster.inventory import Inventory
lazy from ko_tui.backend.access.cluster.inventory_updates import InventoryEvent
lazy from ko_tui.backend.access.cluster.question import question
lazy from ko_tui.backend.access.source import Cancel, UnauthorizedError
lazy from ko_tui.backend.model.vms.endpoints import with_guests


class ConnectionLostError(KoError):
    """A watch broke. Changes are not seen until the API server responds again."""

    title = N_("Connection lost: data is stale")


@dataclass
class InventoryChanged(Message):
    """An event of the watched inventory. ``cancel`` identifies the thread that sent it."""

    cancel: "Cancel"
    event: "InventoryEvent"


class InventoryUpdates:
    """Watches an inventory in a thread. The screen passes each InventoryChanged to :meth:`receive`.

    ``show_rows`` gets the rows of each changed object by its id; a deleted object has none.
    """

    def __init__(
        self, screen: BaseScreen, show_rows: Callable[[Mapping[str, Sequence[Endpoint]]], None]
    ) -> None:
        self._screen = screen
        self._show_rows = show_rows
        self.live = False  # the rows match the cluster as it is now
        self.unwatched: dict[str, str] = {}  # why the changes of a kind are not shown
        self._cancel: Cancel | None = None

    def follow(self, inventory: Inventory) -> None:
        """Watch this inventory instead of the previous one, unless the cluster is a snapshot."""
        if self._cancel is not None and not inventory.listings:
            return  # the running watch produced it
        self.stop()
        session = self._screen.session
        if session is None or not session.live:
            return
        cancel = self._cancel = new_cancel()
        self.live = True
        self.unwatched = {}

        def post_events() -> None:
            for event in session.follow(inventory, cancel=cancel):
                if cancel.cancelled:
                    return
                self._screen.post_message(InventoryChanged(cancel, _with_guests(session, event)))

        threading.Thread(target=post_events, name="follow", daemon=True).start()

    def stop(self) -> None:
        """Stop watching. The rows stay as they are."""
        self.live = False
        cancel_in_background(self._cancel)
        self._cancel = None

    def receive(self, message: InventoryChanged) -> None:
        """Handle an event, unless its watch was stopped."""
        if message.cancel is not self._cancel:
            return
        event = message.event
        if event.kind == "changed":
            self._screen.taken_at = now()
            self._show_rows(event.objects)
            return
        if event.kind == "lost":
            self._connection_lost(event)
        elif event.kind == "back":
            self.live = True
            self._screen.taken_at = now()
            self._screen.error_banner.clear()
        else:
            self._watch_refused(event)
        self._screen.update_title()

    def _connection_lost(self, event: InventoryEvent) -> None:
        if self.live:
            self._screen.taken_at = now()
        self.live = False
        error = ConnectionLostError(event.error.what if event.error is not None else "")
        self._screen.error_banner.show(error, retry_in=max(1, round(event.retry)))

    def _watch_refused(self, event: InventoryEvent) -> None:
        kind = event.what
        reason = self.unwatched[kind] = event.error.what if event.error is not None else ""
        if isinstance(event.error, UnauthorizedError):
            # Every request fails until the user logs in again. A refresh then starts new watches.
            self.live = False
            self._screen.error_banner.show(event.error)
            return
        if kind == "pods":
            self.live = False
        self._screen.notices.warn(tr("No live updates for {kind}: {unwatched}", kind=kind, unwatched=reason))


def _with_guests(session: Cluster, event: InventoryEvent) -> InventoryEvent:
    with question():
        objects = {key: tuple(with_guests(session, rows)) for key, rows in event.objects.items()}
    return replace(event, objects=objects)
