"""The card of a logical flow in the output of ``lflow-list``."""

from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.model.flows.logical import logical_flows
from ko_tui.backend.model.flows.owners import find_owners
from ko_tui.backend.model.flows.pipeline import build_pipelines, cached_endpoints
from ko_tui.backend.model.names.port_group_owners import policy_port_groups
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.output.lflow_list import Flow, StageFlows, parse_flow, parse_flows
from ko_tui.render.flows.pipeline import LogicalRules
from ko_tui.render.flows.tables import card_lines, dotted, rule_card
from ko_tui.screens.frame.object_menu import object_row
from ko_tui.texts.i18n import tr
from ko_tui.widgets.menu import Action, ActionGroup, Menu
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.screens.frame.base import BaseScreen

_HEADER = "Datapath: "


def open_flow_card(screen: BaseScreen, others: Sequence[Action]) -> None:
    """Open the card of the flow under the cursor, once the names in it are looked up. It ends with ``others``."""
    texts = screen.view.texts
    cursor = screen.view.cursor

    def show(found: tuple[Flow, LogicalRules]) -> None:
        if screen.view.cursor == cursor:
            screen.menus.open_row(partial(_flow_menu, screen, *found, others))

    def read(session: Cluster, cancel: Cancel) -> tuple[Flow, LogicalRules]:
        flow, stages = _flow_in_pipeline(texts, cursor)
        policies = policy_port_groups(session, flow.match)
        rules = LogicalRules(
            build_pipelines(stages, cached_endpoints(session), policies, datapath=flow.datapath)
        )
        if flow.uuid:
            rules.owners = find_owners(session, [flow.uuid], cancel)
        return flow, rules

    screen.run_task(
        "flow",
        read,
        show,
        label=tr("finding the object"),
        on_error=lambda _error: show((_flow_in_pipeline(texts, cursor)[0], LogicalRules())),
        opens_screen=True,
    )


def _flow_in_pipeline(texts: Sequence[str], index: int) -> tuple[Flow, list[StageFlows]]:
    """Return the flow on a line with its datapath, and the tables of its pipeline, which reveal OVN's release."""
    start = next((each for each in range(index, -1, -1) if texts[each].startswith(_HEADER)), 0)
    end = next((each for each in range(index, len(texts)) if texts[each].startswith(_HEADER)), len(texts))
    by_table = {text[text.find("table=") : text.find(")")]: text for text in texts[start + 1 : end]}
    flows = list(parse_flows("\n".join([texts[start], *by_table.values(), texts[index]])))
    flow = flows[-1] if flows else parse_flow(texts[index])
    stages = [StageFlows(each.pipeline, each.table, each.stage, []) for each in flows]
    return replace(flow, raw=texts[index]), stages


def _show_in_flows(screen: BaseScreen, flow: Flow) -> None:
    """Open the table of a flow, filtered by its UUID. Most listings lack that, so it is looked up."""

    def find(session: Cluster, cancel: Cancel) -> str:
        stages = logical_flows(session, flow.datapath, cancel=cancel).value.stages(flow.datapath)
        lines = (line for stage in stages if stage.stage == flow.stage for line in stage.lines)
        listed = (parse_flow(line.decode(errors="replace")) for line in lines)
        return next(
            (each.uuid for each in listed if (each.priority, each.match) == (flow.priority, flow.match)), ""
        )

    def show(uuid: str) -> None:
        screen.navigator.begin_visit("flows", f"{flow.datapath} {flow.stage}" + (uuid and f" /{uuid}"))

    screen.run_task(
        "jump", find, show, label=tr("fetching the flows of {name}", name=flow.datapath), opens_screen=True
    )


def _flow_menu(screen: BaseScreen, flow: Flow, rules: LogicalRules, others: Sequence[Action]) -> Menu:
    rule = (flow.raw.encode(),)
    actions = []
    if flow.datapath:
        show = partial(_show_in_flows, screen, flow)
        actions.append(Action(tr("Show this flow in Flows"), show, Shortcut.LOGICAL_FLOWS))
    if meaning_of("stages", flow.stage):
        explain = partial(screen.inspector.take_explain, flow.stage)
        actions.append(Action(tr("Explain this table"), explain, group=ActionGroup.INSPECT))
    if owner := rules.owners.of(flow):
        actions.append(object_row(screen, owner, tr("owns this flow")))
    return Menu(
        dotted(f"{flow.table} {flow.stage}", rules.heading(rule)[0]),
        [*actions, *others],
        lambda width: card_lines(rule_card(rules, rule, flow.stage), width),
    )
