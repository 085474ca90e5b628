"""Exiting without the quit key: on a signal, a closed terminal or a lost SSH connection."""

import asyncio
import os
import select
import signal
import threading
from collections.abc import Callable

from textual.app import App

POLL_SECONDS = 1.0
CLEANUP_SECONDS = 120.0  # for tasks to clean up in the cluster once the terminal is gone
_HANGUP_EVENTS = select.POLLHUP | select.POLLERR | select.POLLNVAL


class ShutdownWatcher:
    """Exits the app on a signal, or when its terminal is lost.

    ``stop_tasks`` cancels all background tasks, and waits for them for the given number of seconds.
    """

    def __init__(self, app: App[int], stop_tasks: Callable[[float], object]) -> None:
        self._app = app
        self._stop_tasks = stop_tasks
        self._exiting = False
        self._terminal = select.poll()
        self._terminal.register(0, 0)

    def start(self) -> None:
        """Install the signal handlers, and start to poll the terminal."""
        loop = asyncio.get_running_loop()
        for number in (signal.SIGINT, signal.SIGTERM):
            loop.add_signal_handler(number, self._exit, number)
        loop.add_signal_handler(signal.SIGHUP, self._on_hangup)
        # No SIGHUP arrives if a parent outlives the terminal, as make does while it waits for its children.
        self._app.set_interval(POLL_SECONDS, self._check_terminal)

    def _exit(self, signal_number: int) -> None:
        # Deferred, because Textual fails if it exits before the first paint.
        self._app.call_later(self._app.exit, 128 + signal_number)

    def _on_hangup(self) -> None:
        if self._is_terminal_lost():
            self._exit_without_terminal()
        else:  # sent by hand, so the terminal must be restored
            self._exit(signal.SIGHUP)

    def _check_terminal(self) -> None:
        if self._is_terminal_lost():
            self._exit_without_terminal()

    def _is_terminal_lost(self) -> bool:
        return any(events & _HANGUP_EVENTS for _, events in self._terminal.poll(0))

    def _exit_without_terminal(self) -> None:
        """Clean up and exit without restoring the terminal: writing to it may block forever."""

        def clean_up_and_exit() -> None:
            self._stop_tasks(CLEANUP_SECONDS)
            os._exit(128 + signal.SIGHUP)

        if not self._exiting:
            self._exiting = True
            threading.Thread(target=clean_up_and_exit, name="shutdown").start()
