"""No text is too long for the parsers of matches and actions."""

import pytest

from ko_tui.ovn.language import action_parser, match_parser
from ko_tui.ovn.language import match as expression
from ko_tui.ovn.language.arguments import ActionError

MEGABYTE = 1 << 20
PIECES = 1 << 16  # of one kind: enough for work that grows with their square to end in the time-out


LONG = {
    "spaces": " ",
    "parentheses": "(",
    "bangs": "!",
    "braces": "{",
    "terms": "ip4 && ",
    "or": "reg0[0] || ",
    "set": "reg0 == {1, ",
    "quotes": '"',
    "escapes": '"\\u0041',
    "backslashes": "\\",
    "hex": "a",
    "digits": "9",
    "colons": ":",
    "dots": "1.",
    "slashes": "1/",
    "comments": "/*",
    "line": "//",
    "clone": "clone { ",
    "closed": "clone { }; ",
    "log": 'log(name="x",',
    "backends": "ct_lb(backends=1.2.3.4,",
    "semicolons": ";",
    "unknown": "what(ever); ",
    "assignments": "reg0 = 1; ",
    "groups": "(ip4 || ip6) && ",
    "mixed": "(ip4 && ",
    "nul": "\0",
    "wide": "汉",
}
# Something may look for their end from each of them, at a speed that only a long text makes slow.
OPEN = ("quotes", "escapes", "comments", "line")


@pytest.mark.sample(cases=2)
@pytest.mark.timeout(120)
@pytest.mark.parametrize("name", LONG)
def test_long_texts_are_read(name: str) -> None:
    piece = LONG[name]
    most = MEGABYTE // len(piece)
    text = piece * (most if name in OPEN else min(most, PIECES))
    try:
        match_parser.parse(text)
    except match_parser.ExpressionError as error:
        assert 0 <= error.offset <= len(text)
    try:
        action_parser.parse(text)
    except ActionError as error:
        assert 0 <= error.offset <= len(text)
    assert action_parser.parse(text, strict=False)


def test_a_megabyte_is_parsed() -> None:
    ands = " && ".join(["reg0[0]"] * (MEGABYTE // 11))
    tree = match_parser.parse(ands)
    assert isinstance(tree, expression.And)
    assert str(tree) == ands
    listed = (
        "ip4.src == {"
        + ", ".join(f"10.{i >> 16}.{i >> 8 & 255}.{i & 255}" for i in range(MEGABYTE // 14))
        + "}"
    )
    assert str(match_parser.parse(listed)) == listed
    made = action_parser.parse("reg0 = 1; " * (MEGABYTE // 10))
    assert len(made) == MEGABYTE // 10
