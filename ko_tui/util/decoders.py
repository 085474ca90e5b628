"""Typed decoding with msgspec that is safe in threads.

msgspec 0.22 prepares a struct type at its first use, and the process can crash if a second thread uses the type
meanwhile. So every type is prepared here, under one lock.
"""

import threading
from typing import Any, TypeForm, overload

import msgspec

_decoders: dict[Any, msgspec.json.Decoder[Any]] = {}
_preparing = threading.Lock()


@overload
def json_decoder[T](target: type[T]) -> msgspec.json.Decoder[T]: ...
@overload
def json_decoder(target: Any) -> msgspec.json.Decoder[Any]: ...
def json_decoder(target: Any) -> msgspec.json.Decoder[Any]:
    """Return the JSON decoder for a type or a union of types."""
    with _preparing:
        if target not in _decoders:
            _decoders[target] = msgspec.json.Decoder(target)
        return _decoders[target]


def convert[T](value: Any, target: TypeForm[T]) -> T:
    """Return plain data as the given type. Raises msgspec.ValidationError if it does not fit."""
    if target not in _decoders:
        json_decoder(target)
    converted: T = msgspec.convert(value, target)
    return converted


def convert_without_nulls[T](value: Any, target: type[T]) -> T:
    """Return :func:`convert` of data in which a null stands for an absent field or entry."""
    try:
        return convert(value, target)
    except msgspec.ValidationError:  # nulls are rare, so the data is copied only now
        return convert(without_nulls(value), target)


def without_nulls(value: Any) -> Any:
    """Return a copy of plain data without the fields and entries that are null."""
    if isinstance(value, dict):
        return {name: without_nulls(item) for name, item in value.items() if item is not None}
    if isinstance(value, list):
        return [without_nulls(item) for item in value if item is not None]
    return value
