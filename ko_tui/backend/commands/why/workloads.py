"""Choose a pod of a Deployment, StatefulSet or DaemonSet, and find the state of that workload."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import object_of
from ko_tui.backend.model.facts.rollout_state import rollout_of
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import inventory_in
from ko_tui.backend.model.names.pod_lookup import workload_pods
from ko_tui.backend.model.names.syntax import parse_resource
from ko_tui.backend.model.problem import Cost
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.network.dependency_checks import first_findings, related_problems
from ko_tui.backend.network.objects.subject import kubectl_command
from ko_tui.texts.i18n import N_, tr
lazy from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey


class WorkloadPods(Fault, frozen=True):
    key = "workload.pods"
    title = N_("{kind} {name} has {available} of {wanted} pods available")
    kind: str
    name: str
    available: int
    wanted: int

    @property
    def severity(self) -> Severity:
        if self.available < self.wanted:
            return Severity.WARNING
        return Severity.OK if self.wanted else Severity.INFO

    @property
    def advice(self) -> str:
        command = kubectl_command("describe", self.kind, self.name)
        return (
            tr("Its events may show more: {command}", command=command) if self.available < self.wanted else ""
        )


def workload_findings(model: Model, item: Workload) -> list[Finding]:
    """Return the problems of a workload, or else how many of its pods are available."""
    key = item.kind, item.key
    related = related_problems(model, [key], Cost.EXTRA_READS, own=[key])
    rollout = rollout_of(item.raw, item.resource)
    own = (problem for problem in related.problems if key in problem.objects(model))
    return first_findings(model, own) or [Finding.of(WorkloadPods(*key, rollout.available, rollout.desired))]


def named_workload_findings(cluster: Cluster, name: str) -> list[Finding]:
    model = current_model(cluster)
    named = parse_resource(name.partition("@")[0], cluster.default_namespace)
    item = object_of(model, (named.kind, f"{named.namespace}/{named.name}")) if named else None
    return workload_findings(model, item) if isinstance(item, Workload) else []


def worst_pod(cluster: Cluster, name: str, cancel: Cancel, frontend: Frontend) -> str:
    """Return the key of a workload's pod with the most serious problem; "" if the name is not that of a workload."""
    pods = workload_pods(cluster, name, cluster.default_namespace)
    keys = [pod.key for pod in sorted(pods, key=lambda pod: pod.ready)]
    if len(keys) < 2:
        return "".join(keys)
    survey = PodSurvey(set(keys))
    survey.read_all(cluster, cancel, inventory_in(cluster, pods[0].namespace, cancel))
    states = survey.states()
    worst = min(keys, key=lambda key: RANK[states[key].severity if key in states else Severity.UNKNOWN])
    if worst in states and states[worst].severity in PASSED:
        frontend.note(
            tr(
                "OVN shows no problem for the {count} pods of {name}; only the connections of {pod} are followed.",
                name=name,
                count=len(keys),
                pod=worst,
            )
        )
        return worst
    frontend.note(
        tr(
            "{name} has {count} pods; showing {pod}, whose state is the worst.",
            name=name,
            count=len(keys),
            pod=worst,
        )
    )
    return worst
