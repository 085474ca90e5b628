"""Why a Service has no ready endpoint."""

from __future__ import annotations

from ko_tui.backend.access.cluster.label_selectors import format_selector
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.finding import Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.i18n import N_


class NoReadyPods(NoEndpoints, frozen=True):
    title = N_("{ready} of {pods} pods with {selector} are ready for {name}")
    advice = N_(
        "Check their readiness, and that they have the targetPort: kubectl describe pods -n {namespace} -l {selector}"
    )
    severity = Severity.WARNING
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


def why_empty(model: Model, service: Service) -> Problem:
    """Return what the selector of a Service without a ready endpoint matches. Raises UnreadError."""
    labels = service.selector
    candidates = model.objects(Pod, service.namespace) if labels else ()
    pods = [pod for pod in candidates if labels.items() <= pod.labels.items()]
    without_pods = NoSelectedPods if labels else NoSelector
    variant = NoReadyPods if pods else without_pods
    selector = format_selector({"matchLabels": labels})
    ready = sum(pod.is_ready for pod in pods)
    return variant(
        ObjectSubject.of(service), f"svc/{service.key}", service.namespace, selector, len(pods), ready
    )
