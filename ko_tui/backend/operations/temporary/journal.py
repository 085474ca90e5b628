"""x"""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from ko_tui.backend.source import (
    DAEMONSETS,
    PODS,
    SERVICES,
    Resource,
)
from ko_tui.catalog import text_for
from ko_tui.i18n import encode_phrase, plural, tr
from ko_tui.util.files import locked, replace_file, state_path, writable

KINDS = (PODS, SERVICES, DAEMONSETS)


class ObjectKey(msgspec.Struct, frozen=True):
    """One object by the plural of its kind and its name; the name is known before the object is made."""

    plural: str
    namespace: str
    name: str

    @property
    def resource(self) -> Resource:
        return next(kind for kind in KINDS if kind.plural == self.plural)

    def __str__(self) -> str:
        return f"{self.plural} {self.namespace}/{self.name}"


class ChangedSetting(msgspec.Struct, frozen=True):
    """A setting on a node, or an option of NB_Global (``node`` is ""). ``before``: its old value, "" for none."""

    node: str
    name: str
    value: str
    before: str = ""

    def __str__(self) -> str:
        return (
            tr("{name} on {node}", name=self.name, node=self.node)
            if self.node
            else tr("{name} in NB_Global", name=self.name)
        )


class RunJournal(msgspec.Struct):
    """What a run has made and changed. ``run`` is the value of the label on its objects, ``started`` a UTC time.

    ``owner`` is "" for a run of this machine. Another may be under way there: it is ``busy`` until its time is over.
    """

    run: str
    operation: str
    context: str
    server: str
    namespace: str
    started: str
    things: list[ObjectKey] = []
    settings: list[ChangedSetting] = []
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
                {"kind": key.plural, "namespace": key.namespace, "name": key.name} for key in self.things
            ],
            "settings": [{"node": each.node, "name": each.name} for each in self.settings],
        }

    def __str__(self) -> str:
        when = tr(" of {started}", started=self.started) if self.started else ""
        note = tr("; {owner} may still be running it", owner=self.owner) if self.busy else ""
        if self.settings:
            return f"{self.operation}{when}: {describe_settings(self.settings)}{note}"
        count = plural(len(self.things), "{count} object", "{count} objects")
        return f"{self.operation}{when}: {count} ({', '.join(t.name for t in self.things)}){note}"


def describe_settings(settings: Sequence[ChangedSetting]) -> str:
    """Return what was changed: ``debug_drop_domain_id in NB_Global, collector set on 3 nodes``."""
    changed = [str(each) for each in settings if not each.node]
    on_nodes = Counter(each.name for each in settings if each.node)
    changed += [text_for("operations.on_nodes", name=name, count=count) for name, count in on_nodes.items()]
    return ", ".join(changed)


def read_journals() -> tuple[list[RunJournal], set[str]]:
    """Return the runs on this machine whose process has ended, oldest first, and the names of those still running.

    A file that is no journal of its name is skipped: the label in the cluster still marks the objects of its run.
    """
    ended: list[RunJournal] = []
    running: set[str] = set()
    for path in sorted(directory().glob("*.json")):
        with contextlib.suppress(OSError, msgspec.DecodeError):
            journal = msgspec.json.decode(path.read_bytes(), type=RunJournal)
            if journal.path != path:
                continue
            with locked(path) as free:
                if not free:
                    running.add(journal.run)
                elif path.exists():
                    ended.append(journal)
                else:  # it finished since the file was read
                    path.with_suffix(".lock").unlink(missing_ok=True)
    return sorted(ended, key=lambda j: j.started), running


def save(journal: RunJournal) -> None:
    """Write the journal to the disk. Raises UsageError; then nothing may be created."""
    advice = tr("Created objects are recorded there first. Free disk space, or set XDG_STATE_HOME.")
    with writable(journal.path, advice):
        replace_file(journal.path, msgspec.json.encode(journal, enc_hook=encode_phrase), lasting=True)


def discard(journal: RunJournal) -> None:
    """Delete the journal of a run whose objects are gone."""
    for path in (journal.path, journal.path.with_suffix(".lock")):
        with contextlib.suppress(OSError):
            path.unlink()


def directory() -> Path:
    return state_path() / "created"
