"""Checks of arguments and options that all tools share.

Options must be written in full, because getopt accepts abbreviations: ``--log-f=PATH`` would write a file.
"""

import re
import unicodedata
from collections.abc import Mapping, Sequence

from ko_tui.texts.i18n import tr

MAX_ARGUMENTS = 512
MAX_LENGTH = 64 * 1024  # characters of all arguments together

OptionPatterns = Mapping[str, str | None]
"""Option -> pattern of its value, or None if it takes none. A pattern that starts with ``|`` makes it optional."""
ParsedOption = tuple[str, str | None]
"""The name of an option, and its value or None."""

_LOOKALIKES = {
    "\N{MINUS SIGN}": "-",
    "\N{MODIFIER LETTER MINUS SIGN}": "-",
    "\N{LEFT SINGLE QUOTATION MARK}": "'",
    "\N{RIGHT SINGLE QUOTATION MARK}": "'",
}


class RefusedError(Exception):
    """The command is not read-only. It is checked again as a command that writes."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class NeverAllowedError(RefusedError):
    """The command is refused in every mode, also with ``--allow-write``."""


def check_characters(arguments: Sequence[str]) -> None:
    """Raise NeverAllowedError for arguments that are too long, are empty, or contain misleading characters."""
    if len(arguments) > MAX_ARGUMENTS or sum(map(len, arguments)) > MAX_LENGTH:
        raise NeverAllowedError(tr("The command line is too long."))
    for argument in arguments:
        if not argument:
            raise NeverAllowedError(tr("An argument is empty."))
        if not argument.isprintable():
            raise NeverAllowedError(tr("The argument {word!a} contains a control character.", word=argument))
        if not argument.isascii():
            _check_lookalikes(argument)


def _check_lookalikes(argument: str) -> None:
    for character in argument:
        if meant := ascii_lookalike(character):
            raise NeverAllowedError(
                tr(
                    "The argument {word!r} contains {character!r}, which only looks like {meant!r}.",
                    word=argument,
                    character=character,
                    meant=meant,
                )
            )


def ascii_lookalike(character: str) -> str:
    """Return the ASCII character that a non-ASCII character resembles, or "".

    This covers the dashes and quotes of pasted text, the full-width letters and commas of an input method, and the
    digits of other scripts.
    """
    if character.isascii():
        return ""
    category = unicodedata.category(character)
    if category in ("Pi", "Pf", "Pd"):
        return _LOOKALIKES.get(character, "-" if category == "Pd" else '"')
    if category == "Nd":
        return str(unicodedata.decimal(character))
    normalized = _LOOKALIKES.get(character) or unicodedata.normalize("NFKC", character)
    return normalized if len(normalized) == 1 and normalized.isascii() else ""


def options_first(
    arguments: Sequence[str], patterns: OptionPatterns, *, separate_values: bool = True
) -> tuple[list[ParsedOption], list[str]]:
    """Return the options before the first operand, and the arguments from that operand on.

    With ``separate_values``, the value of an option can also be the next argument. Raises RefusedError for an option
    or value that ``patterns`` does not allow.
    """
    options = []
    rest = list(arguments)
    while rest and rest[0].startswith("-"):
        options.append(_pop_option(rest, patterns, separate_values))
    return options, rest


def _pop_option(arguments: list[str], patterns: OptionPatterns, separate_values: bool) -> ParsedOption:
    """Remove the first option and its value from ``arguments``, and return them."""
    argument = arguments.pop(0)
    name, equals, value = argument.partition("=") if argument.startswith("--") else (argument, "", "")
    if name not in patterns:
        raise _unknown_option(name, patterns)
    pattern = patterns[name]
    if pattern is None:
        if equals:
            raise RefusedError(tr("The option {name} does not take a value.", name=name))
        return name, None
    if not equals:
        if pattern.startswith("|"):
            return name, None  # an optional value is never the next argument
        if not separate_values:
            raise NeverAllowedError(tr("Write the value of {name} after an equals sign.", name=name))
        if not arguments:
            raise NeverAllowedError(tr("The option {name} needs a value.", name=name))
        value = arguments.pop(0)
    if re.fullmatch(pattern, value) is None:
        raise RefusedError(tr("The value {value!r} of {name} is not allowed.", value=value, name=name))
    return name, value


def _unknown_option(name: str, patterns: OptionPatterns) -> RefusedError:
    hint = ""
    if name.startswith("--") and len(name) > 3:
        full_names = sorted(option for option in patterns if option.startswith(name))
        if full_names:
            hint = tr(" Write the option in full: {whole}.", whole=" or ".join(full_names))
    return RefusedError(tr("The option {name} is not on the allowlist.{hint}", name=name, hint=hint))


def options_anywhere(
    arguments: Sequence[str], patterns: OptionPatterns
) -> tuple[list[ParsedOption], list[str]]:
    """Return the options, wherever they are, and the operands in their order. Raises RefusedError."""
    options, rest = options_first(arguments, patterns)
    operands = []
    while rest:
        operands.append(rest[0])
        more_options, rest = options_first(rest[1:], patterns)
        options += more_options
    return options, operands


def refuse_options(operands: Sequence[str], command: str) -> None:
    """Raise RefusedError if an operand of ``command`` looks like an option."""
    for operand in operands:
        if operand.startswith("-"):
            raise RefusedError(
                tr(
                    "The argument {argument!r} of {command} looks like an option.",
                    argument=operand,
                    command=command,
                )
            )


def check_operand(
    operand: str, pattern: str, expected: str, error: type[RefusedError] = NeverAllowedError
) -> None:
    """Raise ``error`` unless an operand matches ``pattern``: anything else could be a remote, a path or an option.

    ``expected`` describes a valid operand to the user.
    """
    if re.fullmatch(pattern, operand) is None:
        raise error(tr("{word!r} is not {expected}.", word=operand, expected=expected))
