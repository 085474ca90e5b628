"""Write the JSON of nftables much as nft(8) prints it. What has no template is shown with its keys."""

from string import Formatter
from typing import Any

_SEPARATORS = {"concat": " . ", "range": "-", "&": " & ", "|": " | ", "^": " ^ "}
_TEMPLATES = (
    ("counter", "counter{packets:.0}{bytes:.0}"),
    ("ct", "ct {key}"),
    ("ct", "ct {dir} {key}"),
    ("dnat", "dnat to {addr}:{port}"),
    ("dnat", "dnat to {addr}"),
    ("fib", "fib {flags} {result}"),
    ("goto", "goto {target}"),
    ("jump", "jump {target}"),
    ("mangle", "{key} set {value}"),
    ("map", "{key} map {data}"),
    ("masquerade", "masquerade {flags}"),
    ("match", "{left} {op} {right}"),
    ("meta", "meta {key}"),
    ("payload", "{protocol} {field}"),
    ("prefix", "{addr}/{len}"),
    ("reject", "reject with {type} {expr}"),
    ("reject", "reject with {type}"),
    ("snat", "snat to {addr} {flags}"),
    ("snat", "snat to {addr}"),
    ("vmap", "{key} vmap {data}"),
)
_BY_KEYS = {
    (kind, frozenset(name for _, name, _, _ in Formatter().parse(template))): template
    for kind, template in _TEMPLATES
}


def describe(node: Any, separator: str = ",") -> str:
    """Return the text of a statement or an expression."""
    if isinstance(node, dict):
        return " ".join(_describe_item(*item) for item in node.items())
    if isinstance(node, list):
        return separator.join(map(describe, node))
    if isinstance(node, bool):
        return "exists" if node else "missing"
    return str(node)


def _describe_item(kind: str, body: Any) -> str:
    if kind in _SEPARATORS:
        return describe(body, _SEPARATORS[kind])
    if kind == "set" and isinstance(body, list):
        return f"{{ {', '.join(describe(element, ' : ') for element in body)} }}"
    if isinstance(body, dict) and (template := _BY_KEYS.get((kind, frozenset(body)))):
        return _fill(template, body, " . " if kind == "fib" else ",")
    return kind if body is None or body is True else f"{kind} {describe(body)}"


def _fill(template: str, body: dict[str, Any], separator: str) -> str:
    if body.get("op") in ("==", "in") and "&" not in body["left"]:
        template = template.replace(" {op}", "")
    return template.format_map({name: describe(value, separator) for name, value in body.items()})
