"""Each rule of the crawler finds its defect, and accepts the screen without it."""

from collections.abc import Iterable

import pytest

from ko_tui.widgets.commands import Command
from ko_tui.widgets.menu import Action
from ko_tui.widgets.shortcuts import Shortcut
from tests.integration.screens.crawler import key_rules, menu_rules
from tests.integration.screens.crawler.report import Report
from tests.integration.screens.crawler.screen_rules import Vocabulary, check_view
from tests.integration.screens.crawler.view import Finding, Pane, View

BLANK = ("",) * 4
STAGES = ("│  6 ls_out_acl_eval  allowed", "│  8 ls_out_acl_action")
FAULT = "✖ vpc2/tenant-b has no network"


def problems(findings: Iterable[Finding]) -> list[str]:
    return [finding.problem for finding in findings]


def listing(*lines: str, label: str = "") -> View:
    return View(panes=(Pane("list", lines, lines, label),))


@pytest.mark.parametrize(
    ("problem", "bad", "good"),
    [
        (
            "what decides is cut",
            [Pane("a", ("3001  needs ip4.src == 172.18.0.4, not 1…  0",))],
            [Pane("a", ("3001  from node/kube-ovn…  0", "✖ coredns-7…abcde  …worker"))],
        ),
        (
            "cut while rows are blank",
            [Pane("a", ("from node/kube-ovn…  0", *BLANK))],
            [Pane("a", ("from node/kube-ovn…  0", *BLANK), kind="verbatim")],
        ),
        (
            "scrolls while rows are blank",
            [Pane("a", ("row",), hidden=2), Pane("b", ("text", *BLANK))],
            [Pane("a", ("row",), hidden=2), Pane("b", ("text", *BLANK), columns=range(80, 160))],
        ),
        (
            "folded while rows are blank",
            [Pane("a", ("row", *BLANK), label="2 folded")],
            [Pane("a", ("row", *BLANK), label="20 folded")],
        ),
        (
            "stages are folded above a blank row",
            [Pane("a", ("row", ""), label="Path · 37 stages · 20 folded")],
            [Pane("a", ("row", "row"), label="Path · 37 stages · 20 folded")],
        ),
        ("empty without a reason", [Pane("a", BLANK)], [Pane("a", ("No drops.", *BLANK))]),
        (
            "shown plus folded is not the total",
            [Pane("a", STAGES, STAGES, "80 stages, 48 folded")],
            [Pane("a", STAGES, STAGES, "80 stages, 78 folded")],
        ),
        (
            "shown plus folded is not the total",
            [Pane("a", STAGES, (*STAGES, "│ 11 stages as before"), "14 stages")],
            [Pane("a", STAGES, (*STAGES, "│ 12 stages as before"), "14 stages")],
        ),
        (
            "said twice",
            [Pane("a", (f"{FAULT}: no interface",)), Pane("b", (f"{FAULT}.",))],
            [Pane("a", (FAULT, FAULT)), Pane("b", ("Its interface is gone.",))],
        ),
        ("said twice", [Pane("a", (FAULT, FAULT), kind="prose")], [Pane("a", (FAULT,), kind="prose")]),
    ],
)
def test_a_rule_for_one_screen(problem: str, bad: list[Pane], good: list[Pane]) -> None:
    assert problems(check_view(View(panes=tuple(bad)))) == [problem]
    assert not problems(check_view(View(panes=tuple(good))))


def test_one_event_has_one_word() -> None:
    vocabulary = Vocabulary()
    assert not problems(vocabulary.check(listing("Blocked by NetworkPolicy prod/np1.", "dropped by sg1")))
    assert not problems(vocabulary.check(listing("blocked by np1")))
    assert problems(vocabulary.check(listing("3000  denied   prod/np1"))) == ["blocked and denied"]


@pytest.mark.parametrize(("hue", "expected"), [("red", []), ("cyan", ["cyan and red"])])
def test_one_event_has_one_colour(hue: str, expected: list[str]) -> None:
    view = View(colours=(("Blocked by NetworkPolicy prod/np1.", hue), ("blocked by np1", "red")))
    assert problems(Vocabulary().check(view)) == expected


@pytest.mark.parametrize(
    ("shortcut", "summary", "count"),
    [
        (Shortcut.PROBLEMS, "Show only the rules that drop packets", 0),
        (Shortcut.PROBLEMS, "Sort by state, problems first", 1),
        (Shortcut.OPENFLOW, "Unfold the OpenFlow tables", 1),
        (Shortcut.LOGS, "List its pods", 1),
        (Shortcut.OPEN, "List its pods", 0),
    ],
)
def test_a_key_has_one_meaning(shortcut: Shortcut, summary: str, count: int) -> None:
    assert len(problems(key_rules.one_meaning(Command("a.b", shortcut, summary)))) == count


def test_unfolding_has_two_states() -> None:
    assert problems(key_rules.two_states(listing("a", "b"), listing("a")))
    assert not problems(key_rules.two_states(listing("a", "b"), listing("a", "b")))


def test_rows_follow_from_the_filter() -> None:
    assert problems(key_rules.same_rows(listing("TCP 80"), listing("TCP 443")))
    assert not problems(key_rules.same_rows(listing("TCP 80"), listing("TCP  80")))


def test_escape_undoes_one_step() -> None:
    before = View("Pods", cursor=3)
    assert problems(key_rules.undone(before, "w", View("Status", cursor=3)))
    assert problems(key_rules.undone(before, "w", View("Pods")))
    assert not problems(key_rules.undone(before, "w", before))


def test_a_key_keeps_the_filter() -> None:
    before = View("Pods", filter="web")
    assert problems(key_rules.keeps_filter(before, "S", View("Pods")))
    assert not problems(key_rules.keeps_filter(before, "w", View("Why")))
    toggled = View("Pods", filter="web --problems")
    assert not problems(key_rules.keeps_filter(toggled, "exclamation_mark", before))
    assert problems(key_rules.keeps_filter(toggled, "exclamation_mark", View("Pods")))


def test_a_key_keeps_the_namespace() -> None:
    before = View("Pods", ("Pods", "prod"))
    assert problems(key_rules.keeps_namespace("prod", before, "!", View("Pods", ("Pods",))))
    assert not problems(key_rules.keeps_namespace("prod", before, "!", View("Pods", ("prod", "problems"))))


def test_filled_fields_stay() -> None:
    before = View(fields={"to": "dns", "port": "53"})
    assert problems(key_rules.keeps_fields(before, "to", View(fields={"to": "8.8.8.8", "port": ""})))
    assert not problems(key_rules.keeps_fields(before, "to", View(fields={"to": "8.8.8.8", "port": "53"})))


def test_only_a_default_goes_with_its_destination() -> None:
    fields = {"destination": "dns", "port": "53"}
    after = View(fields={"destination": "8.8.8.8", "port": ""})
    assert problems(key_rules.keeps_fields(View(fields=fields), "destination", after))
    before = View(fields=fields, defaults=frozenset({"port"}))
    assert not problems(key_rules.keeps_fields(before, "destination", after))


def test_one_defect_is_one_line_with_its_shortest_route() -> None:
    report = Report()
    report.add([Finding("cut", "cut", "Trace rivals", "long…")], "demo 80x24", (":trace", "w", "z"))
    report.add([Finding("cut", "cut", "Trace rivals", "short…")], "demo 160x48", (":trace", "w"))
    assert report.lines() == [
        "cut: cut | Trace rivals | demo 160x48: :trace, w | short… | 2 of this kind at 80x24 and 160x48"
    ]


@pytest.mark.parametrize(
    ("place", "message", "count"),
    [("Pods", "", 1), ("Why", "This line cannot be opened.", 1), ("Why", "Copied 39 characters.", 0)],
)
def test_enter_opens_a_row(place: str, message: str, count: int) -> None:
    before = View("Pods", ("Pods",), "row\n\nkeys")
    after = View("Pods", (place,), f"row\n{message}\nkeys")
    assert len(problems(menu_rules.refusal(before, after))) == count


def test_an_action_is_listed_by_its_id_or_its_key() -> None:
    commands = [Command("a.why", Shortcut.WHY, "Show why"), Command("a.save", None, "Save")]
    listed = [Action("Show why", shortcut=Shortcut.WHY), Action(command="a.save")]
    assert not problems(menu_rules.unlisted(commands, listed, "A"))
    assert [finding.text for finding in menu_rules.unlisted(commands, listed[:1], "A")] == ["a.save"]
    assert [finding.text for finding in menu_rules.unlisted(commands, [Action("Save")], "A")] == [
        "a.why",
        "a.save",
    ]
