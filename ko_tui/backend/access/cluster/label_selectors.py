"""Label and field selectors of Kubernetes, as LabelSelector objects and as text."""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypedDict

import msgspec

from ko_tui.backend.access.objects import KubeObject
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

ObjectFilter = Callable[[KubeObject], bool]

# The first parameter is the value of the label, or None if it is absent.
OPERATORS: dict[str, Callable[[str | None, Sequence[str]], bool]] = {
    "In": lambda label, values: label in values,
    "NotIn": lambda label, values: label not in values,
    "Exists": lambda label, _: label is not None,
    "DoesNotExist": lambda label, _: label is None,
}
_EQUALITY = regex(r"(\S+?)\s*(==|=|!=)\s*(\S*)")
_MEMBERSHIP = regex(r"(\S+)\s+(in|notin)\s+\(([^)]*)\)")
_EXISTENCE = regex(r"(!?)([\w./-]+)")


class LabelRequirement(TypedDict, total=False):
    """An entry of ``matchExpressions``."""

    key: str
    operator: str
    values: list[str]


class LabelSelector(TypedDict, total=False):
    """A selector in the spec of an object."""

    matchLabels: dict[str, str]
    matchExpressions: list[LabelRequirement]


def selector_matches(selector: Mapping[str, Any] | None, labels: Mapping[str, str]) -> bool:
    """Return whether a LabelSelector matches. An empty selector matches all labels, and None matches none."""
    if selector is None:
        return False
    if any(labels.get(name) != value for name, value in (selector.get("matchLabels") or {}).items()):
        return False
    return all(
        _expression_matches(expression, labels) for expression in selector.get("matchExpressions") or ()
    )


def _expression_matches(expression: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    operator = OPERATORS.get(str(expression.get("operator")))
    return operator is not None and operator(
        labels.get(str(expression.get("key"))), expression.get("values") or ()
    )


def format_selector(selector: Mapping[str, Any] | None) -> str:
    """Return a LabelSelector as kubectl prints it: ``role=client,tier in (a,b),!old``; "" if it is empty."""
    selector = selector or {}
    terms = [f"{name}={value}" for name, value in (selector.get("matchLabels") or {}).items()]
    for expression in selector.get("matchExpressions") or ():
        name = expression.get("key")
        values = ",".join(map(str, expression.get("values") or ()))
        forms = {
            "In": f"{name} in ({values})",
            "NotIn": f"{name} notin ({values})",
            "DoesNotExist": f"!{name}",
        }
        terms.append(forms.get(str(expression.get("operator")), str(name)))
    return ",".join(terms)


def parse_label_selector(selector: str) -> ObjectFilter:
    """Return a filter for a selector such as ``app=x,tier in (a,b),!old``. Raises UsageError if it is invalid."""
    # A comma within parentheses does not separate requirements.
    requirements = (part.strip() for part in re.split(r",(?![^(]*\))", selector))
    expressions = [_parse_requirement(requirement) for requirement in requirements if requirement]
    return lambda item: all(_expression_matches(expression, item.labels) for expression in expressions)


def _parse_requirement(text: str) -> dict[str, Any]:
    """Return one requirement of a selector as an entry of ``matchExpressions``."""
    if match := _EQUALITY.fullmatch(text) or _MEMBERSHIP.fullmatch(text):
        key, operator, values = match.groups()
        return {
            "key": key,
            "operator": "NotIn" if operator in ("!=", "notin") else "In",
            "values": [value.strip() for value in values.split(",")],
        }
    if match := _EXISTENCE.fullmatch(text):
        negation, key = match.groups()
        return {"key": key, "operator": "DoesNotExist" if negation else "Exists"}
    raise UsageError(tr("Invalid label selector: {text!r}.", text=text))


def parse_field_selector(selector: str) -> ObjectFilter:
    """Return a filter for a selector such as ``spec.nodeName=n1,status.phase!=Running``."""
    requirements = [part.replace("==", "=").partition("=") for part in selector.split(",") if part]
    return lambda item: all(
        (_field_value(item, path.removesuffix("!")) == value) != path.endswith("!")
        for path, _, value in requirements
    )


def _field_value(item: KubeObject, path: str) -> str:
    part, *names = path.split(".")
    if part == "metadata" and names in (["name"], ["namespace"]):
        return str(getattr(item, names[0]))
    value = getattr(item, part) if part in ("spec", "status") else msgspec.to_builtins(item).get(part)
    for name in names:
        value = value.get(name) if isinstance(value, dict) else None
    return "" if value is None else str(value)
