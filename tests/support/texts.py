"""The texts of the package, for tests."""

from functools import cache
from pathlib import Path
from typing import Any

import ko_tui
from ko_tui.texts.catalog import read_texts
from ko_tui.texts.i18n import translate
from lint.translations import po_path, read_catalog

PACKAGE = Path(ko_tui.__file__).parent


@cache
def english_templates() -> tuple[str, ...]:
    """Return every English text. ``make lint`` checks that the Chinese catalogue has exactly these."""
    return tuple(str(message.id) for message in read_catalog(po_path("zh")) if message.id)


@cache
def translated_texts(language: str, file: str) -> dict[str, Any]:
    """Return the content of a file of ``ko_tui/texts`` in a language."""

    def translated(value: Any, key: str) -> Any:
        if isinstance(value, dict):
            return {name: translated(item, f"{key}.{name}") for name, item in value.items()}
        return translate(value, language, key.removeprefix("explain."))

    return translated(read_texts(file), file)
