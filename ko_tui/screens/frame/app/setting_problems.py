"""Find the names in the settings that the screens do not have: keys, columns and themes."""

from collections.abc import Iterator

from textual.theme import BUILTIN_THEMES

from ko_tui.config import Settings, resolve_theme
from ko_tui.screens.frame.app.themes import THEMES
from ko_tui.texts.i18n import tr
from ko_tui.util.suggestions import correction
from ko_tui.widgets.keymap import keymap_problems
lazy from ko_tui.screens.pods.columns import default_columns, optional_columns


def setting_problems(settings: Settings) -> Iterator[str]:
    """Yield a sentence for each mistake. The setting is then ignored, or that part of it."""
    themes = [*(theme.name for theme in THEMES), *BUILTIN_THEMES]
    if resolve_theme(settings.theme, {}) not in themes:
        hint = correction(settings.theme, themes, tr("Use auto, ko-night, ko-day or ansi."))
        yield tr("Unknown theme: {theme}. {hint}", theme=settings.theme, hint=hint)
    if settings.column_titles:
        known = [column.title for column in (*default_columns({}), *optional_columns())]
        if unknown := [title for title in settings.column_titles if title not in known]:
            yield tr(
                "Unknown in pod_columns: {names}. The columns are {known}.",
                names=", ".join(unknown),
                known=", ".join(known),
            )
    yield from keymap_problems(settings.keys)
