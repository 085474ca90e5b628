"""Unquoted YAML values as kubectl reads them. Unlike in PyYAML, ``y`` and ``1e3`` are not strings, but dates are."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any

import yaml

from ko_tui.util.yaml_reader import SafeLoader

_TAG = "tag:yaml.org,2002:"
_BOOLEAN = re.compile(r"[yYnN]\Z")
_NUMBER = re.compile(
    r"[-+]?(0[xX][\da-fA-F_]+|0[oO][0-7_]+|0[bB][01_]+|(\.\d+|\d[\d_]*(\.[\d_]*)?)([eE][-+]?\d{1,2})?)\Z"
)
_SAME_TAGS = {_TAG + name for name in ("bool", "null", "merge")}


class GoLoader(SafeLoader):  # type: ignore[misc]
    """Reads what go-yaml 2 does."""

    bool_values = {**SafeLoader.bool_values, "y": True, "n": False}
    yaml_implicit_resolvers = {
        first: [(tag, pattern) for tag, pattern in resolvers if tag in _SAME_TAGS]
        for first, resolvers in SafeLoader.yaml_implicit_resolvers.items()
    }


class _Dumper(yaml.SafeDumper):
    """Quotes each string that either library would read as another type."""


def dump_for_go(document: object) -> str:
    """Return a document as YAML, with its keys in their order."""
    return yaml.dump(document, Dumper=_Dumper, sort_keys=False, allow_unicode=True)


def _number(_loader: object, node: yaml.ScalarNode) -> float:
    text = node.value.replace("_", "")
    for base in (0, 8):
        with suppress(ValueError):
            return int(text, base)
    return float(text)


def _add_resolvers(resolver: Any) -> None:
    resolver.add_implicit_resolver(f"{_TAG}bool", _BOOLEAN, "yYnN")
    resolver.add_implicit_resolver(f"{_TAG}float", _NUMBER, "+-.0123456789")


_add_resolvers(GoLoader)
_add_resolvers(_Dumper)
GoLoader.add_constructor(f"{_TAG}float", _number)
