"""Generated descriptions of flows read as short, separate facts."""

import pytest

from ko_tui.ovn.explain.actions import action_sentences
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.language.match_parser import parse
from ko_tui.render.flows.logical import clause_lines
from ko_tui.render.flows.match_summary import match_conditions
from ko_tui.render.lines import plain


@pytest.mark.parametrize(
    ("actions", "parts"),
    [
        ("ct_commit(ct_mark=7/15);", ["- set the connection mark to 7/15"]),
        (
            "ct_commit { ct_mark.blocked = 0; ct_mark.allow_established = reg0[20]; };",
            ["- the connection was not blocked by an ACL", ": the value of reg0[20]"],
        ),
    ],
)
def test_a_commit_lists_what_it_stores(actions: str, parts: list[str]) -> None:
    first, *others = map(plain, clause_lines(action_sentences(actions, MatchContext(stage="ls_in_stateful"))))
    assert first == "Commit the connection to conntrack, with:"
    assert all(line.endswith(part) for line, part in zip(others, parts, strict=True))


@pytest.mark.parametrize(
    ("match", "summary"),
    [
        ('!is_chassis_resident("node-a")', "on all nodes except node/a"),
        ('is_chassis_resident("web.prod")', "only on the node of prod/web"),
        (
            "eth.dst == 76:b3:7c:61:67:56 && flags.tunnel_rx == 1",
            "destination MAC 76:b3:7c:61:67:56, received through a tunnel",
        ),
    ],
)
def test_a_summary_names_what_it_tests(match: str, summary: str) -> None:
    conditions = match_conditions(parse(match, version="25.03"), MatchContext())
    assert ", ".join(condition.text for condition in conditions) == summary
