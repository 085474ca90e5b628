"""A drop differs from an allow by its sign and by its hue, wherever both are listed."""

from collections.abc import Iterator
from functools import cache

import pytest
from textual.color import Color
from textual.theme import Theme

from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.flows.logical import datapaths, logical_flows
from ko_tui.backend.model.flows.openflow import dump_flows
from ko_tui.backend.model.flows.pipeline import TracedFlows
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.rows import WholePath
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.debugger.rivals import find_visit, list_rivals
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli import output
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.output.dump_flows import rates
from ko_tui.render.flows.openflow_rules import OpenFlowRules
from ko_tui.render.lines import Piece
from ko_tui.render.outcome import outcome_piece
from ko_tui.render.trace.rivals import ShownRivals
from ko_tui.render.trace.whole_path import path_line
from ko_tui.screens.flows.loaded_flows import load_flows
from ko_tui.screens.frame.app.themes import THEMES, theme_variables
from ko_tui.widgets import content
from tests.integration.screens.conftest import open_demo
from tests.support.colours import contrast

MIN_DEGREES = 60  # of the colour wheel
MIN_CHROMA = 0.1  # below which a colour is a grey


def _pieces() -> Iterator[tuple[bool, Piece]]:
    """Yield whether a verdict, a rule, a rival or a stage of the demo drops, and the piece that states it."""
    yield from ((not each.works, outcome_piece(each)) for each in Outcome if each.works is not None)
    cluster = open_demo()
    (switch,) = (each for each in datapaths(cluster).value if each.name == "ovn-default")
    logical = load_flows(cluster, logical_flows(cluster, switch.name), switch, TracedFlows(), Cancel()).rules
    for rule in (rule for table in logical.pipelines.tables for rule in table.rules):
        yield logical.drops(rule), ((row := logical.row(rule)).action, row.tone)
    node = OpenFlowRules(dump_flows(cluster, "kube-ovn-worker2"))
    for rate in rates((), node.dump.flows[::7], 0):
        yield node.drops(rate), ((row := node.row(rate)).action, row.tone)
    path = WholePath(trace_request(cluster, parse_line("default/server prod/api tcp 80")))
    sign, *_, (effect, tone), _ = path_line(path, path.deciding_row(), 80, {})
    yield True, (f"{sign[0]} {effect}", tone)
    visit = find_visit(path.result, path.stages[path.deciding_stage()])
    assert visit is not None
    rivals = ShownRivals(list_rivals(visit, ObjectNames()))
    for flow in rivals.tables[0].flows:
        _, *title = rivals.block(flow, 200, with_match=False)[0]
        yield flow.verdict in ("drop", "reject"), title[0]


@cache
def pieces(*, drops: bool) -> set[Piece]:
    return {piece for is_drop, piece in _pieces() if is_drop is drops}


def test_only_drops_have_their_signs() -> None:
    assert {text[0] for text, _ in pieces(drops=True)} == {"⊘", "✖"}
    assert not {text[0] for text, _ in pieces(drops=False)} & {"⊘", "✖"}


@pytest.mark.parametrize("theme", THEMES, ids=lambda theme: theme.name)
def test_drops_are_bold_and_have_another_hue(theme: Theme) -> None:
    variables = theme_variables(theme.to_color_system().generate() | theme.variables, theme.name, None)

    def colour(tone: str) -> Color:
        return Color.parse(variables[content.STYLES[tone].partition("$")[2] or "foreground"])

    others = [colour(tone) for tone in {tone for _, tone in pieces(drops=False)}]
    hues = [each.hsl.h * 360 for each in others if max(each.normalized) - min(each.normalized) > MIN_CHROMA]
    for tone in {tone for _, tone in pieces(drops=True)}:
        assert content.STYLES[tone].startswith("bold $")
        assert contrast(colour(tone), Color.parse(variables["background"])) > 4.5
        assert min(abs((colour(tone).hsl.h * 360 - hue + 180) % 360 - 180) for hue in hues) >= MIN_DEGREES


def test_drops_have_their_own_colours_in_the_shell() -> None:
    dropping, others = (
        {output.STYLES.get(tone, "") for _, tone in pieces(drops=drops)} for drops in (True, False)
    )
    assert all(style.startswith("1;") for style in dropping)
    assert not {style[-2:] for style in dropping} & {style[-2:] for style in others}
