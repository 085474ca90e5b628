"""The menus of the Pods screen: that of an endpoint, and that of a group."""

import shlex
from collections.abc import Iterator
from functools import partial

from ko_tui.backend.access.cluster.endpoints import has_own_port
from ko_tui.backend.model.names.lookup import first_port
from ko_tui.render.endpoint import endpoint_title
from ko_tui.render.lines import Line
from ko_tui.render.outcome import outcome_piece
from ko_tui.screens.frame.jumps import open_trace
from ko_tui.screens.frame.links import object_at
from ko_tui.screens.frame.object_menu import object_actions, object_row, rows_of
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.pods.rows import group_lines
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.menu import Action, ActionGroup, Menu
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.commands.pod_states.cells import PodCells
lazy from ko_tui.screens.frame.base import BaseScreen
lazy from ko_tui.screens.pods.details import EndpointDetails
lazy from ko_tui.screens.pods.groups import PodGroup

_TARGETS = {
    "gateway": N_("Trace to its gateway"),
    "dns": N_("Trace to DNS"),
    "api": N_("Trace to the API server"),
}


def endpoint_menu(
    screen: BaseScreen, end: Endpoint, state: PodCells | None, details: EndpointDetails
) -> Menu:
    """Return the menu of a pod, NIC, node or Service. The objects that it relates to are added as they are read."""
    actions = [
        *_source_actions(screen, end),
        *(_target_actions(screen, end, state) if state and state.cells else ()),
        *_related_actions(screen, end, state, details),
    ]
    return Menu(
        endpoint_title(end), actions, partial(details.lines, end, state, is_menu=True), (end.kind, end.key)
    )


def _source_actions(screen: BaseScreen, end: Endpoint) -> Iterator[Action]:
    """Yield the check of all sources for a pod. For a Service, that is a part of ``why``."""
    if end.kind in ("pod", "vm") and has_own_port(end):
        port = first_port(end, {})
        if port is None:
            yield Action(
                tr("Check who can connect to a port"), partial(open_command_prompt, screen, f"why {end.key}:")
            )
        else:
            line = shlex.join(["why", f"{end.key}:{port[1]}", str(port[0])])
            yield Action(
                tr("Check who can connect to it"),
                partial(screen.run_line, line),
                note=[(f"{port[0]} {port[1]}", "dim")],
            )


def _target_actions(screen: BaseScreen, end: Endpoint, state: PodCells) -> Iterator[Action]:
    for name, text in _TARGETS.items():
        cell = state.cells[name]
        if cell.outcome and (request := cell.request(end)):
            trace = partial(open_trace, screen, request, partial(screen.run_line, f"why {end.key}"))
            note: Line = () if cell.is_pending else [outcome_piece(cell.outcome)]
            yield Action(
                tr(text), trace, note=note, is_rare=cell.is_pending or cell.outcome.works is not False
            )


def _related_actions(
    screen: BaseScreen, end: Endpoint, state: PodCells | None, details: EndpointDetails
) -> Iterator[Action]:
    related = {(item.kind, item.name): item.words for item in details.related(end)}
    policies = (
        {policy.key: policy for policy in state.cells["policy"].policies} if state and state.cells else {}
    )
    places = {"Node": end.node if end.kind != "node" else "", "Subnet": end.switch, "Vpc": end.vpc}
    for kind, path in dict.fromkeys([*policies, *related, *places.items()]):
        words = related.get((kind, path), "")
        if kind == "Backend":
            show = partial(screen.navigator.open_above, "pods", rows_of(kind, path))
            yield Action(
                tr("Backend {address}", address=path),
                show,
                note=[(words, "dim")],
                group=ActionGroup.RELATED,
            )
        elif path or (kind, path) in policies:
            row = object_row(screen, policies.get((kind, path)) or object_at(kind, path), words)
            yield row._replace(is_rare=(kind, path) not in policies)
    if end.kind == "node":
        show = partial(screen.navigator.open_above, "pods", rows_of("Node", end.name))
        yield Action(tr("List its pods"), show, group=ActionGroup.RELATED)


def group_menu(screen: BaseScreen, group: PodGroup) -> Menu:
    """Return the menu of a group, with the actions of its node, namespace, subnet or VPC."""
    actions = object_actions(screen, object_at(group.kind, group.key[-1])) if group.kind else ()
    return Menu(group.title, list(actions), lambda _: group_lines(group), group.key)
