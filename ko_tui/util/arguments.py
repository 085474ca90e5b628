"""An argument parser whose headings are translated."""

import argparse
from collections.abc import Collection, Sequence
from typing import Any

from ko_tui.texts.i18n import N_, tr

ARGUMENTS = N_("arguments")
OPTIONS = N_("options")
OUTPUT = N_("output")


class GroupedParser(argparse.ArgumentParser):
    """Add arguments through :meth:`group`, because argparse would translate its own two headings by the locale."""

    def __init__(self, prog: str, **settings: Any) -> None:
        # argparse would colour only its part of the help, and its suggestions are not translated.
        super().__init__(prog, add_help=False, color=False, suggest_on_error=False, **settings)
        self._groups_by_title: dict[str, argparse._ArgumentGroup] = {}
        self.group(ARGUMENTS)
        self.group().add_argument("-h", "--help", action="help", help=argparse.SUPPRESS)

    @property
    def flags(self) -> Collection[str]:
        """The names of all options, such as ``-h`` and ``--help``."""
        return self._option_string_actions.keys()

    def group(self, title: str = "") -> argparse._ArgumentGroup:
        """Return the group under an English heading; for "" that of the options in daily use."""
        title = title or OPTIONS
        if title not in self._groups_by_title:
            self._groups_by_title[title] = self.add_argument_group(str(tr(title)))
        return self._groups_by_title[title]

    def parse_args(self, args: Any = None, namespace: Any = None) -> Any:
        return self._without_unknown(*self.parse_known_args(args, namespace))

    def parse_intermixed_args(self, args: Any = None, namespace: Any = None) -> Any:
        return self._without_unknown(*self.parse_known_intermixed_args(args, namespace))

    def _without_unknown(self, parsed: Any, unknown: Sequence[str]) -> Any:
        """Name unknown options without their values: a mistyped option may have a secret."""
        if options := [word.partition("=")[0] for word in unknown if word.startswith("-")] or unknown:
            self.error(f"unrecognized arguments: {' '.join(options)}")
        return parsed

    def print_help(self, file: Any = None) -> None:
        """Print the help. Unlike argparse, raise if it cannot be written."""
        print(self.format_help(), end="", file=file, flush=True)
