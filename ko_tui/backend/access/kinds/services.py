"""Services, and Kube-OVN's own load balancers."""

from collections.abc import Iterable, Mapping
from typing import ClassVar

from msgspec import field

from ko_tui.backend.access.kinds.base import NO_NAT, Part, ReferenceField, TypedObject
from ko_tui.backend.access.source import ENDPOINT_SLICES, SERVICES, JsonObject, Resource, kube_ovn
from ko_tui.ovn.addresses import canonical_text, split_list
from ko_tui.ovn.object_ref import ObjectRef


class ServicePort(Part, frozen=True):
    """A port of a Service. ``target_port`` is a number or the name of a container port. 0 means "not set"."""

    name: str = ""
    port: int = 0
    protocol: str = "TCP"
    target_port: int | str = 0
    node_port: int = 0


class ServiceSpec(Part, frozen=True):
    type: str = ""
    selector: dict[str, str] = {}
    cluster_ip: str = field(default="", name="clusterIP")
    cluster_ips: list[str] = field(default=[], name="clusterIPs")
    external_ips: list[str] = field(default=[], name="externalIPs")
    external_name: str = ""
    ports: list[ServicePort] = []
    session_affinity: str = ""
    external_traffic_policy: str = ""
    internal_traffic_policy: str = ""


class LoadBalancerIngress(Part, frozen=True):
    ip: str = ""


class LoadBalancerStatus(Part, frozen=True):
    ingress: list[LoadBalancerIngress] = []


class ServiceStatus(Part, frozen=True):
    load_balancer: LoadBalancerStatus = LoadBalancerStatus()


class Service(TypedObject, frozen=True):
    resource = SERVICES

    spec: ServiceSpec = ServiceSpec()
    status: ServiceStatus = ServiceStatus()

    @property
    def type(self) -> str:
        return self.spec.type or "ClusterIP"

    @property
    def selector(self) -> Mapping[str, str]:
        return self.spec.selector

    pod_labels = selector

    @property
    def cluster_ips(self) -> list[str]:
        """Its cluster IPs; none for a headless Service."""
        addresses = self.spec.cluster_ips or [self.spec.cluster_ip]
        return [canonical_text(address) for address in addresses if address not in ("", "None")]

    @property
    def rule_vips(self) -> list[str]:
        """The addresses of the :class:`BalancerRule` for which Kube-OVN has created it, if any."""
        vips = self.ovn_annotation("switch_lb_vip") or self.ovn_annotation("router_lb_vip")
        return split_list(vips) if vips else []

    @property
    def has_session_affinity(self) -> bool:
        return self.spec.session_affinity == "ClientIP"

    @property
    def external_traffic_policy(self) -> str:
        """Cluster, Local or ""."""
        return self.spec.external_traffic_policy

    @property
    def load_balancer_ips(self) -> list[str]:
        return [canonical_text(entry.ip) for entry in self.status.load_balancer.ingress if entry.ip]

    @property
    def ports(self) -> list[ServicePort]:
        return self.spec.ports


class EndpointSlice(TypedObject, frozen=True):
    resource = ENDPOINT_SLICES


class ServiceCIDRSpec(Part, frozen=True):
    cidrs: list[str] = []


class ServiceCIDR(TypedObject, frozen=True):
    """A range of cluster IPs, since Kubernetes 1.33."""

    resource = Resource("networking.k8s.io", "v1", "servicecidrs", namespaced=False)
    is_on_demand = True

    spec: ServiceCIDRSpec = ServiceCIDRSpec()

    @property
    def is_ready(self) -> bool:
        ready = self.condition("Ready")
        return ready is not None and ready.is_true


def ready_cidrs(ranges: Iterable[ServiceCIDR]) -> list[str]:
    """Return the CIDRs from which new Services get their addresses."""
    return list(dict.fromkeys(cidr for item in ranges if item.is_ready for cidr in item.spec.cidrs))


class BalancerRuleSpec(Part, frozen=True):
    """The spec of a rule. The controller copies its ``ports`` to a Service."""

    namespace: str = ""
    selector: list[str] = []
    endpoints: list[str] = []
    ports: list[JsonObject] = []


class BalancerRuleStatus(Part, frozen=True):
    service: str = ""


class BalancerRule(TypedObject, frozen=True):
    """A rule of which the controller makes a headless Service, named with a ``service_prefix``."""

    service_prefix: ClassVar[str]

    spec: BalancerRuleSpec = BalancerRuleSpec()
    status: BalancerRuleStatus = BalancerRuleStatus()

    def creates(self) -> list[tuple[str, str]]:
        return [("Service", f"{self.spec.namespace or 'default'}/{self.service_prefix}{self.name}")]


class SwitchLBRuleSpec(BalancerRuleSpec, frozen=True):
    vip: str = ""


class SwitchLBRule(BalancerRule, frozen=True):
    resource = kube_ovn("switch-lb-rules")
    service_prefix = "slr-"

    spec: SwitchLBRuleSpec = SwitchLBRuleSpec()


class RouterLBRuleSpec(BalancerRuleSpec, frozen=True):
    ovn_eip: str = ""
    vpc: str = ""


class RouterLBRule(BalancerRule, frozen=True):
    resource = kube_ovn("router-lb-rules")
    service_prefix = "rlr-"
    first_release = (1, 17)
    references = (ReferenceField("ovnEip", "OvnEip", NO_NAT), ReferenceField("vpc", "Vpc", NO_NAT))

    spec: RouterLBRuleSpec = RouterLBRuleSpec()

    @property
    def is_ready(self) -> bool:
        return bool(self.status.service)

    @property
    def vpc(self) -> str:
        return self.spec.vpc


RULE_PREFIXES = (SwitchLBRule.service_prefix, RouterLBRule.service_prefix)


def rule_of_service(name: str) -> ObjectRef | None:
    """Return the rule whose Service would have this name, or None."""
    for rule in (SwitchLBRule, RouterLBRule):
        if name.startswith(rule.service_prefix):
            return ObjectRef(rule.kind, name.removeprefix(rule.service_prefix))
    return None
