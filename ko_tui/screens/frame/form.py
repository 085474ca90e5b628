"""The base class of screens with fields that name endpoints."""

from typing import ClassVar

from textual.containers import Grid
from textual.events import Key
from textual.widget import Widget

from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.endpoint_matcher import EndpointMatcher
from ko_tui.widgets.choice_list import ChoiceList
from ko_tui.widgets.form import Field, FieldInput
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.inventory import Inventory
lazy from ko_tui.backend.access.source import Cancel


class FormScreen(BaseScreen):
    """Fields, and a list of choices for the focused one. Subclasses fill that list in :meth:`update_form`."""

    topic = "inventory"
    wide_fields: ClassVar[int] = 0  # the first fields fill a row each; the others are in two columns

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
        self.update_form()

    def update_form(self) -> None:
        """Update all that depends on the fields, such as the choices for the focused one."""

    def leave_field(self, field: Field, key: str) -> Widget | None:
        """Complete a field that is left with ``key``. Return a widget to focus instead of the next field."""
        return None

    def on_screen_resume(self) -> None:
        """Make the focused field idle, so that the keys of the tabs work until editing begins."""
        field = self.focused if self._was_shown else next(iter(self.query(FieldInput)), None)
        self._was_shown = True
        if isinstance(field, FieldInput):
            field.idle = True

    def on_descendant_focus(self) -> None:
        self.update_form()

    def on_key(self, event: Key) -> None:
        """Return from the top of the list to the last field."""
        if event.key == "up" and isinstance(self.focused, ChoiceList) and not self.focused.highlighted:
            event.stop()
            self._inputs()[-1].focus()

    def on_field_input_stepped(self, event: FieldInput.Stepped) -> None:
        event.stop()
        choices = self.choices
        if event.key == "up" and choices.highlighted == 0:
            choices.highlighted = None
            self.on_option_list_option_highlighted()
        elif event.key != "tab" and choices.current:
            choices.step(event.step)
        else:
            following = self._widget_after(event)
            target = self.leave_field(event.field, event.key) or following or event.field.input
            if target.focus() is choices:
                choices.action_first()

    def on_option_list_option_highlighted(self) -> None:
        self.refresh_bindings()  # the hint for Enter depends on the selected choice

    def _inputs(self) -> list[FieldInput]:
        return [field.input for field in self.query(Field) if field.query_ancestor(Grid).display]

    def _widget_after(self, event: FieldInput.Stepped) -> Widget | None:
        """Return the next visible field. Tab wraps around. Down passes one column after the other, then the list."""
        inputs = self._inputs()
        field = event.field.input
        if event.key == "tab":
            return inputs[(inputs.index(field) + event.step) % len(inputs)]
        wide = inputs[: self.wide_fields]
        left = inputs[self.wide_fields :: 2]
        right = inputs[self.wide_fields + 1 :: 2]
        if event.key == "up":
            column = [*wide, *(right if field in right else left)]
            return column[max(column.index(field) - 1, 0)]
        order = [*wide, *left, *right]
        if field is not order[-1]:
            return order[order.index(field) + 1]
        view = self.list_view()
        if view is None:
            return self.choices if self.choices.items else None
        return view if view.line_count() else None
