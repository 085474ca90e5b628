"""The words that are about ko-tui itself, as in kubectl."""

import argparse
import json
from collections.abc import Sequence

lazy from argcomplete.shell_integration import shellcode

from ko_tui import JSON_SCHEMA, __version__
from ko_tui.cli.help import exit_status_help
from ko_tui.cli.messages import note
from ko_tui.cli.parser import screen_parser
from ko_tui.command_list import QUERIES
from ko_tui.errors import UsageError
from ko_tui.syntax.global_options import COMMON_OPTIONS, without_options
from ko_tui.syntax.plugin_aliases import FIRST_WORDS
from ko_tui.texts.i18n import tr
lazy from ko_tui.cli.corrections import correction

BUILTINS = ("help", "options", "version", "completion")
SHELL_SETUP = {
    "bash": "source <(ko-tui completion bash)",
    "zsh": "source <(ko-tui completion zsh)",
    "fish": "ko-tui completion fish | source",
}


def run_builtin(name: str, before: Sequence[str], after: Sequence[str]) -> int:
    """Run a word that is not a query, and return the exit status. Raises UsageError."""
    match name:
        case "options":
            screen_parser().print_help()
        case "version":
            print(_version_text([*before, *after]))
        case "exit-status":
            print(exit_status_help())
        case "completion":
            print(_completion_script(after))
        case _ if before and after and _is_value(before[-1], name, after[0]):
            raise UsageError(
                tr("Unknown option: {name}.", name=before[-1]), tr("ko-tui options lists the options.")
            )
        case _:
            hint = correction(name, [*before, *after], BUILTINS)
            note(tr("unknown command: {word!r}. {meant}", word=name, meant=hint))
            return UsageError.exit_code
    return 0


def _is_value(previous: str, word: str, following: str) -> bool:
    """Return whether a word stands between an unknown option and a command, and is not a verb such as ``get``."""
    is_unknown = previous.startswith("--") and "=" not in previous and previous not in screen_parser().flags
    is_verb = any(word in command.synonyms for command in QUERIES.values())
    return is_unknown and following in (*QUERIES, *FIRST_WORDS) and not is_verb


def _version_text(args: Sequence[str]) -> str:
    """Return the version, in the format of ``-o`` if that is given."""
    parser = argparse.ArgumentParser("ko-tui version", add_help=False, allow_abbrev=False)
    parser.add_argument("-o", "--output", choices=("json", "yaml"))
    parser.add_argument("--json", dest="output", action="store_const", const="json")
    output_format = parser.parse_known_args(args)[0].output
    if not output_format:
        return f"ko-tui {__version__}"
    result = {"schema": JSON_SCHEMA, "ok": True, "version": __version__, "findings": []}
    if output_format == "json":
        return json.dumps(result, indent=2)
    return "\n".join(f"{key}: {json.dumps(value)}" for key, value in result.items())


def _completion_script(args: Sequence[str]) -> str:
    if not args or {"-h", "--help"} & set(args):
        heading = tr("To enable completion, add the line for your shell to its startup file:")
        return "\n  ".join([heading, *SHELL_SETUP.values()])
    if unknown := [arg for arg in without_options(args[1:], COMMON_OPTIONS) if arg.startswith("-")]:
        raise UsageError(tr("Unknown option: {name}.", name=unknown[0].partition("=")[0]))
    if args[0] not in SHELL_SETUP:
        raise UsageError(tr("Unknown shell: {shell}.", shell=args[0]), tr("Use bash, zsh or fish."))
    return shellcode(["ko-tui"], use_defaults=False, shell=args[0])
