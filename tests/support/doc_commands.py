"""The ko-tui commands in the README and the docs, and how to check them.

Each command in a ``sh`` or ``console`` block runs on the demo, with the files in ``docs/examples``. In a ``console``
block the output is checked too, and ``...`` marks omitted lines. A command that needs a live cluster, or has
``--context``, is only parsed.
"""

import re
import shlex
import shutil
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import pytest

from ko_tui.backend.commands.query import Live
from ko_tui.cli.command_parser import parse_command
from ko_tui.cli.entry import main
from ko_tui.cli.parser import parse_screen_args
from ko_tui.command_list import QUERIES
from ko_tui.ovn import DEMO
from ko_tui.syntax.global_options import find_command
from tests.support.folders import ROOT

# tests/thorough/cli/test_reference.py parses the examples of the generated reference.
PAGES = sorted({*ROOT.glob("README*.md"), *ROOT.glob("docs/**/*.md")} - {*ROOT.glob("docs/reference/*")})
_BLOCK = re.compile(r"^```(sh|console)\n(.*?)^```", re.MULTILINE | re.DOTALL)
_COMMAND = re.compile(r"(?:^|^\$ |<\(|\| )ko-tui( [^#|>)\n]*|$)", re.MULTILINE)


class DocCommand(NamedTuple):
    """The arguments of a command without ``--demo``, and the lines of its output that the docs quote."""

    args: tuple[str, ...]
    quoted: tuple[str, ...]

    def __str__(self) -> str:
        return " ".join(("ko-tui", *self.args))

    def parse(self) -> bool:
        """Parse the arguments, and return whether they can run on the demo without a terminal."""
        args = list(self.args)
        position = find_command(args)
        if position is None:
            parse_screen_args(args)
            return False
        if args[position] not in QUERIES:
            return True
        query, options = parse_command(args[position], args[:position], args[position + 1 :])
        return not (
            options.context
            or options.allow_write
            or "--as" in args
            or any(isinstance(need, Live) for need in query.needs())
        )


def _page_commands(page: Path) -> Iterator[DocCommand]:
    for language, block in _BLOCK.findall(re.sub(r"(?m)^ {4}", "", page.read_text())):
        output = block.splitlines()[1:] if language == "console" else []
        for line in _COMMAND.findall(block):
            args = (arg.removeprefix("docs/examples/") for arg in shlex.split(line) if arg != "--demo")
            yield DocCommand(tuple(args), tuple(text for text in output if text != "..."))


def doc_commands(pages: Sequence[Path] = PAGES) -> list[DocCommand]:
    """Return the distinct commands of some pages."""
    commands = {command for page in pages for command in _page_commands(page)}
    return sorted(commands - {DocCommand(command.args, ()) for command in commands if command.quoted})


@pytest.fixture
def run_on_demo(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Callable[[DocCommand], None]:
    """Return a function that fails unless a command gives an answer that has the quoted lines, in order."""
    monkeypatch.chdir(shutil.copytree(ROOT / "docs/examples", tmp_path / "examples"))
    shutil.copy(DEMO, "incident.kosnap")

    def run(command: DocCommand) -> None:
        status = main(command.args if "--snapshot" in command.args else ("--demo", *command.args))
        out, err = capsys.readouterr()
        assert status in (0, 1) or (status == 2 and "critical" in out), out + err
        printed = map(str.split, out.splitlines())
        for line in command.quoted:
            assert line.split() in printed, f"{line!r} is not in:\n{out}"

    return run
