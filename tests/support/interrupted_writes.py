"""Press Ctrl-C just after the cluster has got a write, and before ko-tui has its response."""

import json
import signal
import threading
from collections.abc import Callable, Sequence
from functools import partialmethod
from typing import Any

import pytest

from ko_tui.backend.access.cluster.audit import audit_path
from ko_tui.backend.access.guard.check import check_argv
from ko_tui.backend.access.kube.client import ACCESS_REVIEWS, LiveSource
from ko_tui.backend.access.progress import current_cancel


def logged_writes() -> list[dict[str, Any]]:
    """Return the lines of the audit log that announce a write."""
    lines = audit_path().read_text().splitlines() if audit_path().exists() else []
    return [entry for entry in map(json.loads, lines) if entry["decision"] == "sending"]


class Interrupter:
    """Sees each write below the runner. ``when`` gets those so far, and returns whether to press Ctrl-C.

    ``sent`` has the first two words of each write, and ``unlogged`` those that the audit log lacked at that moment.
    """

    def __init__(self, patch: pytest.MonkeyPatch, when: Callable[[Sequence[str]], bool]) -> None:
        self.when = when
        self.sent: list[str] = []
        self.unlogged: list[str] = []

        def call(source: LiveSource, send: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
            write = _as_write(send.__name__, arguments)
            if not write:
                return send(source, *arguments, **options)
            self.sent.append(write)
            sent = list(self.sent)
            if len(logged_writes()) < len(sent):
                self.unlogged.append(write)
            result = send(source, *arguments, **options)
            if self.when(sent):
                signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
                if cancel := current_cancel():
                    cancel.wait(10)  # another thread sets it
            return result

        for name in ("exec", "create", "patch", "delete"):
            patch.setattr(LiveSource, name, partialmethod(call, getattr(LiveSource, name)))


def _as_write(method: str, arguments: Sequence[Any]) -> str:
    if method == "exec":
        return "" if check_argv(arguments[1]).allowed else " ".join(arguments[1][:2])
    return "" if arguments[0] == ACCESS_REVIEWS else f"{method} {arguments[0].plural}"
