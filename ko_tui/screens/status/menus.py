"""The menus of the Status screen: of a problem, a part of the cluster, a drop, and a changed object."""

from collections.abc import Iterator, Sequence
from functools import partial

from ko_tui.backend.access.cluster.components import ALL_COMPONENTS
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.render.changes import change_rows
from ko_tui.render.finding import detail_lines
from ko_tui.render.lines import Line, text_lines
from ko_tui.render.status import cluster_rows
from ko_tui.render.status.cluster_rows import PART_TITLES, ClusterPart
from ko_tui.render.status.databases import database_rows
from ko_tui.render.status.items import StatusItem
from ko_tui.render.status.model import StatusModel
from ko_tui.render.status.problems import ListedProblem
from ko_tui.render.status.signs import is_problem
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.object_menu import (
    ObjectMenu,
    changes_action,
    logs_action,
    object_actions,
    object_row,
    object_title,
)
from ko_tui.screens.frame.prompt.advice import advised_command
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.screens.registry import make_screen
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.menu import Action, ActionGroup, Menu, command_actions
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.commands.status.model import Health
lazy from ko_tui.backend.network.control_plane.workloads import ComponentHealth
lazy from ko_tui.ovn.explain.changes.northbound import ObjectChange
lazy from ko_tui.screens.status.drops import drop_menu

TABLES = "status -o wide"
_OPENING = {  # by the first word of the command of a problem
    "trace": (N_("Trace the connection that fails"), Shortcut.TRACE),
    "why": (N_("Check the setup, events and logs of its object"), Shortcut.WHY),
    "openflow": (N_("Show the OpenFlow table"), Shortcut.OPENFLOW),
}
_LISTS = {"drops": N_("List all drops"), "changes": N_("List all changes")}


def item_menu(screen: BaseScreen, model: StatusModel, item: StatusItem) -> Menu:
    """Return the menu of a row of the list."""
    overview = model.assessment.overview
    if item.problem:
        return _problem_menu(screen, item.problem)
    if item.part:
        has_ticks = model.has_ticks() and not model.unresponsive
        return _part_menu(screen, item.part, overview.health, has_ticks=has_ticks)
    if item.component:
        return _component_menu(screen, item.component, overview.health)
    if item.member:
        return _member_menu(screen, item.member, overview.health)
    if item.changes:
        return _change_menu(screen, item.changes, overview.time)
    if item.drops:
        menu = drop_menu(screen, item.drops)
        on_node = Action(tr("List the drops of its node"), partial(_push, screen, "drops", item.drops))
        return menu._replace(actions=[*menu.actions, on_node, _list_action(screen, "drops")])
    actions = [
        *([_list_action(screen, item.section)] if item.section in _LISTS else ()),
        _tables_action(screen),
        *command_actions("app.refresh", "status.pause", "status.section", "text.filter"),
        *command_actions("app.save", "app.exact", "app.raw"),
    ]
    return Menu(
        tr("Status"), actions, lambda _: text_lines(overview.health.coverage, tone="dim"), item.section
    )


def _push(screen: BaseScreen, name: str, *args: object, **options: object) -> None:
    screen.app.push_screen(make_screen(name, *args, **options))


def _list_action(screen: BaseScreen, section: str) -> Action:
    return Action(tr(_LISTS[section]), partial(screen.navigator.begin_visit, section, ""), key=f":{section}")


def _line_action(screen: BaseScreen, text: str, line: str) -> Action:
    return Action(text, partial(screen.run_line, line), key=f":{line}", group=ActionGroup.INSPECT)


def _tables_action(screen: BaseScreen) -> Action:
    return _line_action(screen, tr("Show all tables of the status"), TABLES)


def _problem_menu(screen: BaseScreen, problem: ListedProblem) -> Menu:
    finding = problem.check
    actions = [_tables_action(screen)]
    if opening := _OPENING.get(problem.command.partition(" ")[0]):
        actions = [Action(tr(opening[0]), partial(screen.run_line, problem.command), opening[1])]
    if (advised := advised_command(finding.next_step)) and advised.split()[:1] != problem.command.split()[:1]:
        prompt = partial(open_command_prompt, screen, advised)
        actions.append(Action(tr("Type :{command}", command=advised), prompt, group=ActionGroup.CHECK))
    if cause := finding.cause:
        actions.append(object_row(screen, cause))
        if cause.kind in KINDS:
            actions.append(
                changes_action(screen, tr("Show when {name} changed", name=object_title(cause)), cause)
            )
    actions.append(Action(tr("Copy this problem, with its command"), command="app.copy"))

    def facts(width: int) -> list[Line]:
        return [*text_lines(finding.title, tone="strong"), *detail_lines(finding, width + 2, indent=0)]

    return Menu(
        tr("Problem") if is_problem(finding.severity) else tr("Note"), actions, facts, problem.subject
    )


def _part_menu(screen: BaseScreen, part: ClusterPart, health: Health, *, has_ticks: bool) -> Menu:
    def facts(width: int) -> list[Line]:
        age = "" if has_ticks else tr("This result is partial, or out of date.")
        return [*text_lines(age, tone="warn"), *cluster_rows.part_facts(part, health, width)]

    actions = [*_part_actions(screen, part, health, has_ticks=has_ticks), _tables_action(screen)]
    return Menu(tr(PART_TITLES[part]), actions, facts)


def _part_actions(
    screen: BaseScreen, part: ClusterPart, health: Health, *, has_ticks: bool
) -> Iterator[Action]:
    if part in ("nb", "sb"):
        yield _line_action(screen, tr("Show the Raft status"), f"{part} status")
        yield _line_action(screen, tr("Show the storage of both databases"), f"{part} dbstatus")
        yield _line_action(screen, tr("Show an overview of its contents"), f"{part}ctl show")
    if pod := cluster_rows.leading_pod(part, health):
        yield logs_action(screen, tr("Follow the log of {pod}", pod=pod), f"{pod} ovn-central")
    if part == "pods":
        yield Action(
            tr("List the pods with a problem"), partial(screen.navigator.begin_visit, "pods", "--problems")
        )
        yield Action(tr("List all pods"), command="go.pods")
    if part == "components":
        yield from _component_rows(screen, health, has_ticks=has_ticks)
    if part == "nodes":
        yield from _node_rows(screen, health, has_ticks=has_ticks)


def _member_menu(screen: BaseScreen, pod: str, health: Health) -> Menu:
    def facts(width: int) -> list[Line]:
        title, rows = database_rows(health, width, tr("POD"))
        return [[(title, "dim")], *rows.get(pod, ())]

    members = (member for members in health.plane.members.values() for member in members)
    nodes = dict.fromkeys(member.node for member in members if member.pod == pod and member.node)
    actions = [
        logs_action(screen, tr("Follow the log of {pod}", pod=pod), f"{pod} ovn-central"),
        _line_action(screen, tr("Show the Raft status of the northbound DB"), "nb status"),
        _line_action(screen, tr("Show the Raft status of the southbound DB"), "sb status"),
        *(object_row(screen, ObjectRef("Node", node)) for node in nodes),
    ]
    return Menu(f"Pod {pod}", actions, facts)


def _component_rows(screen: BaseScreen, health: Health, *, has_ticks: bool) -> Iterator[Action]:
    for component in health.plane.components:
        note = cluster_rows.component_note(component)
        submenu = partial(_component_menu, screen, component, health)
        yield Action(component.name, note=note[not has_ticks :], submenu=submenu, group=ActionGroup.RELATED)


def _node_rows(screen: BaseScreen, health: Health, *, has_ticks: bool) -> Iterator[Action]:
    for chassis, mark in cluster_rows.signed_nodes(health):
        node = chassis.node
        facts = cluster_rows.node_facts(chassis)
        submenu = ObjectMenu(screen, ObjectRef("Node", node), facts)
        yield Action(
            node, note=[mark, (facts, "dim")][not has_ticks :], submenu=submenu, group=ActionGroup.RELATED
        )


def _namespace_of(component: str, health: Health) -> str:
    return health.plane.namespace if component == "ovn-central" else health.namespace


def _component_menu(screen: BaseScreen, component: ComponentHealth, health: Health) -> Menu:
    ref = ObjectRef(component.kind, component.name, namespace=_namespace_of(component.name, health))
    note = cluster_rows.component_note(component)
    app = next((each.app for each in ALL_COMPONENTS if each.name == ref.name), ref.name)
    logs = logs_action(screen, tr("Follow its logs"), f"{ref.kind} {ref.name} {app}")
    return Menu(object_title(ref), [logs, *object_actions(screen, ref)], lambda _: [note[1:]])


def _change_menu(screen: BaseScreen, changes: Sequence[ObjectChange], now: float) -> Menu:
    latest = changes[0]
    listed = Action(
        tr("Show it in the list of all changes"), partial(_push, screen, "changes", selected=latest)
    )
    actions = [listed, *object_actions(screen, latest.object)]

    def facts(_width: int) -> list[Line]:
        commands = (command for change in changes for command in change.commands)
        return [*change_rows(changes, now), *text_lines(*commands, tone="warn")]

    return Menu(object_title(latest.object), actions, facts)
