"""The rules of ``make test``: no socket, no child process, and nothing of the user's own settings.

The ``conftest.py`` of each folder of that target imports them.
"""

from __future__ import annotations

import sys
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest

__all__ = ["own_home", "pytest_runtest_setup", "pytest_runtest_teardown"]

FORBIDDEN = frozenset(
    {
        "os.exec",
        "os.fork",
        "os.forkpty",
        "os.posix_spawn",
        "os.system",
        "socket.bind",
        "socket.connect",
        "socket.getaddrinfo",
        "socket.sendto",
        "subprocess.Popen",
    }
)
"""Audit events of Python (PEP 578). The socket pair with which asyncio wakes itself raises none of them."""

SETTINGS = (
    "FORCE_COLOR",
    "KO_TUI_CONFIG",
    "KO_TUI_STATE",
    "KUBE_OVN_NS",
    "KUBECONFIG",
    "NO_COLOR",
    "WITHOUT_KUBE_PROXY",
)


class Sandbox:
    """An audit hook that refuses the FORBIDDEN events while it is active, and remembers them."""

    def __init__(self) -> None:
        self.active = False
        self.refused: list[str] = []

    def audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in FORBIDDEN and self.active:
            self.refused.append(f"{event}{arguments[:2]}")
            raise PermissionError(f"{event} is not allowed in make test")


sandbox = Sandbox()
sys.addaudithook(sandbox.audit)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    """Activate the sandbox, also for the fixtures."""
    sandbox.refused.clear()
    sandbox.active = True


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown() -> Generator[None, None, None]:
    """Fail a test that the sandbox refused something, even if the program handled the error."""
    try:
        yield
    finally:
        sandbox.active = False
    if sandbox.refused:
        pytest.fail(f"Move this test to tests/integration. It used: {', '.join(sandbox.refused)}")


@pytest.fixture(autouse=True)
def own_home(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Return an empty home folder, which replaces the user's configuration, kubeconfig, state and locale."""
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    for name in (*SETTINGS, "LANGUAGE", "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME"):
        monkeypatch.delenv(name, raising=False)
    with tempfile.TemporaryDirectory(prefix="ko-home-", ignore_cleanup_errors=True) as home:
        monkeypatch.setenv("HOME", home)
        yield Path(home)
