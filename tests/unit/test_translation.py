"""The interface in Chinese: nothing that the code shows is missing, and nothing is left over in the files."""

from __future__ import annotations

import argparse
import re
import tomllib
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from string import Formatter

import pytest

import ko_tui.texts
from ko_tui.cli import main
from ko_tui.cli.options import GLOBAL, ONE_OF, SCREEN, WORDS, Options
from ko_tui.texts import Phrase, join, plural, read, speak, texts_in, tr, translation
from tests.shown_texts import Shown, shown_texts

TEXTS = Path(ko_tui.texts.__file__).parent
CHINESE = TEXTS / "zh"
# Lines for a shell, and one of the configuration file, are no texts.
COMMAND = re.compile(
    r'(kubectl |ko-tui --|--context )[^;]*[^.;]|\| wireshark .*|"trace.reply" = "B"|[^A-Za-z]*{[^{}]*} [Mk]B'
)


@pytest.fixture(autouse=True)
def english_again() -> Iterator[None]:
    yield
    speak("en")


@pytest.fixture(scope="module")
def shown() -> Shown:
    return shown_texts()


def test_every_text_can_be_translated(shown: Shown) -> None:
    listed = "\n".join(shown.mistakes)
    assert not shown.mistakes, f"Pass a template and its values, Phrase('No node {{n}}.', n=name):\n{listed}"


def test_the_backend_holds_no_sentence(shown: Shown) -> None:
    """Its texts are in ko_tui/texts, by their key."""
    sentence = re.compile(r"[A-Z][a-z'-]*(?: [\w'{}/-]+,?){2,}[^\n]*[.?]")
    found = [text for text in shown.behind if sentence.fullmatch(text)]
    assert not found


def test_every_text_has_a_translation(shown: Shown) -> None:
    missing = [
        f"{place}: {text}"
        for text, place in shown.texts.items()
        if translation(text, "zh") is None and not COMMAND.fullmatch(text)
    ]
    assert not missing, "ko_tui/texts/zh/interface lacks:\n" + "\n".join(missing)


def test_the_source_is_read(shown: Shown) -> None:
    """Else nothing could be missing."""
    assert len(shown.texts) > 800
    assert {"Pods", "Next problem", "NAMESPACE"} <= shown.texts.keys()


def test_what_is_no_text_is_a_mistake(tmp_path: Path) -> None:
    tmp_path.joinpath("module.py").write_text(
        "class Lost(KoError):\n"
        "    pass\n"
        "raise Lost(f'No node {name}.')\n"
        "tr('{count} of {all}', count=1)\n"
        "tell('fine' if well else Phrase('{n} left', n=2))\n"
    )
    found = shown_texts(tmp_path)
    assert found.mistakes == ["module.py:3: f'No node {name}.'", "module.py:4: no value for all"]
    assert found.texts.keys() == {"{count} of {all}", "fine", "{n} left"}


def test_every_key_is_used(shown: Shown) -> None:
    """Those of errors, causes and checks stand in the code without the name of their file."""
    for path in sorted(TEXTS.glob("en/*.toml")):
        before = "" if path.stem in ("errors", "follow") else f"{path.stem}."
        keys = read("en", path.stem) if path.stem not in ("explain", "checks", "logs") else {}
        left = [
            key
            for key in keys
            if not {f"{before}{key}", f"{before}{key}.", f"follow.{key}"} & shown.constants
        ]
        assert set(left) <= {"titles"}, path
    assert set(read("en", "errors")["titles"]) <= shown.errors


@pytest.mark.parametrize("area", sorted(path.stem for path in TEXTS.glob("en/*.toml")))
def test_every_key_has_a_translation_with_the_same_blanks(area: str) -> None:
    english, chinese = texts_in("en", area), texts_in("zh", area)
    assert chinese.keys() <= english.keys()
    missing = [key for key in english.keys() - chinese.keys() if not is_command(english[key])]
    assert not missing, f"ko_tui/texts/zh/{area}.toml lacks: {', '.join(sorted(missing))}"
    for key, text in chinese.items():
        assert blanks(text) <= blanks(english[key]), key


def test_no_explanation_has_the_name_of_another_file() -> None:
    """It would be looked up there."""
    areas = {path.stem for path in TEXTS.glob("en/*.toml")}
    assert not areas & {key.partition(".")[0] for key in read("en", "explain")}


def is_command(text: str) -> bool:
    return COMMAND.fullmatch(text.strip()) is not None or not re.search(
        r"[A-Za-z]{2}", re.sub(r"{[^{}]*}", "", text)
    )


def blanks(template: str) -> set[str | None]:
    return {name for _, name, _, _ in Formatter().parse(template)} - {None}


def files() -> Iterator[tuple[str, dict[str, str]]]:
    for path in [CHINESE / "places.toml", *sorted(CHINESE.glob("interface/*.toml"))]:
        yield path.name, tomllib.loads(path.read_text(encoding="utf-8"))


def test_the_blanks_are_the_same() -> None:
    for _, texts in files():
        for english, chinese in texts.items():
            if "{" in english:
                assert blanks(chinese) <= blanks(english), english


def test_no_english_text_is_in_two_files() -> None:
    seen: dict[str, str] = {}
    for name, texts in files():
        for text in texts:
            assert text not in seen, f"{text} is in {seen[text]} and in {name}"
            seen[text] = name


def test_nothing_is_left_over(shown: Shown) -> None:
    """Words of tables and states (terms.toml, places.toml) are constants in the code."""
    known = shown.texts.keys() | shown.constants
    left = [f"{name}: {text}" for name, texts in files() for text in texts if text not in known]
    assert not left, "no longer in the code:\n" + "\n".join(left)


@pytest.mark.parametrize(
    ("english", "chinese"),
    [
        ("Next problem", "下一个问题"),
        (Phrase("  priority {priority}", priority=100), "  优先级 100"),
        (Phrase("{count:,} items", count=2000), "2,000 项"),
        (Phrase.of("network_map.subnets", count=2), "2 个子网"),
        (plural(2, "{count} item", "{count:,} items"), "2 项"),
        (join("; ", (Phrase("{count:,} items", count=2), "n1")), "2 项；n1"),
        (Phrase("{title}: {what}", title=Phrase("Pods"), what="n1"), "Pod：n1"),
        ("prod/api-6b9f7", "prod/api-6b9f7"),
        ("没有节点 'a'。", "没有节点 'a'。"),
    ],
)
def test_a_text_is_found_by_its_template(english: str, chinese: str) -> None:
    assert tr(english) == english
    speak("zh")
    assert tr(english) == chinese


def _help_texts(options: Options) -> Iterator[str]:
    for form, what in options.items():
        if isinstance(what, str):
            yield what
        else:
            yield from (form.removeprefix(ONE_OF), *_help_texts(what))


def test_help_is_translated() -> None:
    """The texts of argparse itself are those of Python 3.11."""
    own = ["usage: ", "options", "positional arguments", "show this help message and exit", "commands:"]
    own += ["show program's version number and exit"]
    own += ["Troubleshoot Kube-OVN networks. Without a command the terminal UI starts."]
    texts = [*own, *_help_texts({**GLOBAL, **SCREEN}), *(summary for _, summary in WORDS.values())]
    for name in dict.fromkeys(name for name, _ in WORDS.values()):
        module = import_module(name)
        texts += [module.SUMMARY, *_help_texts(module.OPTIONS)]
    wanted = {" ".join(text.split()) for text in texts} - {"", argparse.SUPPRESS}
    differing = sorted(wanted ^ read("zh", "help").keys())
    assert not differing


def test_help_is_in_the_language_of_the_interface(capsys: pytest.CaptureFixture[str]) -> None:
    for words in (["--help"], ["trace", "--help"]):
        with pytest.raises(SystemExit):
            main(["--lang", "zh", *words])
        said = capsys.readouterr().out
        assert "选项" in said and "显示此帮助并退出" in said
        assert not re.search(r"\b(the|and|with|of)\b", said)


def test_a_phrase_takes_its_values_in_every_language() -> None:
    speak("zh")
    try:
        assert tr(Phrase("from {peer}"), peer="default/client") == "来自 default/client"
    finally:
        speak("en")
