"""``ko-tui mcp`` limits its calls, and cancels those that take too long."""

import sys
from pathlib import Path

import anyio
from mcp.client.session import ClientSession
from mcp.client.stdio import StdioServerParameters, stdio_client

import ko_tui
from ko_tui.cli.mcp.server import MAX_CALLS
from tests.support.lab.places import until

ENVIRONMENT = {"PYTHONPATH": str(Path(ko_tui.__file__).parents[1])}
# The server, which writes to a file how many calls run whenever it starts one.
COUNTING = """
import sys, time
from ko_tui.cli.entry import main
from ko_tui.cli.mcp import server

call_tool, running = server.call_tool, []

def counted(*args):
    running.append(args)
    with open(sys.argv[1], "a") as log:
        print(len(running), file=log)
    try:
        time.sleep(0.1)  # a slow call
        return call_tool(*args)
    finally:
        running.pop()

server.call_tool = counted
main(["--demo", "mcp"])
"""
# The server, whose whois runs until it is cancelled, and then creates a file.
HANGING = """
import pathlib, sys
from ko_tui.backend.access.source import RequestCancelledError
from ko_tui.cli.entry import main
from ko_tui.cli.mcp import server
from ko_tui.command_list import QUERIES
from ko_tui.syntax.query_loader import load_query

def execute(self, cluster, cancel, frontend):
    if cancel.wait(30):
        pathlib.Path(sys.argv[1]).touch()
    raise RequestCancelledError("cancelled")

load_query(QUERIES["whois"]).execute = execute
server.TIMEOUT_SECONDS = 0.5
main(["--demo", "mcp"])
"""


def test_calls_wait_for_a_free_thread(tmp_path: Path) -> None:
    log = tmp_path / "running"
    server = StdioServerParameters(command=sys.executable, args=["-c", COUNTING, str(log)], env=ENVIRONMENT)
    failed: list[bool] = []

    async def call(session: ClientSession) -> None:
        failed.append(bool((await session.call_tool("explain", {"text": "+est+trk"})).is_error))

    async def call_all() -> None:
        async with stdio_client(server) as streams, ClientSession(*streams) as session:
            await session.initialize()
            async with anyio.create_task_group() as calls:
                for _ in range(10):
                    calls.start_soon(call, session)

    anyio.run(call_all)
    assert 1 < max(map(int, log.read_text().split())) <= MAX_CALLS
    assert failed == [False] * 10


def test_a_call_that_takes_too_long_is_cancelled(tmp_path: Path) -> None:
    marker = tmp_path / "cancelled"
    server = StdioServerParameters(command=sys.executable, args=["-c", HANGING, str(marker)], env=ENVIRONMENT)

    async def call() -> None:
        async with stdio_client(server) as streams, ClientSession(*streams) as session:
            await session.initialize()
            assert (await session.call_tool("whois", {"text": "web"})).is_error
            await anyio.to_thread.run_sync(until, marker.exists, "the cancellation", 20)

    anyio.run(call)
