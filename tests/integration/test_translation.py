"""What the translations cost at the start."""

from tests.support.imports import loaded_by


def test_english_reads_no_file() -> None:
    assert not {"tomllib", "gettext"} & set(loaded_by("from ko_tui.texts.i18n import tr; tr('Pods')"))


def test_chinese_needs_no_babel() -> None:
    code = (
        "from ko_tui.texts.i18n import set_language, tr; set_language('zh'); assert tr('Status') != 'Status'"
    )
    assert "babel" not in loaded_by(code)
