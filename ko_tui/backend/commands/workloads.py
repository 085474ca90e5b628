"""Choose one pod where a command is given a workload, as ``kubectl logs deploy/api`` does."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.model.names.lookup import owners_of_address
from ko_tui.backend.model.names.pod_lookup import workload_pods
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.name_errors import reporting_both_names
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.targets import with_named_target
from ko_tui.ovn.packet import is_address
from ko_tui.texts.i18n import N_, tr

DNS_NOT_CHECKED = N_("the DNS lookup is not checked. To check it for a client: ko-tui why POD")


def choose_pod(cluster: Cluster, text: str, frontend: Frontend, namespace: str = "") -> str:
    """Return the key of one pod of a workload, with a note if it has several; any other name as it is."""
    pods = workload_pods(cluster, text, namespace or cluster.default_namespace)
    if not pods:
        return text
    pod = pods[0]
    if len(pods) > 1:
        frontend.note(tr("{name} has {count} pods; using {pod}.", name=text, count=len(pods), pod=pod.key))
    return pod.key


def with_chosen_pods(
    cluster: Cluster, request: TraceRequest, frontend: Frontend, *, checks_dns: bool = False
) -> TraceRequest:
    """Return a request with a pod in place of each workload, and note what its names leave unchecked."""
    typed = request.destination
    request = with_named_target(cluster, request)
    if request.destination != typed:
        frontend.note(tr("using {destination} for {name}.", destination=request.destination, name=typed))
    if request.hostname and not checks_dns:
        frontend.note(tr(DNS_NOT_CHECKED))
    if is_address(request.source):
        _note_other_vpcs(cluster, request, frontend)
    with reporting_both_names(cluster, request):
        return replace(
            request,
            source=choose_pod(cluster, request.source, frontend, request.namespace),
            destination=choose_pod(cluster, request.destination, frontend, request.namespace),
        )


def with_whole_names(plan: TracePlan) -> TraceRequest:
    """Return the request of a plan, with the key of each end that was found by a prefix or in another namespace."""
    request = plan.request
    return replace(
        request,
        source=_whole_name(request.source, plan.client, request.namespace),
        destination=_whole_name(request.destination, plan.service, request.namespace),
    )


def note_whole_names(plan: TracePlan, frontend: Frontend) -> None:
    """Note each end that does not have the name that was given for it."""
    whole = with_whole_names(plan)
    for name, key in ((plan.request.source, whole.source), (plan.request.destination, whole.destination)):
        if key != name:
            frontend.note(tr("using {destination} for {name}.", destination=key, name=name))


def _whole_name(text: str, end: Endpoint, namespace: str) -> str:
    given, _, name = text.partition("@")[0].rpartition("/")
    is_part = name not in (end.name, end.vm) and name in end.name and end.kind != "address"
    is_elsewhere = not given and name == end.name and end.namespace not in ("", namespace)
    return end.display_key if is_part or is_elsewhere else text


def _note_other_vpcs(cluster: Cluster, request: TraceRequest, frontend: Frontend) -> None:
    """Note which pod is the source, if pods in several VPCs have its address."""
    pods = owners_of_address(cluster, request.source.strip("[]"), request.namespace)
    if others := [pod.key for pod in pods if pod.vpc != pods[0].vpc]:
        frontend.note(
            tr(
                "{address} exists in several VPCs; using {pod} in {vpc}. For another, name the pod: {others}",
                address=request.source,
                pod=pods[0].key,
                vpc=pods[0].vpc,
                others=others,
            )
        )
