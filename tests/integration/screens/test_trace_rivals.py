"""The open stage of a trace: its explanation, its rivals, and a register that is followed."""

import pytest

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import registers_set
from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives

BLOCKED = "server prod/api tcp 80"
DNS = "client svc/kube-system/kube-dns udp 53"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("size", [(80, 24), (160, 48)], ids=str)
@drives("trace.why-not")
async def test_enter_on_a_rival_traces_its_packet_and_marks_the_fork(
    running: Running, size: tuple[int, int]
) -> None:
    async with running(size, open_session=open_demo) as driven:
        screen = await driven.traced(BLOCKED)
        await driven.sees(
            "blocked by prod/np1  priority 3000",
            "needs ip4.src in {default/client}",
            "counted on kube-ovn-worker2",
        )
        await driven.press("w", "enter")
        await driven.sees("default/client -> prod/api", "▷ Allowed", "◆ last trace: blocked by prod/np1")
        assert driven.app.screen.stages.current.stage.priority == 3001
        await driven.press("escape")
        assert driven.app.screen is screen and screen.rivals.current
        await driven.press("escape")
        assert driven.app.screen is screen and not screen.rivals.current


async def test_keys_apply_to_the_selected_rival(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client prod/db-0 tcp 3306")
        await driven.press("w", "o")
        await driven.sees("kind: SecurityGroup", "name: sg1")
        await driven.press("escape", "P")
        await driven.sees("Flows", "19482")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("line", [BLOCKED, DNS, "dhcp-pod web-0 tcp 8080"])
async def test_each_stage_opens_with_its_explanation_and_registers(running: Running, line: str) -> None:
    async with running(open_session=open_demo) as driven:
        screen = await driven.traced(line)
        view = screen.stages
        await driven.press("z", "g")
        seen = set()
        for _ in range(len(view.rows) + 1):
            if view.selected_stage:
                await driven.settled()
                stage = view.current
                await driven.sees(
                    meaning_of("stages", stage.stage.name).summary,
                    *(f"{register.name}=" for register in registers_set(stage)),
                )
                assert bool(screen.trace_view.rivals) == view.rail.is_decided_by_rule(view.current_number)
                seen.add(view.current_number)
            await driven.press("down")
        assert len(seen) == view.stage_count


async def test_rivals_of_other_stages_appear_on_request(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        screen = await driven.traced(DNS)
        assert "Lost" not in driven.text() and screen.rivals.counter.counts is None
        stage = screen.stages.current
        await driven.press("w")
        await driven.until(lambda: screen.rivals.current)
        await driven.press(*["down"] * 5)
        await driven.sees("Won", *screen.rivals.current.reasons)
        assert screen.stages.current is stage and screen.trace_view.rivals.selected == 5
        await driven.press("w")
        assert "Won" not in driven.text()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "line",
    [
        BLOCKED,
        "client svc/default/empty tcp 80",
        "vpc2/tenant-b vpc2/tenant-a",
        "dhcp-pod web-0 icmp",
        "client host-agent tcp 9100",
    ],
)
async def test_one_row_has_the_sign_of_a_loss(running: Running, line: str) -> None:
    async with running(open_session=open_demo) as driven:
        view = (await driven.traced(line)).stages
        await driven.press("z")
        assert sum(view.line(index)[0][0] in "✖⊘" for index in range(len(view.rows))) == 1
