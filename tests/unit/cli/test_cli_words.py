"""The command line around its words: help, mistakes, no terminal, and a reader that has enough."""

from pathlib import Path

import pytest

from ko_tui.cli.crash import report_crash
from ko_tui.cli.entry import main
from ko_tui.command_list import QUERIES
from ko_tui.util.crash_log import MAX_LOG_BYTES


def ended(*words: str) -> int:
    """The exit status, whichever way it ends."""
    try:
        return main(list(words))
    except SystemExit as end:
        return int(end.code or 0)


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize("word", QUERIES)
def test_help_of_a_command_has_only_its_own_options(word: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert ended("help", word) == 0
    printed = capsys.readouterr().out
    assert f"usage: ko-tui {word}" in printed
    assert "--kubeconfig" not in printed


def test_the_global_options_have_their_own_help(capsys: pytest.CaptureFixture[str]) -> None:
    assert ended("options") == 0
    assert "--kubeconfig" in capsys.readouterr().out


@pytest.mark.parametrize("words", ["nbctl --help", "--demo nbctl -h", "help nbctl"])
def test_help_of_a_tool_names_what_runs_read_only(words: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert ended(*words.split()) == 0
    assert "lr-route-list" in capsys.readouterr().out


def test_a_saved_cluster_has_no_output_for_other_options(capsys: pytest.CaptureFixture[str]) -> None:
    assert ended("--demo", "sbctl", "--version") == 3
    assert "Not in this snapshot" in capsys.readouterr().err


@pytest.mark.parametrize("words", ["--kubeconfig /none status", "--snapshot /none status", "status --nosuch"])
def test_a_monitor_is_told_unknown_when_the_cluster_was_not_asked(words: str) -> None:
    assert ended(*words.split()) == 3


def test_help_without_a_word_lists_them(capsys: pytest.CaptureFixture[str]) -> None:
    assert ended("help") == 0
    said = capsys.readouterr().out
    assert all(word in said for word in QUERIES.keys() - {"ovn-trace"})
    assert ended("help", "nosuch") == 2


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("words", "told"),
    [
        ("nb", "action: status, kick, backup, dbstatus, restore"),
        ("tuning", "missing argument: action\n"),
        ("log", "what: kube-ovn, ovn, ovs, linux, all"),
        ("tcpdump", "ENDPOINT: [NAMESPACE/]POD"),
        ("nb nosuch", "'nosuch'"),
        ("follow", "missing argument: SOURCE DESTINATION"),
        ("env-check x", "unrecognized arguments: x"),
    ],
)
def test_a_mistake_is_told_in_few_lines(words: str, told: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert ended(*words.split()) == 2
    said = capsys.readouterr().err
    assert told in said and said.count("\n") <= 4 and f"See ko-tui {words.split()[0]} --help." in said


@pytest.mark.parametrize("words", ["tcpdump default/client", "env-check", "log all", "tuning check"])
def test_what_strict_leaves_nothing_of_is_refused_before_any_cluster(
    words: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert ended("--kubeconfig", "/nowhere", "--read-only-strict", *words.split()) == 2
    said = capsys.readouterr().err
    assert "read-only" in said and "Start it without --read-only-strict." in said


@pytest.mark.parametrize(
    "words",
    [
        "log all",
        "--allow-write tuning remove-stt centos",
        "nb backup",
        "--allow-write reload",
        "--allow-write nb kick abcd",
    ],
)
def test_what_a_saved_cluster_cannot_answer(words: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert ended("--demo", *words.split()) == 2
    assert "needs a live cluster" in capsys.readouterr().err


def test_what_is_kept_of_defects_stays_small(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    for number in range(3):
        assert report_crash(ValueError(f"{number}" * MAX_LOG_BYTES)) == 70
    kept = sorted(path.name for path in tmp_path.rglob("crash.log*"))
    assert kept == ["crash.log", "crash.log.1"]
    assert {path.stat().st_mode & 0o077 for path in tmp_path.rglob("*")} == {0}
    assert "2" * 100 in next(tmp_path.rglob("crash.log")).read_text()
    assert "1" * 100 in next(tmp_path.rglob("crash.log.1")).read_text()
