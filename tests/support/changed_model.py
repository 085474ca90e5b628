"""The saved model with some rows of its databases changed: one fault at a time."""

import json
from collections.abc import Sequence
from functools import partial
from typing import Any, Literal

import msgspec

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_cache import ObjectCache
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.source import SnapshotSource
from ko_tui.backend.access.source import ExecResult, PodRef
from tests.support.saved import MODEL_FILE

Change = tuple[Literal["nb", "sb"], str, str, dict[str, Any]]
NO_NODE = {"chassis": ["set", []], "up": False}  # of a Port_Binding


def changed_model(*rows: Change, options: SessionOptions | None = None) -> Cluster:
    """Open it with ``(database, table, name or UUID, columns as a file spells them)`` changed.

    Its own port on no node gets a node and an interface first.
    """
    session = open_session(options or SessionOptions(snapshot=MODEL_FILE))
    assert isinstance(session.source, ObjectCache)
    source = session.source.uncached
    assert isinstance(source, SnapshotSource)
    source.exec = partial(_exec_with_interface, source)
    (neighbour,) = source.database("sb").find("Port_Binding", ("chassis",), record="web-0.default")
    healed = {"chassis": ["uuid", str(neighbour["chassis"])], "up": True}
    for name, table, record, columns in (("sb", "Port_Binding", "tenant-b.vpc2", healed), *rows):
        database = source.database(name)
        (row,) = database.find(table, ("_uuid",), record=record)
        uuid = str(row["_uuid"])
        stored = database.tables[table]._rows[uuid]
        whole = stored if isinstance(stored, dict) else msgspec.json.decode(stored)
        source._databases[name] = database.changed([(table, uuid, {**whole, **columns})])
    return session


def _exec_with_interface(
    source: SnapshotSource, pod: PodRef, argv: Sequence[str], **options: Any
) -> ExecResult:
    """Run a command. The ports of br-int get one for vpc2/tenant-b, next to that of default/web-0."""
    result = SnapshotSource.exec(source, pod, argv, **options)
    if "list-ifaces" not in argv or b'"web-0.default"' not in result.stdout:
        return result
    first_line, _, names = result.stdout.decode().partition("\n")
    table = json.loads(first_line)
    row = {"name": "tenant_h", "ofport": 99, "external_ids": ["map", [["iface-id", "tenant-b.vpc2"]]]}
    table["data"].append([row.get(column, "") for column in table["headings"]])
    return ExecResult(f"{json.dumps(table)}\ntenant_h\n{names}".encode(), b"", 0, 0.0)


def model_in_kernel(*rows: Change) -> Cluster:
    """Open it with nodes whose kernels forward the packets; its own do so in userspace."""
    chassis = changed_model().rows("sb", "Chassis", ("_uuid",)).value
    settings = {"other_config": ["map", [["datapath-type", "system"]]]}
    return changed_model(*(("sb", "Chassis", str(row["_uuid"]), settings) for row in chassis), *rows)


def model_with_early_drop(addresses: str) -> Cluster:
    """Open it with an ACL before the load balancer that drops the packets of default/server to some addresses."""
    where = ("priority=3003", 'match="reg0[9] == 1 && (inport == @ovn.sg.kubeovn_deny_all && ip)"')
    (row,) = changed_model().rows("sb", "Logical_Flow", ("_uuid",), where=where).value
    match = f'reg0[9] == 1 && (inport == "server.default" && ip4.dst == {addresses})'
    return changed_model(("sb", "Logical_Flow", str(row["_uuid"]), {"match": match}))
