"""Why not: of a drop and of any stage, whole at every width, and hostile names kept text."""

from __future__ import annotations

import pytest
from rich.cells import cell_len

from ko_tui.ovn.simulate.clauses import Clause
from ko_tui.ovn.simulate.near_misses import NearMiss
from ko_tui.render.lines import plain
from ko_tui.render.trace.why_not import near_miss_lines
from ko_tui.screens.frame.tasks import TaskResult
from ko_tui.screens.frame.text import TextScreen
from ko_tui.screens.trace.result import TraceScreen
from ko_tui.widgets.content import content
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.text_view import TextView
from tests.integration.screens.conftest import Driven, Running
from tests.integration.screens.driving import drives
from tests.support.saved import open_model

DROPPED = "default/server prod/api-6b9f7 tcp 80"
SIZES = [(60, 15), (80, 24), (160, 48)]


async def asked(driven: Driven) -> str:
    """Press w; gives all that is said, as one text."""
    await driven.press("w")
    await driven.until(lambda: isinstance(driven.app.screen, TextScreen))
    await driven.settled()
    view = driven.app.screen.query_one(TextView)
    await driven.until(lambda: view.line_count())
    return " ".join(" ".join(view.texts).split())


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("size", SIZES, ids=lambda s: f"{s[0]}x{s[1]}")
@drives("trace.why-not", "app.back")
async def test_a_drop_says_whose_it_is_and_what_came_near(running: Running, size: tuple[int, int]) -> None:
    async with running(size, open_session=open_model) as driven:
        await driven.traced(DROPPED)
        said = await asked(driven)
        headline = said.partition(" priority ")[0]
        assert "blocked by NetworkPolicy prod/np1. Ingress rule 1 allows TCP 80 only from pods" in headline
        assert headline.endswith("has no label role. Other flows of ls_out_acl, closest first")
        assert "✖ ip4.src == $np1.prod.ingress.allow.IPv4.0 10.16.0.11 is not in" in said
        assert "the packet is IPv4 TCP" in said and "nd = " not in said and "has IPv4" not in said
        assert [m for m in driven.heard(TaskResult) if m.topic == "why-not"]
        view = driven.app.screen.query_one(TextView)
        assert all(cell_len(text) <= size[0] for text in view.texts), "nothing is cut at the right"
        await driven.press("escape")
        await driven.until(lambda: isinstance(driven.app.screen, TraceScreen))


@pytest.mark.slow
@drives("why-not.object")
async def test_o_opens_the_policy_that_dropped_it_and_the_object_of_each_flow(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.traced(DROPPED)
        await asked(driven)
        why_not = driven.app.screen
        await driven.sees("o object")
        await driven.press("o")
        await driven.sees("kind: NetworkPolicy", "name: np1")
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is why_not, "back")
        view = why_not.query_one(TextView)
        # Each flow's own: that of the last one here was not made for an object.
        starts = [n for n, text in enumerate(view.texts) if text.startswith("priority ")]
        policies = [n for n in starts if "NetworkPolicy prod/np1" in view.texts[n]]
        others = [n for n in starts if n not in policies]
        view.cursor = policies[-1] + 1
        await driven.press("o")
        await driven.sees("kind: NetworkPolicy", "name: np1")
        await driven.press("escape")
        await driven.until(lambda: driven.app.screen is why_not, "back")
        view.cursor = others[-1] + 1
        await driven.press("o")
        await driven.sees("No object for this line.")


@pytest.mark.slow
@drives("text.filter", "list.next", "list.bottom", "list.top")
async def test_it_is_searched_and_walked_through(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.traced(DROPPED)
        await asked(driven)
        await driven.press("slash")
        await driven.paste("priority 65532")
        await driven.press("enter")
        await driven.sees("match")
        view = driven.app.screen.query_one(TextView)
        assert "priority 65532" in view.plain(view.cursor)
        await driven.press("n", "G")
        assert driven.heard(LineView.Moved)[-1].index == view.line_count() - 1
        await driven.press("g")
        assert view.cursor == 0


@pytest.mark.slow
async def test_a_width_that_changes_folds_it_anew(running: Running) -> None:
    async with running((160, 48), open_session=open_model) as driven:
        await driven.traced(DROPPED)
        wide = await asked(driven)
        view = driven.app.screen.query_one(TextView)
        rows = view.line_count()
        await driven.pilot.resize_terminal(70, 20)
        await driven.until(lambda: view.line_count() > rows)
        assert all(cell_len(text) <= 70 for text in view.texts)
        assert " ".join(" ".join(view.texts).split()) == wide


@pytest.mark.slow
@drives("trace.why-not")
async def test_any_stage_says_which_flows_did_not_decide(running: Running) -> None:
    async with running((120, 40), open_session=open_model) as driven:
        screen = await driven.traced("default/client default/server tcp 80")
        said = await asked(driven)
        stage = screen.result.explained.stages[screen.list_view().current_number].stage.name  # type: ignore[union-attr]
        assert f"Other flows of {stage}, closest first" in said or "the nearest" in said


def test_hostile_names_stay_text() -> None:
    class Flow:
        priority, uuid, match = 1, "[red]0123", "ip4 && [/foo]\x1b[31m"

    clause = Clause("a\x1b[31m == [red]", False, "[/x]‮" + "y" * 300)
    miss = NearMiss(Flow(), (clause,), 1.0)  # type: ignore[arg-type]
    lines = near_miss_lines(miss, "数据\x07[/b]")
    shown = content(lines).plain
    assert "\x1b" not in shown and "\x07" not in shown and "[/foo]" in shown and "数据" in shown
    assert "\u202e" not in shown, "nothing turns the direction of what follows"
    assert any("[red]" in plain(line) for line in lines)


@pytest.mark.slow
async def test_a_drop_that_was_traced_here_has_its_reason_on_top(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.traced("default/client default/server tcp 80 src-ip=10.16.0.99")
        await driven.sees("does not allow the source address 10.16.0.99")
        assert [m for m in driven.heard(TaskResult) if m.topic == "why-dropped"]
        top = " ".join(" ".join(driven.text().splitlines()[2:5]).split())
        assert top.startswith(
            "✖ Fails: Dropped on ovn-default in ls_in_check_port_sec. Port security of client.default does not"
        )


@pytest.mark.slow
async def test_a_drop_by_a_policy_names_the_rule_and_what_fails(running: Running) -> None:
    async with running((80, 24), open_session=open_model) as driven:
        await driven.traced(DROPPED)
        await driven.sees("default/server has no label role")
        lines = driven.text().splitlines()
        top = " ".join(" ".join(lines[2:5]).split())
        assert top == (
            "⊘ Blocked by NetworkPolicy prod/np1. "
            "Ingress rule 1 allows TCP 80 only from pods with role=client in namespace "
            "default; default/server has no label role."
        )
        assert any("✖  4 ingress ACLs" in line for line in lines), (
            "the rail ends at the table that dropped it"
        )
