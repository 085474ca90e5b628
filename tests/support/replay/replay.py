"""Run what-if on the state before a recorded step, and compare its rows with those of the real controller."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from typing import Any, Literal, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.label_selectors import parse_field_selector, parse_label_selector
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import Listing, NotFoundError, Resource, SourceInfo
from ko_tui.backend.commands.what_if.new_pods import PodRequest, Precedent
from ko_tui.backend.commands.what_if.pod_owners import owner_of
from ko_tui.backend.commands.what_if.trial import AppliedChange, prepare_change
from ko_tui.backend.commands.what_if.validation import ObjectRefusedError
from ko_tui.backend.network.writers.manifests import UnsupportedChangeError, read_manifests
from ko_tui.ovn.ovsdb.database import Database
from tests.support.replay.chosen_values import without_chosen_values
from tests.support.replay.memory_copy import MemoryCopy
from tests.support.replay.row_facts import differences

_NO_PREDICTION = ("what_if.left_out", "what_if.ambiguous_port")


class Step(NamedTuple):
    """One run of ``kubectl apply`` or ``kubectl delete``. ``objects`` are those before it, by their kind's plural.

    ``new_pods`` are the pods that it created. ``api_error`` is the message of a failed kubectl.
    ``complaints`` are the controller's errors and warning events.
    """

    name: str
    manifests: Sequence[Mapping[str, Any]]
    delete: bool
    objects: Mapping[str, Sequence[KubeObject]]
    before: Database
    after: Database
    new_pods: Sequence[KubeObject] = ()
    api_error: str = ""
    complaints: Sequence[str] = ()


class Outcome(NamedTuple):
    """How what-if did. ``details`` say what was wrong, refused or not predicted.

    With "raced", what-if warned of a race in the controller, which then went the other way.
    """

    verdict: Literal["right", "refused", "unpredicted", "raced", "wrong"]
    details: Sequence[str] = ()


class StepSource:
    """The state before a step, as a saved cluster."""

    info = SourceInfo("snapshot", "recording", namespace="default")

    clock_ahead = 0.0

    def __init__(self, step: Step) -> None:
        self._step = step

    def list(
        self,
        resource: Resource,
        *,
        namespace: str | None = None,
        label_selector: str = "",
        field_selector: str = "",
        on_page: Callable[[Sequence[KubeObject]], None] | None = None,
        **_: Any,
    ) -> Listing:
        has_labels = parse_label_selector(label_selector)
        has_fields = parse_field_selector(field_selector)
        items = self._step.objects.get(resource.plural, ())
        return Listing(
            [
                item
                for item in items
                if namespace in (None, item.namespace) and has_labels(item) and has_fields(item)
            ]
        )

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        for item in self._step.objects.get(resource.plural, ()):
            if (item.namespace, item.name) == (namespace, name):
                return item
        raise NotFoundError(f"{resource.plural} {namespace}/{name}")

    def database(self, name: str) -> Database:
        return self._step.before if name == "nb" else Database("OVN_Southbound", "", {})

    def close(self) -> None:
        """Do nothing."""


def replay(step: Step) -> Outcome:
    """Return whether what-if predicts a step."""
    try:
        predicted, applied = predict(step)
    except UnsupportedChangeError as error:
        return Outcome("unpredicted", [error.what])
    if omissions := [finding.title for finding in applied.findings if finding.key in _NO_PREDICTION]:
        return Outcome("unpredicted", omissions)
    only_predicted, only_recorded = differences(predicted, step.after)
    if only_predicted:
        stand_ins = [
            address for note in applied.notes for address in getattr(note, "values", {}).get("addresses", ())
        ]
        only_predicted, only_recorded = without_chosen_values(
            only_predicted, only_recorded, stand_ins, _known(step)
        )
    errors = [f"predicted: {fact}" for fact in only_predicted]
    errors += [f"recorded:  {fact}" for fact in only_recorded]
    if step.api_error and not applied.refused:
        errors.append(f"not refused: {step.api_error}")
    if applied.refused and not (step.api_error or step.complaints):
        errors.append("refused only by what-if")
    if errors:
        has_race = any(finding.key == "what_if.race" for finding in applied.findings)
        return Outcome("raced" if has_race else "wrong", [*errors, *applied.refused])
    return Outcome("refused" if applied.refused else "right", applied.refused)


def _known(step: Step) -> str:
    """Return the text of the rows and manifests before a step, and of the pods that it creates."""
    rows = (table.raw(uuid).decode() for table in step.before.tables.values() for uuid in table)
    return " ".join((*rows, json.dumps(step.manifests), *(str(pod.annotations) for pod in step.new_pods)))


def predict(step: Step) -> tuple[Database, AppliedChange]:
    """Return the northbound database and the result of what-if after a step. Raises UnsupportedChangeError."""
    source: Any = StepSource(step)
    manifests = read_manifests(json.dumps({"kind": "List", "items": step.manifests}), step.name, "default")
    with closing(Cluster(source)) as cluster:
        copy = MemoryCopy(cluster, step.before)
        try:
            applied = prepare_change(
                cluster, copy, manifests, delete=step.delete, precedent=_recorded_choices(step)
            )()
        except ObjectRefusedError as error:
            applied = AppliedChange({}, refused=[error.what])
    return copy.database("nb"), applied


def _recorded_choices(step: Step) -> Precedent:
    """Return what the cluster chose by chance for new pods: generated names, nodes, MACs, free addresses, readiness.

    what-if still has to find the subnet. It ignores an address from any other.
    """
    unused = list(step.new_pods)

    def is_same(pod: KubeObject, request: PodRequest) -> bool:
        wanted = request.manifest
        has_name = owner_of(pod)[1] == request.workload if request.workload else pod.name == wanted.name
        return (
            has_name
            and pod.namespace == wanted.namespace
            and wanted.spec.get("nodeName") in (None, Pod(pod).node)
        )

    def precedent(request: PodRequest) -> KubeObject | None:
        pod = next((pod for pod in unused if is_same(pod, request) and Pod(pod).ips), None)
        if pod is None:
            return request.replaces
        unused.remove(pod)
        return pod

    return precedent
