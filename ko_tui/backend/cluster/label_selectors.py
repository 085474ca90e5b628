"""Label selectors of Kubernetes as text."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def selector_words(selector: Mapping[str, Any] | None) -> str:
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
