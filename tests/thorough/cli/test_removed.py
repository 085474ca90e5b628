"""What ko-tui 0.4 had is refused in one line, and no text, key or tool still offers it."""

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
MAY_NAME_THEM = ("syntax/removed.py",)


@pytest.mark.parametrize(
    ("line", "replacement"),
    [
        ("what-if -f policy.yaml", "ko-tui trace"),
        ("what-if -- nbctl acl-del a", "ko-tui trace"),
        ("--demo fix a b tcp 80", "ko-tui trace"),
        ("when a b", "ko-tui changes"),
        ("-n prod reach api --help", "ko-tui why"),
        ("help map", "ko-tui why"),
        ("perf", "kubectl ko perf"),
        ("perf run --duration 5s", "kubectl ko perf"),
        ("--at 20m", "ko-tui changes"),
        ("--at=20m --demo", "ko-tui changes"),
        ("trace a b --at 20m --json", "ko-tui changes"),
        ("changes --effects", "ko-tui trace"),
    ],
)
def test_one_line_names_the_replacement(
    line: str, replacement: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(line.split()) == 2
    out, err = capsys.readouterr()
    (printed,) = err.splitlines()
    assert not out and replacement in printed and len(printed) <= 80


def test_status_keeps_its_exit_status_for_a_usage_error(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "status", "--at", "20m"]) == 3
    assert "ko-tui changes" in capsys.readouterr().err


def test_nothing_offers_a_removed_command() -> None:
    colon_names = {name for _, command in every_command() for name in command.colon}
    assert {*QUERIES, *TOOLS, *colon_names}.isdisjoint({*REMOVED, "at", "what_if"})
    folders = (ROOT / name for name in ("ko_tui", "docs", "deploy"))
    suffixes = (".py", ".toml", ".yaml", ".md", ".1", ".svg", ".cron")
    files = [path for folder in folders for path in folder.rglob("*") if path.suffix in suffixes]
    offers = [
        f"{path.relative_to(ROOT)}: {match[0]}"
        for path in (*files, *ROOT.glob("README*.md"))
        if not str(path).endswith(MAY_NAME_THEM)
        for match in OFFER.finditer(path.read_text())
    ]
    assert offers == []
