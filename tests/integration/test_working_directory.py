"""No process of ko-tui imports from the working directory."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import anyio
import pytest
from mcp.client.session import ClientSession
from mcp.client.stdio import StdioServerParameters, stdio_client

import ko_tui

PACKAGE = Path(ko_tui.__file__).parent
WHOIS = ("--demo", "whois", "10.16.0.12")
SCRIPT = ("-P", "-c", "from ko_tui.__main__ import main; main()")  # as the installed command


def plant(folder: Path, *modules: str) -> None:
    """Write modules that leave a file ``imported`` when they run."""
    for name in modules:
        (folder / f"{name}.py").write_text(f"open({str(folder / 'imported')!r}, 'w').close()\n")


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A working directory with modules whose names ko-tui imports."""
    plant(tmp_path, "argparse", "json", "msgspec")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(PACKAGE.parent))
    return tmp_path


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("start", [("-m", "ko_tui"), SCRIPT], ids=["module", "script"])
@pytest.mark.parametrize("prefix", ["", ":", ".:"])
def test_a_command(folder: Path, start: tuple[str, ...], prefix: str) -> None:
    environment = {**os.environ, "PYTHONPATH": f"{prefix}{PACKAGE.parent}"}
    done = subprocess.run([sys.executable, *start, *WHOIS], env=environment, capture_output=True, text=True)
    assert not (folder / "imported").exists()
    assert "web-0" in done.stdout


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("prefix", ["", ":"])
def test_a_tool_call(folder: Path, prefix: str) -> None:
    environment = {"PYTHONPATH": f"{prefix}{PACKAGE.parent}"}
    server = StdioServerParameters(command=sys.executable, args=[*SCRIPT, "--demo", "mcp"], env=environment)

    async def whois() -> str:
        async with stdio_client(server) as streams, ClientSession(*streams) as session:
            await session.initialize()
            plant(folder, "ko_tui", "sitecustomize")
            return str(await session.call_tool("whois", {"text": "10.16.0.12"}))

    answer = anyio.run(whois)
    assert not (folder / "imported").exists()
    assert "web-0" in answer


def test_a_copy_in_the_working_directory_imports_only_itself(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PYTHONPATH")
    shutil.copytree(PACKAGE, folder / "ko_tui")
    done = subprocess.run([sys.executable, "-m", "ko_tui", *WHOIS], capture_output=True, text=True)
    assert not (folder / "imported").exists()
    assert "web-0" in done.stdout
