"""Describe an edit of a repair in a few words, from the difference between its two manifests."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ko_tui.texts.i18n import join, tr

if TYPE_CHECKING:
    from ko_tui.backend.commands.what_if.edits import Edit

_NAMESPACE_LABEL = "kubernetes.io/metadata.name"
_MINOR_FIELDS = (
    "priority",
    "direction",
    "ipVersion",
    "remoteType",
    "policy",
    "portRangeMax",
)  # left to the diff


def edit_summary(edit: Edit) -> str:
    """Return the object and what changes in it, such as ``Pod default/server: add role=client to labels``."""
    if edit.nbctl_args:
        return tr("Remove {name}", name=str(edit))
    if edit.creates:
        return tr("Create {name}", name=str(edit))
    old, new = (
        {**item.spec, "labels": item.labels, "annotations": item.annotations}
        for item in (edit.original, edit.changed)
    )
    return tr("{name}: {text}", name=str(edit), text=join("; ", dict.fromkeys(_field_changes((), old, new))))


def _changes(path: tuple[str, ...], old: Any, new: Any) -> Iterator[str]:
    """Yield the differences of the field at ``path``. A missing value is None."""
    value = old if new is None else new
    if isinstance(value, Mapping):
        yield from _field_changes(path, old or {}, new or {})
    elif isinstance(value, list):
        yield from _item_changes(path, old or [], new or [])
    elif old is None:
        yield tr("add {item} to {field}", item=_brief(new, path[-1]), field=".".join(path[:-1]) or "spec")
    elif new is None:
        yield tr(
            "remove {item} from {field}", item=_brief(old, path[-1]), field=".".join(path[:-1]) or "spec"
        )
    else:
        field = path[-1] if "/" in path[-1] else ".".join(path)  # an annotation is clear by itself
        yield tr("change {field} from {old} to {new}", field=field, old=_brief(old), new=_brief(new))


def _field_changes(path: tuple[str, ...], old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[str]:
    for key in {**old, **new}:
        if old.get(key) != new.get(key):
            yield from _changes((*path, key), old.get(key), new.get(key))


def _item_changes(path: tuple[str, ...], old: list[Any], new: list[Any]) -> Iterator[str]:
    if len(old) == len(new):
        for before, after in zip(old, new, strict=True):
            if before != after:
                yield from _changes(path, before, after)
        return
    field = ".".join(path)
    yield from (
        tr("remove {item} from {field}", item=_brief(item), field=field) for item in old if item not in new
    )
    yield from (
        tr("add {item} to {field}", item=_brief(item), field=field) for item in new if item not in old
    )


def _brief(value: Any, key: str = "") -> str:
    """Return the scalars in a value as ``key=value``. An ACL or a policy route is its action and its match."""
    if isinstance(value, list):
        return " ".join(_brief(item, key) for item in value)
    if not isinstance(value, Mapping):
        text = str(value).lower() if isinstance(value, bool) else str(value) or '""'
        return f"{'namespace' if key == _NAMESPACE_LABEL else key}={text}" if key else text
    if {"action", "match"} <= value.keys():
        return f'"{value["action"]} {value["match"]}"'
    fields = (_brief(item, name) for name, item in value.items() if name not in _MINOR_FIELDS)
    return " ".join(filter(None, fields))
