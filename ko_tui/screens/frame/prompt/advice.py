"""The commands in advice, as they are typed on a screen: ``ko-tui --demo why web`` is ``:why web``."""

import re

from ko_tui.command_list import QUERIES
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
lazy from ko_tui.backend.access.cluster.options import SessionOptions

_SHELL_ONLY = regex(
    r"(?:reload|log|cleanup|snapshot|mcp|completion|options|version|[ns]b (?:backup|kick|restore))(?![\w-])"
)
_COMMAND = regex(
    r"(?<![\w-])ko-tui(?P<options>(?: --demo| --no-cache| --[\w-]+ (?:'[^']*'|[^\s'-]\S*))*?) "
    rf"(?P<name>{'|'.join(QUERIES)})(?![\w-])"
)
_ADVISED = regex(rf"(?:^|[ ：]):((?:{'|'.join(QUERIES)})(?: .*?)?)(?:[.;,](?: |$)|[。；，]|$)")
_BARE_COLON = regex(r"(?i)(?<!run)(?<!usage)(?<!运行|用法)(?:: |：)$")
_ALL_OPTION = regex(r"(?<=[(（])--all(?=[)）])")
_NAMESPACE = regex(r" --namespace (\S+)")
_REDIRECTION = regex(r"(?:(?!\. ).)* [|>] ")


def needs_shell(line: str) -> bool:
    """Return whether a command, from its name on, changes the cluster, writes files or is about the shell."""
    return bool(_SHELL_ONLY.match(line))


def screen_advice(text: str, options: SessionOptions | None) -> str:
    """Return a text with ``:NAME`` for each command that can run on the screen of a session.

    The hint ``(--all)`` names the key that has the same effect on every screen.
    """
    own = options.invocation.removeprefix("ko-tui") if options else ""

    def restyle(command: re.Match[str]) -> str:
        line = text[command.start("name") :]
        is_same_session = _NAMESPACE.sub("", command["options"]) in ("", _NAMESPACE.sub("", own))
        if not is_same_session or needs_shell(line) or _REDIRECTION.match(line):
            return command[0]
        namespace = _NAMESPACE.search(command["options"])
        typed = f":{command['name']}"
        if namespace and not command["name"].endswith("ctl"):  # all words after a tool are its own
            typed += f" -n {namespace[1]}"
        lacks_verb = _BARE_COLON.search(text, 0, command.start())
        return str(tr("type {command}", command=typed)) if lacks_verb else typed

    return _ALL_OPTION.sub(tr("press z"), _COMMAND.sub(restyle, text))


def advised_command(text: str) -> str:
    """Return the first ``:`` command in a text, without the colon; "" if there is none."""
    match = _ADVISED.search(text)
    return match[1] if match else ""
