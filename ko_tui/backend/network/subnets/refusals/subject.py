"""The pods that wait for kube-ovn-controller, and what all reasons for that share."""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from itertools import count
from typing import ClassVar, Self

from msgspec.structs import astuple

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_port, nics_of_pod
from ko_tui.backend.access.kinds.attachments import OBJECT_NAME
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Namespace, Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, scheduled_seconds
from ko_tui.backend.model.facts.pod_events import awaits_controller, awaits_plugin, pending_pods
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Cost, ObjectKey, Problem
from ko_tui.backend.network.objects.subject import ObjectProblem
from ko_tui.ovn.addresses import split_list
from ko_tui.texts.i18n import N_
from ko_tui.util.regex import regex

MAX_EXPLAINED = 20  # pods without a network whose cause is looked up: each may need a request for its events
# The errors of the controller's pkg/ipam.
NO_ADDRESS = "NoAvailableAddress"
CONFLICT = "AddressConflict"
OUT_OF_RANGE = "AddressOutOfRange"

POOL_KEY = "pod.pool"  # of the refusals by an IPPool, or by a list of addresses


class PendingPod(ObjectSubject, frozen=True):
    """A pod that should have an address by now."""

    cost = Cost.EXTRA_READS
    object_kinds = (Pod.kind,)

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        return (cls(nic.pod_key, nic.node, Pod.kind) for nic in _overdue_pods(model))

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        pods = filter(None, (model.object(Pod, key) for _, key in keys))
        waiting = (pod for pod in pods if pod.node and (awaits_controller(pod) or awaits_plugin(pod)))
        return [cls(nic.pod_key, nic.node, Pod.kind) for nic in _overdue(model, waiting)]


class Refusal(ObjectProblem, frozen=True):
    """A reason why a pod gets no network. The controller's error then contains one of ``errors``."""

    errors: ClassVar[tuple[str, ...]] = ("",)
    impact = N_("No network for {pods}.")

    @property
    def group(self) -> Hashable:
        return type(self), astuple(self)[1:]  # all but the subject

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        return {"pods": join_first([problem.label for problem in group], ", ")}

    def explains(self, other: Problem) -> bool:
        return other.awaits_address == self.subject.name

    def is_confirmed_by(self, error: str) -> bool:
        """Return whether an error of the controller can have this reason."""
        return any(word.format_map(self.facts()) in error for word in self.errors)


@fact("Pod")
def _overdue_pods(model: Model) -> Sequence[Endpoint]:
    pending = pending_pods(model.cluster)
    return [
        *_overdue(model, filter(awaits_controller, pending)),
        *_overdue(model, filter(awaits_plugin, pending)),
    ]


def _overdue(model: Model, waiting: Iterable[Pod]) -> Sequence[Endpoint]:
    overdue = (pod for pod in waiting if scheduled_seconds(model.cluster, pod) > STARTUP_SECONDS)
    return workloads_in_turn(nics_of_pod(pod)[0] for pod in overdue)[:MAX_EXPLAINED]


def workloads_in_turn(endpoints: Iterable[Endpoint]) -> list[Endpoint]:
    """Return the first endpoint of each workload, then the second of each, and so on: replicas share their cause."""
    turns: dict[tuple[str, str], Iterator[int]] = defaultdict(count)
    return sorted(endpoints, key=lambda endpoint: next(turns[endpoint.namespace, endpoint.workload]))


def requested(model: Model, pod: Pod, provider: str, name: str) -> str:
    """Return an annotation of a NIC, or else that of its namespace, or ""."""
    if own := pod.ovn_annotation(name, provider):
        return own
    namespace = model.object(Namespace, pod.namespace)
    return namespace.ovn_annotation(name, provider) if namespace else ""


def subnet_names(model: Model, pod: Pod, provider: str) -> Sequence[str]:
    """Return the subnets that a NIC may get its address from. They need not exist.

    An attached NIC of Kube-OVN whose provider has no subnet gets that of the primary NIC.
    """
    names = split_list(requested(model, pod, provider, "logical_switch"))
    if names or provider == DEFAULT_PROVIDER:
        return names
    # The provider without the name of an interface.
    network = provider.rpartition(".")[0] if ".ovn." in provider else provider
    names = [subnet.name for subnet in model.objects(Subnet) if subnet.provider in (provider, network)]
    return subnet_names(model, pod, DEFAULT_PROVIDER) if has_port(provider) and not names else names


def find_named[ObjectT: TypedObject](model: Model, kind: type[ObjectT], key: str) -> ObjectT | None:
    """Return the object that an annotation names; None if it does not exist, or no object can have that name."""
    parts = key.split("/", 1) if kind.resource.namespaced else [key]
    return model.object(kind, key) if all(map(regex(OBJECT_NAME).fullmatch, parts)) else None
