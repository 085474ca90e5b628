"""Why a Service has no ready endpoint."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.label_selectors import format_selector
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import EndpointSlice, Service
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.services.backends import backends_in, slices_of
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.ovn.addresses import ip_field
from ko_tui.texts.i18n import N_


class NoReadyPods(NoEndpoints, frozen=True):
    title = N_("{ready} of {pods} pods with {selector} are ready for {name}")
    advice = N_(
        "Check their readiness, and that they have the targetPort: kubectl describe pods -n {namespace} -l {selector}"
    )
    name: str
    namespace: str
    selector: str
    pods: int
    ready: int


class NoSelectedPods(NoReadyPods, frozen=True):
    title = N_("The selector {selector} of {name} matches no pod")
    advice = N_(
        "Correct the selector or the pod labels, or start the pods. To see when it lost its endpoints: "
        "ko-tui changes {name}"
    )


class NoSelector(NoReadyPods, frozen=True):
    title = N_("{name} has no selector")
    advice = N_(
        "Add a selector, or create its EndpointSlice. To see when it lost its endpoints: ko-tui changes {name}"
    )


class NoReadyAddress(NoReadyPods, frozen=True):
    title = N_("The EndpointSlices of {name} have no ready address")
    advice = N_(
        "It has no selector, so check what writes them: kubectl describe endpointslices -n {namespace}"
    )


class NoPodOfFamily(NoReadyPods, frozen=True):
    title = N_("No ready pod of {name} has an address of its IP family")
    advice = N_("Compare its ipFamilies with the pods: kubectl get pods -o wide -n {namespace} -l {selector}")


def why_empty(model: Model, service: Service) -> Problem:
    """Return what the selector of a Service without a ready endpoint matches. Raises UnreadError."""
    labels = service.selector
    candidates = model.objects(Pod, service.namespace) if labels else ()
    pods = [pod for pod in candidates if labels.items() <= pod.labels.items()]
    variant = _by_pods(service, pods) if labels else _by_slices(model, service)
    selector = format_selector({"matchLabels": labels})
    ready = sum(pod.is_ready for pod in pods)
    return variant(
        ObjectSubject.of(service), f"svc/{service.key}", service.namespace, selector, len(pods), ready
    )


def _by_slices(model: Model, service: Service) -> type[NoReadyPods]:
    slices = (item.raw for item in model.objects(EndpointSlice, service.namespace))
    return NoReadyAddress if any(backends_in(slices_of(slices, service.name))) else NoSelector


def _by_pods(service: Service, pods: Sequence[Pod]) -> type[NoReadyPods]:
    ready = [pod for pod in pods if pod.is_ready]
    if not ready:
        return NoReadyPods if pods else NoSelectedPods
    families = {ip_field(address) for pod in ready for address in pod.ips}
    if families and service.cluster_ips and families.isdisjoint(map(ip_field, service.cluster_ips)):
        return NoPodOfFamily
    return NoReadyPods
