"""The journal of a restore: its plan and the state of each step, so that it can be resumed after a crash."""

import contextlib
import hashlib
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

import msgspec

from ko_tui.backend.access.source import SourceInfo
from ko_tui.errors import UsageError, reason_of
from ko_tui.texts.i18n import encode_phrase, tr
from ko_tui.util.clock import system_time
from ko_tui.util.decoders import json_decoder
from ko_tui.util.escaping import utc_time
from ko_tui.util.files import locked, replace_file, state_path, writable

HELPER_APP = "ko-tui-restore"  # the label of the pods that a restore creates
STEPS = ("reach", "keep", "prepare", "stop", "set aside", "place", "start", "verify", "restart ovs")
PUT_BACK = "put back"
StepState = Literal["begun", "done", "failed"]
Uncommitted = Literal[
    "", "keep", "discard"
]  # the choice for transactions after the last commit; "" before it


class StepEvent(msgspec.Struct, frozen=True):
    """A change in the state of a step. ``begun`` is written before the step does anything."""

    time: str
    step: str
    what: StepState
    detail: str = ""


class CentralNode(msgspec.Struct, frozen=True):
    """A node of ovn-central, with its ``address`` in NODE_IPS or "", and its database ``files`` before the restore."""

    node: str
    address: str
    files: list[str] = []


class RestoreJournal(msgspec.Struct):
    """One restore. ``members`` are in the order of NODE_IPS: the first creates the new cluster, the others join it.

    The data comes from the local file ``given``, or else from the node ``source``. ``file`` is the name of the prepared
    database on the first node, and ``sha256`` its digest.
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
    required_source: str = ""  # of --source-node
    uncommitted: Uncommitted = ""
    file: str = ""
    sha256: str = ""
    events: list[StepEvent] = []
    ended: Literal["", "restored", "put back"] = ""

    @property
    def done(self) -> list[str]:
        """The finished steps, in order."""
        finished = {event.step for event in self.events if event.what == "done"}
        return [step for step in STEPS if step in finished]

    @property
    def following(self) -> str:
        """The first step that is not finished; "" after the last."""
        done = self.done
        return next((step for step in STEPS if step not in done), "")

    @property
    def kept(self) -> Path:
        """The local folder with the original files."""
        return Path(self.path).with_suffix("") / self.stamp

    def may_restore(self, node: str) -> bool:
        """Return whether the file of a node can be the source."""
        return self.required_source in ("", node)

    def begun(self, step: str) -> bool:
        """Return whether a step was started, whatever its outcome."""
        return any(event.step == step for event in self.events)

    def note(self, step: str, what: StepState, detail: str = "") -> None:
        """Add an event and write the journal to the disk. Raises UsageError."""
        self.events.append(StepEvent(utc_time(system_time()), step, what, detail))
        save(self)


def directory() -> Path:
    """Return the folder of the journals."""
    return state_path() / "restore"


def journal_path(info: SourceInfo) -> Path:
    """Return the path of a cluster's journal. It includes the server, since a context name can be reused."""
    safe = re.sub(r"[^A-Za-z0-9_-]", "_", info.label)[:60]
    digest = hashlib.sha256(f"{info.label}\n{info.server}".encode()).hexdigest()[:8]
    return directory() / f"{safe or 'cluster'}-{digest}.json"


def load(path: Path) -> RestoreJournal | None:
    """Return the journal of a cluster's last restore, finished or not, or None. Raises UsageError."""
    try:
        return json_decoder(RestoreJournal).decode(path.read_bytes())
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        raise UsageError(
            tr("The journal {path} cannot be read: {error}.", path=path, error=reason_of(error)),
            tr("Check the file. To start over, move it to another directory."),
        ) from error


def save(journal: RestoreJournal) -> None:
    """Write a journal to disk atomically. Raises UsageError."""
    path = Path(journal.path)
    content = msgspec.json.format(msgspec.json.encode(journal, enc_hook=encode_phrase))
    with writable(
        path, tr("The restore needs it. Free disk space, then run: ko-tui --allow-write nb restore --resume.")
    ):
        replace_file(path, content, lasting=True)


@contextlib.contextmanager
def lock_restore(path: Path) -> Iterator[None]:
    """Lock a restore against other ko-tui processes. Raises UsageError if one of them has the lock."""
    with locked(path) as free:
        if not free:
            raise UsageError(
                tr("Another ko-tui process is running this restore."), tr("Wait for it, or stop it first.")
            )
        yield


def is_busy(path: Path) -> bool:
    """Return whether a ko-tui process works on this restore now."""
    with locked(path) as free:
        return not free


def unfinished_restores() -> list[RestoreJournal]:
    """Return the unfinished restores of this machine that no process works on.

    An unreadable journal is skipped here. The restore command reports it.
    """
    journals = []
    for path in sorted(directory().glob("*.json")):
        with contextlib.suppress(UsageError, OSError):
            journal = load(path)
            if journal is not None and not journal.ended and journal.events and not is_busy(path):
                journals.append(journal)
    return journals
