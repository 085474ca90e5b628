"""The commands of the plugin of Kube-OVN 1.17 give the queries of ko-tui's own."""

from __future__ import annotations

import pytest

from ko_tui.cli.entry import main
from ko_tui.command_line.global_options import find_command
from ko_tui.command_line.plugin_aliases import expand_alias
from ko_tui.command_line.query_parser import CommandLineParser, ParsedCommand
from ko_tui.errors import UsageError


def parse(words: list[str]) -> ParsedCommand:
    position = find_command(words) or 0
    return CommandLineParser(words[position]).parse_command(words[:position], words[position + 1 :])


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("alias", "own"),
    [
        (
            "exec nbctl --context a -- --dry-run ls-add b -- show",
            "--context a nbctl --dry-run ls-add b -- show",
        ),
        ("exec ic-sbctl -- --allow-write --help", "icsbctl --allow-write --help"),
        ("exec --demo vsctl --node=a -- show", "--demo vsctl a show"),
        ("db health -o json", "nb dbstatus -o json"),
        ("db sb backup --output json", "sb backup json"),
        ("db nb kick ab12 --yes ab12", "nb kick ab12 --yes ab12"),
        ("diagnose cluster --read-only", "diagnose all --no-probes"),
        ("diagnose node --read-only a", "diagnose node a --no-probes"),
        (
            "diagnose connectivity --target tcp://10.0.0.1:80 --target udp://[fd00::1]:53",
            "diagnose IPPorts tcp-10.0.0.1-80,udp-fd00::1-53",
        ),
        ("diagnose environment", "env-check"),
        ("logs", "log all"),
        ("logs --output-dir a --component ovn", "log ovn -o a/"),
        ("restart", "reload"),
        ("acl listen --node a", "acl-sample listen --node a"),
    ],
)
def test_an_alias_gives_the_same_command(alias: str, own: str) -> None:
    assert parse(expand_alias(alias.split())) == parse(own.split())


@pytest.mark.parametrize(
    "line",
    [
        "exec nbctl show",
        "exec nbctl --timeout 5s -- show",
        "exec vsctl -- show",
        "exec vsctl --node a --node b -- show",
        "db sb restore",
        "db nb kick ab12 --yes --dry-run",
        "db nb restore --source-node a --yes a",
        "db nb backup --output --force",
        "diagnose cluster --read-only=false",
        "diagnose subnet a --tcp-port 1",
        "diagnose connectivity --target 10.0.0.1",
        "logs --strict",
        "logs --concurrency 2",
        "restart deploy/web",
    ],
)
def test_other_words_are_refused(line: str) -> None:
    with pytest.raises(UsageError):
        parse(expand_alias(line.split()))


@pytest.mark.parametrize(
    ("alias", "own"), [("exec nbctl -- ls-del join", "nbctl ls-del join"), ("restart", "reload")]
)
def test_the_guard_refuses_a_write(alias: str, own: str, capsys: pytest.CaptureFixture[str]) -> None:
    first, second = ((main(["--demo", *line.split()]), capsys.readouterr()) for line in (alias, own))
    assert first == second and first[0]


@pytest.mark.parametrize(("line", "alias"), [("db nb --help", "db nb kick"), ("help exec", "exec vsctl")])
def test_help_lists_the_aliases_of_a_group(line: str, alias: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(line.split()) == 0
    assert alias in capsys.readouterr().out
