"""Two traces side by side."""

from ko_tui.screens.trace.fork import ForkScreen
from tests.integration.screens.conftest import Running, open_demo
from tests.integration.screens.driving import drives

BLOCKED = "server prod/api tcp 80"


@drives("trace.compare", "fork.unfold", "fork.path")
async def test_fork_opens_where_another_flow_decides(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("equals_sign")
        await driven.paste("client")
        await driven.press("enter")
        await driven.sees("▷ Allowed", "9 equivalent stages")
        screen = driven.app.screen
        assert isinstance(screen, ForkScreen)
        await driven.press("z")
        assert "equivalent stages" not in driven.text()
        await driven.sees("A server", "B client")
        await driven.press("equals_sign")
        await driven.sees("Path ·", "⊘  6 ls_out_acl_eval")


async def test_repeated_trace_is_compared_with_the_one_before(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("r")
        await driven.sees("same path")
        await driven.press("equals_sign")
        await driven.sees("A before", "B now", "Same path")


async def test_an_edit_keeps_the_fields_and_shows_one_trace(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client svc/kube-system/kube-dns udp 53")
        await driven.press("e", *"8.8.8.8", "enter")
        assert "◆" not in await driven.sees("client -> 8.8.8.8:53 udp", "Path"), "the verdict is the same"
        await driven.press("equals_sign")
        await driven.sees("A client ->", "B client -> 8.8.8.8")


@drives("trace.swap")
async def test_one_key_swaps_the_ends(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced(BLOCKED)
        await driven.press("b")
        await driven.sees("prod/api-6b9f7 -> server:80 tcp")


async def test_an_edit_keeps_a_protocol_without_a_port_and_marks_the_fork_of_a_lost_reply(
    running: Running,
) -> None:
    async with running((80, 48), open_session=open_demo) as driven:
        await driven.traced("dhcp-pod web-1 icmp")
        await driven.press("e", "ctrl+u", *"default/web-0", "enter")
        await driven.sees("dhcp-pod -> default/web-0 icmp", "Reply lost")
        await driven.settled()
        await driven.sees("◆ last trace")


async def test_another_endpoint_is_no_fork(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client svc/kube-system/kube-dns udp 53")
        await driven.press("r")
        await driven.sees("same path")
        await driven.press("]")
        assert "◆" not in await driven.sees("[coredns-7d9c4-fghij]")


async def test_a_reply_is_not_swapped(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.traced("client 8.8.8.8 tcp 443")
        await driven.command("reply")
        await driven.sees("reply from 8.8.8.8:443")
        await driven.press("b")
        await driven.sees("Only the first packet of a connection can be swapped.")
