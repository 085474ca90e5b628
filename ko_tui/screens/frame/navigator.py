"""Moving between modes and screens."""

from collections.abc import Iterator
from contextlib import contextmanager

from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.frame.dialogs import QuitChoice
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import tr
from ko_tui.widgets.commands import FORM_WORDS


class Navigator:
    """Opens other modes from a screen, and goes back. Each mode has its own stack of screens."""

    def __init__(self, screen: ContentScreen) -> None:
        self._screen = screen

    async def action_go(self, mode: str) -> None:
        """Go to a mode as it was left, without transient screens."""
        app = self._screen.app
        origin = app.current_mode
        if origin != mode:
            await app.switch_mode(mode)
        while len(app.screen_stack) > 1 and self._top_covers(mode):
            await app.pop_screen()
        if origin == mode:
            return
        if isinstance(first := app.screen_stack[0], ContentScreen):
            first.came_from = origin
        if isinstance(app.screen, ContentScreen):
            app.screen.is_own_filter = True

    def _top_covers(self, mode: str) -> bool:
        """Return whether the top screen hides the mode's own: it is transient, or belongs to another mode."""
        top = self._screen.app.screen
        return isinstance(top, ContentScreen) and (top.transient or top.mode != mode)

    async def _pop_to_first(self) -> None:
        app = self._screen.app
        while len(app.screen_stack) > 1:
            await app.pop_screen()

    async def visit(self, mode: str, args: str) -> None:
        """Go to a mode; from within it, to its first screen. ``args`` go to ``apply_args`` of that screen."""
        app = self._screen.app
        key_order = self._screen.ko.key_order
        origin = app.current_mode
        if not args:
            await (self._pop_to_first() if origin == mode else self.action_go(mode))
            return
        with self._passing(skips_form=args.partition(" ")[0] not in FORM_WORDS):
            await self.action_go(mode)
            await self._pop_to_first()
        target = app.screen
        if isinstance(target, ContentScreen):
            target.opened_by_command = origin != mode
            target.is_own_filter = False
            key_order.hold(target)
            target.call_later(target.apply_args, args)  # another visit may still be building the screen
            target.call_later(target.release_keys)

    @contextmanager
    def _passing(self, *, skips_form: bool) -> Iterator[None]:
        state = self._screen.ko
        state.skips_form = skips_form
        try:
            yield
        finally:
            state.skips_form = False

    def begin_visit(self, mode: str, args: str) -> None:
        """Start a :meth:`visit` without waiting for it. Keys pressed from now on go to the new screen."""
        visit = self._screen.ko.key_order.holding(self.visit(mode, args))
        self._screen.app.run_worker(visit, group="visit", exit_on_error=False)

    def open_above(self, mode: str, args: str) -> None:
        """Open the first screen of a mode above this screen, so that Esc returns here even within that mode."""
        target = make_screen(mode)
        self._screen.app.push_screen(target)
        if isinstance(target, ContentScreen):
            target.transient = True
            target.call_later(target.apply_args, args)

    async def jump(self, mode: str, args: str) -> None:
        """Open a mode so that Esc returns here. A :meth:`visit` would close this screen if it is above that mode."""
        if self._screen.app.current_mode == mode:
            self.open_above(mode, args)
        else:
            await self.visit(mode, args)

    def forward_to(self, target: ContentScreen) -> None:
        """Open the screen that a command's arguments select. Esc returns from it to where the command was typed."""
        screen = self._screen
        if screen.opened_by_command:
            target.came_from = screen.came_from
            target.opened_by_command = True
            screen.came_from = ""
            screen.opened_by_command = False
        if screen.transient:
            target.transient = True
            screen.app.switch_screen(target)
        else:
            screen.app.push_screen(target)

    async def back(self) -> None:
        """Stop long work, or else clear a filter, or else return to the previous screen."""
        screen = self._screen
        app = screen.app
        is_pushed = len(app.screen_stack) > 1
        if screen.stop_long_tasks() and (screen.taken_at or screen.tasks or not is_pushed):
            return  # otherwise an empty screen would be left
        if screen.back_clears_filter() or (
            screen.filter_text() and not (screen.came_from or screen.transient)
        ):
            screen.filter_changed("")
        elif screen.came_from:
            mode = screen.came_from
            screen.came_from = ""
            with app.batch_update(), self._passing(skips_form=mode != "trace"):
                if screen.opened_by_command:
                    await self._pop_to_first()
                await app.switch_mode(mode)
        elif is_pushed:
            await app.pop_screen()
        else:
            screen.notices.explain_key(tr("This is the first screen. Press q to quit."))

    def action_leave(self) -> None:
        """Quit, after a confirmation."""
        app = self._screen.app

        def quit_if(confirmed: bool | None) -> None:
            if confirmed:
                app.exit(0)

        dialog = QuitChoice(tr("Quit ko-tui?"), tr("Enter or q: quit. Esc: cancel."))
        app.push_screen(dialog, quit_if)
