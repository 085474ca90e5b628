"""Apply a state to the lab, and compare ``ko-tui trace`` with a real connection in it."""

import contextlib
import io
import json
import os
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from unittest import mock

from ko_tui.cli.entry import main
from tests.support.generated_faults.change import Change
from tests.support.generated_faults.connections import Connection, works
from tests.support.generated_faults.grades import WRONG, Answer, Claim, Grade, Truth, grade_answer, read_claim
from tests.support.generated_faults.large_services import PingedLab
from tests.support.generated_faults.pod_health import HealthResult, judge_health
from tests.support.generated_faults.scenarios import State
from tests.support.lab.kernel.host import KernelLab
from tests.support.lab.places import LabFailed
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES

_SHORT, _PATIENT = (0.15, 0.5), (0.15, 0.5, 1.5, 3.0)  # seconds for each attempt to connect
Changes = tuple[Change, ...]


@dataclass(frozen=True)
class Result:
    """One trace in one state. ``skipped`` has the changes that the lab refused."""

    number: int
    description: str
    skipped: tuple[str, ...]
    truth: Truth
    is_probe: bool
    must_be_definite: bool
    answer: Answer
    grade: Grade

    @property
    def claim(self) -> Claim:
        return read_claim(self.answer.document)

    @property
    def is_miss(self) -> bool:
        return self.grade in WRONG or (self.grade != "right" and self.must_be_definite)

    def __str__(self) -> str:
        lines = [
            f"{self.number} {self.grade.upper()}{' with --probe' if self.is_probe else ''}: {self.description}",
            *(f"not applied: {text}" for text in self.skipped),
            f"really {'works' if self.truth.works else 'fails'}; exit {self.answer.status}: {self.claim.headline}",
        ]
        return "\n    ".join(lines)


def judge(lab: RunningLab, state: State, *, probe: bool = True) -> list[Result]:
    """Return the results without and with ``--probe``; a client outside the cluster has only the first.

    Raises LabFailed unless the connection is healthy before the changes, and again after they are undone.
    """
    connection = state.connection
    with contextlib.ExitStack() as undo:
        set_up(lab, state, undo)
        with applied(lab, connection, state.changes) as changes:
            is_working, answers = _observe(
                lab, connection, probe=probe and connection.client.node is not None
            )
        skipped = tuple(change.text for change in state.changes if change not in changes)
        results = list(_graded(lab, replace(state, changes=changes), skipped, answers, is_working=is_working))
        require_health(lab, connection)
    return results


def judge_why_and_status(lab: PingedLab, state: State) -> list[HealthResult]:
    """Return the results of ``why POD`` and ``status``. Raises LabFailed as :func:`judge` does."""
    connection = state.connection
    with contextlib.ExitStack() as undo:
        set_up(lab, state, undo)
        with applied(lab, connection, state.changes) as changes, lab.pingers.logging(state.ping_rounds):
            results = list(judge_health(lab, replace(state, changes=changes), partial(run_json, lab)))
        require_health(lab, connection)
    texts = [
        f"rounds of the pingers: {state.ping_rounds}",
        *(change.text for change in (*state.setup, *changes)),
    ]
    return [replace(each, number=state.number, text="\n    ".join((*texts, each.text))) for each in results]


def set_up(lab: RunningLab, state: State, undo: contextlib.ExitStack) -> None:
    """Apply the healthy setup of a state. Raises LabFailed unless its connection then works."""
    for change in state.setup:
        change.apply(lab, undo)
        _flush_caches(lab, state.connection)
    require_health(lab, state.connection)


def _graded(
    lab: RunningLab, state: State, skipped: tuple[str, ...], answers: Sequence[Answer], *, is_working: bool
) -> Iterator[Result]:
    connection = state.connection
    works_with = cache(partial(_works_with, lab, connection))
    changes = tuple(change for change in state.changes if change.layer != "refusal")
    inner = tuple(change for change in changes if change.layer != "wire")
    is_broken = connection.is_allowed and not is_working
    truth = Truth(
        is_working,
        is_broken,
        is_wire_loss=is_broken and inner != changes and works_with(inner),
        is_usual=state.is_readable and not state.changes,
        is_inside=all(end.node for end in connection.ends),
        is_refused="refusal" in state.layers,
    )
    texts = (change.text for change in (*state.setup, *state.changes))
    description = "\n    ".join((f"{' '.join(connection.words)} ({connection.kind})", *texts))
    for is_probe, answer in zip((False, True), answers, strict=False):
        claim = read_claim(answer.document)
        places = claim.loss_places if is_probe else ""
        named = tuple(each for each in changes if each.is_named_in(claim.explanation) or each.is_at(places))
        is_named = is_broken and answer.status == 1 and _has_cause(works_with, named, changes)
        grade = grade_answer(answer, truth, is_probe=is_probe, is_named=is_named)
        must_be_definite = not truth.is_refused if is_probe else state.is_readable
        yield Result(state.number, description, skipped, truth, is_probe, must_be_definite, answer, grade)


def require_health(lab: RunningLab, connection: Connection) -> None:
    """Raise LabFailed unless a connection behaves as it does in a new lab."""
    if (
        works(lab.cluster, connection, *(_PATIENT if connection.is_allowed else _SHORT))
        != connection.is_allowed
    ):
        raise LabFailed(f"the lab is not healthy: {' '.join(connection.words)}")


@contextlib.contextmanager
def applied(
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


def _observe(lab: RunningLab, connection: Connection, *, probe: bool) -> tuple[bool, list[Answer]]:
    """Return whether a connection works, and its traces. The real outcome is the same before and after them."""
    for timeouts in (_SHORT, _PATIENT):
        before = works(lab.cluster, connection, *timeouts)
        answers = [run_json(lab, "trace", *connection.words)]
        if probe:
            answers.append(run_json(lab, "trace", *connection.words, "--probe"))
        may_work = before or answers[-1].status == 0
        if works(lab.cluster, connection, *(_PATIENT if may_work else timeouts)) == before:
            return before, answers
    raise LabFailed("the connection works only at times")


def _works_with(lab: RunningLab, connection: Connection, changes: Changes) -> bool:
    if not changes:
        return connection.is_allowed
    with applied(lab, connection, changes):
        return works(lab.cluster, connection, *_SHORT)


def _has_cause(works_with: Callable[[Changes], bool], named: Changes, changes: Changes) -> bool:
    """Return whether the named changes matter: the connection works without them, or fails with them alone."""
    others = tuple(change for change in changes if change not in named)
    return bool(named) and (works_with(others) or not works_with(named))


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
