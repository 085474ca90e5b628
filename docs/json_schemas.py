"""Derive the JSON Schema of a command's result from its types, by the rules of ``to_json``.

The descriptions are in ``json_fields.toml``.
"""

import inspect
import tomllib
from collections.abc import Collection, Mapping
from functools import reduce
from pathlib import Path
from types import UnionType
from typing import Any, Union, get_args, get_origin, get_type_hints

import msgspec

from ko_tui import JSON_SCHEMA
from ko_tui.backend.commands.query import Query, Result, json_keys

Schema = dict[str, Any]
DESCRIPTIONS = tomllib.loads(Path(__file__).with_name("json_fields.toml").read_text(encoding="utf-8"))
_MAPPINGS = {field: name for name, fields in DESCRIPTIONS.items() for field in fields.get("_of", ())}


def result_schema(command: str, query_type: type[Query[Result]]) -> Schema:
    """Return the schema of what a command prints with ``-o json``."""
    definitions: dict[str, Schema] = {}
    (base,) = query_type.__orig_bases__
    root = _schema(get_args(base)[0], definitions)
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": f"ko-tui {command} -o json",
        **root,
        "$defs": dict(sorted(definitions.items())),
    }


def _schema(hint: Any, definitions: dict[str, Schema]) -> Schema:
    """Return the schema of an annotation, and add the structs in it to ``definitions``."""
    origin = get_origin(hint) or hint
    args = [arg for arg in get_args(hint) if arg not in (msgspec.UnsetType, Ellipsis)]
    if origin in (Union, UnionType):
        return _any_of(args, definitions)
    if _is_subclass(origin, msgspec.Struct):
        if origin.__name__ not in definitions:
            definitions[origin.__name__] = {}  # a struct can contain itself
            definitions[origin.__name__] = _struct_schema(origin, definitions)
        return {"$ref": f"#/$defs/{origin.__name__}"}
    if _is_subclass(origin, Mapping):
        return {"type": "object", "additionalProperties": _any_of(args[1:], definitions)}
    if _is_subclass(origin, Collection) and not _is_subclass(origin, str | bytes):
        return {"type": "array", "items": _any_of(args, definitions)}
    (schema,), components = msgspec.json.schema_components([Any if hint is object else hint])
    definitions.update(components)
    return schema


def _any_of(hints: list[Any], definitions: dict[str, Schema]) -> Schema:
    schemas = [_schema(hint, definitions) for hint in dict.fromkeys(hints or [Any])]
    return {"anyOf": sorted(schemas, key=str)} if schemas[1:] else schemas[0]


def _struct_schema(struct: type[msgspec.Struct], definitions: dict[str, Schema]) -> Schema:
    hints = {key: _hint(struct, name) for name, key in json_keys(struct).items()}
    properties = {key: _schema(hint, definitions) for key, hint in hints.items()}
    if issubclass(struct, Result):
        properties = {"schema": {"const": JSON_SCHEMA}} | properties
    required = [key for key in properties if msgspec.UnsetType not in get_args(hints.get(key))]
    texts: dict[str, str] = {}
    for base in reversed(struct.__mro__):
        texts |= DESCRIPTIONS.get(base.__name__, {})
        for key in properties:
            if name := _MAPPINGS.get(f"{base.__name__}.{key}"):
                fields = {field: {} for field in DESCRIPTIONS[name] if not field.startswith("_")}
                definitions[name] = _described(fields, DESCRIPTIONS[name])
                properties[key] = {"type": "array", "items": {"$ref": f"#/$defs/{name}"}}
    if unknown := texts.keys() - properties.keys() - {"_"}:
        raise KeyError(f"json_fields.toml describes fields that {struct.__name__} lacks: {sorted(unknown)}")
    return _described(properties, texts) | {"required": required}


def _described(properties: Mapping[str, Schema], texts: Mapping[str, str]) -> Schema:
    """Return the schema of an object, with the descriptions of itself and of its properties."""

    def description(key: str) -> Schema:
        return {"description": " ".join(texts[key].split())} if texts.get(key) else {}

    described = {key: schema | description(key) for key, schema in properties.items()}
    return {"type": "object", **description("_"), "properties": described}


def _hint(struct: type, name: str) -> Any:
    """Return the annotation of a field or a property, which may have a dotted name."""
    if "." in name:
        return reduce(_hint, name.split("."), struct)
    owner = next(
        base for base in struct.__mro__ if name in vars(base) or name in inspect.get_annotations(base)
    )
    attribute = getattr(struct, name)
    if (
        getter := getattr(attribute, "fget", None)
        or getattr(attribute, "func", None)
        or (inspect.isfunction(attribute) and attribute)
    ):
        return get_type_hints(getter)["return"]
    return get_type_hints(owner)[name]


def _is_subclass(hint: Any, base: Any) -> bool:
    return isinstance(hint, type) and issubclass(hint, base)
