"""What explains a fault is on the screen, whole and once."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing

from ko_tui.backend.access.session import open_session
from tests.integration.screens.crawler.program import Program, started
from tests.integration.screens.crawler.starts import CLUSTERS


@asynccontextmanager
async def demo() -> AsyncIterator[Program]:
    with closing(open_session(CLUSTERS["demo"])) as cluster:
        async with started(cluster, (80, 24)) as program:
            yield program


async def test_a_followed_field_does_not_cut_the_deciding_stage() -> None:
    async with demo() as program:
        view = await program.do(":trace web-0 svc/kube-system/kube-dns udp 53", "left")
        row = next(row for row in view.text.splitlines() if "lr_in_policy" in row)
        assert "rerouted via 203.0.113.1" in row and "sets" in row


async def test_the_selected_broken_pod_shows_its_reason() -> None:
    async with demo() as program:
        assert "has no iface-id" in (await program.do(":pods", "home", "down")).text
        assert "10.16.0.11" in (await program.do("enter")).text
        assert "has no iface-id" in (await program.do("escape")).text
        assert "has no iface-id" not in (await program.do("down")).text


async def test_notes_with_one_cause_state_it_once() -> None:
    async with demo() as program:
        (pane,) = (await program.do(":why prod/db-0")).panes
        text = "\n".join(pane.lines)
        assert text.count("Blocked by SecurityGroup sg1") == 1 and "TCP 443" in text
