"""The rules of ``make test``: no socket, no child process, and nothing of the user's own settings.

The ``conftest.py`` of each folder of that target imports them.
"""

import tempfile
from collections.abc import Generator, Iterator
from contextlib import ExitStack, contextmanager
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


_of_test = ExitStack()
_refused: list[str] = []


def _refuse(name: str, *arguments: object, **_: object) -> NoReturn:
    _refused.append(f"{name}{arguments[:1]}")
    raise PermissionError(f"{name} is not allowed in this test")


@contextmanager
def isolated() -> Iterator[None]:
    """Replace the FORBIDDEN functions during a block."""
    with pytest.MonkeyPatch.context() as patches:
        for name in FORBIDDEN:
            patches.setattr(name, partial(_refuse, name))
        yield


def take_refused() -> list[str]:
    """Return the calls that were refused since the last time, even if the program handled the error."""
    calls, _refused[:] = [*_refused], []
    return calls


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    """Isolate a test, and also its fixtures of a wider scope."""
    if not IS_RECORDING:
        _of_test.enter_context(isolated())


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown() -> Generator[None]:
    """Fail a test that called a forbidden function."""
    try:
        yield
    finally:
        _of_test.close()
        refused = take_refused()
    if refused:
        pytest.fail(f"Move this test to tests/integration. It used: {', '.join(refused)}")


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
