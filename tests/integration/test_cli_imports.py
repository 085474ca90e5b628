"""A word of the command line imports what it needs, and no more: it is to answer at once."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from ko_tui.cli.parser import parse_screen_args
from ko_tui.syntax.global_options import default_args

PROGRAM = """
import json, sys
from ko_tui.util.lazy_imports import import_on_first_use
import_on_first_use()
from ko_tui.cli.entry import main
try:
    status = main(sys.argv[1:])
except SystemExit as end:
    status = end.code
print(json.dumps([status, sorted(sys.modules)]), file=sys.stderr)
"""
SCREEN = {"textual", "ko_tui.app"}
CLUSTER = {
    "yaml",
    "kubernetes",
    "urllib3",
    "websocket",
    "msgspec",
    "ko_tui.backend.access.session",
    "ko_tui.backend.access.objects",
}
PRINTING = {"rich", "pygments"}
COMMAND = CLUSTER - {"msgspec"} | {"platformdirs"}  # every query is a msgspec struct
LANGUAGE = {"ko_tui.ovn.language.actions", "ko_tui.ovn.language.match"}


def imported(directory: Path, *words: str) -> tuple[int, set[str]]:
    env = {k: v for k, v in os.environ.items() if not k.startswith(("KUBE", "XDG_", "KO_TUI"))}
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM, *words],
        capture_output=True,
        text=True,
        env={**env, "HOME": str(directory), "KUBECONFIG": str(directory / "none")},
    )
    status, modules = json.loads(done.stderr.splitlines()[-1])
    return status, set(modules)


@pytest.mark.parametrize(
    ("words", "status", "needless"),
    [
        (["--help"], 0, SCREEN | CLUSTER | PRINTING | LANGUAGE),
        (["--version"], 0, SCREEN | CLUSTER | PRINTING | LANGUAGE),
        # The correction parses the line that it suggests, and knows the kinds of objects.
        (["nosuchword"], 2, SCREEN | (COMMAND - {"ko_tui.backend.access.objects"}) | PRINTING | LANGUAGE),
        (["trace", "--help"], 0, SCREEN | COMMAND | PRINTING | LANGUAGE),
        (["explain", "--help"], 0, SCREEN | COMMAND | PRINTING | LANGUAGE),
        (["config", "--defaults"], 0, SCREEN | COMMAND | PRINTING | LANGUAGE),
        (["nbctl", "destroy", "x"], 2, SCREEN | COMMAND | PRINTING | LANGUAGE),
        (["vsctl", "node", "del-br", "br-int"], 2, SCREEN | COMMAND | PRINTING | LANGUAGE),
        (["nbctl", "show"], 2, SCREEN | PRINTING | LANGUAGE),
        (["trace", "default/a", "10.0.0.1"], 2, SCREEN | PRINTING | LANGUAGE),
        # "make demo" does not install the kubernetes package.
        (
            ["--demo", "trace", "default/client", "svc/web", "tcp", "80"],
            0,
            SCREEN | {"kubernetes", "urllib3", "websocket"},
        ),
        (
            ["explain", "--match", "ip4", "--check"],
            0,
            SCREEN | PRINTING | {"ko_tui.backend.access.session"},
        ),
    ],
    ids=lambda value: " ".join(value) if isinstance(value, list) else "",
)
def test_nothing_needless_is_imported(
    words: list[str], status: int, needless: set[str], tmp_path: Path
) -> None:
    ended, modules = imported(tmp_path, *words)
    assert ended == status
    assert not needless & modules


def test_no_arguments_mean_what_the_parser_makes_of_them() -> None:
    assert vars(default_args()) == vars(parse_screen_args([]))
