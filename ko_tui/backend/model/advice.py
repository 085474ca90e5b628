"""Name commands in advice, and remove from it what the user has just run."""

import re
import shlex
from collections.abc import Collection, Iterable

from msgspec.structs import replace

from ko_tui.backend.model.finding import Finding
from ko_tui.texts.i18n import Phrase, ShellCommand, english
from ko_tui.util.regex import regex

_SENTENCE = regex(r"(?s).+?(?:\. |。|$)")
_PROGRAM = r"ko-tui(?: --demo| --no-cache| --[\w-]+ (?:'[^']*'|[^\s'-]\S*))*? "
# After the last argument comes the end of a clause, or a word of the sentence.
_END = r"(?=$|[.,;)](?: |$)| ?[^\x00-\x7f]| (?:and|for|lists|shows|to) )"


def shell_command(words: Iterable[str]) -> str:
    """Return a command of kubectl or ko-tui as a phrase, to which the front end adds the options of its cluster."""
    return ShellCommand("{part0}", {"part0": shlex.join(words)})


def own_command(*words: str) -> str:
    """Return a :func:`shell_command` of ko-tui."""
    return shell_command(["ko-tui", *words])


def without_commands(advice: str, commands: Collection[str]) -> str:
    """Return advice without the sentences that name one of some commands.

    A command is written without the program, as in ``why default/web``. An option such as ``--reply`` counts in a
    sentence that names no command.
    """
    if not commands or not ("ko-tui " in (text := english(advice)) or "--" in text):
        return advice
    patterns = (
        rf"^(?!.*(?:ko-tui|kubectl) ).*{command}(?![\w-])"
        if command.startswith("--")
        else _PROGRAM + re.escape(command) + _END
        for command in commands
    )
    named = re.compile("|".join(patterns), re.IGNORECASE)

    def edit(whole: str) -> str:
        return "".join(
            sentence for sentence in _SENTENCE.findall(whole) if not named.search(sentence)
        ).strip()

    return advice if edit(text) == text.strip() else Phrase("{part0}", {"part0": advice}, edit=edit)


def not_advising(finding: Finding, commands: Collection[str]) -> Finding:
    """Return a finding whose next step is :func:`without_commands`."""
    advice = without_commands(finding.next_step, commands)
    return finding if advice is finding.next_step else replace(finding, next_step=advice)
