"""A sample of the faults that ``python -m tests.support.faults`` makes, with packets of real clients."""

from pathlib import Path

import pytest

from tests.lab.sessions import opened_session
from tests.support.faults.making import found, made, problem, sending
from tests.support.faults.table import FAULTS, HEALTHY
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
SAMPLE = (
    "NetworkPolicy",
    "nft of the receiver",
    "the network loses a third",
    "a rule that rejects",
    "TCP between nodes",
)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("name", SAMPLE)
def test_place_and_cause_are_found(
    running_lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    fault = next(one for one in (*FAULTS, *HEALTHY) if one.name == name)
    with opened_session(running_lab) as session, made(running_lab, fault), sending(running_lab, fault):
        assert not problem(fault, *found(session, fault))
