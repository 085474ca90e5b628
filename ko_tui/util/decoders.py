"""Typed decoding with msgspec that is safe in threads.

msgspec 0.22 prepares a struct type at its first use, and the process can crash if a second thread uses the type
meanwhile. So every type is prepared here, under one lock.
"""

from __future__ import annotations

import threading
from typing import Any, TypeVar, overload

import msgspec

T = TypeVar("T")

_decoders: dict[Any, msgspec.json.Decoder[Any]] = {}
_preparing = threading.Lock()


@overload
def json_decoder(target: type[T]) -> msgspec.json.Decoder[T]: ...
@overload
def json_decoder(target: Any) -> msgspec.json.Decoder[Any]: ...
def json_decoder(target: Any) -> msgspec.json.Decoder[Any]:
    """Return the JSON decoder for a type or a union of types."""
    with _preparing:
        if target not in _decoders:
            _decoders[target] = msgspec.json.Decoder(target)
        return _decoders[target]


def convert(value: Any, target: type[T]) -> T:
    """Return plain data as the given type. Raises msgspec.ValidationError if it does not fit."""
    if target not in _decoders:
        json_decoder(target)
    return msgspec.convert(value, target)


def without_nulls(value: Any) -> Any:
    """Return JSON without the fields and list entries that are null."""
    if isinstance(value, dict):
        return {name: without_nulls(child) for name, child in value.items() if child is not None}
    if isinstance(value, list):
        return [without_nulls(child) for child in value if child is not None]
    return value
