"""Check a control plane whose facts are given, such as the recorded members of a Raft cluster."""

from collections.abc import Callable
from functools import cache
from typing import Any

import msgspec
from msgspec import Struct

from ko_tui.backend.access.cluster.trends import Trends
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.rules import evaluate_health
from ko_tui.backend.model import checks
from ko_tui.backend.model.checks import CheckResult, check_all
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.unread import SkippedError
from ko_tui.backend.network.control_plane.central import NorthdHealth
from ko_tui.backend.network.control_plane.controller import LeaseHealth, WaitingPod
from ko_tui.backend.network.control_plane.leaders import LeaderEndpoint
from ko_tui.backend.network.control_plane.restore import RestoreHealth
from ko_tui.backend.network.control_plane.subject import Central, Components, Northd, RaftCluster, Tables
from ko_tui.backend.network.control_plane.unreached import Kubelets
from ko_tui.backend.network.control_plane.workloads import ComponentHealth
from tests.support.saved import open_model


class Given(Struct):
    """The result of each fact, by its name. ``others`` are the problems of other subjects."""

    members: dict[DatabaseName, list[RaftMember]] = {}
    central_pods: list[Pod] = []
    leader_labels: dict[str, list[tuple[str, bool]]] = {}
    northd_states: list[NorthdHealth] = []
    all_components: list[ComponentHealth] = []
    controller_leases: list[LeaseHealth] = []
    leader_endpoints: list[LeaderEndpoint] = []
    waiting_pods: list[WaitingPod] = []
    unfinished_restore: RestoreHealth | None = None
    unready_nodes: dict[str, str] = {}
    mac_binding_count: int = 0
    logical_flow_count: int = 0
    others: list[Problem] = []
    trends: Trends = msgspec.field(default_factory=Trends)


_saved_cluster = cache(open_model)


class _GivenModel(Model):
    def __init__(self, given: Given) -> None:
        super().__init__(_saved_cluster())
        self.cluster.trends = given.trends
        self._given = given

    def read(self, fact: Callable[..., Any], *arguments: Any) -> Any:
        if hasattr(self._given, fact.__name__):
            return getattr(self._given, fact.__name__)
        if fact.__name__ != "raft_members":
            return super().read(fact, *arguments)
        if arguments[0] not in self._given.members:
            raise SkippedError
        return self._given.members[arguments[0]]


def findings_for(given: Given) -> list[Finding]:
    model = _GivenModel(given)
    return findings_with(
        model,
        [
            *check_all(model, RaftCluster, Northd, Central, Components, Tables, Kubelets).problems,
            *given.others,
        ],
    )


def findings_with(model: Model, problems: list[Problem], **parts: Any) -> list[Finding]:
    """Return the findings of a status that has found these problems."""
    return evaluate_health(Health(0.0, checked=checks._judge(model, CheckResult(problems)), **parts))
