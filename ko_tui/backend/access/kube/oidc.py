"""The auth provider ``oidc``. Only kubectl refreshes its tokens, so ko-tui never writes a kubeconfig.

An issuer may accept each refresh token only once. So kubectl runs only if it can save the new one, and for only one
process of ko-tui at a time.
"""

import base64
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec

from ko_tui.backend.access.kube.api_errors import JSON_ERRORS
from ko_tui.backend.access.kube.kubeconfig import ContextConfig
from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError
from ko_tui.backend.access.kube.plugin_process import POLL_S, find_program
from ko_tui.backend.access.source import Cancel, LoginError, RequestCancelledError
from ko_tui.errors import reason_of
from ko_tui.texts.i18n import tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.files import try_lock

EXPIRY_MARGIN_S = 10.0  # as in kubectl, which does not refresh a token earlier
REFRESH_S = 30.0


class _Claims(msgspec.Struct):
    exp: float | str = 0.0


def refresh_time(token: str | None) -> float:
    """Return the Unix time from which an ID token is refreshed; 0 without one. Raises KubeconfigError."""
    if not token:
        return 0.0
    try:
        _, payload, _ = token.split(".")
        claims = json_decoder(_Claims).decode(base64.urlsafe_b64decode(payload + "=="))
        return float(claims.exp) - EXPIRY_MARGIN_S
    except (ValueError, *JSON_ERRORS):
        raise KubeconfigError(tr("The id-token is not a valid JWT."), tr("Log in again.")) from None


def refresh_tokens(config: ContextConfig, is_expired: Callable[[], bool], cancel: Cancel) -> None:
    """Let kubectl refresh and save the tokens. ``is_expired`` reads the kubeconfig again. Raises LoginError."""
    try:
        with _one_at_a_time(config.user_file, cancel) as lock:
            if not is_expired():
                return
            _check_writable(config)
            _run_kubectl(config, lock, cancel)
    except OSError as error:
        raise _error(
            tr(
                "Cannot run kubectl to refresh the id-token: {reason}.",
                reason=reason_of(error),
            ),
            tr("Install kubectl, or log in again."),
        ) from None
    if is_expired():
        raise _not_refreshed()


@contextmanager
def _one_at_a_time(file: Path, cancel: Cancel) -> Iterator[int]:
    """Lock the directory of a file against other processes of ko-tui, and yield the descriptor of the lock."""
    lock = os.open(file.resolve().parent, os.O_RDONLY)
    try:
        with suppress(OSError):  # not every file system can lock a directory
            if not _wait_until(lambda: try_lock(lock), cancel):
                raise _not_refreshed()
        yield lock
    finally:
        os.close(lock)


def _check_writable(config: ContextConfig) -> None:
    """Raise LoginError if kubectl could not save new tokens. For that, it creates ``FILE.lock`` beside each file."""
    for file in config.files:
        if (lock := Path(f"{file}.lock")).exists():
            raise _error(
                tr("{path} is locked, so new tokens cannot be saved.", path=file),
                tr("If no kubectl is running, remove {lock}.", lock=lock),
            )
        is_read_only = file == config.user_file and not os.access(file, os.W_OK)
        if is_read_only or not (file.is_file() and os.access(file.parent, os.W_OK)):
            raise _error(
                tr("{path} is read-only, so new tokens cannot be saved.", path=file),
                tr("Make the file and its directory writable, or log in again."),
            )


def _run_kubectl(config: ContextConfig, lock: int, cancel: Cancel) -> None:
    """Run one request with kubectl. If ko-tui is interrupted, kubectl continues, and holds the lock until it ends."""
    process = subprocess.Popen(
        [find_program("kubectl"), "version", f"--context={config.context}"],
        env=os.environ | {"KUBECONFIG": os.pathsep.join(map(str, config.files))},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        pass_fds=[lock],
        start_new_session=True,
    )
    if not _wait_until(lambda: process.poll() is not None, cancel):
        process.kill()
        process.wait()


def _wait_until(condition: Callable[[], bool], cancel: Cancel) -> bool:
    """Return whether a condition is met within REFRESH_S. Raises RequestCancelledError."""
    deadline = time.monotonic() + REFRESH_S
    while not condition():
        if time.monotonic() > deadline:
            return False
        if cancel.wait(POLL_S):
            raise RequestCancelledError(tr("Cancelled before it started."))
    return True


def _not_refreshed() -> LoginError:
    return _error(
        tr("kubectl did not refresh the id-token."),
        tr("Run kubectl get --raw /version with the same kubeconfig to see its error."),
    )


def _error(problem: str, next_step: str) -> LoginError:
    return LoginError(problem, next_step, title=tr("The login has expired"))
