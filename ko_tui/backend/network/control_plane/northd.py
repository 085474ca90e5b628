"""Check that one ovn-northd is active, and that the others can take over."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Self

from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, DaemonProblem, Layer, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.central import central_namespace, have_leaders, northd_states
from ko_tui.backend.network.control_plane.subject import Northd
from ko_tui.backend.network.daemon_errors import with_log
from ko_tui.texts.i18n import N_, tr


class NoneActive(DaemonProblem, frozen=True):
    key = "northd.none"
    layer = Layer.NORTHD
    stops = Capability.NORTHD
    requires = Capability.RUNNING
    severity = Severity.CRITICAL
    title = N_("No ovn-northd is active")
    evidence = "{states}"
    impact = N_("Changes to the northbound database do not reach the nodes.")
    advice = N_("See the ovn-northd logs in the ovn-central pods; it needs both databases.")
    states: str


class Paused(NoneActive, frozen=True):
    key = "northd.paused"
    requires = Capability.NONE
    title = N_("ovn-northd is paused")
    advice = N_("kubectl exec -n {namespace} {pod} -- ovn-appctl -t ovn-northd resume")
    namespace: str
    pod: str


class StandbyPaused(Paused, frozen=True):
    severity = Severity.WARNING
    stops = Capability.NONE
    impact = N_("The active one works, but the paused one cannot take over from it.")


class SeveralActive(Problem, frozen=True):
    key = "northd.many"
    layer = Layer.NORTHD
    title = N_("{active} ovn-northd instances are active at the same time")
    evidence = "{states}"
    impact = N_("Both write the same rows.")
    advice = N_("They share a lock in the southbound database: check whether it has split.")
    states: str
    active: int


class StandbySilent(DaemonProblem, frozen=True):
    key = "northd.silent"
    layer = Layer.NORTHD
    requires = Capability.RUNNING
    title = N_("{count} of {all} ovn-northd does not respond")
    many = N_("{count} of {all} ovn-northd do not respond")
    evidence = "{silent}"
    impact = N_("The active one works, but fewer standbys are left.")
    advice = N_("kubectl logs -n {namespace} {pod}")
    namespace: str
    pod: str
    silent: str
    all: int

    @property
    def label(self) -> str:
        return self.pod

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return [("Pod", f"{self.namespace}/{self.pod}")]

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        return {"silent": "; ".join(problem.silent for problem in group)}


@Northd.check
def check_active(model: Model, subject: Northd) -> Iterator[Problem]:
    """Check that none is paused, and exactly one is active. For that, both databases need a leader."""
    daemons = northd_states(model)
    states = ", ".join(f"{northd.pod} {northd.state or northd.problem or 'silent'}" for northd in daemons)
    active = sum(northd.state == "active" for northd in daemons)
    if paused := [northd.pod for northd in daemons if northd.state == "paused"]:
        variant = StandbyPaused if active else Paused
        yield variant(subject, states, central_namespace(model), paused[0])
    elif active > 1:
        yield SeveralActive(subject, states, active)
    elif daemons and not active and not any(northd.unreached for northd in daemons) and have_leaders(model):
        yield with_log(model, NoneActive(subject, states), subject.name, "process", "connection")


@Northd.check
def check_standbys(model: Model, subject: Northd) -> Iterator[Problem]:
    """Check that the others respond while one is active."""
    daemons = northd_states(model)
    is_active = any(northd.state == "active" for northd in daemons)
    for northd in daemons:
        if is_active and not (northd.state or northd.unreached):
            seen = tr(
                "{pod} on {node}: {problem}",
                pod=northd.pod,
                node=northd.node,
                problem=northd.problem or "silent",
            )
            yield with_log(
                model,
                StandbySilent(subject, central_namespace(model), northd.pod, seen, len(daemons)),
                subject.name,
                "process",
                pod=northd.pod,
            )
