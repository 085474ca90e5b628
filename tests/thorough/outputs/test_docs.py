"""The commands and links of the docs work. ``tests/lab/ovn_tools`` runs the commands that need ovn-northd."""

import json
import re
from collections.abc import Callable
from itertools import product

import pytest
from textual.keys import format_key

from ko_tui.cli.entry import main
from ko_tui.widgets.shortcuts import Shortcut
from tests.support.doc_commands import PAGES, DocCommand, doc_commands, run_on_demo
from tests.support.folders import ROOT
from tests.support.texts import english_templates

__all__ = ["run_on_demo"]
COMMANDS = doc_commands()
GENERATED = {*ROOT.glob("docs/reference/*.md"), ROOT / "docs/ovn-for-humans.md"}
ALL_PAGES = sorted({*PAGES, *GENERATED, *ROOT.glob("*.md")})


@pytest.mark.sample(cases=11)
@pytest.mark.parametrize(
    "command",
    COMMANDS,
    ids=str,
)
def test_command(command: DocCommand, run_on_demo: Callable[[DocCommand], None]) -> None:
    if command.parse():
        run_on_demo(command)


@pytest.mark.parametrize("command", doc_commands([ROOT / "docs/packet.md"]), ids=str)
def test_the_worked_examples(command: DocCommand, run_on_demo: Callable[[DocCommand], None]) -> None:
    run_on_demo(command)


def test_all_commands_parse_and_most_can_run() -> None:
    assert sum(command.parse() for command in COMMANDS) > 30


def test_links_and_paths_exist() -> None:
    texts = {page: page.read_text() for page in ALL_PAGES}
    paths = [
        page.parent / link for page, text in texts.items() for link in re.findall(r"\]\(([\w./-]+)[#)]", text)
    ]
    code = (path.read_text() for path in (ROOT / "ko_tui").rglob("*.py") if path.name != "plugin_aliases.py")
    everything = "\n".join([*texts.values(), *english_templates(), *code])
    paths += [ROOT / path for path in re.findall(r"(?<![\w/.-])(?:docs|deploy)/[\w/-]+\.\w+", everything)]
    assert len(paths) > 50
    assert [path for path in paths if not path.exists()] == []


def test_links_to_sections_exist() -> None:
    for page in ALL_PAGES:
        for path, anchor in re.findall(r"\]\(([\w./-]+\.md)?#([\w-]+)\)", page.read_text()):
            headings = re.findall(r"(?m)^#+ (.*)", (page.parent / (path or page.name)).read_text().lower())
            assert anchor in [re.sub(r"[^\w-]", "", text.replace(" ", "-")) for text in headings], page


def test_the_manual_is_short() -> None:
    words = {page.name: len(page.read_text().split()) for page in ALL_PAGES if page not in GENERATED}
    assert sum(words.values()) <= 14_000 and max(words.values()) <= 1_800, words


def test_both_readmes_have_the_same_links_commands_and_figures() -> None:
    def parts(name: str) -> list[list[str]]:
        text = (ROOT / name).read_text()
        patterns = (r"\]\((?!README)(.*?)\)", r"(?m)^(.*?) +# ", r"\d[\d.,]*\d")
        return [sorted(re.findall(pattern, text)) for pattern in patterns]

    assert parts("README.md") == parts("README.zh.md")


def test_one_page_has_all_keys() -> None:
    page = (ROOT / "docs/keys.md").read_text()
    keys = {key for shortcut in Shortcut for key in shortcut.keys.split(",")}
    names = {format_key(key) if "_" in key or key in ("slash", "colon") else key for key in keys}
    assert [name for name in sorted(names - {"escape"}) if f"`{name}`" not in page] == []


def test_the_register_map_is_that_of_the_demo(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "explain", "registers", "--json"]) == 0
    derived = {
        (register["name"], setter["stage"], reader["stage"])
        for register in json.loads(capsys.readouterr().out)["registers"]
        for setter, reader in product(register["set_by"], register["read_by"])
    }
    rows = re.findall(r"\| `(reg.*?)` \|.*?\| `(\w+)` \| `(\w+)` \|", (ROOT / "docs/packet.md").read_text())
    assert len(rows) > 10 and set(rows) <= derived


def test_the_readme_needs_no_other_program(
    run_on_demo: Callable[[DocCommand], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr("subprocess.Popen.__init__", lambda _, argv, **__: pytest.fail(f"{argv} was started"))
    for command in doc_commands([ROOT / "README.md"]):
        if command.parse():
            run_on_demo(command)
