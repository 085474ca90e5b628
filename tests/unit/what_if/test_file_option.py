"""``what-if -f FILE``, as with kubectl."""

from __future__ import annotations

import pytest

from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.what_if.query import WhatIf
from ko_tui.command_line.query_parser import ArgumentsError, QueryParser


def parse(line: str) -> object:
    return QueryParser("what-if", WhatIf).parse_query(WhatIf.rewrite_args(line.split(), Frontend()))[0]


@pytest.mark.parametrize(
    ("line", "query"),
    [
        ("-f a.yaml", WhatIf(file="a.yaml")),
        ("--delete --filename a.yaml", WhatIf(file="a.yaml", delete=True)),
        ("--filename=a=b.yaml", WhatIf(file="a=b.yaml")),
        ("-f -", WhatIf(file="-")),
        ("-f=--pod", WhatIf(file="./--pod")),
        ("-- nbctl -f csv", WhatIf(nbctl="nbctl -f csv")),
    ],
)
def test_the_option_names_the_file(line: str, query: WhatIf) -> None:
    assert parse(line) == query


def test_a_second_file_is_not_ignored() -> None:
    with pytest.raises(ArgumentsError):
        parse("-f a.yaml -f b.yaml")
