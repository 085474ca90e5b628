"""Types of values in file notation (RFC 7047, section 5.1), for structs that decode a large table quickly."""

Strings = str | tuple[str, tuple[str, ...]]
"""A set of strings: its only member, or "set" and the members."""
StringMap = tuple[str, tuple[tuple[str, str], ...]]
Reference = tuple[str, str | tuple[tuple[str, str], ...]]
"""An optional reference: "uuid" and a UUID, or "set" and at most one reference."""
NO_STRINGS: Strings = ("set", ())
NO_PAIRS: StringMap = ("map", ())
NO_REFERENCE: Reference = ("set", ())


def members(strings: Strings) -> tuple[str, ...]:
    """Return the members of a set of strings."""
    return (strings,) if isinstance(strings, str) else strings[1]


def referenced(reference: Reference) -> str:
    """Return the UUID of a reference, or "" if it is empty."""
    target = reference[1]
    if isinstance(target, str):
        return target
    return target[0][1] if target else ""
