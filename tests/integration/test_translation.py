"""The tests of ``tests/unit/test_translation.py`` that start a process or open a socket."""

from __future__ import annotations

from tests.integration.test_imports import loaded_by
from tests.unit.test_translation import english_again

__all__ = ["english_again"]


def test_english_reads_no_file() -> None:
    assert "tomllib" not in loaded_by("from ko_tui.texts import tr; tr('Pods')")


def test_the_first_paint_reads_one_file() -> None:
    code = "from ko_tui.texts import read, speak, tr; speak('zh'); tr('Pods'); tr('NAMESPACE')"
    assert "ko_tui.texts" in loaded_by(f"{code}; assert read.cache_info().currsize == 1")
