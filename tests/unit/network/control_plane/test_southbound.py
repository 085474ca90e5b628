"""The northbound database against the southbound one, and bindings against nodes, in a cluster of the real northd."""

from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.database_log.files import LargeLog, NoHistory
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane import translation
from ko_tui.backend.network.control_plane.southbound import Mismatch, mismatches, read_southbound
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.backend.network.control_plane.translation import NORTHD_DELAY, translation_state
from tests.support.changed_rows import ChangedCluster
from tests.support.saved import uncached


def _mismatches(cluster: ChangedCluster) -> set[Mismatch]:
    return mismatches(cluster.database, read_southbound(cluster.session))


def _health(cluster: ChangedCluster) -> Health:
    model = Model(cluster.session)
    return Health(
        0.0,
        plane=ControlPlane(translation=translation_state(model)),
        checked=check_all(model, NorthboundRows),
    )


def _change_southbound(
    cluster: ChangedCluster, table: str, record: str, columns: dict[str, Any] | None
) -> None:
    """Change or delete a row. The northbound log then has no transaction that explains it."""
    source = uncached(cluster.session)
    database = source.database("sb")
    uuid = database.find(table, ("_uuid",), record=record)[0]["_uuid"]
    row = columns and msgspec.json.decode(database.table(table).raw(uuid)) | columns
    source._databases["sb"] = database.changed([(table, uuid, row)])


def _move_time(cluster: ChangedCluster, taken_at: str) -> None:
    source = uncached(cluster.session)
    source.info = replace(source.info, taken_at=taken_at)


def test_each_kind_of_row_is_compared() -> None:
    cluster = ChangedCluster()
    cluster.delete("Logical_Switch_Port", "web-1.shop")
    cluster.insert("Logical_Switch", {"name": "new"})
    cluster.insert("Logical_Router_Port", {"name": "new"}, ("Logical_Router", "ovn-cluster", "ports"))
    cluster.insert("Address_Set", {"name": "new"})
    cluster.set("Load_Balancer", "cluster-sctp-loadbalancer", vips=["map", [["10.96.0.9:9", "10.16.0.9:9"]]])
    assert {(item.table, item.is_stale) for item in _mismatches(cluster)} == {
        ("Logical_Switch_Port", True),
        ("Port_Group", True),
        ("Logical_Switch", False),
        ("Logical_Router_Port", False),
        ("Address_Set", False),
        ("Load_Balancer", False),
    }


def test_an_old_mismatch_is_a_fault() -> None:
    cluster = ChangedCluster()
    _change_southbound(cluster, "Port_Binding", "web-1.shop", None)
    _move_time(cluster, "2099-01-01T00:00:00Z")
    assert [problem.label for problem in _health(cluster).checked.problems] == [
        "Logical_Switch_Port web-1.shop"
    ]


def test_a_new_mismatch_is_a_fault_once_it_has_lasted() -> None:
    cluster = ChangedCluster()
    cluster.insert("Logical_Switch", {"name": "new"})
    _move_time(cluster, "2099-01-01T00:00:00Z")
    assert (_health(cluster).checked.problems, _health(cluster).in_progress) == ([], ["Logical_Switch new"])
    _move_time(cluster, f"2099-01-01T00:00:{NORTHD_DELAY:.0f}Z")
    cluster.session.refresh()
    assert [problem.label for problem in _health(cluster).checked.problems] == ["Logical_Switch new"]


@pytest.mark.parametrize("error", [LargeLog, NoHistory])
def test_a_mismatch_without_a_log_is_remembered(
    error: type[Exception], monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise error("no log")

    monkeypatch.setattr(translation, "read_database_log", refuse)
    cluster = ChangedCluster()
    cluster.insert("Logical_Switch", {"name": "new"})
    health = _health(cluster)
    assert health.not_checked and not health.checked.problems
    _move_time(cluster, "2099-01-01T00:00:00Z")
    monkeypatch.delattr(translation, "mismatches")  # the tables are unchanged
    cluster.session.refresh()
    assert [problem.label for problem in _health(cluster).checked.problems] == ["Logical_Switch new"]


def test_a_log_that_begins_too_late_is_not_checked() -> None:
    cluster = ChangedCluster()
    cluster.insert("Logical_Switch", {"name": "new"})
    _move_time(cluster, "2000-01-01T00:00:00Z")
    assert [kinds for kinds, _ in _health(cluster).not_checked] == ["OVN_Southbound"]


def test_a_doubtful_copy_is_not_checked() -> None:
    cluster = ChangedCluster()
    cluster.session.cache.put(("replica", "nb"), replace(cluster.session.replica("nb").value, doubt="behind"))
    assert _health(cluster).not_checked == [("OVN_Southbound", "behind")]
