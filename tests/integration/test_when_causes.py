"""``when`` on a saved history of the real kube-ovn-controller, in which each break was made and repaired."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from typing import Any
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import SERVICES, Resource
from ko_tui.backend.commands.when.connection_history import StateChange, connection_history
from ko_tui.backend.commands.when.replay import Footprint, trace_on_state
from ko_tui.backend.model.database_log.changes import changes_since
from ko_tui.backend.model.database_log.files import log_cache_key
from ko_tui.backend.model.database_log.log import DatabaseLog, read_database_logs
from ko_tui.backend.paths.trace.request import parse_words
from ko_tui.render.database_log import change_line
from ko_tui.render.lines import plain
from tests.support.causes.breaks import BREAKS, SERVICE, WEB
from tests.support.causes.files import RECORD, SNAPSHOT
from tests.support.recordings import read_records
from tests.support.saved import uncached

EARLIER_SECONDS = 30.0  # of northbound changes before a break, which must not be taken for its cause

NO_SELECTED_PODS = next(index for index, case in enumerate(BREAKS) if case.connection == SERVICE)


@pytest.fixture(scope="module")
def logs() -> Iterator[tuple[DatabaseLog, DatabaseLog]]:
    with closing(open_session(SessionOptions(snapshot=str(SNAPSHOT)))) as session:
        yield read_database_logs(session)


def cut(log: DatabaseLog, start: float, end: float) -> DatabaseLog:
    history = log.history.after(start)
    return DatabaseLog(replace(history, transactions=history.transactions[: history.count_until(end)]))


def states_in(
    logs: tuple[DatabaseLog, DatabaseLog], connection: str, start: float, end: float
) -> list[StateChange]:
    """Return the states of a connection in a period, newest first."""
    north, south = logs
    with closing(open_session(SessionOptions(snapshot=str(SNAPSHOT)))) as session:
        session.cache.get(log_cache_key("nb"), partial(cut, north, start - EARLIER_SECONDS, end))
        session.cache.get(log_cache_key("sb"), partial(cut, south, start, end))
        return list(connection_history(session, parse_words(connection.split())).states)


@pytest.mark.sample(every=16)
@pytest.mark.parametrize("index", range(len(BREAKS)), ids=lambda index: f"{index}-{BREAKS[index].cause}")
def test_the_change_that_owns_the_deciding_row_is_the_cause(
    logs: tuple[DatabaseLog, DatabaseLog], index: int
) -> None:
    (record,) = read_records(RECORD)
    *later, before = states_in(logs, BREAKS[index].connection, *record["periods"][index])
    assert before.works is not False  # None: the external gateway was never resolved
    (cause,) = next(state.causes for state in later if state.causes)
    assert plain(change_line(cause, 0)[1:]).startswith(BREAKS[index].cause)


def service_period() -> tuple[float, float]:
    """Return the period in which the selector of the Service shop/web was changed to match no pod."""
    (record,) = read_records(RECORD)
    start, end = record["periods"][NO_SELECTED_PODS]
    return start, end


def test_a_service_is_broken_since_the_controller_removed_its_vip(
    logs: tuple[DatabaseLog, DatabaseLog],
) -> None:
    broken, *_, before = states_in(logs, SERVICE, *service_period())
    assert (broken.works, before.works) == (False, True)
    assert [(cause.object.kind, cause.object.path) for cause in broken.causes] == [("Service", "shop/web")]


def test_the_address_of_a_deleted_service_is_broken(
    logs: tuple[DatabaseLog, DatabaseLog], monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(open_session(SessionOptions(snapshot=str(SNAPSHOT)))) as session:
        address = Service(session.source.get(SERVICES, "shop", "web")).cluster_ips[0]
        source = type(uncached(session))
    list_all = source.list

    def list_without_web(self: Any, resource: Any, **options: Any) -> Any:
        listed = list_all(self, resource, **options)
        others = [item for item in listed.items if item.name != "web"]
        return replace(listed, items=others) if resource == SERVICES else listed

    monkeypatch.setattr(source, "list", list_without_web)
    broken, *_, before = states_in(logs, f"9lives/cat {address} tcp 80", *service_period())
    assert broken.result and broken.result.plan.destination.kind == "address"
    assert (broken.works, before.works) == (False, True)
    assert [(cause.object.kind, cause.object.name) for cause in broken.causes] == [("Service", address)]


def test_a_port_that_the_service_no_longer_has_worked_while_it_had_it(
    logs: tuple[DatabaseLog, DatabaseLog],
) -> None:
    (record,) = read_records(RECORD)
    index = next(index for index, case in enumerate(BREAKS) if '"port": 81' in str(case.change))
    start, end = record["periods"][index][0], record["periods"][index + 1][0]
    states = states_in(logs, "9lives/cat svc/shop/web tcp 81", start, end)
    assert [state.works for state in states if not state.brief] == [False, True, False]
    assert [cause.object.path for cause in states[0].causes] == ["shop/web"]


@pytest.mark.slow
def test_a_target_port_that_the_pods_do_not_declare_is_unknown(logs: tuple[DatabaseLog, DatabaseLog]) -> None:
    """The last change of the Service's port is replayed with another target port."""
    (record,) = read_records(RECORD)
    index = next(index for index, case in enumerate(BREAKS) if '"port": 81' in str(case.change))
    start, changed = record["periods"][index]

    def retargeted(log: DatabaseLog) -> DatabaseLog:
        transactions = [
            replace(step, data=bytes(step.data).replace(b"6:8080", b"6:8081").replace(b"7:8080", b"7:8081"))
            if step.time > changed
            else step
            for step in log.history.transactions
        ]
        return DatabaseLog(replace(log.history, transactions=transactions))

    north, south = map(retargeted, logs)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            "ko_tui.backend.network.services.endpoints.current_endpoints",
            lambda *_: {("10.16.0.6", "8081"), ("10.16.0.7", "8081")},
        )
        latest, *_, first = states_in((north, south), SERVICE, start, record["periods"][index + 1][0])
    assert (latest.works, first.works) == (None, True)
    assert latest.result and latest.result.works


@pytest.mark.slow
def test_a_repair_is_a_state_of_its_own_however_soon_the_next_break_follows(
    logs: tuple[DatabaseLog, DatabaseLog], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.commands.when.connection_history.MERGE_SECONDS", 600.0)
    (record,) = read_records(RECORD)
    first, second, *_ = (
        period for period, case in zip(record["periods"], BREAKS, strict=True) if case.connection == WEB
    )
    broken, repaired, *_ = states_in(logs, WEB, first[1], second[1])
    assert (broken.works, repaired.works, repaired.brief) == (False, True, 0.0)


@pytest.mark.slow
def test_a_new_pod_is_not_broken_until_its_node_has_claimed_its_port(
    logs: tuple[DatabaseLog, DatabaseLog],
) -> None:
    (record,) = read_records(RECORD)
    (state,) = states_in(logs, WEB, logs[1].history.since, record["periods"][0][0])
    assert state.works
    assert [(cause.object.path, cause.existence > 0) for cause in state.causes] == [("shop/web-1", True)]


def test_only_the_last_state_is_compared_with_the_present_endpoints(
    logs: tuple[DatabaseLog, DatabaseLog], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.network.services.endpoints.current_endpoints", lambda *_: {("10.16.0.250", "8081")}
    )
    start, end = service_period()
    assert states_in(logs, SERVICE, start, end)[-1].works is True
    (present,) = states_in(logs, SERVICE, start, start)
    assert present.works is False
    assert present.result and present.result.diagnosis.find({"stale_endpoint"})


def test_a_pod_that_terminates_after_it_left_its_service_is_named_first(
    logs: tuple[DatabaseLog, DatabaseLog],
) -> None:
    north, south = logs
    start, end = service_period()
    history = cut(north, start - EARLIER_SECONDS, end).history
    ports = history.begin.table("Logical_Switch_Port").rows()
    uuid = next(port["_uuid"] for port in ports if port["name"] == "web-1.shop")
    last = history.transactions[-1]
    data = json.dumps({"Logical_Switch_Port": {uuid: None}}).encode()
    deletion = replace(last, number=last.number + 1, time=end + 30, comment="", data=data)
    north = DatabaseLog(replace(history, transactions=[*history.transactions, deletion]))
    broken, *_ = states_in((north, cut(south, start, end)), SERVICE, start, deletion.time)
    causes = [(cause.object.path, cause.existence < 0) for cause in broken.causes]
    assert causes == [("shop/web-1", True), ("shop/web", False)]


def test_the_writers_of_many_changes_take_few_requests(
    logs: tuple[DatabaseLog, DatabaseLog], monkeypatch: pytest.MonkeyPatch
) -> None:
    north, south = logs
    gets: Counter[str] = Counter()
    with closing(open_session(SessionOptions(snapshot=str(SNAPSHOT)))) as session:
        get = session.source.get

        def counted_get(resource: Resource, namespace: str, name: str) -> KubeObject:
            gets[resource.plural] += 1
            return get(resource, namespace, name)

        monkeypatch.setattr(session.source, "get", counted_get)
        session.cache.put(log_cache_key("nb"), cut(north, 0.0, north.history.since + 120.0))
        session.cache.put(log_cache_key("sb"), cut(south, 0.0, 0.0))
        listed = changes_since(session, everything=True)[0].listed
    assert len({change.object.path for change in listed if change.object.kind == "Pod"}) > 10
    assert max(gets.values()) == 5


@pytest.mark.slow
def test_writes_that_leave_the_hit_flows_alone_cause_no_trace(
    logs: tuple[DatabaseLog, DatabaseLog], monkeypatch: pytest.MonkeyPatch
) -> None:
    def states_and_traces() -> tuple[list[tuple[float, str]], int]:
        traced = Mock(wraps=trace_on_state)
        monkeypatch.setattr("ko_tui.backend.commands.when.connection_history.trace_on_state", traced)
        states = states_in(logs, SERVICE, start - 60.0, end)
        return [(state.time, state.text) for state in states], traced.call_count

    start, end = service_period()
    states, traces = states_and_traces()
    monkeypatch.setattr(Footprint, "hits", lambda *_: [])
    all_states, all_traces = states_and_traces()
    assert states == all_states and traces < all_traces


def test_a_connection_that_has_lost_its_source_nat_is_not_taken_to_work(
    logs: tuple[DatabaseLog, DatabaseLog],
) -> None:
    """Transaction 1093 removes the row of the OvnSnatRule."""
    removed = next(step.time for step in logs[0].history.transactions if step.number == 1093)
    lost, before = states_in(logs, "tenant-a/a2 198.51.100.1 tcp 80", removed - 1, removed + 1)
    assert lost.works is None and lost.text.startswith("No longer translated")
    assert "203.0.113.11" in before.text
    assert [cause.object.kind for cause in lost.causes] == ["OvnSnatRule"]
