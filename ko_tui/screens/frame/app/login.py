"""Suspend the UI while a credential plugin uses the terminal."""

import signal
import threading
from collections.abc import Callable
from contextlib import suppress

from textual.app import App

POLL_SECONDS = 0.2


def run_suspended(app: App[int], login: Callable[[], None]) -> None:
    """Call ``login`` in the thread of the suspended app. Block the calling thread until it returns or the app ends."""
    done = threading.Event()

    def suspend() -> None:
        with app.suspend():
            _run_until_terminated(login)
        done.set()

    app.call_later(suspend)
    while app.is_running and not done.wait(POLL_SECONDS):
        continue


def _run_until_terminated(login: Callable[[], None]) -> None:
    """Let a signal end the login. The event loop is blocked, and handles that signal afterwards."""
    numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    handlers = {number: signal.signal(number, signal.default_int_handler) for number in numbers}
    with suppress(KeyboardInterrupt):
        login()
    for number, handler in handlers.items():
        signal.signal(number, handler)
