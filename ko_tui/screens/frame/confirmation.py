"""The two checks before a screen changes the cluster: write mode, and a typed confirmation."""

from collections.abc import Callable, Sequence

from textual.app import ComposeResult
from textual.widgets import Input

from ko_tui.render.lines import BLANK, Line
from ko_tui.screens.frame.dialogs import Window
from ko_tui.screens.frame.worker import WorkerScreen
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible


class TypedConfirmation(Window):
    """A dialog that is confirmed only by typing ``target``."""

    def __init__(self, lines: Sequence[Line], target: str) -> None:
        instruction: Line = [(tr("Type "), ""), (target, "strong"), (tr(" to confirm. Esc: cancel."), "")]
        super().__init__([*lines, BLANK, instruction])
        self.target = target

    def inputs(self) -> ComposeResult:
        yield Input(id="confirmation", compact=True)

    def on_mount(self) -> None:
        self.query_one(Input).focus()

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        if event.value.strip() == self.target:
            self.dismiss(True)
        else:
            event.input.value = ""
            event.input.placeholder = tr("type {target} to confirm", target=visible(self.target))


def confirm_change(
    screen: WorkerScreen, effects: Sequence[Line], target: str, change: Callable[[], object]
) -> None:
    """Show the ``effects`` of a change, and call ``change`` once the user has typed ``target``."""

    def closed(confirmed: bool | None) -> None:
        if confirmed:
            change()
        else:
            screen.notices.show(tr("No changes were made."))

    screen.app.push_screen(TypedConfirmation(effects, target), closed)
