"""Clusters and files for the timeline of ``status``."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.commands.status.model import ChassisHealth, Health
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.ovn.output.cluster_status import RaftStatus

START = 1_800_000_000.0
POD = "ovn-central-5f7b8d9c6d-"


def query(
    at: float,
    lag: int = 0,
    leader: str = "2kx7p",
    term: int = 2,
    won_ms: int | None = None,
    role: str = "leader",
) -> Health:
    """Return what a status query collects at START + ``at`` seconds."""
    status = RaftStatus("clustered", role=role, term=term, election_won_ms=won_ms)
    health = Health(
        START + at, plane=ControlPlane(members={"nb": [RaftMember(POD + leader, "n1", True, status)]})
    )
    return replace(health, chassis=[ChassisHealth("n1", True, lag=0), ChassisHealth("n2", True, lag=lag)])


def cluster(label: str = "prod") -> Any:
    """Return a connection of a new process."""
    return SimpleNamespace(info=SimpleNamespace(label=label, server="https://x"), cache=TtlCache())


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("KO_TUI_STATE", str(tmp_path))
    return tmp_path / "status.json"
