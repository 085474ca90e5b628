"""Look up the load balancer of a Service that the flows did not use, or that had no backend for the packet."""

from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.network.services.endpoints import ready_endpoints
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.service_rules import no_endpoint_finding, served_port
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.ovn.effects import STOPPING
from ko_tui.ovn.packet import with_port
from ko_tui.texts.i18n import abbreviate, tr
lazy from ko_tui.backend.network.services.balancers import balancers_with, unmapped_backends
lazy from ko_tui.backend.network.subnets.rows.keys import switches_with

_MAX_NAMED = 3  # backends in one sentence


def balancer_cause(trace: TracedPacket, model: Model, decision: Diagnosis) -> Finding | None:
    """Return what the rows and objects show about a lost connection to a Service, or None. Raises KoError."""
    key = decision.of_packet.key
    if key not in ("not_balanced", "no_backend") or decision.verdict not in STOPPING:
        return None
    if not trace.is_service_request or model.flags.enable_lb is False:
        return None
    # These load most writers.
    vip = with_port(trace.packet.ip_dst, trace.packet.dst_port)
    written = balancers_with(model, vip, str(trace.packet.protocol))
    own = next((item for item in written if trace.source.switch in switches_with(model, item.uuid)), None)
    if key == "no_backend":
        return _without_backend(trace, model, list(unmapped_backends(model, vip, own)) if own else [])
    if own is None:
        return _in_other_vpc(trace, model) if written else None
    title = tr(
        "Load balancer {name} of that subnet has {vip}, but the logical flows do not apply it.",
        name=own.name,
        vip=vip,
    )
    return _cause("unused_balancer", title, tr("See ko-tui status."))


def _without_backend(trace: TracedPacket, model: Model, unmapped: list[str]) -> Finding | None:
    """Source: Kube-OVN 1.16, pkg/controller/endpoint_slice.go, getIPPortMapping."""
    service = trace.destination
    if unmapped:
        title = tr(
            "OVN omits {backends}: the health check has no logical port for them in ip_port_mappings.",
            backends=abbreviate(unmapped, _MAX_NAMED),
        )
        advice = tr(
            "Kube-OVN maps only pods in namespace {namespace}. Since 1.15, the annotation "
            "ovn.kubernetes.io/service_health_check=false turns the check off.",
            namespace=service.namespace,
        )
        return _cause("unmapped_backends", title, advice)
    port = served_port(trace)
    if port is None:
        return None
    ready = ready_endpoints(model.cluster, service, port.name, trace.packet.family)
    if not ready:
        return _cause("no_ready_endpoint", no_endpoint_finding(service, trace, model).title)
    backends = abbreviate([endpoint.address for endpoint in ready], _MAX_NAMED)
    title = tr(
        "{end} has ready endpoints that the logical flows lack: {backends}.",
        end=service.key,
        backends=backends,
    )
    return _cause("unused_endpoints", title, tr("See ko-tui status."))


def _in_other_vpc(trace: TracedPacket, model: Model) -> Finding | None:
    """Return the VPC in which kube-ovn-controller has recorded the Service, if that is not the sender's."""
    service = model.object(Service, trace.destination.title)
    vpc = service.ovn_annotation("vpc") if service else ""
    if vpc in ("", trace.source.vpc):
        return None
    title = tr("Kube-OVN balances this Service only in VPC {vpc}.", vpc=vpc)
    advice = tr(
        "Pods in VPC {vpc} must use a Service or SwitchLBRule of that VPC. For DNS, create a VpcDns.",
        vpc=trace.source.vpc,
    )
    return _cause("service_in_other_vpc", title, advice)


def _cause(key: str, title: str, advice: str = "") -> Finding:
    return untyped_finding(Severity.CRITICAL, key, title, next_step=advice)
