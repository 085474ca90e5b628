"""What ko-tui 0.4 had gets the usual error, and no text, key or tool still offers it."""

import re

import pytest

from ko_tui.cli.entry import main
from ko_tui.cli.mcp.tools import TOOLS
from ko_tui.command_list import QUERIES
from ko_tui.screens.registry import every_command
from tests.support.folders import ROOT

REMOVED = ("what-if", "fix", "when", "reach", "map", "perf")
NAMES = "|".join(REMOVED)
OFFER = re.compile(
    rf"(?<!kubectl )(?:ko-tui(?: --demo)? |(?<!`)`:?|(?<![\w:/}}\]]):)(?:{NAMES})(?![\w.(-])"
    r"|what[-_]if|--at\b|--effects|[` ]:at\b"
)


def exit_status(line: str) -> object:
    try:
        return main(line.split())
    except SystemExit as end:
        return end.code


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("what-if -- nbctl acl-del a", "unknown command: 'what-if'"),
        ("--demo fix a b tcp 80", "unknown command: 'fix'"),
        ("help map", "unknown command: 'map'"),
        ("--at=20m --demo", "unrecognized arguments: --at"),
        ("trace a b --at 20m", "unrecognized arguments: --at"),
        ("trace a b --continue-in other", "unrecognized arguments: --continue-in"),
        ("changes --effects", "unrecognized arguments: --effects"),
        ("drops --packets", "unrecognized arguments: --packets"),
    ],
)
def test_it_is_a_usage_error(line: str, error: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert exit_status(line) == 2
    out, err = capsys.readouterr()
    assert not out and error in err


def test_status_keeps_its_exit_status_for_a_usage_error(capsys: pytest.CaptureFixture[str]) -> None:
    assert exit_status("--demo status --at 20m") == 3
    assert "unrecognized arguments: --at" in capsys.readouterr().err


def test_nothing_offers_a_removed_command() -> None:
    colon_names = {name for _, command in every_command() for name in command.colon}
    assert {*QUERIES, *TOOLS, *colon_names}.isdisjoint({*REMOVED, "at", "what_if"})
    folders = (ROOT / name for name in ("ko_tui", "docs", "deploy"))
    suffixes = (".py", ".toml", ".yaml", ".md", ".1", ".svg", ".cron")
    files = [path for folder in folders for path in folder.rglob("*") if path.suffix in suffixes]
    offers = [
        f"{path.relative_to(ROOT)}: {match[0]}"
        for path in (*files, *ROOT.glob("README*.md"))
        for match in OFFER.finditer(path.read_text())
    ]
    assert offers == []
