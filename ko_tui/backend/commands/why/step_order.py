"""Order the steps of a running pod, and state each cause once."""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.commands.pod_states.port_states import is_bystander
from ko_tui.backend.commands.status.unreached import lost_target
from ko_tui.backend.commands.why.connection_faults import (
    FailingDestination,
    LostConnection,
    NoWayOut,
    PathNotChecked,
    Reached,
    TargetLost,
    losses_in,
)
from ko_tui.backend.model.fault import Category, Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.problem import ObservedLoss, Problem
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.nodes.foreign_flows import ForeignDrop
from ko_tui.backend.paths.trace.ofproto_model import NodeDiffers
from ko_tui.texts.i18n import tr


def in_order(
    steps: Sequence[Finding], problems: Iterable[Problem], traced: set[Category | None]
) -> list[Finding]:
    """Return what works, failed connections with their causes, other problems, and then notes.

    ``traced`` are the reasons for which the logical flows drop the pod's connections.
    """
    later = {problem.category for problem in problems if isinstance(problem, ObservedLoss)}
    later |= _bystanders(steps, traced)
    return sorted(
        _without_repeats(steps),
        key=lambda step: (
            step.severity not in PASSED,
            step.severity is Severity.INFO,
            step.fault.category in later,
        ),
    )


def _bystanders(steps: Sequence[Finding], traced: set[Category | None]) -> set[Category]:
    """Return the categories of the problems that are not why a connection fails."""
    losses = losses_in(step for step in steps if RANK[step.severity] < RANK[Severity.UNKNOWN])
    reasons = traced | {each.loss.category for each in losses}
    if losses and all(isinstance(each, NoWayOut) for each in losses):  # which is not matched with wrong rows
        reasons |= {step.fault.category for step in steps if isinstance(step.fault, Difference)}
    return {step.fault.category for step in steps if is_bystander(step, reasons)}


def _without_repeats(steps: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the steps, and describe a fault once if a check and a connection have both found it."""
    stated = {step.fault.category for step in steps if step.severity in (Severity.CRITICAL, Severity.WARNING)}
    losses = losses_in(steps)
    dns = (each for each in losses if isinstance(each, TargetLost) and each.target == "dns")
    dns_ports = {each.loss.request.dst_port for each in dns}
    for index, step in enumerate(steps):
        match fault := step.fault:
            case NoWayOut() if fault.loss.category in stated:
                yield _as_consequence(step)
            case FailingDestination() if fault.loss.request.dst_port in dns_ports:
                pass  # the step for DNS has this loss
            case FailingDestination() if fault.has_cause and any(
                _has_same_cause(fault, earlier) for earlier in losses_in(steps[:index])
            ):
                yield _as_consequence(step)
            case ForeignDrop() if any(each.loss.is_like(NodeDiffers) for each in losses):
                pass
            case _:
                yield step


def without_consequences(steps: Sequence[Finding]) -> list[Finding]:
    """Return the steps with each cause once. If the gateway is lost, the logical path to the API is left out."""
    works = any(step.severity is Severity.OK and not _is_of_api(step) for step in steps)
    lacks_gateway = any(
        lost_target(step) == "gateway" and step.severity is Severity.CRITICAL for step in steps
    )
    kept: list[Finding] = []
    repeated: list[Finding] = []
    for index, step in enumerate(steps):
        if any(_repeats(step.fault, earlier) for earlier in losses_in(steps[:index])):
            repeated.append(step)
        elif not (lacks_gateway and _is_of_api(step)):
            kept.append(step)
    if works or not lacks_gateway:
        shown = {step.fault.category for step in kept}
        first = {step.fault.category: step for step in reversed(repeated)}
        kept += (_as_consequence(step) for category, step in first.items() if category not in shown)
    return list(dict.fromkeys(kept))


def _is_of_api(step: Finding) -> bool:
    return isinstance(step.fault, Reached | PathNotChecked) and step.fault.target == "api"


def _as_consequence(loss: Finding) -> Finding:
    """Return a loss without the cause and the advice that an earlier step has."""
    return replace(loss, evidence=tr("See the cause above."), next_step="")


def _repeats(fault: Fault, earlier: LostConnection) -> bool:
    """Return whether a fault is an earlier loss in another IP family, or follows from it."""
    if not isinstance(fault, LostConnection):
        return False
    if fault.category == earlier.category:
        own, other = fault.loss, earlier.loss
        return own.request.source == other.request.source and own.category == other.category
    may_follow = isinstance(fault, NoWayOut) or (
        isinstance(earlier, TargetLost) and earlier.target == "gateway"
    )
    return may_follow and _has_same_cause(fault, earlier)


def _has_same_cause(first: LostConnection, second: LostConnection) -> bool:
    """Compare the explanations. A summary has only the deciding fault, and not the causes that were found for it."""
    return first.loss.why == second.loss.why
