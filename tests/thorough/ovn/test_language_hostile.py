"""No text makes the parsers raise anything but their own errors, and no text is too long for them."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ko_tui.ovn.language import action_parser, actions, match_parser
from ko_tui.ovn.language.arguments import ActionError
from ko_tui.ovn.language.symbols import table
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from tests.lab.differential.language.generate import Generator
from tests.lab.differential.language.samples import NOISE, TEMPLATES

words = st.sampled_from([*NOISE, *table("26.03"), *TEMPLATES])
noisy = st.one_of(
    st.text(),
    st.lists(words, max_size=25).map(" ".join),
    st.lists(words, max_size=25).map("".join),
    st.lists(st.one_of(words, st.text(max_size=3)), max_size=20).map(" ".join),
)
versions = st.sampled_from(KNOWN)


@given(noisy, versions)
@settings(deadline=None, max_examples=400)
def test_matches_raise_only_their_own_error(text: str, version: OvnVersion) -> None:
    try:
        tree = match_parser.parse(text, version=version)
    except match_parser.ExpressionError as error:
        assert 0 <= error.offset <= len(text)
        assert match_parser.parse_or_none(text, version) is None
        return
    assert match_parser.parse(str(tree), version=version) == tree


@given(noisy, versions, st.integers(0, 40), st.sampled_from(["ingress", "egress"]))
@settings(deadline=None, max_examples=400)
def test_actions_raise_only_their_own_error(
    text: str, version: OvnVersion, at: int, pipeline: actions.Pipeline
) -> None:
    lenient = action_parser.parse(text, version=version, pipeline=pipeline, table=at, strict=False)
    assert lenient
    actions.to_text(lenient)
    try:
        made = action_parser.parse(text, version=version, pipeline=pipeline, table=at)
    except ActionError as error:
        assert 0 <= error.offset <= len(text)
        return
    assert lenient == made
    assert action_parser.parse(actions.to_text(made), version=version, pipeline=pipeline, table=at) == made


@pytest.mark.parametrize("seed", range(3))
def test_generated_texts_come_back(seed: int) -> None:
    generator = Generator(seed + 100, "25.03")
    good = 0
    for _ in range(1500):
        match, action = generator.match(), generator.actions()
        try:
            tree = match_parser.parse(match)
        except match_parser.ExpressionError:
            assert match_parser.parse_or_none(match, DEFAULT) is None
        else:
            good += 1
            assert match_parser.parse(str(tree)) == tree
            assert match_parser.parse_or_none(match, DEFAULT) == tree
        try:
            made = action_parser.parse(action)
        except ActionError:
            assert action_parser.parse(action, strict=False)
        else:
            assert action_parser.parse(actions.to_text(made)) == made
            assert action_parser.parse(action, strict=False) == made
    assert good > 300
