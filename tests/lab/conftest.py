"""A cluster for the tests that only ask it things; those that break things start their own."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.rollout import Waiter
from tests.lab.command_line import CommandLine
from tests.lab.sessions import opened_session
from tests.support.lab.cluster import Lab
lazy from tests.support.lab.running import RunningLab


@pytest.fixture(scope="session")
def lab_cluster(running_lab: RunningLab) -> Lab:
    """The cluster behind the API that the run shares."""
    return running_lab.cluster


@pytest.fixture(scope="module")
def changed_lab() -> Iterator[RunningLab]:
    """A lab for operations that change the cluster and leave it whole.

    It ends with its test file: an idle lab uses as much CPU in 40 seconds as the start of a new one.
    """
    with RunningLab() as lab:
        yield lab


@pytest.fixture
def session(running_lab: RunningLab) -> Iterator[Cluster]:
    """A read-only session on the shared lab."""
    with opened_session(running_lab) as opened:
        yield opened


@pytest.fixture
def line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> CommandLine:
    """The command line, with a state directory of the test's own."""
    state = tmp_path / "state"
    monkeypatch.setenv("XDG_STATE_HOME", str(state))
    return CommandLine(capsys, state)


@pytest.fixture(autouse=True)
def short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    """The lab is faster than a cluster: rollouts need not be waited for as long."""
    monkeypatch.setitem(Waiter.until.__kwdefaults__, "poll", 0.1)


@pytest.fixture(autouse=True)
def followers_by_name(monkeypatch: pytest.MonkeyPatch) -> None:
    """All sessions of a test prefer the same follower. With this seed, it is the first by name."""
    monkeypatch.setattr("ko_tui.backend.access.cluster.connection.random", lambda: 5)
