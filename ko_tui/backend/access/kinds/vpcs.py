"""VPCs, their DNS servers and their egress gateways."""

from msgspec import field

from ko_tui.backend.access.kinds.base import NO_NAT, Part, ReferenceField, TypedObject
from ko_tui.backend.access.source import VPCS, JsonObject, kube_ovn
from ko_tui.texts.i18n import N_


class VpcStaticRoute(Part, frozen=True):
    """An entry of a Vpc's ``spec.staticRoutes``. ``policy`` is "policyDst", "policySrc" or ""."""

    cidr: str = ""
    next_hop: str = field(default="", name="nextHopIP")
    policy: str = ""
    route_table: str = ""


class VpcPolicyRoute(Part, frozen=True):
    """An entry of a Vpc's ``spec.policyRoutes``. ``next_hop`` can be several addresses, separated by commas."""

    priority: int = 0
    match: str = ""
    action: str = ""
    next_hop: str = field(default="", name="nextHopIP")


class VpcPeering(Part, frozen=True):
    """An entry of a Vpc's ``spec.vpcPeerings``. ``local_address`` has a prefix length."""

    remote_vpc: str = ""
    local_address: str = field(default="", name="localConnectIP")


class BfdPort(Part, frozen=True):
    enabled: bool = False
    ip: str = ""
    node_selector: JsonObject | None = None


class VpcSpec(Part, frozen=True):
    namespaces: list[str] = []
    static_routes: list[VpcStaticRoute] = []
    policy_routes: list[VpcPolicyRoute] = []
    vpc_peerings: list[VpcPeering] = []
    enable_external: bool = False
    extra_external_subnets: list[str] = []
    bfd_port: BfdPort = BfdPort()


class VpcStatus(Part, frozen=True):
    standby: bool = True
    enable_external: bool = False
    extra_external_subnets: list[str] = []
    tcp_load_balancer: str = ""
    udp_load_balancer: str = ""
    sctp_load_balancer: str = ""
    tcp_session_load_balancer: str = ""
    udp_session_load_balancer: str = ""
    sctp_session_load_balancer: str = ""


class Vpc(TypedObject, frozen=True):
    resource = VPCS
    unready_effect = N_("Its recent changes are not in effect.")
    references = (
        ReferenceField(
            "defaultSubnet", "Subnet", N_("New pods in its namespaces get another subnet, or none.")
        ),
        ReferenceField("extraExternalSubnets", "Subnet", NO_NAT, when=("enableExternal", "True")),
        ReferenceField("vpcPeerings.remoteVpc", "Vpc", N_("The peering carries no traffic.")),
    )

    spec: VpcSpec = VpcSpec()
    status: VpcStatus = VpcStatus()

    @property
    def is_ready(self) -> bool:
        return self.status.standby

    def load_balancer(self, protocol: str, *, affinity: bool) -> str:
        """Return the name of its load balancer for "tcp", "udp" or "sctp"; "" if its status has none."""
        status = self.status
        plain, with_affinity = {
            "tcp": (status.tcp_load_balancer, status.tcp_session_load_balancer),
            "udp": (status.udp_load_balancer, status.udp_session_load_balancer),
            "sctp": (status.sctp_load_balancer, status.sctp_session_load_balancer),
        }.get(protocol, ("", ""))
        return with_affinity if affinity else plain


class VpcDnsSpec(Part, frozen=True):
    vpc: str = ""


class VpcDnsStatus(Part, frozen=True):
    active: bool | None = None


class VpcDns(TypedObject, frozen=True):
    resource = kube_ovn("vpc-dnses")
    unready_effect = N_("It provides no DNS in its VPC.")
    references = (ReferenceField("vpc", "Vpc"), ReferenceField("subnet", "Subnet"))

    spec: VpcDnsSpec = VpcDnsSpec()
    status: VpcDnsStatus = VpcDnsStatus()

    @property
    def is_ready(self) -> bool:
        return self.status.active is not False

    def creates(self) -> list[tuple[str, str]]:
        return [("SwitchLBRule", f"vpc-dns-{self.name}")]

    @property
    def vpc(self) -> str:
        return self.spec.vpc


class EgressPolicy(Part, frozen=True):
    ip_blocks: list[str] = []
    subnets: list[str] = []


class EgressSelector(Part, frozen=True):
    namespace_selector: JsonObject = {}
    pod_selector: JsonObject = {}


class EgressBfd(Part, frozen=True):
    enabled: bool = False


class EgressGatewaySpec(Part, frozen=True):
    vpc: str = ""
    policies: list[EgressPolicy] = []
    selectors: list[EgressSelector] = []
    traffic_policy: str = ""
    bfd: EgressBfd = EgressBfd()


class EgressWorkload(Part, frozen=True):
    nodes: list[str] = []


class EgressGatewayStatus(Part, frozen=True):
    ready: bool = False
    internal_ips: list[str] = field(default=[], name="internalIPs")
    workload: EgressWorkload = EgressWorkload()


class BgpConf(TypedObject, frozen=True):
    """The BGP sessions of a VpcEgressGateway."""

    resource = kube_ovn("bgp-confs")
    is_on_demand = True


class EvpnConf(TypedObject, frozen=True):
    """The VNI and the route targets of a VpcEgressGateway. Only a gateway with a BgpConf uses it."""

    resource = kube_ovn("evpn-confs")
    is_on_demand = True


class VpcEgressGateway(TypedObject, frozen=True):
    resource = kube_ovn("vpc-egress-gateways", namespaced=True)
    unready_effect = N_("Pods that use it have no external network.")
    references = (
        ReferenceField("vpc", "Vpc"),
        ReferenceField("internalSubnet", "Subnet"),
        ReferenceField("externalSubnet", "Subnet"),
        ReferenceField("policies.subnets", "Subnet"),
        ReferenceField("bgpConf", "BgpConf"),
        ReferenceField("evpnConf", "EvpnConf", when=("bgpConf",)),
    )

    spec: EgressGatewaySpec = EgressGatewaySpec()
    status: EgressGatewayStatus = EgressGatewayStatus()

    @property
    def is_ready(self) -> bool:
        return self.status.ready

    @property
    def pod_labels(self) -> dict[str, str]:
        return {"ovn.kubernetes.io/vpc-egress-gateway": self.name}

    @property
    def vpc(self) -> str:
        return self.spec.vpc
