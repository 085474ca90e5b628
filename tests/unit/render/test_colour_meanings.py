"""Each colour has one meaning, in both themes."""

from itertools import combinations

import pytest
from textual.color import Color
from textual.theme import Theme

from ko_tui.render.highlight import Syntax, highlight
from ko_tui.screens.frame.app.themes import THEMES, theme_variables
from tests.support.colours import contrast

VERDICTS = ("success", "warning", "ko-drop", "error")
MIN_DEGREES = 17  # of the colour wheel


@pytest.mark.parametrize("theme", THEMES, ids=lambda theme: theme.name)
def test_the_colours_of_verdicts_differ_and_are_legible(theme: Theme) -> None:
    variables = theme_variables(theme.to_color_system().generate() | theme.variables, theme.name, None)
    colours = {name: Color.parse(variables[name]) for name in (*VERDICTS, "secondary", "accent")}
    for (name, one), (other_name, other) in combinations(colours.items(), 2):
        assert abs(((one.hsl.h - other.hsl.h) * 360 + 180) % 360 - 180) >= MIN_DEGREES, (name, other_name)
    for name, colour in colours.items():
        assert contrast(colour, Color.parse(variables["background"])) > 4.5, name


@pytest.mark.parametrize(
    ("syntax", "text"),
    [
        ("match", 'inport == "web-0.default" && ip4.src == $set && outport == @group'),
        ("actions", 'outport = "web-0.default"; ct_commit; drop;'),
        ("flow", 'table=0 (ls_in_acl), priority=50, match=(inport == "a"), action=(drop;)'),
        ("openflow", "table=8, priority=50,ip,nw_src=10.16.0.1 actions=drop"),
    ],
)
def test_the_text_of_a_flow_is_neither_healthy_nor_a_fault(syntax: Syntax, text: str) -> None:
    pieces = highlight(text, syntax)
    assert not {tone for _, tone in pieces} & {"good", "bad", "warn"}
    assert [word for word, tone in pieces if tone == "drop"] == ["drop"] * ("drop" in text)
