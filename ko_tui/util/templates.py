"""Fill in text templates: quote the values that a shell will get, and space the result as Chinese requires."""

from collections.abc import Mapping
from functools import cache
from shlex import quote
from string import Formatter

from ko_tui.util.regex import regex

_PROGRAM = (
    r"kubectl|ko-tui|conntrack -D|ethtool|ovs-vsctl"
    r"|(?:ip|tc)(?: -s)* (?:link|neigh|route|qdisc|filter(?= show))"
)
# A command runs to the end of its sentence or clause. A dot after a space is an argument.
_OPEN_COMMAND = regex(rf"\b(?:{_PROGRAM}) (?>(?:(?!(?<! )[.:;)] |[。：；，）]).)*)$")
_LINE_BREAKS = {
    ord(each): ascii(each)[1:-1] for each in "\n\r\v\f\x1c\x1d\x1e\x85\u2028\u2029"
}  # str.splitlines
_WIDE_PUNCTUATION = (("\u3000", "\u303f"), ("\uff01", "\uff5e"), ("\u2018", "\u201d"))


def fill(template: str, values: Mapping[str, object]) -> str:
    """Return ``template`` with its placeholders replaced, as ``str.format`` does.

    A plain string inside a command, as in ``kubectl get pod {name}``, is quoted for a shell. The items of a list or
    tuple are separated by commas. A space of the template is dropped between two Chinese characters.
    Only a template can start a line: a line break in a plain value is escaped. Raises KeyError if a value is missing.
    """
    values = _prepare(template, values)
    if template.isascii() and (text := template.format_map(values)).isascii():
        return text
    text = ""
    for literal, name, format_spec, conversion in _parse(template):
        text += literal[1:] if literal[:1] == " " and _omits_space(text[-1:], literal[1:2]) else literal
        if name is not None:
            value = _format(values[name], format_spec, conversion)
            if literal[-1:] == text[-1:] == " " and _omits_space(text[-2:-1], value[:1]):
                text = text[:-1]
            text += value
    return text


def placeholders(template: str) -> set[str]:
    """Return the names of the placeholders of a template."""
    return {name for _, name, _, _ in _parse(template) if name is not None}


def _prepare(template: str, values: Mapping[str, object]) -> dict[str, object]:
    """Return the values with lists joined, line breaks escaped, and strings quoted where they are part of a command."""
    prepared = {
        name: ", ".join(map(str, value)) if isinstance(value, list | tuple) else value
        for name, value in values.items()
    }
    for name, value in prepared.items():
        if (type(value) is str or isinstance(value, Exception)) and not str(value).isprintable():
            prepared[name] = str(value).translate(_LINE_BREAKS)
    for name, is_quoted in _command_placeholders(template).items():
        value = prepared[name]
        # A subclass of str is a finished text, such as a whole command.
        if type(value) is str and value:
            prepared[name] = value.replace("'", "'\"'\"'") if is_quoted else quote(value)
    return prepared


@cache
def _command_placeholders(template: str) -> Mapping[str, bool]:
    """Return the placeholders that are part of a command, and whether each is between single quotes."""
    text = ""
    is_quoted = {}
    for literal, name, _, conversion in _parse(template):
        text += literal
        if name and not conversion and (command := _OPEN_COMMAND.search(text)):
            is_quoted[name] = command[0].count("'") % 2 == 1
        text += "x"
    return is_quoted


def _format(value: object, format_spec: str | None, conversion: str | None) -> str:
    if conversion:
        value = ascii(value) if conversion == "a" else repr(value)
    return format(value, format_spec) if format_spec else str(value)


@cache
def _parse(template: str) -> tuple[tuple[str, str | None, str | None, str | None], ...]:
    return tuple(Formatter().parse(template))


@cache
def _omits_space(left: str, right: str) -> bool:
    """Return whether two characters are written without a space between them."""
    if _is_wide_punctuation(left) or _is_wide_punctuation(right):
        return True
    return _is_chinese(left) and _is_chinese(right)


def _is_chinese(character: str) -> bool:
    return "\u3400" <= character <= "\u9fff"


def _is_wide_punctuation(character: str) -> bool:
    return any(first <= character <= last for first, last in _WIDE_PUNCTUATION)
