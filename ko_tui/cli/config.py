"""``ko-tui config``: every setting with its documentation, and every key."""

from pathlib import Path
from typing import Annotated, ClassVar

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, Query, TextResult, option
from ko_tui.config import Settings, config_path, format_settings, load
lazy from ko_tui.cli.key_list import list_keys
lazy from ko_tui.screens.frame.app.setting_problems import setting_problems


class ShowConfig(Query[TextResult], frozen=True):
    """Show the configuration: every setting with what it does, its value, and the ids of all keys."""

    defaults: Annotated[bool, option("print the default configuration", exclusive=True)] = False
    keys: Annotated[bool, option("print every key with its id for [keys]", exclusive=True)] = False

    output_formats: ClassVar = ()

    def uses_cluster(self, options: SessionOptions) -> bool:
        return False

    def execute_offline(self, options: SessionOptions, cancel: Cancel, frontend: Frontend) -> TextResult:
        file = Path(options.config) if options.config else None
        settings = Settings() if self.defaults else load(file, frontend.note)
        if settings.keys or settings.pod_columns or settings.theme != Settings.theme:
            for problem in setting_problems(settings):
                frontend.note(problem)
        if self.keys:
            return TextResult(list_keys(settings.keys), ok=True)
        return TextResult(format_settings(settings, file or config_path()), ok=True)
