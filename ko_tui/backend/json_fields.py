"""Read fields of the JSON in a Kubernetes object. A field that is missing or null gives an empty value."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

Fields = Mapping[str, Any]


def text_field(fields: Fields, name: str) -> str:
    return str(fields.get(name) or "")


def number_field(fields: Fields, name: str) -> int:
    return int(fields.get(name) or 0)


def count_field(fields: Fields, name: str) -> float | None:
    """Return a number of addresses. Kube-OVN writes it as a number or as a string, depending on its release."""
    try:
        return float(fields[name])
    except (KeyError, TypeError, ValueError):
        return None


def texts_field(fields: Fields, name: str) -> list[str]:
    return [str(value) for value in fields.get(name) or () if value]


def entries_field(fields: Fields, name: str) -> list[Fields]:
    entries = fields.get(name)
    return [entry for entry in entries if entry is not None] if entries else []
