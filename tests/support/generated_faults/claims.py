"""Compare what each command states about the connections of a pod with real packets, and with ``trace``."""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from ko_tui.backend.commands.pod_states.cells import Cell, PodCells
from ko_tui.backend.commands.pod_states.row_state import RowState
from ko_tui.backend.model.outcome import Outcome
from ko_tui.render.pod_cells import cell_piece
from tests.support.generated_faults.grades import Answer

TARGETS = ("gateway", "dns")
_LOST = ("fails", "blocked")
_COVERAGE = re.compile(r"routes checked in (\d+) of (\d+) pods")
Rows = Mapping[str, Mapping[str, Any]]


class Statement(NamedTuple):
    """The outcome that a command gives a connection. It ``is_deep`` if the command is meant to read the whole path."""

    command: str
    outcome: str | None
    reason: str = ""
    is_deep: bool = True


def false_cells(command: str, rows: Rows, works: Callable[[str, str], bool | None]) -> Iterator[str]:
    """Yield the cells that real packets contradict. ``works`` takes a pod and a target, and is None if not testable."""
    for target in TARGETS:
        for key, row in rows.items():
            outcome = row["outcomes"].get(target)
            if outcome in _LOST and works(key, target):
                yield f"false loss: {command} has {outcome} for {target} of {key}"
                break
            if outcome and _sign(outcome) == _sign("delivered") and works(key, target) is False:
                yield f"false green: {command} has {_sign(outcome)} for {target} of {key}"
                break


def _sign(outcome: str) -> str:
    return cell_piece(PodCells(RowState.WELL.finding(), {"dns": Cell(Outcome(outcome))}), "dns")[0]


def claims_all_pods(headline: str) -> bool:
    """Return whether the headline of a state without problems leaves no room for a pod that was not read."""
    count = _COVERAGE.search(headline)
    return count[1] == count[2] if count else "in pods: not checked" not in headline


def stated_by_why(why: Answer, pod: str, target: str, destination: str) -> Iterator[Statement]:
    """Yield the outcome in the first step of ``why`` about a connection."""
    steps = why.document.get("checks", ())
    for step in steps:
        if _is_loss_of(step, pod, destination):
            outcome = "blocked" if step["severity"] == "info" else "fails"
            yield Statement("why", outcome, step["facts"].get("reason", ""))
            return
    for step in (step for step in steps if step["key"] == "pod.traced" and step["facts"]["target"] == target):
        if target == "dns" or destination in re.split("[ ,;]+", step["evidence"]):
            yield Statement("why", step["facts"]["outcome"])


def stated_by_status(status: Answer, pod: str, destination: str) -> Iterator[Statement]:
    """Yield the loss of a connection, if a finding has it as its example."""
    for finding in status.document.get("findings", ()):
        if _is_loss_of(finding, pod, destination):
            yield Statement("status", "fails", finding["facts"]["reason"], is_deep=False)


def _is_loss_of(finding: Mapping[str, Any], pod: str, destination: str) -> bool:
    return (finding["facts"].get("pod"), finding["facts"].get("destination")) == (pod, destination)


def differences(
    target: str, trace: Answer, statements: list[Statement], *, works: bool, has_one_cause: bool
) -> Iterator[str]:
    """Yield where the statements on one connection contradict real packets or its trace.

    A command that reads only OVN may allow what a host loses, and may name the later of two causes.
    """
    traced = trace.document.get("outcome")
    reasons = {trace.document.get("reason"), *(item["key"] for item in trace.document.get("findings", ()))}
    for each in (Statement("trace", traced), *statements):
        text = f"{each.command} has {each.outcome} {each.reason} for {target}; trace: {trace.document['headline']}"
        is_comparable = each.outcome in _LOST and traced in _LOST and (each.is_deep or has_one_cause)
        if each.outcome == "delivered" and not works:
            yield f"false green: {text}"
        elif each.outcome in _LOST and works:
            yield f"false loss: {text}"
        elif _is_opposite(each, traced):
            yield f"opposite outcome: {text}"
        elif is_comparable and (each.outcome != traced or each.reason not in {"", *reasons}):
            yield f"other cause: {text} {reasons}"


def _is_opposite(statement: Statement, traced: str | None) -> bool:
    if statement.outcome in _LOST:
        return traced in ("delivered", "allowed")
    return statement.outcome in ("allowed", "delivered") and statement.is_deep and traced in _LOST
