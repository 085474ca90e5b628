"""Deliver each key to the screen that it was pressed for.

Textual hands every key to the focused widget at once. Over a slow connection several keys arrive together, and one of
them may open a screen or move the focus. So each key waits here until the one before it has taken effect.
"""

import asyncio
import contextlib
import math
import time
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any
from weakref import WeakKeyDictionary, ref

from textual.app import App
from textual.dom import DOMNode
from textual.events import Key, Paste
from textual.screen import Screen
from textual.widgets import Input

from ko_tui.terminal.address_digits import AddressDigits
from ko_tui.terminal.key_reader import ESC
from ko_tui.widgets.textual_compat import is_exiting

WORD_MOVES = {"alt+b": "ctrl+left", "alt+f": "ctrl+right"}  # in a field, as readline has them


INTERRUPT_KEY = "ctrl+c"  # It never waits for other keys.
CLOSE_POLL_SECONDS = 0.1  # How often a waiting key checks whether its widget was closed.


class KeyOrder:
    """Delivers keys and pastes one at a time to Textual's handler ``deliver``. For ``reaction``, see Timing."""

    def __init__(
        self, app: App[int], deliver: Callable[[Key | Paste], Awaitable[None]], reaction: float
    ) -> None:
        self._app = app
        self._reaction = reaction
        self._deliver = deliver
        self._waiting: deque[Key | Paste] = deque()
        self._address_digits = AddressDigits(app)
        self._work: asyncio.Task[None] | None = None
        # For each pending screen or result: until when typed keys are meant for it, and the keys that need not wait.
        self._holds: WeakKeyDictionary[object, tuple[float, frozenset[str]]] = WeakKeyDictionary()
        self._changed = asyncio.Event()  # a hold has ended, or keys have been dropped
        self._screen: Callable[[], Screen[Any] | None] = lambda: None  # the screen that got the last key

    @property
    def busy(self) -> bool:
        """Whether a key is waiting or being handled."""
        return self._work is not None

    async def take(self, event: Key | Paste) -> None:
        """Queue a key from the terminal. Esc and Ctrl-C can drop the keys that are held."""
        if (
            isinstance(event, Key)
            and event.key in (INTERRUPT_KEY, "escape")
            and self._cancels_held_keys(event)
        ):
            self._waiting.clear()
            self._changed.set()
        if isinstance(event, Key) and event.key == INTERRUPT_KEY:
            await self._deliver(event)
            return
        self._waiting.append(event)
        if self._work is None:
            self._work = asyncio.create_task(self._deliver_queue())

    def hold(self, reason: object, free: frozenset[str] = frozenset(), *, later: float = 0.0) -> None:
        """Hold back keys until :meth:`release` is called with the same ``reason``.

        This applies to keys that are typed too soon to be a reaction to the screen, and for ``later`` more seconds.
        If ``free`` keys are given, these and all typing in a field are not held.
        """
        self._holds[reason] = time.monotonic() + self._reaction + later, free

    def release(self, reason: object) -> None:
        """End a hold, if it has not ended yet."""
        self._holds.pop(reason, None)
        self._changed.set()

    async def holding(self, transition: Awaitable[object]) -> None:
        """Await a transition to another screen, and hold all keys until it is done."""
        self.hold(transition, later=math.inf)
        try:
            await transition
        finally:
            self.release(transition)

    def _is_held(self, event: Key | Paste) -> bool:
        key = event.key if isinstance(event, Key) else ""
        typing = isinstance(self._app.focused, Input)
        return any(
            event.time <= last and not (free and (typing or key in free))
            for last, free in self._holds.values()
        )

    def _cancels_held_keys(self, event: Key) -> bool:
        """Return whether a key reacts to the visible screen, while earlier keys are held for the next one."""
        late = all(event.time > last for last, _ in self._holds.values())
        return late and bool(self._waiting) and self._is_held(self._waiting[0])

    async def _deliver_queue(self) -> None:
        try:
            while self._waiting and not is_exiting(self._app):
                await self._wait_until_ready()
                if self._waiting:
                    event, *more = intended_keys(self._waiting.popleft(), self._app.screen)
                    event, *more = *self._address_digits.intended(event), *more
                    self._waiting.extendleft(reversed(more))
                    await self._deliver_and_wait(event)
        finally:
            self._work = None

    async def _wait_until_ready(self) -> None:
        """Wait until no hold applies, and the current screen has its widgets and its focus."""
        while self._waiting and not is_exiting(self._app):
            self._changed.clear()
            screen = self._app.screen
            if self._is_held(self._waiting[0]):
                await self._changed.wait()
            elif screen is not self._screen():
                self._screen = ref(screen)
                await self._wait_for(screen, screen.call_after_refresh)
            else:
                return

    async def _deliver_and_wait(self, event: Key | Paste) -> None:
        """Deliver a key, and wait until every node from the focused widget up to the app has handled it."""

        async def deliver(done: Callable[[], None]) -> None:
            try:
                await self._deliver(event)
            finally:
                done()

        ancestors = [*(self._app.focused or self._app.screen).ancestors_with_self]
        # Textual handles every key in the app's message loop.
        await self._wait_for(self._app, lambda done: self._app.call_later(deliver, done))
        # Once for the key itself, which is handled by the app, and once for the messages that it causes.
        for pump in (*ancestors, *ancestors):
            await self._wait_for(pump, pump.call_later)

    async def _wait_for(self, pump: DOMNode, call: Callable[[Callable[[], None]], bool]) -> None:
        """Wait until ``pump`` has handled its queued messages, or is closed. ``call`` queues a callback there."""
        done = asyncio.Event()
        if not call(done.set):
            return
        while pump.is_attached and not (done.is_set() or is_exiting(self._app)):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(CLOSE_POLL_SECONDS):  # wait_for would start a task
                    await done.wait()
            if pump is self._screen() and pump is not self._app.screen:  # A hidden screen is not refreshed.
                return


def intended_keys(event: Key | Paste, screen: Screen[object]) -> list[Key | Paste]:
    """Return the keys that were pressed when the terminal sent ``event``: Esc followed by a key looks like Alt."""
    if not isinstance(event, Key) or not event.key.startswith("alt+") or event.key in screen.active_bindings:
        return [event]
    if event.key in WORD_MOVES and isinstance(screen.focused, Input):
        keys = [Key(WORD_MOVES[event.key], None)]
    else:
        keys = [Key("escape", ESC), Key(event.key.removeprefix("alt+"), event.character)]
    for key in keys:
        key.time = event.time
        key.set_sender(screen.app)
    return [*keys]
