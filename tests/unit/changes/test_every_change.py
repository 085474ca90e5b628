"""``changes`` has a line for any difference: each column of the rows that kube-ovn-controller 1.16 wrote is changed."""

import json
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.ovn.explain.changes.history_rows import HistoryRows, no_rules
from ko_tui.ovn.explain.changes.northbound import find_changes
from ko_tui.ovn.explain.changes.row_facts import STATUS_COLUMNS
from ko_tui.ovn.explain.changes.southbound import (
    find_binding_changes,
    find_chassis_changes,
)
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.ovn.ovsdb.schema import ColumnType
from tests.support.recordings import FOLDER

NONE: list[Any] = ["set", []]
NEW = "11111111-1111-4111-8111-111111111111"
NEW_PORT = {
    "Logical_Switch_Port": {NEW: {"name": "new.default", "external_ids": ["map", [["pod", "default/new"]]]}}
}


@pytest.fixture(scope="module")
def databases() -> tuple[Database, Database]:
    with closing(open_session(SessionOptions(snapshot=str(FOLDER / "real-v1.16.2.kosnap")))) as session:
        return session.database("nb"), session.database("sb")


def history(database: Database, *steps: tuple[float, dict[str, Any]], comment: str = "") -> History:
    transactions = [
        Transaction(number, time, comment, msgspec.Raw(json.dumps(rows).encode()))
        for number, (time, rows) in enumerate(steps, 1)
    ]
    return History(database, 0.0, transactions)


def other_value(column: ColumnType, value: Any) -> Any:
    """Return a value in file notation that differs from ``value``; None if the column is a reference and empty."""
    if column.shape == "map":
        return ["map", [] if value else [["key", 1 if column.value == "integer" else "value"]]]
    if column.shape != "scalar" and value not in ((), None):
        return NONE
    if column.key == "uuid":
        return None
    return {"string": f"{value or ''}1", "integer": 7 if value != 7 else 8, "boolean": not value}[column.key]


def single_changes(north: Database) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield a transaction for each column of each table, on a row in which that column is set if there is one."""
    for name, table in north.tables.items():
        rows = list(table.rows())
        for column in table.columns.values() if rows else []:
            row = next((row for row in rows if row[column.name] not in ((), {}, None, "")), rows[0])
            value = other_value(column, row[column.name])
            if column.name not in STATUS_COLUMNS and value is not None:
                yield f"{name}.{column.name}", {name: {row["_uuid"]: {column.name: value}}}


def test_a_change_of_any_column_is_listed(databases: tuple[Database, Database]) -> None:
    changes = dict(single_changes(databases[0]))
    silent = [
        name
        for name, rows in changes.items()
        if not find_changes(history(databases[0], (1.0, rows), comment="ovn-nbctl: set"), {}).listed
    ]
    assert len(changes) > 80
    assert silent == []


def test_a_load_balancer_that_is_taken_off_a_router_is_named(databases: tuple[Database, Database]) -> None:
    north = databases[0]
    router = next(row for row in north.table("Logical_Router").rows() if row["name"] == "ten-a")
    removal = {"Logical_Router": {router["_uuid"]: {"load_balancer": NONE}}}
    (change,) = find_changes(history(north, (1.0, removal)), {}).listed
    assert (change.object.name, change.parts) == ("ten-a", ["Logical_Router ten-a load_balancer: removed d1"])


def test_a_port_on_another_switch_is_a_change_of_its_pod(databases: tuple[Database, Database]) -> None:
    north = databases[0]
    switches = {row["name"]: row for row in north.table("Logical_Switch").rows()}
    port = next(row for row in north.table("Logical_Switch_Port").rows() if row["name"] == "client.default")
    rows = {
        row["_uuid"]: {"ports": ["set", [["uuid", uuid] for uuid in {*row["ports"]} ^ {port["_uuid"]}]]}
        for row in (switches["ovn-default"], switches["join"])
    }
    (change,) = find_changes(history(north, (1.0, {"Logical_Switch": rows})), {}).listed
    assert (change.object.path, change.parts) == (
        "default/client",
        ["switch changed from ovn-default to join"],
    )


def bindings_of_a_node(south: Database) -> tuple[list[str], list[Any], list[Any]]:
    """Return the UUIDs of the port bindings of kube-ovn-worker, its chassis, and another chassis."""
    chassis = {row["hostname"]: row["_uuid"] for row in south.table("Chassis").rows()}
    ports = [
        row["_uuid"]
        for row in south.table("Port_Binding").rows()
        if row["chassis"] == chassis["kube-ovn-worker"] and row["external_ids"].get("pod")
    ]
    return ports, ["uuid", chassis["kube-ovn-worker"]], ["uuid", chassis["kube-ovn-worker2"]]


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([(1, "released")], ["no longer bound to kube-ovn-worker"]),
        (
            [(1, "released"), (3, "own")],
            ["bound to kube-ovn-worker again", "no longer bound to kube-ovn-worker"],
        ),
        ([(1, "released"), (3, "other")], ["moved from kube-ovn-worker to kube-ovn-worker2"]),
        ([(1, "released"), (30, "deleted")], []),
        ([(1, "released"), (900, "deleted")], ["no longer bound to kube-ovn-worker"]),
    ],
)
def test_a_lost_binding_is_listed_unless_the_port_moves_or_goes(
    databases: tuple[Database, Database], steps: list[tuple[float, str]], expected: list[str]
) -> None:
    ports, own, other = bindings_of_a_node(databases[1])
    rows = {
        "released": {"chassis": NONE},
        "own": {"chassis": own},
        "other": {"chassis": other},
        "deleted": None,
    }
    south = history(databases[1], *((time, {"Port_Binding": {ports[0]: rows[step]}}) for time, step in steps))
    assert [change.parts[0] for change in find_binding_changes(south)] == expected


def test_a_chassis_that_is_removed_with_its_bindings_is_two_lines(
    databases: tuple[Database, Database],
) -> None:
    ports, own, _ = bindings_of_a_node(databases[1])
    removal = {"Chassis": {own[1]: None}, "Port_Binding": {port: {"chassis": NONE} for port in ports}}
    south = history(databases[1], (1.0, removal))
    chassis, bindings = (*find_chassis_changes(south), *find_binding_changes(south))
    assert chassis.object.name == bindings.object.name == "kube-ovn-worker"
    assert chassis.parts == ["chassis removed"]
    assert bindings.parts[0].startswith(f"{len(ports)} ports, such as ")


def row_with(north: Database, table: str, text: str) -> dict[str, Any]:
    (row,) = north.table(table).containing(text)
    return row


@pytest.mark.parametrize("order", [1, -1])
def test_an_edit_by_hand_is_not_lost_in_another(databases: tuple[Database, Database], order: int) -> None:
    north = databases[0]
    switch = next(row for row in north.table("Logical_Switch").rows() if row["name"] == "priv-net")
    policy = row_with(north, "Logical_Router_Policy", '"ip4.dst == 10.17.0.0/24"')
    first, second = [
        {"Logical_Switch": {switch["_uuid"]: {"load_balancer": NONE}}},
        {"Logical_Router_Policy": {policy["_uuid"]: None}},
    ][::order]
    listed = find_changes(history(north, (1.0, first), (1.5, second), comment="ovn-nbctl: x"), {}).listed
    assert [(change.object.name, len(change.parts)) for change in listed] == [("priv-net", 1)] * 2


@pytest.mark.parametrize(("comment", "pods", "edits"), [("ovn-nbctl: lsp-del", 0, 2), ("", 1, 0)])
def test_a_port_deleted_by_hand_is_not_a_deleted_pod(
    databases: tuple[Database, Database], comment: str, pods: int, edits: int
) -> None:
    table = "Logical_Switch_Port"
    uuid = row_with(databases[0], table, '"web-1.shop"')["_uuid"]
    port = {"name": "web-1.shop", "external_ids": ["map", [["pod", "shop/web-1"]]]}
    log = history(databases[0], (1.0, {table: {uuid: None}}), (6.0, {table: {uuid[::-1]: port}}))
    deletion, creation = log.transactions
    changes = find_changes(replace(log, transactions=[replace(deletion, comment=comment), creation]), {})
    assert (changes.pods_added, changes.pods_removed) == (pods, pods)
    assert [(change.object.path, change.existence) for change in changes.listed] == [
        ("shop/web-1", 0)
    ] * edits


def test_the_port_of_a_deleted_vip_is_no_pod(databases: tuple[Database, Database]) -> None:
    proxy = {"Logical_Switch_Port": {NEW: {"options": ["map", [["arp_proxy", "true"]]]}}}
    changes = find_changes(history(databases[0], (1.0, NEW_PORT), (1.1, proxy)), {}).listed
    assert {(change.object.kind, change.object.path) for change in changes} == {("Vip", "new")}


@pytest.mark.parametrize(("comment", "is_listed"), [("", False), ("ovn-nbctl: pg-set-ports", True)])
def test_a_manual_edit_of_a_new_port_is_listed(
    databases: tuple[Database, Database], comment: str, is_listed: bool
) -> None:
    group = next(row for row in databases[0].table("Port_Group").rows() if row["name"] == "web.from.pay.shop")
    ports = ["set", [["uuid", uuid] for uuid in (*group["ports"], NEW)]]
    edit = {"Port_Group": {group["_uuid"]: {"ports": ports}}}
    changes = find_changes(history(databases[0], (1.0, NEW_PORT), (6.0, edit), comment=comment), {}).listed
    assert any(change.object.kind == "NetworkPolicy" for change in changes) is is_listed


@pytest.mark.parametrize(("on_router", "kind"), [((), "SwitchLBRule"), ((NEW,), "Service")])
def test_a_deleted_rule_may_be_a_router_lb_rule(on_router: tuple[str, ...], kind: str) -> None:
    tables: dict[str, Any] = {
        "Load_Balancer": [{"_uuid": NEW, "name": "vpc-a-tcp-load"}],
        "Load_Balancer_Health_Check": [{"vip": "192.0.2.1:80"}],
        "Logical_Router": [{"name": "a", "load_balancer": on_router}],
    }
    rows = HistoryRows(tables.__getitem__, {"10.96.0.1": ObjectRef("Service", "kubernetes")}, no_rules)
    assert rows.vip_owner("192.0.2.1:80", ObjectRef("Vpc", "a")) == ObjectRef(kind, "192.0.2.1")


@pytest.mark.parametrize("was_up", [True, False])
def test_a_deleted_port_that_was_never_up_may_be_that_of_a_vip(
    databases: tuple[Database, Database], was_up: bool
) -> None:
    states = ({"up": was_up}, {"up": False}, None)
    steps = ((600.0 * number, {"Logical_Switch_Port": {NEW: row}}) for number, row in enumerate(states, 1))
    changes = find_changes(history(databases[0], (1.0, NEW_PORT), *steps), {}, everything=True).listed
    assert [any("Vip" in part for part in change.parts) for change in changes] == [not was_up] * 2
