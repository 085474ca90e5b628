"""What changed, from the files of real databases: recorded in the lab, with OVN 23.03."""

import hashlib
import io
import json
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.decoding import read_object
from ko_tui.backend.access.session import open_session
from ko_tui.backend.model.database_log.changes import changes_since
from ko_tui.backend.model.database_log.log import DatabaseLog, read_database_log
from ko_tui.backend.model.database_log.times import parse_time
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.changes.history_rows import no_rules
from ko_tui.ovn.explain.changes.northbound import find_changes, find_changes_of
from ko_tui.ovn.explain.changes.southbound import find_binding_changes, find_learned_macs
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.history import History, Transaction
from ko_tui.ovn.ovsdb.records import records
from ko_tui.util.escaping import utc_time
from tests.support.history import history, recorded, rewritten
from tests.support.recordings import FOLDER
from tests.support.saved import open_model

SERVICES = {"10.96.0.100": ObjectRef("Service", "web", namespace="default")}


def told(known: History, **options: Any) -> list[str]:
    found = find_changes(known, SERVICES, **options).listed
    return [
        " ".join([f"{each.object.kind} {each.object.path}: {'; '.join(each.parts)}", *each.commands])
        for each in found
    ]


def test_each_object_that_changed_is_a_line() -> None:
    known = history(recorded("nb"))
    later = known.after(known.transactions[17].time)  # the lab was set up before
    assert told(later) == [
        "Vpc ovn-cluster: route 0.0.0.0/0: next hop changed from 100.64.0.1 to 100.64.0.9",
        "NetworkPolicy prod/np1: ingress rule 1 now allows TCP 8080, no longer TCP 80",
        "NetworkPolicy prod/np1: ingress rule 1 now includes default/web-0",
        "Service 10.96.0.200: 10.96.0.200:443 tcp added to the load balancer",
        "Service default/web: 10.96.0.100:80 tcp: endpoints 10.16.0.10:8080 removed",
        'Subnet ovn-default: ingress now blocks TCP 80 where outport == "web-0.default" ovn-nbctl acl-add '
        'ovn-default to-lport 1500 "outport == \\"web-0.default\\" && tcp.dst == 80" drop',
        "Vpc ovn-cluster: new route 10.99.0.0/16 via 100.64.0.2 "
        "ovn-nbctl lr-route-add ovn-cluster 10.99.0.0/16 100.64.0.2",
        "NetworkPolicy prod/np1: ingress rule 1 now allows TCP 80; ingress now blocks other traffic",
        "NetworkPolicy prod/np1: ingress rule 1 no longer allows TCP 80; ingress no longer blocks other traffic",
        "Vpc ovn-cluster: policy route 31500 ip4.dst == 10.17.0.0/16 removed: drop",
        "Vpc ovn-cluster: new policy route 31500 ip4.dst == 10.17.0.0/16: drop",
        "NetworkPolicy default/random-4: deleted",
        "NetworkPolicy default/random-4: created; egress rule 1 now allows all traffic to its peers; "
        "egress now blocks other traffic",
        "NetworkPolicy prod/np1: ingress rule 1 now allows TCP 80; ingress now blocks other traffic",
        "NetworkPolicy prod/np1: ingress rule 1 no longer allows TCP 80; ingress no longer blocks other traffic",
        "NetworkPolicy default/random-2: deleted",
        "NetworkPolicy default/random-2: created; egress rule 1 now allows all traffic to its peers; "
        "egress rule 2 now allows all traffic to its peers; egress now blocks other traffic; "
        "ingress now blocks other traffic",
    ]


def test_pods_that_come_and_go_are_counted() -> None:
    known = history(recorded("nb"))
    later = known.after(known.transactions[17].time)
    found = find_changes(later, SERVICES)
    assert (found.pods_added, found.pods_removed) == (2, 1)
    listed = [line for line in told(later, everything=True) if "job-" in line]
    assert listed[-2:] == [
        "Pod default/job-2: created",
        "Pod default/job-1: created; may have been a Vip: its port was never up",
    ]


def test_a_file_that_is_being_written_or_was_cut_lacks_only_its_end() -> None:
    content = recorded("nb")
    whole, cut = history(content), history(content[: len(content) * 3 // 4])
    assert 0 < len(cut.transactions) < len(whole.transactions)
    assert [each.time for each in cut.transactions] == [
        each.time for each in whole.transactions[: len(cut.transactions)]
    ]


def test_the_order_is_that_of_the_log_when_a_clock_was_set_back() -> None:
    """Of two changes with wrong times the later one in the log is the newer one, and it is said that times differ."""

    def back(number: int, record: dict[str, Any]) -> dict[str, Any]:
        data = record.get("data")
        if data and data[1] and number > 85:
            data[1]["_date"] -= 3_600_000
        return record

    right, wrong = history(recorded("nb")), history(rewritten(recorded("nb"), back))
    assert right.clock_error == 0 and 3500 < wrong.clock_error < 3600
    assert told(wrong)[:2] == told(right)[:2]
    since = right.transactions[20].time
    assert len(wrong.after(since).transactions) == len(right.after(since).transactions)


def test_a_log_that_was_cut_back_counts_only_what_replaced_its_end() -> None:
    """A member that took entries which no majority had writes others with their numbers behind them."""
    whole, index = history(recorded("nb")), 0

    def again(number: int, record: dict[str, Any]) -> dict[str, Any]:
        nonlocal index
        if record.get("data") and record["data"][1]:
            index = record["index"]
        return record

    content = rewritten(recorded("nb"), again)
    last = {"term": 9, "index": index - 1, "eid": "x", "data": [None, {"_date": 1798009999000}]}
    text = json.dumps(last).encode()
    content += f"OVSDB CLUSTER {len(text)} {hashlib.sha1(text).hexdigest()}\n".encode() + text
    known = history(content)
    assert len(known.transactions) == len(whole.transactions) - 1
    assert known.transactions[-1].time == 1798009999


def test_a_gateway_that_moved_and_a_neighbour_with_another_mac_address() -> None:
    now = history(recorded("sb")).at()
    (gateway,) = (row for row in now.table("Port_Binding").rows() if row["type"] == "chassisredirect")
    other = next(row for row in now.table("Chassis").rows() if row["_uuid"] != gateway["chassis"])
    neighbour = {"logical_port": "edge", "ip": "203.0.113.9", "mac": "02:00:00:00:00:01"}
    written = [
        {"Port_Binding": {gateway["_uuid"]: {"chassis": ["uuid", other["_uuid"]]}}},
        *(
            {"MAC_Binding": {"1": row}}
            for row in (neighbour, {"timestamp": 1}, {"mac": "02:00:00:00:00:02"}, None)
        ),
    ]
    made = [Transaction(n, n, "", msgspec.Raw(json.dumps(rows).encode())) for n, rows in enumerate(written)]
    south = History(now, 0.0, made)
    (moved,) = find_binding_changes(south)
    assert moved.object.kind == "GatewayPort" and moved.parts[0].endswith(f" to {other['hostname']}")
    assert [(each.time, each.object.name, *each.parts) for each in find_learned_macs(south)] == [
        (3, "203.0.113.9", "edge learned 02:00:00:00:00:02, previously 02:00:00:00:00:01"),
        (1, "203.0.113.9", "edge learned 02:00:00:00:00:01"),
    ]


def test_times_that_people_write() -> None:
    now = 1798007137.0
    assert parse_time("2h", now) == now - 7200
    assert parse_time("90s", now) == now - 90
    assert now - 86400 < parse_time("14:00", now) <= now
    assert parse_time("2026-12-22 14:00", now) < parse_time("2026-12-22 14:01", now)
    with pytest.raises(UsageError):
        parse_time("yesterday", now)


def test_who_changed_an_object_is_known_of_its_latest_change(monkeypatch: pytest.MonkeyPatch) -> None:
    known = history(recorded("nb"))
    times = [c.time for c in find_changes(known, SERVICES).listed if c.object.path == "prod/np1"]
    writers = {"kubectl-edit": times[-1], "argocd-controller": times[0] - 1, "kube-ovn-controller": times[0]}
    written = [{"manager": manager, "time": utc_time(time)} for manager, time in writers.items()]
    metadata = {"name": "np1", "namespace": "prod", "managedFields": written}
    item = read_object(json.dumps({"kind": "NetworkPolicy", "metadata": metadata}).encode(), "get")
    with closing(open_model()) as session:
        monkeypatch.setattr(session.source, "get", lambda *_: item)
        monkeypatch.setattr(
            "ko_tui.backend.model.database_log.changes.read_database_log", lambda *_, **__: DatabaseLog(known)
        )
        found, _ = changes_since(session, about="NetworkPolicy/prod/np1")
    first, *others = (change.writer for change in found.listed)
    assert first == "argocd-controller" and not any(others)


@pytest.mark.parametrize("later_from", [20, 35])
def test_an_earlier_snapshot_makes_the_history_longer(later_from: int) -> None:
    """The earlier one ends after 30 transactions; the later one overlaps it, or leaves a gap."""
    whole = history(recorded("nb"))
    times = [each.time for each in whole.transactions]
    older = replace(whole, transactions=whole.transactions[:30])
    both = older.continued(times[29], whole.after(times[later_from]))
    for name, table in whole.at().tables.items():
        assert {u: table.get(u) for u in table} == {row["_uuid"]: row for row in both.at().table(name).rows()}
    if later_from < 30:
        assert told(both) == told(whole) and not both.gaps
    else:
        assert both.gaps == ((times[29], times[35]),)


def test_the_number_of_a_change_is_the_same_for_all_members() -> None:
    indexes = [json.loads(body).get("index") for _, body in records(io.BytesIO(recorded("nb")), "nb")]
    assert history(recorded("nb")).transactions[-1].number == max(filter(None, indexes))


def assert_same_for_each_object(known: History) -> None:
    listed = find_changes(known, SERVICES).listed
    assert listed
    for key in {change.object.key for change in listed}:
        expected = [change for change in listed if change.object.key == key]
        assert find_changes_of(known, SERVICES, no_rules, {key}, {}) == expected


def test_the_changes_of_one_object_are_those_among_all() -> None:
    assert_same_for_each_object(history(recorded("nb")))


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    "path",
    [*FOLDER.rglob("causes.kosnap"), *sorted(FOLDER.rglob("real-*.kosnap"))],
    ids=lambda path: path.stem,
)
def test_the_same_holds_for_the_logs_of_the_real_controller(path: Path) -> None:
    with closing(open_session(SessionOptions(snapshot=str(path)))) as session:
        assert_same_for_each_object(read_database_log(session, "nb").history)


def test_the_policies_of_a_port_are_those_among_all_its_changes() -> None:
    known = history(recorded("nb"))
    found = 0
    for port in (row["name"] for row in known.at(len(known.transactions)).find("Logical_Switch_Port")):
        expected = [
            each for each in find_changes(known, SERVICES, port=port).listed if is_policy(each.object)
        ]
        assert find_changes_of(known, SERVICES, no_rules, (), {port: is_policy}) == expected
        found += len(expected)
    assert found


def is_policy(owner: ObjectRef) -> bool:
    return owner.kind == "NetworkPolicy"
