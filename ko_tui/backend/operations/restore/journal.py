"""The journal of a restore: what was decided, begun and done, so that a restore can resume after any crash."""

from __future__ import annotations

import contextlib
import hashlib
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

import msgspec

from ko_tui.backend.source import SourceInfo
from ko_tui.errors import UsageError, reason_of
from ko_tui.i18n import encode_phrase, tr
from ko_tui.util.escaping import utc_time
from ko_tui.util.files import locked, replace_file, state_path, writable

HELPER_APP = "ko-tui-restore"  # the label of the pods that a restore creates
STEPS = ("reach", "keep", "stop", "prepare", "set aside", "place", "start", "verify", "restart ovs")
PUT_BACK = "put back"
StepState = Literal["begun", "done", "failed"]


class StepEvent(msgspec.Struct, frozen=True):
    """``begun`` is written before a step does anything, ``done`` or ``failed`` after."""

    time: str
    step: str
    what: StepState
    detail: str = ""


class CentralNode(msgspec.Struct, frozen=True):
    """A node of ovn-central. ``files`` are the database files that were there before anything was changed."""

    node: str
    address: str
    files: list[str] = []


class RestoreJournal(msgspec.Struct):
    """``members`` are in the order of NODE_IPS: the first creates the new cluster, the others join it.

    ``source`` is the node whose file is restored, or "" when the person gave one; ``file`` is what is restored, on
    this machine (set once it is known), ``sha256`` and ``rows`` (by table) what it must be found to be.
    """

    path: str
    context: str
    server: str
    stamp: str
    namespace: str
    replicas: int
    members: list[CentralNode]
    source: str = ""
    given: str = ""
    file: str = ""
    sha256: str = ""
    rows: dict[str, int] = {}
    events: list[StepEvent] = []
    ended: Literal["", "restored", "put back"] = ""

    @property
    def done(self) -> list[str]:
        """Return the finished steps in order."""
        return [step for step in STEPS if any(e.step == step and e.what == "done" for e in self.events)]

    @property
    def following(self) -> str:
        """Return the first step that is not finished; "" after the last."""
        done = self.done
        return next((step for step in STEPS if step not in done), "")

    @property
    def kept(self) -> Path:
        """Return the local folder with the original files."""
        return Path(self.path).with_suffix("") / self.stamp

    def begun(self, step: str) -> bool:
        return any(e.step == step for e in self.events)

    def note(self, step: str, what: StepState, detail: str = "") -> None:
        """Add an event and write the journal to the disk. Raises UsageError."""
        self.events.append(StepEvent(utc_time(time.time()), step, what, detail))
        save(self)


def directory() -> Path:
    return state_path() / "restore"


def journal_path(info: SourceInfo) -> Path:
    """Return the path of a cluster's journal. It depends on the server too: contexts can be renamed."""
    safe = "".join(c if c.isascii() and (c.isalnum() or c in "-_") else "_" for c in info.label)[:60]
    digest = hashlib.sha256(f"{info.label}\n{info.server}".encode()).hexdigest()[:8]
    return directory() / f"{safe or 'cluster'}-{digest}.json"


def load(path: Path) -> RestoreJournal | None:
    """Return the journal of a cluster's last restore, finished or not; None for none. Raises UsageError."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=RestoreJournal)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        raise UsageError(
            tr("The journal {path} cannot be read: {error}.", path=path, error=reason_of(error)),
            tr("Check the file. To start over, move it to another directory."),
        ) from error


def save(journal: RestoreJournal) -> None:
    """Write it whole and to the disk; the old one stays until the new one is complete. Raises UsageError."""
    path = Path(journal.path)
    content = msgspec.json.format(msgspec.json.encode(journal, enc_hook=encode_phrase))
    with writable(
        path, tr("The restore needs it. Free disk space, then run: ko-tui --allow-write nb restore --resume.")
    ):
        replace_file(path, content, lasting=True)


@contextlib.contextmanager
def lock_restore(path: Path) -> Iterator[None]:
    """Keep other ko-tui processes from this restore. Raises UsageError when another one works on it."""
    with locked(path) as free:
        if not free:
            raise UsageError(
                tr("Another ko-tui process is running this restore."), tr("Wait for it, or end it first.")
            )
        yield


def is_busy(path: Path) -> bool:
    """Return whether a ko-tui process works on this restore now."""
    with locked(path) as free:
        return not free


def unfinished_restores() -> list[RestoreJournal]:
    """Return the unfinished restores of this machine that no process works on.

    A journal that cannot be read is passed over here: the restore itself says so.
    """
    journals = []
    for path in sorted(directory().glob("*.json")):
        with contextlib.suppress(UsageError, OSError):
            journal = load(path)
            if journal is not None and not journal.ended and journal.events and not is_busy(path):
                journals.append(journal)
    return journals
