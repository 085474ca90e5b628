"""Local files: XDG paths, atomic writes and locks."""

import contextlib
import fcntl
import json
import os
import time
from collections.abc import Iterator
from pathlib import Path
from string import Template
from typing import Any

from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.util.yaml_reader import read_yaml

LOCK_SECONDS = 2.0


def home_path() -> Path:
    """Return the home directory. A user who has none, as in a container, gets the root directory."""
    try:
        return Path.home()
    except RuntimeError:
        return Path("/")


def state_path() -> Path:
    """Return the folder of ko-tui's state: ``$KO_TUI_STATE``, else the XDG one. It may not exist yet."""
    configured = os.environ.get("KO_TUI_STATE")
    return Path(configured) if configured else xdg_path("XDG_STATE_HOME", ".local/state")


def xdg_path(variable: str, default: str) -> Path:
    """Return ko-tui's folder in an XDG base directory. A relative path is ignored, as the standard requires."""
    given = os.environ.get(variable, "")
    return (Path(given) if given.startswith("/") else home_path() / default) / "ko-tui"


def check_free(
    path: Path, *, force: bool = False, advice: str = N_("Choose another name, or use --force.")
) -> None:
    """Check that ``path`` may be written: it is new, or a regular file and ``force`` is given. Raises UsageError.

    A device or pipe is refused, because writing would replace it with a file.
    """
    exists = os.path.exists(path)  # noqa: PTH110  # Path.exists raises for a name that is too long
    if exists and not force:
        raise UsageError(tr("{path} already exists.", path=path), tr(advice, path=path))
    if exists and not path.is_file():
        raise UsageError(tr("{path} is not a regular file.", path=path), tr("Choose another name."))


def output_path(given: str, name: str | Path) -> Path:
    """Return where to write: the file that is named, or ``name`` in a directory; "" is the current one.

    Raises UsageError for a directory that does not exist.
    """
    path = Path(given)
    if os.path.isdir(path):  # noqa: PTH112  # as above
        return path / name
    if given.endswith("/"):
        raise UsageError(
            tr("Directory {path} not found.", path=given), tr("Create it first, or specify a file.")
        )
    return path


class NewFile:
    """A file that is written beside ``path`` and takes its place with :meth:`finish`; until then the old file stays.

    The mode and owner of an old file are kept; a new one gets ``mode`` less the umask. A symbolic link stays one.
    Use it as a context manager; its methods raise OSError.
    """

    def __init__(self, path: Path, *, mode: int = 0o600) -> None:
        self._path = Path(os.path.realpath(path))
        self.part = self._path.with_name(f".ko-tui-{os.urandom(6).hex()}.part")
        self.out = os.fdopen(os.open(self.part, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb")
        with contextlib.suppress(OSError):
            old = self._path.stat()
            os.fchown(self.out.fileno(), old.st_uid, old.st_gid)
            os.fchmod(self.out.fileno(), old.st_mode & 0o777)

    def finish(self, *, lasting: bool = True) -> None:
        """Rename the file into place; ``out`` can still be written. ``lasting`` first syncs it to the disk."""
        self.out.flush()
        if lasting:
            os.fsync(self.out.fileno())  # some disks report only now that they are full
        self.part.replace(self._path)

    def __enter__(self) -> NewFile:
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(OSError):  # a failed write has raised already
            self.out.close()
        with contextlib.suppress(OSError):
            self.part.unlink()


def write_file(path: Path, content: bytes, *, mode: int = 0o666, lasting: bool = True) -> None:
    """Write ``content`` to ``path``; the old file stays until the new one is complete. Raises OSError.

    ``lasting`` syncs the file and its name to the disk.
    """
    with NewFile(path, mode=mode) as new:
        new.out.write(content)
        new.finish(lasting=lasting)
    if lasting:
        folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)


def replace_file(path: Path, content: bytes, *, lasting: bool = False) -> None:
    """Write a private file with mode 0600, and create missing folders. Raises OSError."""
    path.parent.mkdir(0o700, parents=True, exist_ok=True, parent_mode=0o700)
    write_file(path, content, mode=0o600, lasting=lasting)


@contextlib.contextmanager
def locked(path: Path, *, wait: bool = False) -> Iterator[bool]:
    """Lock ``path`` against other processes, through ``NAME.lock`` beside it; yield whether it was locked.

    With ``wait`` it waits for at most LOCK_SECONDS, so that a suspended process cannot block this one.
    The kernel releases the lock when the process ends, however it ends. Raises OSError.
    """
    path.parent.mkdir(0o700, parents=True, exist_ok=True, parent_mode=0o700)
    lock = os.open(path.with_suffix(".lock"), os.O_RDWR | os.O_CREAT, 0o600)
    try:
        deadline = time.monotonic() + (LOCK_SECONDS if wait else 0.0)
        while not (is_locked := try_lock(lock)) and time.monotonic() < deadline:
            time.sleep(0.002)
        yield is_locked
    finally:
        os.close(lock)


def try_lock(lock: int) -> bool:
    """Lock an open file until it is closed. Return False if it is locked already."""
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def short_path(path: Path) -> str:
    """Return a path with ``~`` for the home directory."""
    home = home_path()
    return f"~/{path.relative_to(home)}" if home.name and path.is_relative_to(home) else str(path)


def has_journal() -> bool:
    """Return whether a journal of created objects or of a restore exists, without reading any."""
    for name in ("created", "restore"):
        with contextlib.suppress(OSError):
            if any(entry.suffix == ".json" for entry in (state_path() / name).iterdir()):
                return True
    return False


@contextlib.contextmanager
def writable(path: Path, next_step: str = N_("Free disk space or choose another path.")) -> Iterator[None]:
    """Raise UsageError with the reason when a file cannot be written in this block."""
    try:
        yield
    except OSError as error:
        reason = error.strerror or error
        raise UsageError(
            tr("{path} cannot be written: {strerror}.", path=path, strerror=reason), tr(next_step, path=path)
        ) from error


def fill_manifests(path: Path, **values: object) -> list[Any]:
    """Return the documents of a YAML file of the package, with each ``$name`` replaced by its value."""
    text = Template(path.read_text(encoding="utf-8"))
    return read_yaml(text.substitute({name: json.dumps(value) for name, value in values.items()}), path)
