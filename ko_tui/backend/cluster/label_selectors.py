"""Label selectors of Kubernetes as text."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import msgspec

from ko_tui.backend.objects import KubeObject
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

# -- Label and field selectors, for objects that no API server has selected --

_REQUIREMENT = regex(r"(\S+?)\s*(==|=|!=)\s*(\S*)|(\S+)\s+(in|notin)\s+\(([^)]*)\)|(!?)([\w./-]+)")
ObjectFilter = Callable[[KubeObject], bool]


def parse_label_selector(selector: str) -> ObjectFilter:
    """Return a test for a label selector: ``app=x,tier in (a,b),!old``. Raises UsageError for an invalid one."""
    # A comma within parentheses does not separate requirements.
    parts = (part.strip() for part in re.split(r",(?![^(]*\))", selector))
    tests = [_label_requirement(part) for part in parts if part]
    return lambda item: all(test(item.labels) for test in tests)


def _label_requirement(text: str) -> Callable[[Mapping[str, str]], bool]:
    match = _REQUIREMENT.fullmatch(text)
    if match is None:
        raise UsageError(tr("Invalid label selector: {text!r}.", text=text))
    if name := match[8]:
        return lambda labels: (name in labels) is not bool(match[7])
    key = match[1] or match[4]
    values = {value.strip() for value in (match[3] or match[6] or "").split(",")}
    inside = (match[2] or match[5]) not in ("!=", "notin")
    return lambda labels: (labels.get(key) in values) is inside


def parse_field_selector(selector: str) -> ObjectFilter:
    """Return a test for a field selector: ``spec.nodeName=n1,status.phase=Running``."""
    wanted = [part.partition("=") for part in selector.split(",") if part]
    return lambda item: all(_field(msgspec.to_builtins(item), path) == value for path, _, value in wanted)


def _field(tree: Any, path: str) -> str:
    for name in path.split("."):
        tree = tree.get(name) if isinstance(tree, dict) else None
    return "" if tree is None else str(tree)


OPERATORS: dict[str, Callable[[str | None, Sequence[str]], bool]] = {
    "In": lambda label, values: label in values,
    "NotIn": lambda label, values: label not in values,
    "Exists": lambda label, _: label is not None,
    "DoesNotExist": lambda label, _: label is None,
}
"""Operators of a LabelSelector, for a label's value (None: not there)."""


def selector_matches(selector: Mapping[str, Any] | None, labels: Mapping[str, str]) -> bool:
    """Return whether a LabelSelector matches; an empty one matches everything, None nothing."""
    if selector is None:
        return False
    if any(labels.get(name) != value for name, value in (selector.get("matchLabels") or {}).items()):
        return False
    return all(
        (test := OPERATORS.get(str(each.get("operator")))) is not None
        and test(labels.get(str(each.get("key"))), each.get("values") or [])
        for each in selector.get("matchExpressions") or []
    )


def format_selector(selector: Mapping[str, Any] | None) -> str:
    """Return a LabelSelector as kubectl writes it: ``role=client,tier in (a,b),!old``; "" for one that has no terms."""
    selector = selector or {}
    terms = [f"{name}={value}" for name, value in (selector.get("matchLabels") or {}).items()]
    for each in selector.get("matchExpressions") or []:
        name = each.get("key")
        values = ",".join(map(str, each.get("values") or []))
        forms = {
            "In": f"{name} in ({values})",
            "NotIn": f"{name} notin ({values})",
            "DoesNotExist": f"!{name}",
        }
        terms.append(forms.get(str(each.get("operator")), str(name)))
    return ",".join(terms)
