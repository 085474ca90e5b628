"""No output and no file repeats the value of an option that may be secret, wherever it stands in a line."""

from contextlib import suppress
from pathlib import Path

import pytest

from ko_tui.cli.entry import main
from ko_tui.screens.frame.prompt.words import without_secrets

SECRET = "s3cr3t"  # shorter than the secrets that errors hide
SECRETS = (
    f"--token {SECRET}",
    f"--token={SECRET}",
    f"--password {SECRET}",
    f"--server https://me:{SECRET}@127.0.0.1:1",
    f"-shttps://me:{SECRET}@127.0.0.1:1",
    f"--proxy-url=http://me:{SECRET}@127.0.0.1:1",
)
LINES = (
    "db health",
    "db nb nothing",
    "nb",
    "whois 10.16.0.11",
    "get pods",
    "describe svc web",
    "statsu",
    "nbctl ls-del join",
    "exec nbctl -- show",
    "exec nbctl show",
    "capture pod/a -- -Z root",
    "trace po/a --target",
    "restart",
    "version",
    "",
)


def everything_written(args: list[str], state: Path, capsys: pytest.CaptureFixture[str]) -> str:
    with suppress(SystemExit):
        main(args)
    return "".join([*capsys.readouterr(), *(file.read_text() for file in state.rglob("*") if file.is_file())])


@pytest.mark.parametrize("line", LINES)
def test_a_secret_is_never_repeated(
    line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    words = line.split()
    lines = [
        ["--demo", *words[:place], *option.split(), *words[place:]]
        for option in SECRETS
        for place in {0, min(1, len(words)), len(words)}
    ]
    assert not [args for args in lines if SECRET in everything_written(args, tmp_path, capsys)]


@pytest.mark.parametrize(
    "line",
    ["--tokn {} db health", "--tokn={} db health", "db health --tokn {}", "status --tokn={}", "--tokn={}"],
)
def test_the_value_of_a_mistyped_option_is_not_repeated(
    line: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    written = everything_written(line.format(SECRET).split(), tmp_path, capsys)
    assert SECRET not in written


@pytest.mark.parametrize("option", SECRETS)
def test_the_prompt_keeps_no_secret(option: str) -> None:
    assert SECRET not in without_secrets(f"kubectl ko {option} db health")


def test_other_lines_of_the_prompt_stay_as_typed() -> None:
    line = "explain reg0[7] == 1 && eth.src == $a"
    assert without_secrets(line) == line
