"""The demo with edited rows and objects, and the commands that must survive it."""

import json
from collections.abc import Sequence
from contextlib import suppress
from copy import copy
from functools import cache, cached_property, reduce
from operator import getitem
from typing import Any

import msgspec
from hypothesis import strategies as st

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.snapshot.source import demo_path, open_snapshot
from ko_tui.backend.commands.query import Query, Result, to_json
from ko_tui.cli.command_parser import parse_command
from ko_tui.command_list import QUERIES
from ko_tui.render.page import Block, Page
from ko_tui.syntax.query_loader import load_renderer
from tests.support.odd_values.edits import Edit, FieldPath, object_edits, row_edits

MAX_ROWS = 100  # that one edit changes
COMMANDS = {
    "status": 3,
    "diagnose": 1,
    "pods -n prod": 2,
    "why vpc/ovn-cluster": 12,
    "why default/client": 10,
    "why vpc2/tenant-b": 8,
    "why svc/default/empty": 3,
    "whois 10.16.0.11": 6,
    "trace default/server prod/api tcp 80 --why-not": 12,
    "trace default/client svc/default/web tcp 80": 10,
    "trace default/dhcp-pod 8.8.8.8 udp 53": 10,
    "trace vpc2/tenant-a 8.8.8.8 icmp": 10,
    "trace node/kube-ovn-worker default/server icmp": 7,
    "why prod/api tcp 80": 5,
    "why svc/default/web": 1,
}
"""Each with its share of the states, in percent. Those that trace from all pods take ten times as long."""


class EditableDemo:
    """The demo, read once for many states."""

    def __init__(self) -> None:
        self._source = open_snapshot(demo_path())
        archive = self._source.archive
        assert archive is not None
        self._members = {kind.plural: kind.member for kind in archive.manifest.objects if kind.member}
        self.objects = {plural: json.loads(archive.read(member)) for plural, member in self._members.items()}
        self._items = {self._members[plural]: [*map(_raw, items)] for plural, items in self.objects.items()}
        self.databases = {"nb": self._source.database("nb"), "sb": self._source.database("sb")}

    @cached_property
    def states(self) -> st.SearchStrategy[list[Edit]]:
        """States with many edits each, since most edits concern few checks."""
        edits = st.one_of(
            *(row_edits(name, self.databases[name]) for name in ("nb", "nb", "sb")),
            object_edits(self.objects),
        )
        repeated = st.builds(Edit._replace, edits, every=st.sampled_from([0, 0, 0, 1, 2, 3]))
        return st.lists(repeated, min_size=20, max_size=20)

    def _paths(self, edit: Edit) -> list[FieldPath]:
        """Return the paths that an edit changes. A column with a unique index is changed in one row only."""
        place = str(edit.path[0])
        if not edit.every:
            return [edit.path]
        if place in self.objects:
            return [
                (place, index, *edit.path[2:]) for index in range(0, len(self.objects[place]), edit.every)
            ]
        _, table, _, column = map(str, edit.path)
        database = self.databases[place]
        if any(column in index for index in database.schema["tables"][table].get("indexes", ())):
            return [edit.path]
        return [
            (place, table, uuid, column) for uuid in list(database.table(table))[:: edit.every][:MAX_ROWS]
        ]

    def open(self, edits: Sequence[Edit] = ()) -> Cluster:
        """Return a session with an empty cache. It shares the file of the demo, so do not close it."""
        source = copy(self._source)
        source._databases = dict(self.databases)
        source._items = {member: list(items) for member, items in self._items.items()}
        for path, value in [(path, edit.value) for edit in edits for path in self._paths(edit)]:
            place = str(path[0])
            if place in self.databases:
                table, uuid = str(path[1]), str(path[2])
                row = _edited(source._databases[place].table(table).raw(uuid), path[3:], value)
                source._databases[place] = source._databases[place].changed([(table, uuid, row)])
            else:
                items, index = source._items[self._members[place]], int(path[1])
                items[index] = _raw(_edited(bytes(items[index]), path[2:], value))
        return Cluster(source, SessionOptions(demo=True))


def _raw(value: object) -> msgspec.Raw:
    return msgspec.Raw(msgspec.json.encode(value))


def _edited(encoded: bytes, path: Sequence[str | int], value: object) -> Any:
    root = json.loads(encoded)
    with suppress(LookupError, TypeError):  # this object lacks the parent field
        parent = reduce(getitem, path[:-1], root)
        if value is None:
            del parent[path[-1]]
        else:
            parent[path[-1]] = value
    return root


@cache
def _parse(command: str) -> tuple[Query[Result], Any]:
    name, *words = command.split()
    return parse_command(name, [], words)


def run(session: Cluster, command: str) -> Result:
    """Return the result of a command, after rendering it as text and JSON. Raises what the command raises."""
    result, _ = rendered(session, command)
    to_json(result)
    return result


def rendered(session: Cluster, command: str, columns: int = 100) -> tuple[Result, list[Block]]:
    """Return the result of a command, and its text. Raises what the command raises."""
    query, args = _parse(command)
    session.options = msgspec.structs.replace(session.options, namespace=args.namespace or "")
    result = query.run(session)
    return result, list(
        load_renderer(QUERIES[command.split()[0]])(result, query, Page(columns, session.options))
    )
