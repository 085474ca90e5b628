"""The base class of the screens that list drops."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.backend.commands.drops.details import DropDetails, drop_details
from ko_tui.i18n import N_
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.screens.table import DetailsScreen, R

if TYPE_CHECKING:
    from ko_tui.ovn.object_ref import ObjectRef
    from ko_tui.render.lines import Line

NO_LOGICAL_FLOW = N_("No logical flow: ovn-controller created this flow itself.")


class RuleScreen(DetailsScreen[R]):
    """A table of drops, with the rule behind the selected one in the pane."""

    mode = "drops"
    enter_hint = N_("rule")

    def __init__(self) -> None:
        super().__init__()
        self._details: dict[tuple[str, str], DropDetails] = {}  # by cookie and owner

    def rule_of(self, row: R) -> tuple[str, ObjectRef | None]:
        """Return the cookie of the flow that drops, and the object behind it."""
        raise NotImplementedError

    def detail_lines(self, row: R, details: DropDetails | None) -> list[Line]:
        """Return the text of the pane. ``details`` is None until they have been read."""
        raise NotImplementedError

    def show_details(self) -> None:
        row = self.table.current
        if not self.pane.display or row is None:
            self.pane.show(())
            return
        cookie, owner = self.rule_of(row)
        key = (cookie, owner_label(owner))
        self.pane.show(self.detail_lines(row, self._details.get(key)), stay=True)

        def show(details: DropDetails) -> None:
            self._details[key] = details
            self.show_details()

        if key not in self._details:
            self.run_task("details", lambda session, _cancel: drop_details(session, cookie, owner), show)
