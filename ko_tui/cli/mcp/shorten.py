"""Shorten an answer to a number of characters, and remove what an assistant must not see."""

from collections.abc import Mapping, Sequence
from typing import Any

from ko_tui.util.escaping import json_text

MAX_TEXT = 300  # characters of one text, which may come from anyone who can name a pod
PRIVATE = ("env", "envFrom", "kubectl.kubernetes.io/last-applied-configuration")  # may hold secrets
_KEPT_EMPTY = ("pods", "changes")  # an empty list is the answer
_OPTIONAL = (
    "ports",
    "free_ips",
    "cause",
    "object",
)  # null adds nothing to these; elsewhere it can mean "unknown"


def shorten(answer: Mapping[str, Any], limit: int, keep: Sequence[str] = ()) -> dict[str, Any]:
    """Return JSON without empty parts, in at most ``limit`` characters if possible. "incomplete" names what was cut.

    Keys that are not in ``keep`` go first, unless it is empty. Then the largest part is cut, until the rest fits.
    """
    data = _clean_object(answer)
    cut: dict[str, str] = {}
    full_lengths: dict[tuple[int, str], int] = {}  # by object and key: nested lists can have the same key
    while data and (size := len(json_text({**data, "incomplete": cut}))) > limit:
        if keep and (details := data.keys() - keep):
            del data[max(details, key=lambda key: (len(json_text(data[key])), key))]
            cut["details"] = "left out"
        else:
            cut |= _cut_largest(data, limit / size, full_lengths)
    return {**data, "incomplete": cut} if cut else data


def _cut_largest(
    data: dict[str, Any], share: float, full_lengths: dict[tuple[int, str], int]
) -> dict[str, str]:
    """Cut the largest list to a share of its length, or remove the largest part. Return entries for "incomplete"."""
    parent, key = _find_largest(data)
    part = parent.pop(key)
    if not isinstance(part, list) or len(part) <= 1:
        return {key: "left out"}
    parent[key] = part[: max(1, int(len(part) * share))]
    return {key: f"{len(parent[key])} of {full_lengths.setdefault((id(parent), key), len(part))}"}


def _find_largest(parent: dict[str, Any]) -> tuple[dict[str, Any], str]:
    """Return the innermost object with the largest part that can be cut, and the key of that part."""
    key = max(parent, key=lambda key: len(json_text(parent[key])))
    part = parent[key]
    if isinstance(part, list) and len(part) == 1:
        part = part[0]
    if part and isinstance(part, dict):
        return _find_largest(part)
    return parent, key


def _clean(value: Any) -> Any:
    """Return JSON with short texts, and without empty or private parts."""
    if isinstance(value, dict):
        return _clean_object(value)
    if isinstance(value, list):
        return [_clean(item) for item in value]
    return f"{value[:MAX_TEXT]} ..." if isinstance(value, str) and len(value) > MAX_TEXT else value


def _clean_object(value: Mapping[str, Any]) -> dict[str, Any]:
    cleaned = {}
    for key in value:
        if key in PRIVATE or (key in _OPTIONAL and value[key] is None):
            continue
        part = _clean(value[key])
        if key in _KEPT_EMPTY or part not in ("", [], {}):
            cleaned[str(key)[:MAX_TEXT]] = part
    return cleaned
