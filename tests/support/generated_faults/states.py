"""Generate a state of the lab, and compare ``ko-tui trace`` with a real connection in it."""

from __future__ import annotations

import contextlib
import io
import json
import os
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any, Literal
from unittest import mock

from ko_tui.cli.entry import main
from tests.support.generated_faults import databases, kernels, objects, switches
from tests.support.generated_faults.change import Change, Draw
from tests.support.generated_faults.connections import Connection, random_connection, works
from tests.support.lab.kernel.host import KernelLab
from tests.support.lab.places import LabFailed
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

# With their weights, and in the order of application: a change may wait for daemons that a later one pauses.
_LAYERS = (
    (3, objects.OBJECTS),
    (4, databases.NORTHBOUND),
    (2, switches.TUNNELS),
    (1, databases.SOUTHBOUND),
    (3, switches.OPENFLOW),
    (4, kernels.NODE),
    (5, kernels.POD),
)
_ELSEWHERE = 0.1  # the share of changes that aim at another connection
_SHORT, _PATIENT = (0.1, 0.3), (0.1, 0.3, 1.5, 3.0)  # seconds for each attempt to connect

Grade = Literal["right", "false delivered", "false alarm", "unknown", "not named"]


@dataclass(frozen=True)
class State:
    number: int
    connection: Connection
    changes: tuple[Change, ...]


@dataclass(frozen=True)
class Answer:
    """The exit status and the JSON of a trace."""

    status: int
    document: dict[str, Any]

    @property
    def explanation(self) -> str:
        """The verdict and its causes; not the path, the notes or the advice, which name many things."""
        parts = [self.document.get(key) for key in ("headline", "cause", "decided", "endpoints")]
        parts.append(self.document.get("answer", {}).get("why"))
        for finding in self.document.get("findings", ()):
            if finding.get("verdict") or finding["severity"] in ("critical", "warning"):
                parts += [finding.get(key) for key in ("title", "evidence", "object", "cause")]
        return "\n".join(str(part) for part in parts if part)


@dataclass(frozen=True)
class Result:
    """``state`` has only the changes that the lab accepted."""

    state: State
    works: bool
    answer: Answer
    is_named: bool

    @property
    def is_ovn_only(self) -> bool:
        """Whether a yes covers only OVN, although both ends are in the cluster."""
        is_partial = self.answer.status == 0 and self.answer.document.get("scope") == "ovn"
        return is_partial and self.state.connection.is_inside

    @property
    def is_broken(self) -> bool:
        """Whether the changes broke the connection."""
        return self.state.connection.is_allowed and not self.works

    @property
    def grade(self) -> Grade:
        if self.answer.status not in (0, 1) or self.is_ovn_only:
            return "unknown"
        if self.answer.status == 0:
            return "right" if self.works else "false delivered"
        if self.works:
            return "false alarm"
        return "not named" if self.is_broken and not self.is_named else "right"

    def __str__(self) -> str:
        connection, document = self.state.connection, self.answer.document
        real = "works" if self.works else "fails"
        lines = [
            f"{self.state.number} {self.grade.upper()}: {' '.join(connection.words)} ({connection.kind}) {real}",
            *(change.text for change in self.state.changes),
            f"exit {self.answer.status}, scope {document.get('scope')}: {document.get('headline')}",
        ]
        return "\n    ".join(lines)


def generate(seed: int, number: int) -> State:
    """Return a state. It does not depend on the states before it."""
    random = Random(f"{seed}/{number}")
    connection = random_connection(random)
    layers = random.choices(_LAYERS, [weight for weight, _ in _LAYERS], k=random.randint(1, 2))
    changes = []
    for _, generators in sorted(layers, key=_LAYERS.index):
        near = random_connection(random) if random.random() < _ELSEWHERE else connection
        changes.append(random.choice(generators)(Draw(random, near)))
    return State(number, connection, tuple(changes))


def judge(lab: RunningLab, state: State) -> Result:
    """Apply a state, trace its connection, and undo it. Raises LabFailed unless the lab is healthy before."""
    connection = state.connection
    require_health(lab, connection)
    with _applied(lab, connection, state.changes) as changes:
        is_working, answer = _observe(lab, connection)
    named = [each for each in changes if each.is_named_in(answer.explanation)]
    is_named = not is_working and answer.status == 1 and _has_cause(lab, connection, named, changes)
    return Result(State(state.number, connection, changes), is_working, answer, is_named)


def require_health(lab: RunningLab, connection: Connection) -> None:
    """Raise LabFailed unless a connection behaves as it does in a new lab."""
    if (
        works(lab.cluster, connection, *(_PATIENT if connection.is_allowed else _SHORT))
        != connection.is_allowed
    ):
        raise LabFailed(f"the lab is not healthy: {' '.join(connection.words)}")


@contextlib.contextmanager
def _applied(
    lab: RunningLab, connection: Connection, changes: Sequence[Change]
) -> Iterator[tuple[Change, ...]]:
    """Yield the changes that could be made. One may remove what the other needs."""
    with contextlib.ExitStack() as undo:
        undo.callback(_flush_caches, lab, connection)
        made = []
        for change in changes:
            with contextlib.suppress(LabFailed), contextlib.ExitStack() as stack:
                change.apply(lab, stack)
                undo.push(stack.pop_all())
                made.append(change)
        _flush_caches(lab, connection)
        yield tuple(made)


def _flush_caches(lab: RunningLab, connection: Connection) -> None:
    """Remove the datapath flows, connections and neighbours that would hide a change until they expire."""
    for node in NODES:
        lab.shell(
            node.name,
            "ovs-appctl revalidator/purge; ovs-appctl dpctl/flush-conntrack; ip neigh flush dev ovn0",
        )
    for end in connection.ends:
        if end.pod:
            lab.shell(end.place, "ip neigh flush all")


def _observe(lab: RunningLab, connection: Connection) -> tuple[bool, Answer]:
    """Return whether a connection works, and its trace. The real outcome is the same before and after the trace."""
    for timeouts in (_SHORT, _PATIENT):
        before = works(lab.cluster, connection, *timeouts)
        answer = run_json(lab, "trace", *connection.words)
        if works(lab.cluster, connection, *(_PATIENT if answer.status == 0 else timeouts)) == before:
            return before, answer
    raise LabFailed("the connection works only at times")


def _has_cause(
    lab: RunningLab, connection: Connection, named: list[Change], changes: Sequence[Change]
) -> bool:
    """Return whether the named changes matter: the connection works without them, or fails with them alone."""

    def works_with(some: list[Change]) -> bool:
        with _applied(lab, connection, some):
            return works(lab.cluster, connection, *_SHORT)

    others = [change for change in changes if change not in named]
    return bool(named) and (not others or works_with(others) or not works_with(named))


def run_json(lab: RunningLab | KernelLab, *words: str) -> Answer:
    """Run a command in this process, with empty cache and state folders."""
    folder = tempfile.mkdtemp(dir=lab.directory)
    with (
        mock.patch.dict(os.environ, XDG_STATE_HOME=folder, XDG_CACHE_HOME=folder),
        contextlib.redirect_stdout(io.StringIO()) as out,
        contextlib.redirect_stderr(io.StringIO()) as errors,
    ):
        status = main(["--kubeconfig", str(lab.kubeconfig), "--lang", "en", *words, "--json"])
    return Answer(status, {"headline": errors.getvalue().strip()} | json.loads(out.getvalue() or "{}"))
