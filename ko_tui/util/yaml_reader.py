"""The one reader of YAML, with limits on nesting and on the expansion of aliases."""

from collections.abc import Iterable
from typing import Any

import yaml
from msgspec import Struct
from yaml import YAMLError

from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr

__all__ = ["YAMLError", "read_yaml"]

MAX_DEPTH = 100  # libyaml's own recursion has no limit
MAX_EXPANSION = 2_000_000  # characters that the aliases of one text may stand for
NODE_SIZE = 20  # characters that each node counts as, in addition to its text
SafeLoader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


class _Node(Struct):
    """The size and the levels of a node, with its aliases expanded."""

    anchor: str | None = None
    size: int = NODE_SIZE
    depth: int = 0


def read_yaml(text: str | bytes, name: object) -> list[Any]:
    """Return the documents of a YAML or JSON text; errors call it ``name``.

    Raises UsageError beyond MAX_DEPTH or MAX_EXPANSION, and YAMLError for invalid YAML.
    """
    _check_limits(yaml.parse(text, Loader=SafeLoader), name)
    try:
        return list(yaml.load_all(text, Loader=SafeLoader))
    except ValueError as error:  # such as a date with month 13
        raise YAMLError from error


def _check_limits(events: Iterable[Any], name: object) -> None:
    """Measure the documents without building them. Raises UsageError."""
    parents = [_Node()]
    anchors: dict[str | None, _Node] = {}
    expansion = 0
    for event in events:
        if isinstance(event, yaml.CollectionStartEvent):
            parents.append(_Node(event.anchor, depth=1))
            anchors[event.anchor] = _Node(size=MAX_EXPANSION + 1)  # an alias inside it would never end
        elif isinstance(event, yaml.CollectionEndEvent):
            node = parents.pop()
            anchors[node.anchor] = node
            _add_child(parents[-1], node)
        elif isinstance(event, yaml.ScalarEvent):
            anchors[event.anchor] = _Node(size=NODE_SIZE + len(event.value))
            _add_child(parents[-1], anchors[event.anchor])
        elif isinstance(event, yaml.AliasEvent):
            node = anchors.get(event.anchor, _Node())  # the loader reports an unknown anchor
            expansion += node.size
            _add_child(parents[-1], node)
        if expansion > MAX_EXPANSION:
            raise UsageError(
                tr(
                    "The YAML aliases in {name} expand beyond the size limit at line {line}. Use fewer aliases.",
                    name=name,
                    line=event.start_mark.line + 1,
                )
            )
        if len(parents) + parents[-1].depth - 2 > MAX_DEPTH:
            raise UsageError(
                tr(
                    "{name} is nested too deeply at line {line}. The limit is {most} levels.",
                    name=name,
                    line=event.start_mark.line + 1,
                    most=MAX_DEPTH,
                )
            )


def _add_child(parent: _Node, child: _Node) -> None:
    parent.size += child.size
    parent.depth = max(parent.depth, child.depth + 1)
