"""Format the help of argparse in any language."""

import argparse
import textwrap
from typing import Any

from ko_tui.texts.i18n import tr
lazy from ko_tui.render.folding import wrapped


def fold_help(text: str, width: int) -> list[str]:
    """Return a text in rows of ``width`` cells. Chinese has wide characters and no spaces."""
    if text.isascii():
        return textwrap.wrap(text, width, break_on_hyphens=False)
    return wrapped(" ".join(text.split()), width)


class HelpFormatter(argparse.RawDescriptionHelpFormatter):
    """Formats help in any language."""

    def add_usage(self, usage: str | None, actions: Any, groups: Any, prefix: str | None = None) -> None:
        super().add_usage(usage, actions, groups, str(tr("usage: ")) if prefix is None else prefix)

    def _split_lines(self, text: str, width: int) -> list[str]:
        return fold_help(text, width)
