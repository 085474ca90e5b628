"""The base class of screens with fields that name endpoints."""

from __future__ import annotations

from typing import TYPE_CHECKING

from textual.containers import Grid
from textual.widget import Widget

from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.endpoint_matcher import EndpointMatcher
from ko_tui.widgets.choice_list import ChoiceList
from ko_tui.widgets.form import Field, FieldInput

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.cluster.inventory import Inventory
    from ko_tui.backend.access.source import Cancel


class FormScreen(BaseScreen):
    """Fields, and a list of choices for the focused one. Subclasses fill that list in :meth:`offer_choices`."""

    topic = "inventory"

    def __init__(self) -> None:
        super().__init__()
        self.matcher = EndpointMatcher()
        self._was_shown = False

    def field(self, name: str) -> Field:
        """Return a field by its name."""
        return self.query_one(f"#field-{name}", Field)

    @property
    def focused_field(self) -> str:
        """The name of the field that has the focus, or ""."""
        focused = self.focused
        return focused.query_ancestor(Field).field_name if isinstance(focused, FieldInput) else ""

    @property
    def choices(self) -> ChoiceList:
        return self.query_one("#choices", ChoiceList)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> tuple[Inventory, EndpointMatcher]:
        inventory = session.inventory(refresh=fresh, cancel=cancel)
        return inventory, EndpointMatcher(inventory.endpoints)

    def show_result(self, result: tuple[Inventory, EndpointMatcher]) -> None:
        inventory, self.matcher = result
        self.ko.completion_names["endpoint"] = [endpoint.key for endpoint in inventory.endpoints]
        self.offer_choices()

    def offer_choices(self) -> None:
        """List the choices for the focused field."""

    def leave_field(self, field: Field, key: str) -> Widget | None:
        """Complete a field that is left with ``key``. Return a widget to focus instead of the next field."""
        return None

    def begin_editing(self, field: FieldInput) -> bool:
        """Handle Enter in a field. Return True if it only starts editing, as it does in an empty, idle field."""
        begins = field.idle and not field.value
        field.idle = False
        return begins

    def on_screen_resume(self) -> None:
        """Make the focused field idle, so that the keys of the tabs work until editing begins."""
        field = self.focused if self._was_shown else next(iter(self.query(FieldInput)), None)
        self._was_shown = True
        if isinstance(field, FieldInput):
            field.idle = True

    def on_descendant_focus(self) -> None:
        self.offer_choices()

    def on_field_input_stepped(self, event: FieldInput.Stepped) -> None:
        event.stop()
        if event.key != "tab" and self.choices.current:
            self.choices.step(event.step)
            return
        following = self._widget_after(event)
        (self.leave_field(event.field, event.key) or following or event.field).focus()

    def _widget_after(self, event: FieldInput.Stepped) -> Widget | None:
        """Return the next visible field. From the last one, Tab wraps around and Down goes to the list."""
        inputs = [field.input for field in self.query(Field) if field.query_ancestor(Grid).display]
        index = inputs.index(event.field.input) + event.step
        if event.key == "tab" or index < len(inputs):
            return inputs[index % len(inputs)]
        view = self.list_view()
        if view is None:
            return self.choices if self.choices.items else None
        return view if view.line_count() else None
