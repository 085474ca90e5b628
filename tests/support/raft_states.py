"""Recorded states of Raft clusters."""

import json
import lzma
import re

from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.ovn.output.cluster_status import parse_status
from tests.support.folders import FIXTURES

FIXTURE = FIXTURES / "raft" / "cluster-status.jsonl.xz"


def recorded(release: int) -> dict[str, RaftMember]:
    """Every recorded member of one release, by the name of its record."""
    found: list[dict[str, RaftMember]] = [{}, {}]
    with lzma.open(FIXTURE, "rt") as lines:
        for line in lines:
            row = json.loads(line)
            name = row["name"]
            status = parse_status(row["stdout"], row["stderr"])
            problem = status.problem if status.kind in ("silent", "unreadable") else ""
            node = re.search(r"node\d", name)
            pod = f"ovn-central-{node[0] if node else name}"
            storage = "ok" if status.kind == "clustered" else ""
            found[name in found[0]][name] = RaftMember(pod, "n", True, status, storage, problem)
    return found[release]


def recorded_members(release: int, situation: str, database: DatabaseName = "nb") -> list[RaftMember]:
    """Return the three members of a recorded cluster."""
    prefix = f"cluster-status-{database}-node"
    members = [
        member
        for name, member in recorded(release).items()
        if name.startswith(prefix) and name.endswith(situation)
    ]
    assert len(members) == 3
    return members
