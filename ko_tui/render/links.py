"""Names in a text that can be opened."""

from __future__ import annotations

from ko_tui.render.lines import Piece
from ko_tui.util.escaping import one_line


class Link(str):
    """The text of a piece that names the object ``path`` of a Kubernetes ``kind``."""

    __slots__ = ("kind", "path")
    kind: str
    path: str


def link(kind: str, path: str) -> Piece:
    """Return the name of an object as a piece that a LinkPane can open."""
    text = Link(one_line(path))
    text.kind = kind
    text.path = path
    return text, "name"
