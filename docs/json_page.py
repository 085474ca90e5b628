"""Write the reference of the JSON output from its schemas, and the keys of findings from their classes."""

import json
from collections.abc import Mapping

from docs.fault_keys import described_keys
from docs.json_schemas import Schema


def json_blocks(schemas: Mapping[str, Schema]) -> list[str]:
    """Return the paragraphs and tables for the schemas of some commands."""
    results = [f"| [`{name}`](schemas/{name}.json) | {_type(schema)} |" for name, schema in schemas.items()]
    blocks = ["## Results", "\n".join(["| Command and schema | Prints |", "|---|---|", *results]), "## Types"]
    types = {name: item for schema in schemas.values() for name, item in schema["$defs"].items()}
    for name, definition in sorted(types.items()):
        blocks += filter(None, [f"### {name}", definition.get("description"), _fields(definition)])
    return [*blocks, "## Keys of findings", _key_table()]


def _fields(definition: Schema) -> str:
    if "properties" not in definition:
        return _type(definition)
    rows = [
        f"| `{name}` | {_type(field)} | {field.get('description', '')} |"
        for name, field in definition["properties"].items()
    ]
    return "\n".join(["| Field | Type | Meaning |", "|---|---|---|", *rows])


def _type(schema: Schema) -> str:
    match schema:
        case {"$ref": reference}:
            name = reference.rpartition("/")[2]
            return f"[{name}](#{name.lower()})"
        case {"anyOf": choices}:
            return " or ".join(map(_type, choices))
        case {"enum": values}:
            return ", ".join(f"`{json.dumps(value)}`" for value in values)
        case {"const": value}:
            return f"`{json.dumps(value)}`"
        case {"items": dict(items)} if items:
            return f"list of {_type(items)}"
        case {"additionalProperties": dict(values)} if values:
            return f"map to {_type(values)}"
    return str(schema.get("type", ""))


def _key_table() -> str:
    rows = [f"| `{key}` | {title.replace('|', r'\|')} |" for key, title in described_keys().items()]
    return "\n".join(["| Key | Title |", "|---|---|", *rows])
