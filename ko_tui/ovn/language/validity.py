"""Decide whether OVN ignores a rule because of its match, cheaply enough for all rules of a cluster."""

from functools import lru_cache

from ko_tui.ovn.language.match_parser import ExpressionError, parse
from ko_tui.ovn.versions import DEFAULT, KNOWN, OvnVersion
from ko_tui.util.regex import regex

_SET_NAME = regex(r"(?<=[$@])[A-Za-z_.][A-Za-z0-9_.]*")


def is_invalid_match(match: str) -> bool:
    """Return whether no known release can parse a match. One with template variables is not judged."""
    return "^" not in match and _is_always_refused(_SET_NAME.sub("set", match))


@lru_cache(maxsize=4096)  # most matches differ only in the names of their sets
def _is_always_refused(match: str) -> bool:
    return all(syntax_error(match, version) for version in (DEFAULT, *KNOWN))


def syntax_error(match: str, version: OvnVersion = DEFAULT) -> str:
    """Return why a release cannot parse a match; "" if it can."""
    try:
        parse(match, version=version)
    except ExpressionError as error:
        return error.message
    return ""
