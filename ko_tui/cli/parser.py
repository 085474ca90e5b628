"""The parser of a command's words: a mistake is told in a line or two, help shows the command's own options first.

A module whose words end up with a tool in the cluster names it as TOOL: an option that is not known is one refused.
"""

from __future__ import annotations

import argparse
import re
import sys
import textwrap
from functools import partial
from types import ModuleType
from typing import Any, NoReturn

from ko_tui.cli.options import GLOBAL, add_options, help_text
from ko_tui.i18n import N_, tr

_ARGPARSE = (
    N_("unrecognized arguments: {arguments}"),
    N_("argument {name}: expected one argument"),
    N_("argument {name}: invalid choice: {value} (choose from {choices})"),
    N_("argument {name}: invalid int value: {value}"),
    N_("argument {name}: invalid float value: {value}"),
)


argparse._ = help_text  # type: ignore[attr-defined]  # its own texts, such as "options"


def fold_help(text: str, width: int) -> list[str]:
    """Return a text in rows, folded by the width of its letters: Chinese has no spaces."""
    if text.isascii():
        return textwrap.wrap(text, width)
    from ko_tui.render.lines import wrapped

    return wrapped(" ".join(text.split()), width)


class Formatter(argparse.RawDescriptionHelpFormatter):
    """Folds the texts of options in every language."""

    def _split_lines(self, text: str, width: int) -> list[str]:
        return fold_help(text, width)


class Parser(argparse.ArgumentParser):
    """Raises what goes wrong while help is printed; argparse ignores it."""

    def _print_message(self, message: str, file: Any = None) -> None:
        print(message, end="", file=file or sys.stderr, flush=True)


class WordParser(Parser):
    """For the command ``word``, whose module has SUMMARY and OPTIONS, and may have TOOL."""

    def __init__(self, word: str, module: ModuleType) -> None:
        # Each option makes a formatter, and one of unknown width looks for the terminal's; error() prints no usage.
        narrow = partial(Formatter, width=80)
        super().__init__(f"ko-tui {word}", "", formatter_class=narrow, allow_abbrev=False)
        self._module = module
        add_options(self, {**GLOBAL, **module.OPTIONS})
        self._add_query(self)
        self.set_defaults(word=word)

    def _add_query(self, parser: argparse.ArgumentParser) -> None:
        if hasattr(self._module, "QUERY"):
            from ko_tui.cli.query_parser import add_query_options

            add_query_options(parser, self._module.QUERY)

    def error(self, message: str) -> NoReturn:
        """What is wrong, and what would be right: the whole usage would push it off a small screen."""
        missing = "the following arguments are required: "
        lines: list[str] = [_of_argparse(message)]
        if message.startswith(missing):
            named = message.removeprefix(missing).split(", ")
            needed = [
                action
                for action in self._get_positional_actions()
                if (action.dest in named or action.metavar in named) and action.nargs not in ("?", "*")
            ]
            lines = [
                tr("missing argument: {names}", names=", ".join(str(a.metavar or a.dest) for a in needed))
            ]
            for action in needed:
                if action.choices:
                    choices = ", ".join(map(str, action.choices))
                    lines.append(tr("  {name}: {choices}", name=action.dest, choices=choices))
                elif action.help:
                    lines.append(f"  {action.metavar or action.dest}: {action.help}")
        tool = getattr(self._module, "TOOL", "")
        if tool and ("unrecognized" in message or "ignored explicit" in message):
            lines.append(tr("  ko-tui is read-only, so only known options are passed to {tool}.", tool=tool))
        said = "\n".join(map(tr, [*lines, tr("  See {program} --help.", program=self.prog)]))
        print(f"{self.prog}: {said}", file=sys.stderr)
        raise SystemExit(getattr(self._module, "ERROR_STATUS", 2))

    def format_help(self) -> str:
        """With a usage line of the command's own options; those of every command are in groups below."""
        from shutil import get_terminal_size

        self.formatter_class = Formatter
        summary = fold_help(help_text(self._module.SUMMARY), get_terminal_size().columns - 2)
        self.description = "\n".join(summary)
        own = argparse.ArgumentParser(prog=self.prog, add_help=False)
        add_options(own, self._module.OPTIONS)
        self._add_query(own)
        self.usage = (
            own.format_usage().removeprefix(help_text("usage: ")).rstrip().replace("%", "%%") + " [options]"
        )
        return super().format_help()


def _of_argparse(message: str) -> str:
    """Return a message of argparse's as the phrase that it was made from."""
    for template in _ARGPARSE:
        pattern = re.sub(r"\\{(\w+)\\}", r"(?P<\1>.+)", re.escape(template))
        if found := re.fullmatch(pattern, message, re.DOTALL):
            return tr(template, **found.groupdict())
    return message
