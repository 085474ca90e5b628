"""A command of kubectl gets a line that can be run as it is."""

import shlex
from contextlib import suppress
from pathlib import Path

import pytest

from ko_tui.backend.access.snapshot.archive import Archive
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.snapshot.query import SavedSnapshot, SnapshotQuery
from ko_tui.cli.command_parser import CommandParser
from ko_tui.cli.entry import main
from ko_tui.render.blocks import block_lines
from ko_tui.render.lines import plain
from ko_tui.render.page import Page
from ko_tui.render.snapshot import render_snapshot


@pytest.mark.sample(cases=7)
@pytest.mark.parametrize(
    ("typed", "suggested"),
    [
        ("get pods -A -o wide", "ko-tui pods -A -o wide?"),
        ("--context prod get -n shop pod/web", "ko-tui --context prod pods -n shop web?"),
        ("get pods --show-labels --demo", "ko-tui --demo pods?"),
        ("get pods --help", "ko-tui pods?"),
        ("describe pod web -n shop", "ko-tui why pod/web -n shop?"),
        ("trcae a b:80", "ko-tui trace a b:80?"),
        ("--demo get netpol -n prod", "ko-tui --demo whois netpol -n prod?"),
        ("describe sg/web", "ko-tui why sg/web?"),
        ("describe subnet join", "ko-tui why subnet join?"),
        ("get secrets --context=prod --no-cache", "kubectl get secrets --context=prod?"),
        ("logs -f", "kubectl logs POD | ko-tui explain"),
        ("help metrics", "ko-tui status -o prometheus?"),
        ("nslookup web", "ko-tui trace SOURCE"),
        ("get subnets.kubeovn.io -A", "ko-tui whois subnets.kubeovn.io -A?"),
        ("get eips", "ko-tui whois eips?"),
        ("get ep web", "ko-tui why svc/web?"),
        ("get events -n prod --sort-by=.lastTimestamp", "ko-tui changes -n prod?"),
        ("--demo why ns prod", "ko-tui --demo pods -n prod?"),
        ("verison", "ko-tui version?"),
    ],
)
def test_correction(typed: str, suggested: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(typed.split()) == 2
    assert suggested in capsys.readouterr().err


def test_the_value_of_an_unknown_option_is_not_taken_for_a_command(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert main(["--zone", "b", "trace", "a", "b"]) == 2
    assert "--zone" in capsys.readouterr().err
    for args in (["--json", "stauts"], ["--json", "get", "pods"]):
        assert main(args) == 2
        assert "Did you mean" in capsys.readouterr().err


def test_only_nb_has_the_options_of_restore() -> None:
    assert "--resume" in CommandParser("nb").flags
    assert "restore" not in CommandParser("sb").format_help()
    assert main(["--demo", "nb", "status", "--abort"]) == 2


@pytest.mark.parametrize(
    ("typed", "advice"),
    [
        ("trace a b --all --json", "Example:"),
        ("trace a b --ttl 1", "ttl=VALUE"),
        ("trace a b --port 80", "arguments, not options"),
        ("--demo reload", "live cluster"),
    ],
)
def test_advice_without_a_line_to_run(typed: str, advice: str, capsys: pytest.CaptureFixture[str]) -> None:
    with suppress(SystemExit):
        main(typed.split())
    assert advice in capsys.readouterr().err


@pytest.mark.parametrize("words", ["status FILE", "why FILE web", "FILE"])
def test_a_snapshot_as_an_argument(words: str, capsys: pytest.CaptureFixture[str]) -> None:
    with suppress(SystemExit):
        main([word.replace("FILE", demo_path()) for word in words.split()])
    line = shlex.join(["ko-tui", "--snapshot", demo_path(), *words.replace("FILE", "").split()])
    assert f"{line}?" in capsys.readouterr().err


def test_a_saved_snapshot_names_the_command_that_opens_it() -> None:
    archive = Archive(Path(demo_path()))
    archive.close()
    saved = SavedSnapshot("a b.kosnap", 1, archive.manifest, "", ok=True)
    blocks = render_snapshot(saved, SnapshotQuery("save", saved.path), Page())
    assert any(plain(line).endswith("ko-tui --snapshot 'a b.kosnap'") for line in block_lines(blocks, print))
