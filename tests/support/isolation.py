"""The rules of ``make test``: no socket, no child process, and nothing of the user's own settings.

The ``conftest.py`` of each folder of that target imports them.
"""

from __future__ import annotations

import tempfile
from collections.abc import Generator, Iterator
from functools import partial
from pathlib import Path
from typing import NoReturn

import pytest

from ko_tui.render.glyphs import use_glyphs
from tests.support.northd_tape import IS_RECORDING

__all__ = ["own_home", "pytest_runtest_setup", "pytest_runtest_teardown"]

FORBIDDEN = (
    "os.execv",
    "os.execve",
    "os.fork",
    "os.forkpty",
    "os.posix_spawn",
    "os.system",
    "socket.getaddrinfo",
    "socket.socket.bind",
    "socket.socket.connect",
    "socket.socket.connect_ex",
    "socket.socket.sendto",
    "subprocess.Popen._execute_child",
)
"""The socket pair with which asyncio wakes itself needs none of these."""

SETTINGS = (
    "FORCE_COLOR",
    "KO_TUI_CONFIG",
    "KO_TUI_STATE",
    "KUBE_OVN_NS",
    "KUBECONFIG",
    "NO_COLOR",
    "WITHOUT_KUBE_PROXY",
)


_patches = pytest.MonkeyPatch()
_refused: list[str] = []


def _refuse(name: str, *arguments: object, **_: object) -> NoReturn:
    _refused.append(f"{name}{arguments[:1]}")
    raise PermissionError(f"{name} is not allowed in make test")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    """Replace the FORBIDDEN functions, also for the fixtures of a wider scope."""
    _refused.clear()
    for name in () if IS_RECORDING else FORBIDDEN:
        _patches.setattr(name, partial(_refuse, name))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown() -> Generator[None]:
    """Fail a test that called one of them, even if the program handled the error."""
    try:
        yield
    finally:
        _patches.undo()
    if _refused:
        pytest.fail(f"Move this test to tests/integration. It used: {', '.join(_refused)}")


@pytest.fixture(autouse=True)
def own_home(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Return an empty home folder, which replaces the user's configuration, kubeconfig, state, locale and terminal."""
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    monkeypatch.setenv("TERM", "xterm-256color")
    use_glyphs("unicode")  # an earlier test may have chosen others
    for name in (*SETTINGS, "LANGUAGE", "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME"):
        monkeypatch.delenv(name, raising=False)
    with tempfile.TemporaryDirectory(prefix="ko-home-", ignore_cleanup_errors=True) as home:
        monkeypatch.setenv("HOME", home)
        yield Path(home)
