"""Exceptions as JSON."""

from pkgutil import resolve_name
from typing import Any


def encode_error(error: BaseException) -> dict[str, Any]:
    """Return the class of an error, its arguments, and those attributes that are texts, bytes or numbers."""
    plain = {
        name: _plain(value) for name, value in vars(error).items() if isinstance(value, str | int | float)
    }
    return {
        "error": f"{type(error).__module__}:{type(error).__qualname__}",
        "arguments": [_plain(value) for value in error.args],
        "attributes": plain,
        "bytes": {
            name: value.decode("latin-1") for name, value in vars(error).items() if type(value) is bytes
        },
    }


def _plain(value: object) -> object:
    return value if isinstance(value, int | float) else "".join(str(value))  # no subclass of str


def decode_error(encoded: dict[str, Any]) -> BaseException:
    """Return an error like the one that was encoded."""
    kind = resolve_name(encoded["error"])
    error = kind.__new__(kind, *encoded["arguments"])
    vars(error).update(encoded["attributes"])
    vars(error).update({name: text.encode("latin-1") for name, text in encoded["bytes"].items()})
    return error
