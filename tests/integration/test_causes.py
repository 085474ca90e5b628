"""``when`` on a saved history of the real kube-ovn-controller, in which each break was made and repaired."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.cluster import services
from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.database_log.files import log_cache_key
from ko_tui.backend.database_log.log import DatabaseLog, read_database_logs
from ko_tui.backend.history.connection_history import StateChange, connection_history
from ko_tui.backend.session import open_session
from ko_tui.backend.source import SERVICES
from ko_tui.backend.trace.request import parse_words
from ko_tui.backend.views import Service
from ko_tui.render.history.log import change_line
from ko_tui.render.lines import plain
from tests.causes.breaks import BREAKS, SERVICE
from tests.causes.files import RECORD, SNAPSHOT
from tests.recordings import read_records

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


@pytest.mark.sample(every=8)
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
        source = type(session.source)
    list_all = source.list

    def list_without_services(self: Any, resource: Any, **options: Any) -> Any:
        listed = list_all(self, resource, **options)
        return replace(listed, items=[]) if resource == SERVICES else listed

    monkeypatch.setattr(source, "list", list_without_services)
    broken, *_, before = states_in(logs, f"9lives/cat {address} tcp 80", *service_period())
    assert broken.result and broken.result.plan.destination.kind == "address"
    assert (broken.works, before.works) == (False, True)


def test_only_the_last_state_is_compared_with_the_present_endpoints(
    logs: tuple[DatabaseLog, DatabaseLog], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(services, "current_endpoints", lambda *_: {("10.16.0.250", "8081")})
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
