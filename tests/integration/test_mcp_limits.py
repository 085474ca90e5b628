"""``ko-tui mcp`` limits its processes."""

from __future__ import annotations

import sys
from pathlib import Path

import anyio
from mcp.client.session import ClientSession
from mcp.client.stdio import StdioServerParameters, stdio_client

import ko_tui
from ko_tui.cli.mcp import MAX_PROCESSES

ENVIRONMENT = {"PYTHONPATH": str(Path(ko_tui.__file__).parents[1])}
# The server, which writes to a file how many of its processes run whenever it starts one.
COUNTING = """
import sys, anyio
from ko_tui.cli import main

run_process, running = anyio.run_process, []

async def counted(*words, **options):
    running.append(words)
    with open(sys.argv[1], "a") as log:
        print(len(running), file=log)
    try:
        return await run_process(*words, **options)
    finally:
        running.pop()

anyio.run_process = counted
main(["--demo", "mcp"])
"""


def test_calls_wait_for_a_free_process(tmp_path: Path) -> None:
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
    assert max(map(int, log.read_text().split())) <= MAX_PROCESSES
    assert failed == [False] * 10
