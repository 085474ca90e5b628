"""Find the LoadBalancer Services that Kube-OVN serves by a pod (``--enable-lb-svc``), and that have no address.

The controller sets up the pod, requests the MAC address of the attachment's gateway with arping, adds the DNAT rules,
and only then writes the address to the Service (Kube-OVN 1.14 to 1.16, service_lb.go and lb-svc.sh).
"""

from collections.abc import Iterator

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import PODS
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, seconds_since
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.daemon_errors import controller_error
from ko_tui.backend.network.objects.subject import ObjectInCluster
from ko_tui.texts.i18n import N_, join, tr

_PROVIDER = "ovn.kubernetes.io/attachmentprovider"


class NoExternalAddress(Problem, frozen=True):
    key = "service.no_address"
    title = N_("LoadBalancer Service {name} has no external address")
    many = N_("{count} LoadBalancer Services have no external address")
    evidence = "{seen}"
    impact = N_("It cannot be reached from outside the cluster.")
    advice = N_("See its events and log lines: ko-tui why svc/{name}")

    seen: str


@ObjectInCluster.check_kinds(Service)
def check_external_address(model: Model, subject: ObjectSubject, service: Service) -> Iterator[Problem]:
    """Check that such a Service has its address after a minute."""
    if service.load_balancer_ips or service.metadata.deletion_timestamp:
        return
    if is_served_by_pod(model, service) and (problem := _overdue(model, subject)):
        yield problem


def is_served_by_pod(model: Model, service: Service) -> bool:
    """Return whether the external address of a Service belongs in an lb-svc pod."""
    is_requested = service.type == "LoadBalancer" and _PROVIDER in service.annotations
    return is_requested and model.flags.enable_lb_svc is not False


@fact("Pod")  # since the result changes with time
def _overdue(model: Model, subject: ObjectSubject) -> Problem | None:
    service = model.object(Service, subject.name)
    if service is None:
        return None
    pod = load_balancer_pod(model.cluster, service)
    created = max(item.metadata.creation_timestamp for item in (service, pod or service))
    is_new = seconds_since(model.cluster, created) < STARTUP_SECONDS
    if is_new:
        return None
    return NoExternalAddress(
        subject, join(". ", filter(None, (_describe_pod(pod), controller_error(model, service))))
    )


def load_balancer_pod(cluster: Cluster, service: Service) -> Pod | None:
    """Return the lb-svc pod of a Service, a running one if there is any. Raises ClusterError."""
    selector = f"namespace={service.namespace},service={service.name}"
    pods = cluster.source.list(PODS, namespace=service.namespace, label_selector=selector).items
    own = (Pod(pod) for pod in pods if pod.labels.get("app", "").startswith("lb-svc-"))
    return max(own, key=lambda pod: pod.is_running, default=None)


def _describe_pod(pod: Pod | None) -> str:
    if pod is None:
        return tr("it has no lb-svc pod")
    if pod.is_running:
        return tr("pod {pod} is running, but is not set up", pod=pod.key)
    return tr("pod {pod} is not running", pod=pod.key)
