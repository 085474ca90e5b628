"""Look up the load balancer of a Service that the flows did not use, or that had no backend for the packet."""

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.services.endpoints import ready_endpoints
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.service_rules import NotBalanced, no_endpoint_finding, served_port
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import SEE_STATUS, Cause, flow_reason
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.packet import with_port
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, abbreviate, tr
lazy from ko_tui.backend.network.services.balancers import balancers_with, unmapped_backends
lazy from ko_tui.backend.network.subnets.rows.keys import switches_with

_MAX_NAMED = 3  # backends in one sentence


class UnusedBalancer(Cause, frozen=True):
    key = "unused_balancer"
    title = N_("Load balancer {name} of that subnet has {vip}, but the logical flows do not apply it.")
    advice = SEE_STATUS
    name: str
    vip: str


class UnmappedBackends(Cause, frozen=True):
    key = "unmapped_backends"
    title = N_("OVN omits {backends}: the health check has no logical port for them in ip_port_mappings.")
    advice = N_(
        "Kube-OVN maps only pods in namespace {namespace}. Since 1.15, the annotation "
        "ovn.kubernetes.io/service_health_check=false turns the check off."
    )
    backends: str
    namespace: str


class NoReadyEndpoint(Cause, frozen=True):
    """The load balancer has no backend, because the Service has no ready endpoint."""

    key = "no_ready_endpoint"
    title: str


class UnusedEndpoints(Cause, frozen=True):
    key = "unused_endpoints"
    title = N_("{end} has ready endpoints that the logical flows lack: {backends}.")
    advice = SEE_STATUS
    end: str
    backends: str


class ServiceInOtherVpc(Cause, frozen=True):
    key = "service_in_other_vpc"
    title = N_("Kube-OVN balances this Service only in VPC {vpc}.")
    vpc: str
    here: str

    @property
    def advice(self) -> str:
        text = N_(
            "Pods in VPC {vpc} must use a Service or SwitchLBRule of that VPC. For DNS, create a VpcDns."
        )
        return tr(text, vpc=self.here)


def balancer_cause(trace: TracedPacket, model: Model, decision: Diagnosis) -> Fault | None:
    """Return what the rows and objects show about a lost connection to a Service, or None. Raises KoError."""
    has_no_backend = flow_reason(decision.of_packet) is Reason.NO_BACKEND
    if (
        not (has_no_backend or isinstance(decision.of_packet.fault, NotBalanced))
        or decision.verdict not in STOPPING
    ):
        return None
    if not trace.is_service_request or model.flags.enable_lb is False:
        return None
    # These load most writers.
    vip = with_port(trace.packet.ip_dst, trace.packet.dst_port)
    written = balancers_with(model, vip, str(trace.packet.protocol))
    own = next((item for item in written if trace.source.switch in switches_with(model, item.uuid)), None)
    if has_no_backend:
        return _without_backend(trace, model, list(unmapped_backends(model, vip, own)) if own else [])
    if own is None:
        return _in_other_vpc(trace, model) if written else None
    return UnusedBalancer(own.name, vip)


def _without_backend(trace: TracedPacket, model: Model, unmapped: list[str]) -> Fault | None:
    """Source: Kube-OVN 1.16, pkg/controller/endpoint_slice.go, getIPPortMapping."""
    service = trace.destination
    if unmapped:
        return UnmappedBackends(abbreviate(unmapped, _MAX_NAMED), service.namespace)
    port = served_port(trace)
    if port is None:
        return None
    ready = ready_endpoints(model.cluster, service, port.name, trace.packet.family)
    if not ready:
        return NoReadyEndpoint(no_endpoint_finding(service, trace, model).title)
    return UnusedEndpoints(service.key, abbreviate([endpoint.address for endpoint in ready], _MAX_NAMED))


def _in_other_vpc(trace: TracedPacket, model: Model) -> Fault | None:
    """Return the VPC in which kube-ovn-controller has recorded the Service, if that is not the sender's."""
    service = model.object(Service, trace.destination.title)
    vpc = service.ovn_annotation("vpc") if service else ""
    return None if vpc in ("", trace.source.vpc) else ServiceInOtherVpc(vpc, trace.source.vpc)
