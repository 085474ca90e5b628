"""Typed, read-only views of pods, nodes, Services, Subnets and Vpcs: ``Pod(item).node``.

A view wraps a :class:`KubeObject` and reads a field only when its property is used. A field that is missing or null
gives the API's default, or an empty value. Field names are from the Kubernetes API reference and from kube-ovn
pkg/apis/kubeovn/v1. A pod has only the fields that ``kube/decoding.py`` decodes.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from ko_tui.backend.containers import (
    Container,
    ContainerPort,
    ContainerStatus,
    parse_container,
    parse_container_port,
    parse_container_status,
)
from ko_tui.backend.json_fields import (
    Fields,
    count_field,
    entries_field,
    number_field,
    text_field,
    texts_field,
)
from ko_tui.backend.objects import KubeObject

DEFAULT_VPC = "ovn-cluster"
DEFAULT_PROVIDER = "ovn"


class StatusCondition(Struct, frozen=True):
    """An entry of ``status.conditions``. ``status`` is "True", "False" or "Unknown"; ``since`` is RFC 3339."""

    type: str
    status: str
    reason: str
    message: str
    since: str

    @property
    def is_true(self) -> bool:
        return self.status == "True"


class ServicePort(Struct, frozen=True):
    """A port of a Service. ``target_port`` is a number or the name of a container port. 0 means "not set"."""

    name: str
    port: int
    protocol: str
    target_port: int | str
    node_port: int


class SubnetAcl(Struct, frozen=True):
    """An entry of a Subnet's ``spec.acls``. ``direction`` is "to-lport" or "from-lport"."""

    direction: str
    priority: int
    match: str
    action: str


class VpcStaticRoute(Struct, frozen=True):
    """An entry of a Vpc's ``spec.staticRoutes``. ``policy`` is "policyDst", "policySrc" or ""."""

    cidr: str
    next_hop: str
    policy: str
    route_table: str


class VpcPolicyRoute(Struct, frozen=True):
    """An entry of a Vpc's ``spec.policyRoutes``. ``next_hop`` can be several addresses, separated by commas."""

    priority: int
    match: str
    action: str
    next_hop: str


class VpcPeering(Struct, frozen=True):
    """An entry of a Vpc's ``spec.vpcPeerings``. ``local_address`` has a prefix length."""

    remote_vpc: str
    local_address: str


class ObjectView:
    """The fields that objects of all kinds have. ``raw`` is the wrapped object."""

    __slots__ = ("raw",)

    def __init__(self, raw: KubeObject) -> None:
        self.raw = raw

    @property
    def name(self) -> str:
        return self.raw.metadata.name

    @property
    def namespace(self) -> str:
        return self.raw.metadata.namespace

    @property
    def key(self) -> str:
        """``namespace/name``, or only the name of a cluster-scoped object."""
        return self.raw.key

    @property
    def uid(self) -> str:
        return self.raw.metadata.uid

    @property
    def labels(self) -> Mapping[str, str]:
        return self.raw.metadata.labels

    @property
    def annotations(self) -> Mapping[str, str]:
        return self.raw.metadata.annotations

    @property
    def is_terminating(self) -> bool:
        return bool(self.raw.metadata.deletion_timestamp)

    @property
    def conditions(self) -> list[StatusCondition]:
        return [_condition(entry) for entry in entries_field(self.raw.status, "conditions")]

    def condition(self, condition_type: str) -> StatusCondition | None:
        """Return the condition of a type, such as "Ready", or None."""
        entry = self._condition_entry(condition_type)
        return None if entry is None else _condition(entry)

    def ovn_annotation(self, name: str, provider: str = DEFAULT_PROVIDER) -> str:
        """Return the annotation ``<provider>.kubernetes.io/<name>``, or "" (kube-ovn pkg/util/const.go)."""
        return self.raw.metadata.annotations.get(f"{provider}.kubernetes.io/{name}", "")

    def _condition_entry(self, condition_type: str) -> Fields | None:
        for entry in entries_field(self.raw.status, "conditions"):
            if entry.get("type") == condition_type:
                return entry
        return None


class Pod(ObjectView):
    __slots__ = ()

    @property
    def node(self) -> str:
        """The name of its node; "" until it is scheduled."""
        return text_field(self.raw.spec, "nodeName")

    @property
    def host_network(self) -> bool:
        return bool(self.raw.spec.get("hostNetwork"))

    @property
    def phase(self) -> str:
        """Pending, Running, Succeeded, Failed, Unknown or ""."""
        return text_field(self.raw.status, "phase")

    @property
    def is_running(self) -> bool:
        """Whether its phase is Running and it is not being deleted."""
        return self.raw.status.get("phase") == "Running" and not self.raw.metadata.deletion_timestamp

    @property
    def is_ready(self) -> bool:
        """Whether it is running and its Ready condition, if it has one, is true."""
        if not self.is_running:
            return False
        ready = self._condition_entry("Ready")
        return ready is None or ready.get("status") == "True"

    @property
    def has_ended(self) -> bool:
        return self.phase in ("Succeeded", "Failed")

    @property
    def ip(self) -> str:
        """``status.podIP``."""
        return text_field(self.raw.status, "podIP")

    @property
    def ips(self) -> list[str]:
        """``status.podIPs``."""
        return [str(entry["ip"]) for entry in entries_field(self.raw.status, "podIPs") if entry.get("ip")]

    @property
    def containers(self) -> list[Container]:
        return [parse_container(entry) for entry in entries_field(self.raw.spec, "containers")]

    @property
    def sidecars(self) -> list[Container]:
        """The init containers that keep running."""
        entries = entries_field(self.raw.spec, "initContainers")
        return [parse_container(entry) for entry in entries if entry.get("restartPolicy") == "Always"]

    @property
    def images(self) -> list[str]:
        return [container.image for container in self.containers if container.image]

    @property
    def ports(self) -> list[ContainerPort]:
        """The ports of all its containers, without those of sidecars."""
        containers = entries_field(self.raw.spec, "containers")
        return [parse_container_port(port) for entry in containers for port in entries_field(entry, "ports")]

    @property
    def container_statuses(self) -> list[ContainerStatus]:
        return [
            parse_container_status(entry) for entry in entries_field(self.raw.status, "containerStatuses")
        ]

    @property
    def init_container_statuses(self) -> list[ContainerStatus]:
        return list(map(parse_container_status, entries_field(self.raw.status, "initContainerStatuses")))

    @property
    def restarts(self) -> int:
        """The restarts of all its containers together."""
        return sum(
            number_field(entry, "restartCount")
            for entry in entries_field(self.raw.status, "containerStatuses")
        )


class Node(ObjectView):
    __slots__ = ()

    @property
    def is_ready(self) -> bool:
        ready = self._condition_entry("Ready")
        return ready is not None and ready.get("status") == "True"

    @property
    def internal_ips(self) -> list[str]:
        addresses = entries_field(self.raw.status, "addresses")
        return [text_field(entry, "address") for entry in addresses if entry.get("type") == "InternalIP"]


class Service(ObjectView):
    __slots__ = ()

    @property
    def type(self) -> str:
        return text_field(self.raw.spec, "type") or "ClusterIP"

    @property
    def selector(self) -> Mapping[str, str]:
        return self.raw.spec.get("selector") or {}

    @property
    def cluster_ips(self) -> list[str]:
        """Its cluster IPs; none for a headless Service."""
        addresses = texts_field(self.raw.spec, "clusterIPs") or [text_field(self.raw.spec, "clusterIP")]
        return [address for address in addresses if address not in ("", "None")]

    @property
    def external_ips(self) -> list[str]:
        return texts_field(self.raw.spec, "externalIPs")

    @property
    def load_balancer_ips(self) -> list[str]:
        ingress = entries_field(self.raw.status.get("loadBalancer") or {}, "ingress")
        return [str(entry["ip"]) for entry in ingress if entry.get("ip")]

    @property
    def ports(self) -> list[ServicePort]:
        return [
            ServicePort(
                name=text_field(entry, "name"),
                port=number_field(entry, "port"),
                protocol=text_field(entry, "protocol") or "TCP",
                target_port=entry.get("targetPort") or 0,
                node_port=number_field(entry, "nodePort"),
            )
            for entry in entries_field(self.raw.spec, "ports")
        ]

    @property
    def has_session_affinity(self) -> bool:
        return self.raw.spec.get("sessionAffinity") == "ClientIP"

    @property
    def external_traffic_policy(self) -> str:
        """Cluster, Local or ""."""
        return text_field(self.raw.spec, "externalTrafficPolicy")


class Subnet(ObjectView):
    __slots__ = ()

    @property
    def cidr_block(self) -> str:
        """Its networks, separated by a comma if it is dual-stack."""
        return text_field(self.raw.spec, "cidrBlock")

    @property
    def cidrs(self) -> list[str]:
        return _split(self.cidr_block)

    @property
    def protocol(self) -> str:
        """IPv4, IPv6, Dual or ""."""
        return text_field(self.raw.spec, "protocol")

    @property
    def vpc(self) -> str:
        return text_field(self.raw.spec, "vpc") or DEFAULT_VPC

    @property
    def provider(self) -> str:
        return text_field(self.raw.spec, "provider") or DEFAULT_PROVIDER

    @property
    def vlan(self) -> str:
        """The name of its Vlan; "" for an overlay subnet."""
        return text_field(self.raw.spec, "vlan")

    @property
    def gateway(self) -> str:
        """Its gateway addresses, separated by a comma if it is dual-stack."""
        return text_field(self.raw.spec, "gateway")

    @property
    def gateway_type(self) -> str:
        """distributed, centralized or ""."""
        return text_field(self.raw.spec, "gatewayType")

    @property
    def gateway_node(self) -> str:
        """``spec.gatewayNode`` as it is written: ``node1:172.18.0.2,node2``."""
        return text_field(self.raw.spec, "gatewayNode")

    @property
    def gateway_nodes(self) -> list[str]:
        """The names of the nodes in ``spec.gatewayNode``, in that order."""
        return [entry.partition(":")[0].strip() for entry in _split(self.gateway_node)]

    @property
    def has_gateway_node_selectors(self) -> bool:
        return bool(self.raw.spec.get("gatewayNodeSelectors"))

    @property
    def active_gateway(self) -> str:
        """The node that is its centralized gateway now, or ""."""
        return text_field(self.raw.status, "activateGateway")

    @property
    def ecmp(self) -> bool:
        return bool(self.raw.spec.get("enableEcmp"))

    @property
    def nat_outgoing(self) -> bool:
        return bool(self.raw.spec.get("natOutgoing"))

    @property
    def has_nat_exceptions(self) -> bool:
        return self.nat_outgoing and bool(self.raw.spec.get("natOutgoingPolicyRules"))

    @property
    def logical_gateway(self) -> bool:
        return bool(self.raw.spec.get("logicalGateway"))

    @property
    def u2o_interconnection(self) -> bool:
        return bool(self.raw.spec.get("u2oInterconnection"))

    @property
    def u2o_interconnection_ips(self) -> list[str]:
        return _split(text_field(self.raw.status, "u2oInterconnectionIP"))

    @property
    def is_routed(self) -> bool:
        """Whether it has a port on the router of its VPC."""
        return not self.vlan or self.logical_gateway or self.u2o_interconnection

    @property
    def private(self) -> bool:
        return bool(self.raw.spec.get("private"))

    @property
    def allowed_subnets(self) -> list[str]:
        """The networks that may connect to a private subnet."""
        return texts_field(self.raw.spec, "allowSubnets")

    @property
    def allows_east_west_traffic(self) -> bool:
        return bool(self.raw.spec.get("allowEWTraffic"))

    @property
    def excluded_ips(self) -> list[str]:
        """Addresses, and ranges as ``FIRST..LAST``, that are not given to pods."""
        return texts_field(self.raw.spec, "excludeIps")

    @property
    def acls(self) -> list[SubnetAcl]:
        return [
            SubnetAcl(
                direction=text_field(entry, "direction"),
                priority=number_field(entry, "priority"),
                match=text_field(entry, "match"),
                action=text_field(entry, "action"),
            )
            for entry in entries_field(self.raw.spec, "acls")
        ]

    def available_ips(self, family: int) -> float | None:
        """Return the number of free addresses of a family (4 or 6), or None if it is not reported."""
        return count_field(self.raw.status, f"v{family}availableIPs")

    def used_ips(self, family: int) -> float | None:
        """Return the number of used addresses of a family (4 or 6), or None if it is not reported."""
        return count_field(self.raw.status, f"v{family}usingIPs")


class Vpc(ObjectView):
    __slots__ = ()

    @property
    def static_routes(self) -> list[VpcStaticRoute]:
        return [
            VpcStaticRoute(
                cidr=text_field(entry, "cidr"),
                next_hop=text_field(entry, "nextHopIP"),
                policy=text_field(entry, "policy"),
                route_table=text_field(entry, "routeTable"),
            )
            for entry in entries_field(self.raw.spec, "staticRoutes")
        ]

    @property
    def policy_routes(self) -> list[VpcPolicyRoute]:
        return [
            VpcPolicyRoute(
                priority=number_field(entry, "priority"),
                match=text_field(entry, "match"),
                action=text_field(entry, "action"),
                next_hop=text_field(entry, "nextHopIP"),
            )
            for entry in entries_field(self.raw.spec, "policyRoutes")
        ]

    @property
    def peerings(self) -> list[VpcPeering]:
        return [
            VpcPeering(text_field(entry, "remoteVpc"), text_field(entry, "localConnectIP"))
            for entry in entries_field(self.raw.spec, "vpcPeerings")
        ]


def _condition(entry: Fields) -> StatusCondition:
    return StatusCondition(
        type=text_field(entry, "type"),
        status=text_field(entry, "status"),
        reason=text_field(entry, "reason"),
        message=text_field(entry, "message"),
        since=text_field(entry, "lastTransitionTime"),
    )


def _split(text: str) -> list[str]:
    return [part for part in text.split(",") if part]
