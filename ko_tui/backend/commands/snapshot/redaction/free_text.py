"""Leave out free text. Replacing its words is not enough: a password can be a common word and a short number.

The results still have names and addresses, for :meth:`TextRedactor.text` to replace.
"""

import re
from functools import cache, partial

from ko_tui.backend.commands.snapshot.redaction.notations import IP, MAC
from ko_tui.backend.commands.snapshot.redaction.text import VALUE, TextRedactor
from ko_tui.backend.commands.snapshot.redaction.vocabulary import public_list, public_words
from ko_tui.util.regex import any_of, regex

_ESCAPED = r'(?>(?:[^"\\]|\\.)*)'
_OPENING = r'(?<!\\)"'  # a search from each escaped quote would take quadratic time
QUOTED = f'{_OPENING}{_ESCAPED}"'
_STRING = regex(f'{_OPENING}({_ESCAPED})"')
_ANY_ADDRESS = any_of(MAC, rf"\[?{IP}\]?(?:[:/][0-9]+)?")
_ADDRESS = regex(_ANY_ADDRESS)
_NOT_IN_LISTS = regex(r"=|[^\s,;{]\s+[^\s,;}]")
_NOT_IN_NAMES = regex(r"[\s=]")
# Where tools print a text that anyone can set. It is the only group of each pattern.
_COMMENT = regex(
    any_of(
        rf' --[\w-]+ +"({_ESCAPED})"',  # iptables
        r' --(?:comment|\w*log-prefix|string) +("(?s:.*)|\S+)',
        r' comment "([^"]*)',  # ipset, which has no escapes
        rf'"(?:comment|prefix|ifalias)": ?"({_ESCAPED})',  # the JSON of nft and ip
        r"(?m:^) +alias (.*(?:\n(?!\d+: \S+: <|    ).+)*)",  # ip
        r"\bSimple <(.*?)>?(?m:$)",  # tc
        r" \(aka (.*?)\)?(?m:$)",  # ovn-nbctl show
    )
)
_LOG_FIELDS = r"\|\d+\|\w+|\b[IWEF]\d{4} [\d:.]+ +\d+|\.(?:go|c):\d+"
_MEASUREMENT = r"\d+(?:\.\d+)?(?:%| ?(?:[mµ]s|seconds|kB|/sec)\b)|(?:d?port|priority)[ :=]+\d+"
_SHORT_NUMBER = r"(?P<word>[A-Za-z]*\d{3,5}[A-Za-z]?)(?![^\W_])"
_MESSAGE_PART = regex(
    any_of(_LOG_FIELDS, _ANY_ADDRESS, VALUE, _MEASUREMENT, _SHORT_NUMBER, r"[^\W_]+"), re.ASCII
)


def shareable_value(redactor: TextRedactor, field: str, text: str) -> str:
    """Return the value of a field, column or setting without free text.

    A text with a space or ``=`` is free text, unless it is a list or its field has a syntax of its own.
    """
    if field in public_list("messages"):
        return shareable_message(redactor, text)
    if field in public_list("expressions"):
        return with_shareable_strings(redactor, text)
    return shareable_name(redactor, text) if field == "name" or _NOT_IN_LISTS.search(text) else text


def shareable_name(redactor: TextRedactor, text: str) -> str:
    """Return a name or a list of addresses as it is, and a placeholder for any other text."""
    is_free = _NOT_IN_NAMES.search(text) and _NOT_IN_NAMES.search(_ADDRESS.sub("", text).strip(" ,"))
    return redactor.words.opaque(text) if is_free else text


def with_shareable_strings(redactor: TextRedactor, text: str) -> str:
    """Return a text in which each quoted string is a name or a placeholder."""
    return _STRING.sub(lambda string: f'"{shareable_name(redactor, string[1])}"', text)


def shareable_message(redactor: TextRedactor, message: str) -> str:
    """Return an error or a log line with ``N`` for each short number that may come from free text that it quotes."""

    def replace(part: re.Match[str]) -> str:
        word = part["word"]
        return "N" if word and word not in redactor.name_words and word not in public_words() else part[0]

    return _MESSAGE_PART.sub(replace, with_known_comments(redactor, message))


def with_known_comments(redactor: TextRedactor, output: str) -> str:
    """Return the output of a tool with a placeholder for each comment that no known program wrote."""
    return _COMMENT.sub(partial(_replace_comment, redactor), output)


def _replace_comment(redactor: TextRedactor, place: re.Match[str]) -> str:
    comment = place[place.lastindex or 0]
    known = _known_comment().fullmatch(comment)
    if known is None:
        return _with_group(place, redactor.words.opaque(comment))
    if known.lastindex and not redactor.names.issuperset(re.split("[/:]", known[known.lastindex])):
        comment = _with_group(known, redactor.words.opaque(known[known.lastindex]))
    return _with_group(place, comment)


def _with_group(match: re.Match[str], replacement: str) -> str:
    start, end = match.span(match.lastindex or 0)
    return match.string[match.start() : start] + replacement + match.string[end : match.end()]


@cache
def _known_comment() -> re.Pattern[str]:
    shapes = any_of(*map(re.escape, sorted(public_list("comments"), key=len, reverse=True)))
    return regex(shapes.replace("NAME", "([a-z0-9./:-]+)").replace("ADDRESS", _ANY_ADDRESS))
