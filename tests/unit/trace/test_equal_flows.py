"""Two flows of equal priority that match the same packet: which one a node takes is not defined."""

from typing import Any

import pytest

from ko_tui.backend.access.snapshot.source import SnapshotSource
from ko_tui.backend.model.model import Model
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.diagnosis.doubts import EqualPriority
from ko_tui.backend.paths.trace.local import simulate_like_ovn_trace
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.changed_model import changed_model
from tests.support.saved import uncached

ROUTE = 'ip.ttl--; reg0 = {hop}; reg1 = 10.16.0.1; outport = "vpc2-vpc2-net"; next;'
BY_DESTINATION = ("reg7 == 0 && ip4.dst == 0.0.0.0/0", ROUTE.format(hop="10.16.0.254"))
BY_SOURCE = ("reg7 == 0 && ip4.src == 10.16.0.0/16", ROUTE.format(hop="10.16.0.1"))
ELSEWHERE = ("reg7 == 0 && ip4.src == 10.99.0.0/16", ROUTE.format(hop="10.16.0.1"))
SAME = ("reg7 == 0 && ip4.src == 10.16.0.0/16", f'log(name="a"); {BY_DESTINATION[1]}')


def notes(*flows: tuple[str, str]) -> list[str]:
    """Trace through vpc2 with these flows (match, actions) of priority 1 in lr_in_ip_routing.

    Both the saved cluster's own trace and one that ovn-trace itself made must tell the same.
    """
    session = changed_model()
    source = uncached(session)
    assert isinstance(source, SnapshotSource)
    database = source.database("sb")
    (router,) = [
        row for row in database.table("Datapath_Binding").rows() if row["external_ids"].get("name") == "vpc2"
    ]
    rows: list[tuple[str, str, dict[str, Any]]] = []
    for number, (match, actions) in enumerate(flows):
        row = {
            "logical_datapath": ["uuid", router["_uuid"]],
            "pipeline": "ingress",
            "table_id": 13,
            "priority": 1,
            "match": match,
            "actions": actions,
            "external_ids": ["map", [["stage-name", "lr_in_ip_routing"], ["source", "northd.c:1"]]],
        }
        rows.append(("Logical_Flow", f"00000000-0000-4000-8000-00000000000{number}", row))
    source._databases["sb"] = database.changed(rows)
    result = trace_request(session, parse_line("vpc2/tenant-a 198.51.100.7 icmp"))
    found = [note for note in result.explained.notes if "several flows of priority" in note]
    printed = result.explained.trace.text
    live = simulate_like_ovn_trace(session, result.plan, lambda: printed, Model(session), None)
    assert live is not None
    assert [note.title for note in live.notes if note.key == EqualPriority.key] == found
    return found


def test_both_next_hops_are_named() -> None:
    (note,) = notes(BY_DESTINATION, BY_SOURCE)
    assert "lr_in_ip_routing of vpc2" in note and "priority 1 " in note
    assert "next hop 10.16.0.254 (" in note and "next hop 10.16.0.1 (" in note


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("other", [ELSEWHERE, SAME])
def test_a_flow_that_changes_nothing_is_not_named(other: tuple[str, str]) -> None:
    assert not notes(BY_DESTINATION, other)
