"""YAML whose aliases expand beyond a limit is refused in one line, wherever YAML is read."""

import re
from pathlib import Path

import pytest

import ko_tui
from ko_tui.cli.entry import main
from ko_tui.errors import UsageError
from ko_tui.util.yaml_reader import MAX_DEPTH, MAX_EXPANSION, YAMLError, read_yaml

LONG = "x" * (MAX_EXPANSION // 100)
REPEATED = f"a: &a {LONG}\nb: [{'*a, ' * 101}]"
NESTED = f"a: &a {LONG}\nb: &b [{'*a, ' * 10}]\nc: [{'*b, ' * 10}]"
MERGED = f"a: &a {{x: {LONG}}}\nb: {{<<: [{'*a, ' * 101}]}}"
SPREAD = "---\n".join([f"a: &a {LONG}\nb: [{'*a, ' * 60}]\n"] * 2)


def nested(levels: int, inner: str = "") -> str:
    return "[" * levels + inner + "]" * levels


@pytest.mark.parametrize("text", [REPEATED, NESTED, MERGED, SPREAD, "&a [*a]"], ids=range(5))
def test_a_large_expansion_is_refused(text: str) -> None:
    with pytest.raises(UsageError, match="aliases"):
        read_yaml(text, "file")


@pytest.mark.parametrize(
    "text", [nested(MAX_DEPTH + 1), f"a: &a {nested(60)}\nb: {nested(60, '*a')}"], ids=range(2)
)
def test_levels_count_with_those_of_aliases(text: str) -> None:
    with pytest.raises(UsageError, match="deeply"):
        read_yaml(text, "file")


@pytest.mark.parametrize("text", [nested(MAX_DEPTH), "x" * (MAX_EXPANSION + 1)], ids=range(2))
def test_a_text_without_aliases_may_be_large(text: str) -> None:
    assert len(read_yaml(text, "file")) == 1


def test_ordinary_aliases_work() -> None:
    assert read_yaml("a: &a {x: 1}\nb: {<<: *a, y: 2}", "file") == [{"a": {"x": 1}, "b": {"x": 1, "y": 2}}]


@pytest.mark.parametrize("text", ["a: *unknown", "a: 2026-13-01"])
def test_invalid_yaml_has_one_kind_of_error(text: str) -> None:
    with pytest.raises(YAMLError):
        read_yaml(text, "file")


def test_a_command_prints_one_line(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "input.yaml"
    file.write_text(NESTED)
    assert main(["--kubeconfig", str(file), "nb", "status"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert f"aliases in {file}" in line


def test_one_module_reads_yaml() -> None:
    reads = re.compile(r"yaml\.(\w*load\w*|compose\w*|decode)\(|from yaml import")
    modules = Path(ko_tui.__file__).parent.rglob("*.py")
    assert [path.name for path in modules if reads.search(path.read_text())] == ["yaml_reader.py"]
