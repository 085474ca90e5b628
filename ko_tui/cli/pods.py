"""``ko-tui pods``: pods, VMs, NICs and nodes with the state of their networks."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from ko_tui.cli.options import Options, opened, pattern, selection
from ko_tui.cli.signals import cancelled_by_signals
from ko_tui.errors import UsageError
from ko_tui.i18n import tr

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint

SUMMARY = """List pods, VMs, attachment NICs and nodes with the state of their network and the reason, problems first.
Exit status 0: no problem; 1: some have a problem; 3: the state of some is unknown."""
OPTIONS: Options = {
    "pods? REGEX": "only those that match, such as '^prod/'",
    "--by {pod,workload,namespace}=pod": "what has a line: with workload, each Deployment, StatefulSet and so on",
    "--problems": "only those with a problem",
    "--json": "",
}


def run(args: argparse.Namespace) -> int:
    from msgspec.structs import asdict

    from ko_tui.backend.finding import PASSED, Finding, Severity
    from ko_tui.backend.inventory.port_states import group_pods, read_states
    from ko_tui.cli.output import exit_status, print_result
    from ko_tui.render.endpoint import state_lines, state_rank

    is_selected = selection(pattern("pods", args.pods), args.namespace)
    with opened(args) as session, cancelled_by_signals("stopping") as cancel:
        ends = _selected(session.inventory(cancel=cancel).endpoints, is_selected, args.namespace)
        states = read_states(session, cancel)
    ends = [end for end in ends if end.key in states]
    well = PASSED | {Severity.INFO}
    found = [
        (end, states[end.key]) for end in ends if not (args.problems and states[end.key].severity in well)
    ]
    found.sort(key=lambda pair: state_rank(pair[1]))
    rows: list[tuple[dict[str, object], Finding]] = []
    for end, state in found:
        address = next(iter(end.ips), "")
        rows.append(
            ({"namespace": end.namespace, "name": end.short_name, "ip": address, "node": end.node}, state)
        )
    if args.by != "pod":
        groups = map(asdict, group_pods(found, by_workload=args.by == "workload"))
        rows = [(group, group.pop("worst")) for group in groups]

    def as_json() -> list[dict[str, object]]:
        states = (
            {"network": state.severity, "check": state.key, "reason": str(state.title)} for _, state in rows
        )
        return [facts | state for (facts, _), state in zip(rows, states, strict=True)]

    print_result(args.json, as_json, lambda: state_lines(rows))
    return exit_status(
        None if state.severity is Severity.UNKNOWN else state.severity in well for _, state in found
    )


def _selected(
    ends: Sequence[Endpoint], is_selected: Callable[[Endpoint], bool], namespace: str
) -> list[Endpoint]:
    """Return the selected endpoints. Raises UsageError if a namespace was named and has none."""
    if namespace and not any(end.namespace == namespace for end in ends):
        raise UsageError(
            tr("No pods found in namespace {name}.", name=namespace), tr("Omit -n for all namespaces.")
        )
    return [end for end in ends if is_selected(end)]
