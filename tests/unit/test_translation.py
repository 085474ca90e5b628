"""The interface in Chinese, and the check of the catalogue that ``make lint`` runs."""

from pathlib import Path

import pytest
from babel.messages.catalog import Catalog

from ko_tui.texts.catalog import DIRECTORY, read_texts
from ko_tui.texts.i18n import join, plural, set_language, tr
from lint.messages import Message, extract
from lint.translations import mistakes, updated


def test_no_explanation_has_the_name_of_another_file() -> None:
    """It would be looked up there."""
    areas = {path.stem for path in DIRECTORY.glob("*.toml")}
    assert not areas & {key.partition(".")[0] for key in read_texts("explain")}


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("english", "chinese"),
    [
        ("Page down", "下一页"),
        (tr("  priority {priority}", priority=100), "  优先级 100"),
        (tr("{count:,} items", count=2000), "2,000 项"),
        (plural(2, "{count} object", "{count} objects"), "2 个对象"),
        (plural(2, "{count} item", "{count:,} items"), "2 项"),
        (join("; ", (tr("{count:,} items", count=2), "n1")), "2 项；n1"),
        (tr("{title}: {what}", title=tr("Pods"), what="n1"), "Pod：n1"),
        ("prod/api-6b9f7", "prod/api-6b9f7"),
        ("没有节点 'a'。", "没有节点 'a'。"),
    ],
)
def test_a_text_is_found_by_its_template(english: str, chinese: str) -> None:
    assert tr(english) == english
    set_language("zh")
    assert tr(english) == chinese


def test_a_phrase_takes_its_values_in_every_language() -> None:
    set_language("zh")
    try:
        assert tr(tr("from {peer}"), peer="default/client") == "来自 default/client"
    finally:
        set_language("en")


def test_texts_and_mistakes_are_found_in_the_source(tmp_path: Path) -> None:
    package = tmp_path / "package"
    package.mkdir()
    package.joinpath("module.py").write_text(
        "tr(f'No node {name}.')\n"
        "tr('{count} of {all}', count=1)\n"
        "tr('fine' if ok else 'failed: {why}', why=str(tr('{n} left', n=2)))\n"
    )
    extraction = extract(package)
    assert [mistake.split(":")[1] for mistake in extraction.mistakes] == ["1", "2"]
    templates = {message.template for message in extraction.messages}
    assert templates == {"{count} of {all}", "fine", "failed: {why}", "{n} left"}


def test_the_catalogue_follows_the_source() -> None:
    old = Catalog()
    old.add("Unused", "未使用")
    old.add("Moved", "已移动", context="a.key")
    old.add("No {node}", "没有 {pod}")
    new = updated(old, {Message("Moved"), Message("New"), Message("No {node}"), Message("{a}: {b}")})
    assert {entry.id: entry.string for entry in new if entry.id} == {
        "Moved": "已移动",
        "New": "",
        "No {node}": "没有 {pod}",
    }
    assert len(list(mistakes(new))) == 2
