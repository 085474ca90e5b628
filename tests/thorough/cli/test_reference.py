"""The help and the generated reference cover every command, and the schemas describe the real output."""

import json
import shlex

import pytest
from jsonschema import Draft202012Validator
from rich.cells import cell_len

from docs import reference
from ko_tui.cli.command_parser import CommandParser, parse_command
from ko_tui.cli.help import overview
from ko_tui.command_list import QUERIES, Group
from ko_tui.texts.i18n import set_language, tr
from tests.support.folders import ROOT

RECORDED = sorted((ROOT / "tests").glob("**/__snapshots__/test_outputs/*-en-json*"))


def test_every_command_is_in_one_group() -> None:
    assert sorted([*reference.COMMANDS, "ovn-trace"]) == sorted(QUERIES)


@pytest.mark.parametrize("code", ["en", "zh"])
def test_the_list_of_commands_fits_on_a_small_screen(code: str) -> None:
    set_language(code)
    lines = overview().splitlines()
    assert len(lines) < 24
    assert all(f"{tr(group.value)}  " in overview() for group in Group)
    assert max(map(cell_len, lines)) <= 80


@pytest.mark.parametrize("name", QUERIES)
def test_the_help_starts_with_valid_examples(name: str) -> None:
    first_paragraph = CommandParser(name).format_help().partition("\n\n")[0]
    assert first_paragraph.count(f"  ko-tui {name}") == len(QUERIES[name].examples) > 0
    for arguments in QUERIES[name].examples:
        parse_command(name, [], shlex.split(arguments))


@pytest.mark.parametrize("lang", ["en", "zh"])
@pytest.mark.parametrize("name", QUERIES)
def test_the_daily_options_are_on_the_first_screen(
    name: str, lang: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    before, heading, after = CommandParser(name).format_help().partition(f"\n{tr('options')}:")
    daily = before + heading + after.partition("\n\n")[0]
    assert not heading or len(daily.splitlines()) <= 24


def test_the_generated_files_are_current(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", reference.COLUMNS)
    files = reference.generated_files()
    stale = [path.name for path, content in files.items() if path.read_text(encoding="utf-8") != content]
    assert not stale, "Run python -m docs.reference."


def test_the_recorded_outputs_match_their_schemas() -> None:
    checked = set()
    for path in RECORDED:
        line, _, output = path.read_text(encoding="utf-8").partition("--- standard error")[0].partition("\n")
        command = line.split()[5]  # $ ko-tui --demo --lang en COMMAND
        if output:
            schema = json.loads((reference.DOCS / f"reference/schemas/{command}.json").read_text())
            result = json.loads(output)
            assert {"schema", "ok", "findings"} <= result.keys(), path.name
            Draft202012Validator(schema).validate(result)
            checked.add(command)
    assert checked >= {"status", "trace", "why", "pods", "changes", "explain"}
