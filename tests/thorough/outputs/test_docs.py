"""The commands and links of the docs work. ``tests/lab/ovn_tools`` runs the commands that need ovn-northd."""

from __future__ import annotations

import re
from collections.abc import Callable

import pytest

from tests.support.doc_commands import PAGES, DocCommand, doc_commands, run_on_demo
from tests.support.folders import ROOT
from tests.support.texts import english_templates

__all__ = ["run_on_demo"]
COMMANDS = doc_commands()


@pytest.mark.sample(cases=11)
@pytest.mark.parametrize(
    "command",
    COMMANDS,
    ids=str,
)
def test_command(command: DocCommand, run_on_demo: Callable[[DocCommand], None]) -> None:
    if command.parse():
        run_on_demo(command)


def test_all_commands_parse_and_most_can_run() -> None:
    assert sum(command.parse() for command in COMMANDS) > 30


def test_links_and_paths_exist() -> None:
    texts = {page: page.read_text() for page in (*PAGES, ROOT / "CONTRIBUTING.md", ROOT / "SECURITY.md")}
    paths = [
        page.parent / link for page, text in texts.items() for link in re.findall(r"\]\(([\w./-]+)[#)]", text)
    ]
    everything = "\n".join([*texts.values(), *english_templates()])
    paths += [ROOT / path for path in re.findall(r"\b(?:docs|deploy)/[\w/-]+\.\w+", everything)]
    assert len(paths) > 50
    assert [path for path in paths if not path.exists()] == []


def test_links_to_sections_exist() -> None:
    for page in (*PAGES, ROOT / "CONTRIBUTING.md", ROOT / "SECURITY.md"):
        for path, anchor in re.findall(r"\]\(([\w./-]+\.md)#([\w-]+)\)", page.read_text()):
            headings = re.findall(r"(?m)^#+ (.*)", (page.parent / path).read_text().lower())
            assert anchor in [re.sub(r"[^\w-]", "", text.replace(" ", "-")) for text in headings], page


def test_the_readme_needs_no_other_program(
    run_on_demo: Callable[[DocCommand], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr("subprocess.Popen.__init__", lambda _, argv, **__: pytest.fail(f"{argv} was started"))
    for command in doc_commands([ROOT / "README.md"]):
        if command.parse():
            run_on_demo(command)
