"""Step mode, the strip and the folds of the trace screen, by keys."""

from typing import Any

import pytest

from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives
from tests.support.saved import uncached

BLOCKED = "server prod/api tcp 80"
DNS = "server svc/kube-system/kube-dns udp 53"
OUTSIDE = "server 8.8.8.8 udp 53"


@drives("trace.step-mode")
async def test_keys_step_by_stage_and_by_pipeline(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        stages = (await driven.traced(DNS)).stages
        await driven.press("d")
        await driven.sees(
            "Stage 8 of 52 · switch ovn-default ingress", "10.96.0.10 → 10.16.0.5", "more lines"
        )
        await driven.press("pagedown")
        await driven.sees("Stage 8 of 52", "picked at random")
        await driven.press("pagedown")
        await driven.sees("Stage 9 of 52")
        await driven.press("right", "right")
        await driven.sees("router ovn-cluster ingress", "in · out [in]· out in ╎ out")
        await driven.press("left")
        assert stages.current.stage.name == "ls_out_pre_acl"
        await driven.press("G", "down")
        await driven.sees("Stage 52 of 52")
        await driven.press("g", "up")
        await driven.sees("Stage 1 of 52")
        await driven.press("escape")
        await driven.sees("Allowed", "Path · 52 stages")
        assert stages.selected_stage.stage.name == "ls_in_check_port_sec"


@drives("trace.next-name", "trace.previous-name")
async def test_a_name_opens_and_leads_to_the_stage_that_set_it(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press(*["tab"] * 4, "enter")
        await driven.sees("@np1.prod · port group", "Pod prod/api-6b9f7 matched", "NetworkPolicy prod/np1")
        await driven.press("escape", "shift+tab", "shift+tab", "enter")
        await driven.sees("reg0[9] · register", "Set by 5 ls_out_acl_hint")
        await driven.run("Go to where it was set")
        await driven.sees("ls_out_acl_hint · ACL hints", "Stage 15 of 17")


async def test_steps_send_no_request(running: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running(open_session=open_demo) as driven:
        screen = await driven.traced(BLOCKED)
        requests: list[Any] = []
        for name in ("get", "list", "exec"):
            monkeypatch.setattr(
                type(uncached(screen.session)), name, lambda *args, **_: requests.append(args)
            )
        await driven.press("d")
        await driven.sees("is its only member")
        tasks: list[str] = []
        monkeypatch.setattr(screen, "run_task", lambda topic, *_, **__: tasks.append(topic))
        await driven.press("g", *["down"] * 16)
        await driven.sees("Stage 17 of 17")
        assert (requests, tasks) == ([], [])


async def test_the_path_tells_who_reads_a_register_and_which_member_matched(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(OUTSIDE)
        await driven.press("slash", *"ls_in_acl_hint", "enter", "right")
        await driven.sees("No flow on this path reads it. Other flows read reg0[7] in 8 ls_in_acl_eval")
        await driven.press("slash", *"lr_in_policy ", "enter", "enter")
        await driven.sees("10.16.0.11 (default/server) is one of its 5 members")
        assert sum(action.startswith("Follow") for action in driven.actions()) == 1
        await driven.run("Open a name", "$ovn.default")
        await driven.sees("10.16.0.10 Pod default/client")


async def test_no_row_is_blank_below_a_fold_after_a_resize(running: Running) -> None:
    async with running((160, 48), open_session=open_demo) as driven:
        stages = (await driven.traced(OUTSIDE)).stages
        for size in ((160, 48), (160, 36), (80, 40), (160, 44)):
            await driven.pilot.resize_terminal(*size)
            await driven.painted()
            await driven.until(lambda: stages.row_at(stages.page - 1) is not None, f"a full path at {size}")
            assert stages.folded_count


async def test_a_click_on_the_strip_goes_to_its_pipeline(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        stages = (await driven.traced(DNS)).stages
        column = next(line for line in driven.text().splitlines() if "─▶" in line).index("ovn-cluster")
        await driven.pilot.click("#strip", offset=(column, 1))
        await driven.until(lambda: stages.current.datapath == "ovn-cluster")
        assert stages.current_row.kind == "pipeline"


async def test_keys_and_words_of_other_programs_have_an_answer(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("ctrl+s")
        await driven.sees("Type :save to save this view.")
        await driven.press("ctrl+o")
        await driven.sees("ctrl+o has no effect here.")
        await driven.command("theme light")
        await driven.sees("Theme: ko-day.")
        await driven.command("theme ko-nite")
        await driven.sees("Unknown theme: ko-nite. Did you mean ko-night?")
        assert driven.app.theme == "ko-day"
