"""What a virt-launcher pod offers its guest. The functions raise UnreadError.

Sources: KubeVirt, pkg/network/dhcp and setup/netpod; Kube-OVN, pkg/daemon/handler.go.
"""

import json
from typing import Any

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.pods import CLUSTER_DNS, NetworkAttachmentDefinition, PluginConfig, Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vms import PodNetwork, VmNetwork
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.model.vms.settings import Origin, Settings, is_default_route
from ko_tui.ovn.addresses import in_family, parse_network, split_addresses


def masquerade_offer(port: Endpoint, network: VmNetwork, family: int) -> Settings:
    """Return the second address of a private network, which the pod translates. DHCPv6 has no route."""
    inner = network.pod or PodNetwork()
    cidr = parse_network(
        (inner.v4_cidr or "10.0.2.0/24") if family == 4 else (inner.v6_cidr or "fd10:0:2::/120")
    )
    if cidr is None or cidr.num_addresses < 4:
        return Settings(family, Origin.GUEST)
    if family == 6:
        return Settings(6, Origin.KUBEVIRT, (str(cidr[2]),))
    return Settings(4, Origin.KUBEVIRT, (str(cidr[2]),), str(cidr[1]), (port.resolver or CLUSTER_DNS,))


def copied_offer(model: Model, pod: Pod, port: Endpoint, network: VmNetwork, family: int) -> Settings:
    """Return the address and the routes that kube-ovn-cni gave an interface of the pod, and the pod's resolver."""
    config = cni_config(model, pod, network)
    listed = [
        *_objects(config and config.routes),
        *_objects(_json(pod.ovn_annotation("routes", port.provider))),
    ]
    pairs = ((str(route.get("dst", "")), str(route.get("gw", ""))) for route in listed)
    routes = {destination: hop for destination, hop in pairs if in_family([destination + hop], family)}
    routers = [hop for destination, hop in routes.items() if is_default_route(destination)]
    if _has_default_route(pod, port, network):
        subnet = model.object(Subnet, port.switch) if port.vlan else None
        gateways = subnet.u2o_interconnection_ips if subnet else ()
        routers += in_family(gateways or split_addresses(port.gateway), family)
    return Settings(
        family,
        Origin.KUBEVIRT,
        (port.ip(family),),
        next(iter(routers), ""),
        (port.resolver or CLUSTER_DNS,),
        routes=tuple(destination for destination in routes if not is_default_route(destination)),
    )


def _has_default_route(pod: Pod, port: Endpoint, network: VmNetwork) -> bool:
    if network.multus and not network.multus.default:
        return port.has_default_route
    is_replaced = any(other.has_default_route for other in port.attached)
    return not is_replaced and pod.ovn_annotation("default_route", port.provider) != "false"


def attachment_key(pod: Pod, network: VmNetwork) -> str:
    """Return ``namespace/name`` of the NetworkAttachmentDefinition of a network, or ""."""
    name = network.multus.network_name if network.multus else ""
    return name if "/" in name or not name else f"{pod.namespace}/{name}"


def cni_config(model: Model, pod: Pod, network: VmNetwork) -> PluginConfig | None:
    """Return the configuration of the plugin kube-ovn for a Multus network; None if it has none."""
    key = attachment_key(pod, network)
    attachment = read_if_available(None, model.object, NetworkAttachmentDefinition, key) if key else None
    plugin = attachment.kube_ovn_plugin if attachment else None
    return plugin if plugin and plugin.is_kube_ovn else None


def _json(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return None  # kube-ovn-cni refuses such a pod


def _objects(value: Any) -> list[dict[str, Any]]:
    return [item for item in value if isinstance(item, dict)] if isinstance(value, list) else []
