"""Read one kubeconfig file, and save new tokens in it."""

from __future__ import annotations

import base64
import errno
import os
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

import msgspec

from ko_tui.backend.access.kube.kubeconfig_fields import Base64, ConfigFile, KubeconfigError
from ko_tui.errors import reason_of
from ko_tui.i18n import tr
from ko_tui.util.decoders import convert
from ko_tui.util.files import NewFile, try_lock, write_file
from ko_tui.util.go_yaml import GoLoader, dump_for_go
from ko_tui.util.yaml_reader import YAMLError, read_yaml

LOCK_WAIT_S = 3.0
REFRESH_WAIT_S = 20.0  # for another process of ko-tui, which may be suspended
_LISTS_OF_ENTRIES = ("clusters", "users", "contexts", "extensions", "env")


def read_config(path: Path) -> ConfigFile | None:
    """Return a file, or None if it does not exist. Raises KubeconfigError, also for a field of the wrong type."""
    try:
        return _decode(_read_document(path), path)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise KubeconfigError(
            tr("{path} cannot be read: {reason}.", path=path, reason=reason_of(error)),
            tr("Run ko-tui as a user who can read it, or specify another file with --kubeconfig."),
        ) from None


def decode_base64(text: object) -> Base64:
    """Return the bytes of a base64 text, which may have line breaks. Raises ValueError."""
    if not isinstance(text, str):
        raise ValueError(tr("expected a base64 string"))
    return Base64(base64.b64decode(text.replace("\n", "").replace("\r", ""), validate=True))


def _read_document(path: Path) -> Any:
    try:
        document = next(iter(read_yaml(path.read_bytes(), path, GoLoader)), None)
    except YAMLError as error:
        # Report only the line: the message of a YAML error quotes the file, which contains secrets.
        mark = getattr(error, "problem_mark", None)
        position = tr(" (line {line})", line=mark.line + 1) if mark is not None else ""
        raise KubeconfigError(
            tr("{path} is not valid YAML{position}.", path=path, position=position)
        ) from None
    return {} if document is None else document


def _decode(document: Any, path: Path) -> ConfigFile:
    try:
        return convert(_without_nulls(document), ConfigFile, dec_hook=lambda _, text: decode_base64(text))
    except msgspec.ValidationError as error:
        reason = str(error).replace("`", "").replace(" - at $.", " at ").replace(" | null", "")
        raise KubeconfigError(
            tr("{path} is not a valid kubeconfig: {reason}.", path=path, reason=reason),
            tr("Correct the file, and check it with kubectl config view."),
        ) from None


def _without_nulls(value: Any, key: str = "") -> Any:
    """Return a value as Go decodes it: null is the default of any field or item, and all keys are strings."""
    if key == "extension":
        return value
    if isinstance(value, dict):
        return {str(name): _without_nulls(item, name) for name, item in value.items() if item is not None}
    if isinstance(value, list):
        default: object = {} if key in _LISTS_OF_ENTRIES else ""
        return [default if item is None else _without_nulls(item) for item in value]
    return value


@contextmanager
def refreshing(path: Path) -> Iterator[None]:
    """Check that a file can be saved, and make other processes of ko-tui wait for the block. Raises KubeconfigError.

    The block does not hold kubectl's lock: kubectl does not wait for it, and would lose tokens that it has just got.
    """
    with _saving(path), ExitStack() as stack:
        if not (path.is_file() and os.access(path, os.W_OK)):
            raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))
        folder = os.open(path.resolve().parent, os.O_RDONLY)
        stack.callback(os.close, folder)
        with suppress(OSError):  # not every file system can lock a directory
            _wait_until(partial(try_lock, folder), REFRESH_WAIT_S)
        with NewFile(path) as trial:
            trial.out.write(bytes(path.stat().st_size))
            trial.out.flush()
        yield


def read_provider(path: Path, user: str) -> dict[str, str]:
    """Return the current settings of a user's auth provider, once the file is not locked. Raises KubeconfigError."""
    with _saving(path):
        if not _wait_until(lambda: not _lock_of(path).exists(), LOCK_WAIT_S):
            raise _locked_error(path)
        return _provider_settings(_read_document(path), path, user)


def save_tokens(path: Path, user: str, tokens: Mapping[str, str]) -> None:
    """Change some settings of a user's auth provider, under kubectl's lock. Raises KubeconfigError."""
    with _saving(path), _locked(path):
        document = _read_document(path)
        _provider_settings(document, path, user).update(tokens)
        _replace(path, dump_for_go(document).encode())


@contextmanager
def _saving(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise KubeconfigError(
            tr("New tokens cannot be saved in {path}: {reason}.", path=path, reason=reason_of(error)),
            tr("Make the file and its directory writable, or log in again."),
        ) from None


def _provider_settings(document: Mapping[str, Any], path: Path, user: str) -> dict[str, str]:
    for index, entry in enumerate(_decode(document, path).users):
        if entry.name == user and entry.user.auth_provider and entry.user.auth_provider.config:
            settings: dict[str, str] = document["users"][index]["user"]["auth-provider"]["config"]
            return settings
    raise KubeconfigError(tr("User {user!r} no longer has an auth-provider in {path}.", user=user, path=path))


def _replace(path: Path, content: bytes) -> None:
    try:
        write_file(path, content, mode=0o600)
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        path.write_bytes(content)  # a file that is mounted into a container cannot be replaced


@contextmanager
def _locked(path: Path) -> Iterator[None]:
    lock = _lock_of(path)
    if not _wait_until(partial(_create, lock), LOCK_WAIT_S):
        raise _locked_error(path)
    try:
        yield
    finally:
        lock.unlink(missing_ok=True)


def _create(lock: Path) -> bool:
    try:
        lock.touch(mode=0, exist_ok=False)
    except FileExistsError:
        return False
    return True


def _lock_of(path: Path) -> Path:
    """Return kubectl's lock: a file that exists only while the kubeconfig is written."""
    return Path(f"{path}.lock")


def _locked_error(path: Path) -> KubeconfigError:
    return KubeconfigError(
        tr("{path} is locked, so new tokens cannot be saved.", path=path),
        tr("If no kubectl or ko-tui is running, remove {lock}.", lock=_lock_of(path)),
    )


def _wait_until(condition: Callable[[], bool], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True
