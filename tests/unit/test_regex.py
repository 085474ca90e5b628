"""Regular expressions that are compiled at their first use."""

from __future__ import annotations

import re
from concurrent.futures import ThreadPoolExecutor

from ko_tui.util.regex import compiled_later, regex


def test_other_threads_compile_while_a_library_is_imported() -> None:
    with compiled_later(), ThreadPoolExecutor(1) as other:
        assert not isinstance(re.compile("a"), re.Pattern)
        assert other.submit(lambda: regex("b+").match("bb")[0]).result() == "bb"
        assert isinstance(other.submit(lambda: re.compile("c", flags=re.I)).result(), re.Pattern)
    assert isinstance(re.compile("a"), re.Pattern)
