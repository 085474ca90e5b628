"""What a newcomer tries in the demo."""

from pathlib import Path

from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.screens.trace.result import TraceScreen
from tests.integration.screens.conftest import Running, open_demo

FIREWALLED = "client host-agent tcp 9100"


async def test_each_row_of_an_advised_command_gives_all_of_it(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("why web-0")
        await driven.sees("cannot reach DNS")
        await driven.press("slash", *"udp", "enter")  # the last row of the command
        await driven.run("Type :trace")
        assert driven.app.screen.prompt.field.value == "trace default/web-0 svc/kube-system/kube-dns udp 53"


async def test_from_the_problems_to_the_pods_of_a_subnet(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        await driven.command("pods --by node")
        await driven.settled()
        driven.app.screen.state_reader.read("connections")
        text = await driven.sees("2 problems")
        assert " pods" in next(line for line in text.splitlines() if "kube-ovn-worker2" in line)
        await driven.command("subnets")
        await driven.sees("dhcp-net")
        await driven.command("pods --subnet vpc2-net")
        assert "web-0" not in await driven.sees("tenant-a")
        screen = driven.app.screen
        screen.table.select("vpc2/tenant-a")
        await driven.run("Check its setup")
        await driven.sees(":why vpc2/tenant-a")


async def test_a_firewall_is_exported_and_its_port_stays_in_the_form(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        screen = await driven.traced(FIREWALLED)
        texts = [screen.file_text(Path(f"trace.{suffix}")) for suffix in ("txt", "json")]
        for text in (*texts, screen.copy_text()):
            assert "dropped in chain INPUT" in text and "DELIVERED" not in text
        assert "✖    firewall" in texts[0]
        await driven.command("trace from default/server")
        await driven.sees("9100", "Packet")
        await driven.type("node/kube-ovn-worker2")
        assert driven.app.screen.field("port").value == "9100"


async def test_a_verdict_is_provisional_until_the_path_is_read(running: Running) -> None:
    async with running(open_session=open_demo) as driven:
        screen = TraceScreen(trace_request(driven.app.screen.session, parse_line(FIREWALLED)))
        screen.add_return_path = lambda: None
        await driven.app.push_screen(screen)
        await driven.sees("? Allowed so far")
