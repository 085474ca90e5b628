"""The facts about one object: what was set, what came of it, and what the components have reported."""

from collections.abc import Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import nics_of_pod, workload_of
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS, WORKLOAD_KINDS
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.vms import VirtualMachine
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.links import links_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.dependency_checks import RelatedProblems
from ko_tui.backend.network.gateways.pods import gateway_of, pods_of_gateway
from ko_tui.backend.network.messages.collect import ObjectMessage, ReadSource, collect_messages
from ko_tui.backend.network.neighbours import Neighbour, neighbours
from ko_tui.backend.network.services.load_balancer_pods import is_served_by_pod, load_balancer_pod
from ko_tui.backend.network.settings.effects import inherited_settings, object_settings, unmet_settings
from ko_tui.backend.network.settings.fields import FieldEffect, Setting
from ko_tui.errors import KoError
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import utc_time

_SERVING_KINDS = ("IptablesEIP", "OvnEip", "VpcNatGateway", "QoSPolicy", "Vlan", "ProviderNetwork")


class ObjectView(Struct, frozen=True):
    """``settings`` and ``messages`` start with the most serious. ``sources`` are the logs, and all failed reads."""

    object: ObjectRef
    settings: Sequence[Setting]
    messages: Sequence[ObjectMessage]
    sources: Sequence[ReadSource]
    read_at: str  # RFC 3339
    neighbours: Sequence[Neighbour] = ()
    other_problems: Sequence[Finding] = ()  # of what it depends on; they are not known to affect it


def read_view(
    model: Model, item: TypedObject, problems: RelatedProblems, other_problems: Sequence[Finding] = ()
) -> ObjectView:
    """Return the view of an object. An earlier state has no messages. Raises only when cancelled."""
    related = read_or([], _related, model, item)
    settings = object_settings(model, item)
    for other in related:
        read = object_settings if isinstance(other, Pod) else unmet_settings
        settings += (setting for setting in read(model, other) if setting.is_unmet)
    if isinstance(item, Pod):
        settings += (setting for nic in nics_of_pod(item) for setting in inherited_settings(model, nic))
        settings += read_or([], _workload_settings, model, item)
    settings.sort(key=lambda setting: list(FieldEffect).index(setting.effect))
    messages, sources = collect_messages(model, [item, *related])
    others: list[Neighbour] = []
    errors = [
        error for error in problems.result.errors if error.is_error and error not in problems.own_errors
    ]
    try:
        others.extend(neighbours(model, item, problems.problems))
    except KoError as error:
        errors.append(UnreadError.of(error, N_("related objects")))
    sources += (ReadSource(tr(error.source), error=error.reason) for error in errors)
    read_at = utc_time(cluster_now(model.cluster))
    return ObjectView(
        ObjectSubject.of(item).owner, settings, messages, sources, read_at, others, other_problems
    )


def _workload_settings(model: Model, pod: Pod) -> list[Setting]:
    for owner in pod.metadata.owner_references:
        name = "Deployment" if owner.kind == "ReplicaSet" else owner.kind
        if name in WORKLOAD_KINDS:
            kind = KINDS[name]
            return unmet_settings(
                model, kind(model.cluster.source.get(kind.resource, pod.namespace, workload_of(pod.raw)))
            )
    return []


def _related(model: Model, item: TypedObject) -> list[TypedObject]:
    """Return the VM or gateway of a pod, or the pods and objects that serve an object."""
    if isinstance(item, Pod):
        owners = (
            model.object(VirtualMachine, f"{item.namespace}/{item.vm}") if item.vm else None,
            gateway_of(model, item),
        )
        return list(filter(None, owners))
    if isinstance(item, Service) and is_served_by_pod(model, item):
        return list(filter(None, [load_balancer_pod(model.cluster, item)]))
    links = (link for link in links_of(item) if link.kind in _SERVING_KINDS)
    related = list(filter(None, (model.object(KINDS[link.kind], link.name) for link in links)))
    return [*related, *map(Pod, pods_of_gateway(model.cluster, item))]
