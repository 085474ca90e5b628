"""Completion of the ``:`` line: the names of commands, then their options and arguments."""

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.access.cluster.tool_calls import TOOLS
from ko_tui.backend.commands.query_fields import query_fields
from ko_tui.backend.paths.trace.request import SETTINGS
from ko_tui.command_list import QUERIES
from ko_tui.ovn.explain.glossary import TOPICS, term_names
from ko_tui.screens.console.completion import Suggestion, complete_tool_call
from ko_tui.screens.frame.prompt.advice import needs_shell
from ko_tui.screens.frame.prompt.command_routes import query_name
from ko_tui.screens.frame.prompt.completion_names import request_names
from ko_tui.screens.frame.prompt.file_names import complete_path
from ko_tui.screens.registry import commands_here
from ko_tui.screens.trace.fields import BY_NAME
from ko_tui.syntax.global_options import COMMON_OPTIONS
from ko_tui.syntax.query_parser import CommandLineParser
from ko_tui.texts.catalog import read_texts
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
from ko_tui.widgets.commands import EVERYWHERE, Command, by_colon
from ko_tui.widgets.prompt import Completer
lazy from ko_tui.screens.frame.worker import WorkerScreen

MAX_NAMES = 200
PROTOCOLS = ("tcp", "udp", "icmp", "sctp", "arp request", "nd")
_FILE_FOLLOWS = regex(r"(?:capture|tcpdump) (?:.* )?-w")
_LEAD_IN = regex(r".*(?:: |：)")  # "Go to Pods: " would repeat the name beside it


def completer(screen: WorkerScreen, file_suffixes: Sequence[str] = ()) -> Completer:
    """Return the completer for the ``:`` line of a screen, which saves files with these suffixes."""
    commands = [command for _, command in commands_here(screen) if command.colon]
    return partial(_complete, screen, commands, file_suffixes)


def _complete(
    screen: WorkerScreen, commands: Sequence[Command], file_suffixes: Sequence[str], text: str
) -> Sequence[Suggestion]:
    name, space, args = text.lstrip().partition(" ")
    if not space:
        return [*_screen_commands(commands, name), *_query_commands(name)]
    command = by_colon(name, commands)
    before, _, last = text.rpartition(" ")
    if options := _options(name, command, last):
        return [(f"{before} {option} ", "option") for option in options]
    if _FILE_FOLLOWS.fullmatch(before.strip()):
        return [(f"{before} {path}", "file") for path in complete_path(last)]
    if command is None:
        return complete_tool_call(text, screen.ko.completion_names) if name in TOOLS else ()
    if command.complete == "file":
        terms = [(f"{name} {term}", "term") for term in _terms(command, args)]
        return terms + [
            (f"{name} {file}", _file_kind(file, file_suffixes))
            for file in _files(command, args, file_suffixes)
        ]
    request_names(screen, command.complete)
    return [(f"{name} {rest}", kind) for rest, kind in _arguments(screen, command, args)]


def _file_kind(name: str, suffixes: Sequence[str]) -> str:
    return tr("snapshot (K)") if ".kosnap" in suffixes and name.endswith(".kosnap") else "file"


def _screen_commands(commands: Sequence[Command], typed: str) -> list[Suggestion]:
    suggestions = []
    for command in sorted(commands, key=lambda command: command.colon[0]):
        if name := next((name for name in command.colon if name.startswith(typed)), ""):
            text = f"{name} " if command.usage else name
            summary = _LEAD_IN.sub("", tr(command.summary))
            suggestions.append((text, f"{summary}  {command.usage}".strip()))
    return suggestions


def _query_commands(typed: str) -> list[Suggestion]:
    """Return the commands of the command line that have no screen command of their name; none for an empty line."""
    names = [name for name in QUERIES if typed and not needs_shell(name) and not by_colon(name, EVERYWHERE)]
    return [(f"{name} ", tr(QUERIES[name].summary)) for name in names if name.startswith(typed)]


def _options(name: str, command: Command | None, typed: str) -> list[str]:
    """Return the options of a command that begin with a word; none unless it begins with a dash."""
    name = query_name(name, command)
    if not typed.startswith("-") or not name or name in TOOLS:
        return []
    parser = CommandLineParser(name)
    omitted = {option.flag for option in COMMON_OPTIONS if not option.short}
    omitted.update(*(field.flags for field in query_fields(parser.query_type) if field.parameter.hidden))
    return sorted(flag for flag in parser.flags if flag.startswith(typed) and flag not in omitted)


def _terms(command: Command, typed: str) -> list[str]:
    """Return the terms of OVN that complete the argument of ``:explain``."""
    if "explain" not in command.colon or not typed:
        return []
    return [term for term in (*term_names(), *TOPICS) if term.startswith(typed)]


def _files(command: Command, args: str, suffixes: Sequence[str]) -> list[str]:
    """Return the arguments of a command that takes a file, with the file name completed."""
    paths = complete_path(args)
    if "save" in command.colon and paths in ([], [args]):
        return _other_formats(args, suffixes)
    return paths


def _other_formats(typed: str, suffixes: Sequence[str]) -> list[str]:
    """Return a file name with each suffix, the typed one last."""
    current = next(filter(typed.endswith, suffixes), "")
    others = [suffix for suffix in suffixes if suffix != current]
    if not typed or typed.endswith("/") or not others:
        return []
    return [typed.removesuffix(current) + suffix for suffix in (*others, current)]


def _arguments(screen: WorkerScreen, command: Command, args: str) -> list[Suggestion]:
    """Return the arguments of a command with their last word completed."""
    if command.complete == "theme":
        return [(name, "theme") for name in match_names(["ansi", *sorted(screen.app.available_themes)], args)]
    before, _, last = args.rpartition(" ")
    lead = f"{before} " if before else ""
    suggestions = [(lead + word, kind) for word, kind in _next_words(screen, command, before, last)]
    if command.usage and not (args or suggestions):
        return [("", command.usage)]
    return suggestions


def _next_words(screen: WorkerScreen, command: Command, before: str, last: str) -> list[Suggestion]:
    names = screen.ko.completion_names
    words = before.split()
    if command.complete == "trace":
        return _trace_words(names.get("endpoint", []), words, last)
    if not before:
        return [(name, command.complete) for name in match_names(names.get(command.complete, []), last)]
    if command.complete == "datapath" and len(words) == 1 and not last.startswith("/"):
        # Until the datapath is opened, the stages of every release are offered.
        stages = names.get(f"stage {before}") or list(read_texts("ovn/stages"))
        return [(stage, "stage") for stage in match_names(stages, last)]
    return []


def _trace_words(endpoints: Sequence[str], words: Sequence[str], last: str) -> list[Suggestion]:
    """Complete ``SOURCE DESTINATION [PROTOCOL] [SETTING=VALUE ...]``."""
    if len(words) < 2:
        return [(name, "to" if words else "from") for name in match_names(endpoints, last)]
    if "=" in last:
        return _setting_values(last)
    settings = [(f"{setting.option}=", "setting") for setting in SETTINGS if setting.option.startswith(last)]
    if set(words[2:]).isdisjoint(PROTOCOLS):
        return [(protocol, "protocol") for protocol in PROTOCOLS if protocol.startswith(last)] + settings
    return settings


def _setting_values(typed: str) -> list[Suggestion]:
    name, _, value = typed.partition("=")
    setting = BY_NAME.get(name.replace("-", "_"))
    choices = setting.choices if setting is not None else ()
    return [
        (f"{name}={choice}", "setting") for choice in choices if choice.startswith(value) and choice != "auto"
    ]


def match_names(names: Sequence[str], typed: str) -> list[str]:
    """Return the names that begin with a text, then those that contain it; at most MAX_NAMES."""
    typed = typed.lower()
    matches = [name for name in names if name.lower().startswith(typed)]
    if len(matches) < MAX_NAMES:
        matches += [name for name in names if name.lower().find(typed) > 0]
    return matches[:MAX_NAMES]
