"""Recognize the names of address sets and port groups."""

from ko_tui.util.regex import regex

_REFERENCE = regex(r"[$@][A-Za-z_.][A-Za-z\d_.]*")
_BARE_NAME = regex(r"[A-Za-z][A-Za-z\d]*[_.][A-Za-z\d_.]+")


def is_set_reference(text: str) -> bool:
    """Return whether a text is ``$name`` or ``@name``, as a match has them."""
    return _REFERENCE.fullmatch(text) is not None


def is_set_name(text: str) -> bool:
    """Return whether a text is such a reference, or a bare name with a dot or an underscore, as Kube-OVN's have."""
    return is_set_reference(text) or _BARE_NAME.fullmatch(text) is not None
