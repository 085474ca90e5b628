"""The JSON Schema of a query's result. It has only the top-level keys, since an assistant reads all of it."""

from collections.abc import Mapping, Sequence
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

from msgspec import Struct, UnsetType

from ko_tui.backend.commands.query import Query, Result, json_keys

_JSON_TYPES: tuple[tuple[type | tuple[type, ...], str], ...] = (
    (NoneType, "null"),
    (bool, "boolean"),
    (str, "string"),
    ((int, float), "number"),
    ((Struct, Mapping), "object"),
    (Sequence, "array"),
)
"""A subclass comes before its base: a ``bool`` is an ``int``, and a ``str`` is a ``Sequence``."""


def result_properties(query_type: type[Query[Result]]) -> dict[str, Any]:
    """Return the schema of each key of a query's result. Of several result types, any key may be present."""
    (generic_base,) = query_type.__orig_bases__  # type: ignore[attr-defined]
    properties: dict[str, Any] = {}
    for result_type in _union_members(get_args(generic_base)[0]):
        for key, schema in _struct_properties(result_type).items():
            properties[key] = schema if properties.get(key, schema) == schema else {}
    return properties


def _struct_properties(struct: type[Struct]) -> dict[str, Any]:
    fields = _type_hints(struct)
    properties = {}
    for name, key in json_keys(struct).items():
        hint = fields.get(name)
        if isinstance(attribute := getattr(struct, name, None), property):
            hint = _type_hints(attribute.fget).get("return")
        types = {_json_type(member) for member in _union_members(hint) if member is not UnsetType}
        properties[key] = {} if "" in types else {"type": sorted(types)}
    return properties


def _type_hints(owner: Any) -> dict[str, Any]:
    try:
        return get_type_hints(owner)
    except NameError:  # a name that is imported only for the type checker
        return {}


def _union_members(hint: Any) -> tuple[Any, ...]:
    return get_args(hint) if get_origin(hint) in (Union, UnionType) else (hint,)


def _json_type(hint: Any) -> str:
    """Return the JSON type for an annotation; "" if it is unknown."""
    origin = get_origin(hint) or hint
    if origin is Literal:
        origin = type(get_args(hint)[0])
    if not isinstance(origin, type):
        return ""
    return next((name for base, name in _JSON_TYPES if issubclass(origin, base)), "")
