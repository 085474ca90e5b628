"""What a front end needs for a login before the backend is loaded: the kubeconfig files, and who has the terminal."""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import ClassVar

from ko_tui.util.files import home_path
from ko_tui.util.input_limits import InputError
from ko_tui.util.input_text import read_settings


class LoginTerminal:
    """How credential plugins get the terminal. ``lend`` calls a function while the front end stays off the terminal.

    With ``has_screen``, it is lent only to a plugin that prompts.
    """

    current: ClassVar[LoginTerminal | None] = None
    """None where no user can log in: on the dashboard, in the MCP server, and during completion."""
    retries: ClassVar[int] = 0
    """Counts the user's requests to try again."""

    def __init__(self, lend: Callable[[Callable[[], None]], None], *, has_screen: bool = False) -> None:
        self.lend = lend
        self.has_screen = has_screen


@contextmanager
def using_terminal(terminal: LoginTerminal | None) -> Iterator[None]:
    """Make a terminal the current one of all threads during the block."""
    previous = LoginTerminal.current
    LoginTerminal.current = terminal
    try:
        yield
    finally:
        LoginTerminal.current = previous


def retry_login() -> None:
    """Let the next request repeat a login that has failed."""
    LoginTerminal.retries += 1


def kubeconfig_paths(kubeconfig: str | None, environment: Mapping[str, str]) -> list[Path]:
    """Return the file of ``--kubeconfig``, else those of ``$KUBECONFIG``, else ``~/.kube/config``."""
    if kubeconfig:
        return [Path(os.path.expanduser(kubeconfig))]  # noqa: PTH111  # that of Path raises for an unknown user
    if environment.get("KUBECONFIG"):
        names = [name for name in environment["KUBECONFIG"].split(os.pathsep) if name]
        return [Path(name) for name in dict.fromkeys(names)]
    home = environment.get("HOME")
    return [(Path(home) if home else home_path()) / ".kube" / "config"]


def may_have_plugin(kubeconfig: str | None) -> bool:
    """Return whether a kubeconfig file mentions the API of credential plugins. A pipe is left unread."""
    for path in kubeconfig_paths(kubeconfig, os.environ):
        with suppress(OSError, UnicodeError, InputError):
            if path.is_file() and "client.authentication.k8s.io" in read_settings(path):
                return True
    return False
