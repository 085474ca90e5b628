"""Texts that keep their template: they are the finished English sentence, and can still be translated."""

import copy
import json
import pickle

from ko_tui.errors import UsageError
from ko_tui.texts.i18n import Phrase, english, join, set_language, tr, tr_in
from ko_tui.util.templates import fill


def test_a_phrase_is_its_english_sentence() -> None:
    phrase = tr("{count:,} flows on {node!r}", count=2000, node="n1")
    assert phrase == "2,000 flows on 'n1'"
    assert json.dumps([phrase]) == "[\"2,000 flows on 'n1'\"]"
    assert phrase.template == "{count:,} flows on {node!r}"


def test_without_values_braces_are_text() -> None:
    assert tr("tcp.dst == {80, 443}") == "tcp.dst == {80, 443}"


def test_values_are_not_read_as_templates() -> None:
    assert tr("No node {node}.", node="{count}") == "No node {count}."


def test_copies_keep_the_template() -> None:
    phrase = tr("No node {node}.", node="n{1}")
    for copied in (copy.deepcopy(phrase), pickle.loads(pickle.dumps(phrase))):
        assert (copied, copied.template, copied.values) == (phrase, phrase.template, phrase.values)


def test_joined_texts_stay_phrases() -> None:
    joined = join("; ", [tr("No node {node}.", node="n1"), "n2"])
    assert joined == "No node n1.; n2"
    assert joined.template == "{part0}; {part1}"


def test_an_error_is_made_from_templates() -> None:
    error = UsageError(tr("No node {node}.", node="a"), tr("Nodes: {known}.", known=["n1", "n2"]))
    assert (error.what, error.next_step) == ("No node a.", "Nodes: n1, n2.")
    assert isinstance(error.what, Phrase)


def test_chinese_characters_stand_without_a_space() -> None:
    assert fill("转到 {place} 页", {"place": "追踪"}) == "转到追踪页"
    assert fill("转到 {place} 页", {"place": "Trace"}) == "转到 Trace 页"
    assert fill("{count:,} 条", {"count": 2000}) == "2,000 条"


def test_a_word_has_another_translation_in_a_context() -> None:
    state = tr_in("conntrack", "new")
    set_language("zh")
    assert english(state) == english(tr("new")) == "new"
    assert tr(state) not in ("new", tr("new"))
