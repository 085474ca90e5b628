"""Pods, their namespaces and networks. A listed pod has only the fields that ``kube/decoding.py`` keeps."""

import msgspec
from msgspec import field

from ko_tui.backend.access.kinds.base import (
    NO_NEW_PODS,
    Part,
    ReferenceField,
    TypedObject,
    annotation_reference,
)
from ko_tui.backend.access.kinds.containers import Container, ContainerPort, ContainerStatus, SecurityContext
from ko_tui.backend.access.source import NAMESPACES, NET_ATTACH_DEFS, PODS, JsonObject
from ko_tui.ovn.addresses import canonical_text, is_plain_address
from ko_tui.texts.i18n import N_
from ko_tui.util.decoders import json_decoder

DEFAULT_NETWORK_ANNOTATION = "v1.multus-cni.io/default-network"
NETWORK_ANNOTATIONS = (DEFAULT_NETWORK_ANNOTATION, "k8s.v1.cni.cncf.io/networks")
CLUSTER_DNS = "cluster"
NODE_DNS = "node"
GUEST_DNS = "guest"  # of a VM that is offered none, or whose offer is not known
_NO_RESTART = N_("A new pod with this annotation gets no network.")


class DnsOption(Part, frozen=True):
    name: str = ""
    value: str = ""


class DnsConfig(Part, frozen=True):
    nameservers: tuple[str, ...] = ()
    searches: tuple[str, ...] = ()
    options: tuple[DnsOption, ...] = ()


class HostAlias(Part, frozen=True):
    ip: str = ""
    hostnames: tuple[str, ...] = ()


class PodSpec(Part, frozen=True):
    node_name: str = ""
    host_network: bool = False
    runtime_class_name: str = ""
    dns_policy: str = ""
    dns_config: DnsConfig = DnsConfig()
    host_aliases: tuple[HostAlias, ...] = ()

    @property
    def resolver(self) -> str:
        """The first name server: CLUSTER_DNS, NODE_DNS or an address. It is "" in older snapshots."""
        if self.dns_policy == "None":
            return next(map(canonical_text, self.dns_config.nameservers), NODE_DNS)
        is_of_node = self.dns_policy == "Default" or (self.host_network and self.dns_policy == "ClusterFirst")
        return NODE_DNS if is_of_node else self.dns_policy and CLUSTER_DNS


class PodStatus(Part, frozen=True):
    phase: str = ""
    pod_ip: str = field(default="", name="podIP")
    start_time: str = ""


class _Containers(Part, frozen=True):
    containers: list[Container] = []
    init_containers: list[Container] = []


class _Users(Part, frozen=True):
    security_context: SecurityContext | None = None
    host_users: bool = True


class _ContainerStatuses(Part, frozen=True):
    container_statuses: list[ContainerStatus] = []
    init_container_statuses: list[ContainerStatus] = []


class _RestartCount(Part, frozen=True):
    restart_count: int = 0


class _RestartCounts(Part, frozen=True):
    """Read for every pod, so it leaves out the states of the containers."""

    container_statuses: list[_RestartCount] = []


class _PodAddress(Part, frozen=True):
    ip: str = ""


class _PodAddresses(Part, frozen=True):
    pod_ips: list[_PodAddress] = field(default=[], name="podIPs")


def _pool_name(text: str) -> list[str]:
    """Return the one IPPool that the annotation ip_pool of a pod names; none if it has addresses."""
    name = text.strip()
    return [] if not name or "," in name or ";" in name or is_plain_address(name) else [name]


class Pod(TypedObject, frozen=True):
    """A pod. Its lists are decoded on each use: replicas share their JSON, and a copy for each takes much memory."""

    resource = PODS
    references = (
        ReferenceField("nodeName", "Node", ""),
        annotation_reference(".kubernetes.io/logical_switch", "Subnet", N_("The pod has no network there.")),
        annotation_reference(
            ".kubernetes.io/security_groups",
            "SecurityGroup",
            N_("The rules of this group do not apply to the pod."),
        ),
        ReferenceField(".kubernetes.io/ip_pool", "IPPool", _NO_RESTART, parse=_pool_name),
        annotation_reference("ovn.kubernetes.io/aaps", "Vip", ""),
        annotation_reference("ovn.kubernetes.io/vip", "Vip", ""),  # Kube-OVN 1.17 and later ignore it
        *(ReferenceField(key, "NetworkAttachmentDefinition", _NO_RESTART) for key in NETWORK_ANNOTATIONS),
    )

    spec: PodSpec = PodSpec()
    status: PodStatus = PodStatus()

    @property
    def node(self) -> str:
        """The name of its node; "" until it is scheduled."""
        return self.spec.node_name

    @property
    def vm(self) -> str:
        """The name of the KubeVirt VM that it runs, or ""."""
        for owner in self.metadata.owner_references:
            if owner.kind == "VirtualMachineInstance":
                return owner.name
        return ""

    @property
    def host_network(self) -> bool:
        return self.spec.host_network

    @property
    def phase(self) -> str:
        """Pending, Running, Succeeded, Failed, Unknown or ""."""
        return self.status.phase

    @property
    def is_running(self) -> bool:
        """Whether its phase is Running and it is not being deleted."""
        return self.status.phase == "Running" and not self.metadata.deletion_timestamp

    @property
    def has_ended(self) -> bool:
        return self.phase in ("Succeeded", "Failed")

    @property
    def ip(self) -> str:
        """``status.podIP``."""
        return self.status.pod_ip

    @property
    def ips(self) -> list[str]:
        """``status.podIPs``."""
        return [entry.ip for entry in self._decode(self.raw.status, _PodAddresses).pod_ips if entry.ip]

    @property
    def is_ready(self) -> bool:
        """Whether it is running and its Ready condition, if it has one, is true."""
        if not self.is_running:
            return False
        ready = self.condition("Ready")
        return ready is None or ready.is_true

    @property
    def containers(self) -> list[Container]:
        return self._decode(self.raw.spec, _Containers).containers

    @property
    def sidecars(self) -> list[Container]:
        """The init containers that keep running."""
        containers = self._decode(self.raw.spec, _Containers).init_containers
        return [container for container in containers if container.restart_policy == "Always"]

    def ids_of(self, container: Container) -> tuple[int | None, int | None]:
        """Return the user and the group of a container on its node; None for one that the spec does not give."""
        users = self._decode(self.raw.spec, _Users)
        if not users.host_users:
            return None, None
        own = container.security_context or SecurityContext()
        shared = users.security_context or SecurityContext()
        return (
            shared.run_as_user if own.run_as_user is None else own.run_as_user,
            shared.run_as_group if own.run_as_group is None else own.run_as_group,
        )

    @property
    def images(self) -> list[str]:
        return [container.image for container in self.containers if container.image]

    @property
    def ports(self) -> list[ContainerPort]:
        """The ports of all its containers, without those of sidecars."""
        return [port for container in self.containers for port in container.ports]

    @property
    def container_statuses(self) -> list[ContainerStatus]:
        return self._decode(self.raw.status, _ContainerStatuses).container_statuses

    @property
    def init_container_statuses(self) -> list[ContainerStatus]:
        return self._decode(self.raw.status, _ContainerStatuses).init_container_statuses

    @property
    def restarts(self) -> int:
        """The restarts of all its containers together."""
        total = 0
        for container in self._decode(self.raw.status, _RestartCounts).container_statuses:
            total += container.restart_count
        return total


class Namespace(TypedObject, frozen=True):
    resource = NAMESPACES
    references = (
        annotation_reference("ovn.kubernetes.io/logical_switch", "Subnet", NO_NEW_PODS),
        annotation_reference("ovn.kubernetes.io/ip_pool", "IPPool", NO_NEW_PODS),
    )


class PluginConfig(Part, frozen=True):
    """The config of a CNI plugin, or of a list of ``plugins``."""

    type: str = ""
    provider: str = ""
    master: str = ""  # the node's interface below a macvlan or ipvlan
    routes: list[JsonObject] | None = None
    ipam: PluginConfig | None = None
    plugins: tuple[PluginConfig, ...] = ()

    @property
    def is_kube_ovn(self) -> bool:
        return self.type == "kube-ovn"


class AttachmentSpec(Part, frozen=True):
    config: str = ""


class NetworkAttachmentDefinition(TypedObject, frozen=True):
    resource = NET_ATTACH_DEFS

    spec: AttachmentSpec = AttachmentSpec()

    @property
    def kube_ovn_plugin(self) -> PluginConfig | None:
        """The plugin in its config that is Kube-OVN, or that gets its addresses from Kube-OVN."""
        try:
            config = json_decoder(PluginConfig).decode(self.spec.config)
        except msgspec.MsgspecError, RecursionError:
            return None
        plugins = (config, *config.plugins)
        return next(
            (item for item in plugins if item.is_kube_ovn or (item.ipam and item.ipam.is_kube_ovn)), None
        )
