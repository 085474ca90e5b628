"""The states that ``when`` lists."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.commands.when.connection_history import StateChange, _join_steps, _without_first_steps
from ko_tui.ovn.explain.changes.northbound import ObjectChange
from ko_tui.ovn.object_ref import ObjectRef


def state(time: float, works: bool, transaction: int) -> StateChange:
    cause = ObjectChange(transaction, transaction, time, ObjectRef("SecurityGroup", "db"), [])
    return StateChange(time, works, f"verdict {time}", None, causes=[cause])


def test_the_steps_of_one_change_with_the_same_outcome_are_one_state() -> None:
    states = [
        state(1, True, 5),
        state(2, False, 7),
        state(3, False, 7),
        state(4, False, 9),
        state(5, True, 9),
    ]
    assert [(joined.time, joined.text) for joined in _join_steps(states)] == [
        (1, "verdict 1"),
        (2, "verdict 3"),
        (4, "verdict 4"),
        (5, "verdict 5"),
    ]


def test_a_change_is_listed_only_with_the_outcome_that_it_altered() -> None:
    states = [
        state(1, False, 5),
        state(2, False, 7),
        state(3, True, 7),
        state(4, False, 9),
        state(5, True, 9),
    ]
    assert [kept.time for kept in _without_first_steps(states)] == [1, 3, 4, 5]
    assert _without_first_steps(states[:1]) == states[:1]


def test_endpoints_that_leave_one_by_one_are_listed_only_with_the_outage() -> None:
    service = ObjectRef("Service", "front", namespace="apps")
    both = ObjectChange(first=7, number=8, time=2, object=service, commands=[])
    one_left = StateChange(2, True, "one endpoint", None, causes=[both])
    none_left = StateChange(3, False, "no endpoint", None, causes=[replace(both, first=8)])
    assert [kept.time for kept in _without_first_steps([state(1, True, 5), one_left, none_left])] == [1, 3]
