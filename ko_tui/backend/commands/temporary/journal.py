"""The local journal of a run: what it has created in a cluster.

An entry is written before the change is made, so that the change can be undone after a crash.
"""

import contextlib
from pathlib import Path
from typing import Any

import msgspec

from ko_tui.backend.access.source import (
    DAEMONSETS,
    PODS,
    SERVICES,
    Resource,
)
from ko_tui.texts.i18n import encode_phrase, plural, tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.files import locked, replace_file, state_path, writable

KINDS = (PODS, SERVICES, DAEMONSETS)
"""The kinds of objects that ko-tui creates."""


class ObjectKey(msgspec.Struct, frozen=True):
    """An object, by the plural of its kind, its namespace and its name."""

    plural: str
    namespace: str
    name: str

    @property
    def resource(self) -> Resource:
        return next(kind for kind in KINDS if kind.plural == self.plural)

    def __str__(self) -> str:
        return f"{self.plural} {self.namespace}/{self.name}"


class RunJournal(msgspec.Struct):
    """The objects of a run. ``run`` is the value of the label on its objects; ``started`` is RFC 3339.

    ``owner`` is "" for a run of this machine. A run of another machine is ``busy`` until its time limit has passed.
    """

    run: str
    operation: str
    context: str
    server: str
    namespace: str
    started: str
    objects: list[ObjectKey] = msgspec.field(default_factory=list, name="things")
    owner: str = ""
    busy: bool = False

    @property
    def path(self) -> Path:
        return directory() / f"{self.run}.json"

    def to_json(self) -> dict[str, Any]:
        return {
            "run": self.run,
            "operation": self.operation,
            "started": self.started,
            "owner": self.owner,
            "here": not self.owner,
            "busy": self.busy,
            "things": [
                {"kind": key.plural, "namespace": key.namespace, "name": key.name} for key in self.objects
            ],
        }

    def __str__(self) -> str:
        when = tr(" of {started}", started=self.started) if self.started else ""
        warning = tr("; {owner} may still be running it", owner=self.owner) if self.busy else ""
        count = plural(len(self.objects), "{count} object", "{count} objects")
        names = ", ".join(key.name for key in self.objects)
        return f"{self.operation}{when}: {count} ({names}){warning}"


def read_journals() -> tuple[list[RunJournal], set[str]]:
    """Return the local journals whose process has ended, oldest first, and the IDs of the runs that are in progress.

    An invalid file is skipped: the objects of its run are still found by their label.
    """
    ended: list[RunJournal] = []
    running: set[str] = set()
    for path in sorted(directory().glob("*.json")):
        with contextlib.suppress(OSError, msgspec.DecodeError):
            journal = json_decoder(RunJournal).decode(path.read_bytes())
            if journal.path != path:
                continue
            with locked(path) as is_free:
                if not is_free:
                    running.add(journal.run)
                elif path.exists():
                    ended.append(journal)
                else:  # The run finished after the file was read.
                    path.with_suffix(".lock").unlink(missing_ok=True)
    return sorted(ended, key=lambda journal: journal.started), running


def save(journal: RunJournal) -> None:
    """Write a journal to disk. Raises UsageError; the caller must then not create anything."""
    advice = tr("Created objects are recorded there first. Free disk space, or set XDG_STATE_HOME.")
    with writable(journal.path, advice):
        replace_file(journal.path, msgspec.json.encode(journal, enc_hook=encode_phrase), lasting=True)


def discard(journal: RunJournal) -> None:
    """Delete the journal of a run that has been undone."""
    for path in (journal.path, journal.path.with_suffix(".lock")):
        with contextlib.suppress(OSError):
            path.unlink()


def directory() -> Path:
    """Return the folder of the journals."""
    return state_path() / "created"
