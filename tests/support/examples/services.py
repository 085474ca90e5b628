"""Examples of the problems of Services."""

from typing import Any

from ko_tui.backend.access.source import ENDPOINT_SLICES
from ko_tui.backend.network.objects.addresses import UnownedEndpoint
from ko_tui.backend.network.services.backends import slices_of
from ko_tui.backend.network.services.endpoints import NoEndpoints, UnknownTargetPort
from ko_tui.backend.network.services.health_check_sources import GatewayInHealthCheck
from ko_tui.backend.network.services.health_checks import Offline
from ko_tui.backend.network.services.load_balancer_pods import NoExternalAddress
from ko_tui.backend.network.services.lost_endpoints import SelectorChanged
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.objects import set_flag
from tests.support.problem_examples import Example

WEB = "default/web"


def remove_endpoints(cluster: ChangedCluster) -> None:
    for item in slices_of(cluster.session.objects(ENDPOINT_SLICES), "web"):
        cluster.edit_object("EndpointSlice", item.key, lambda fields: fields.update(endpoints=[]))


def change_selector(cluster: ChangedCluster) -> None:
    remove_endpoints(cluster)
    cluster.edit_object("Service", WEB, lambda service: service["spec"].update(selector={"app": "other"}))


def add_endpoint_by_hand(cluster: ChangedCluster) -> None:
    endpoints = [{"addresses": ["10.16.0.99"], "conditions": {"ready": True}}]
    remove_endpoints(cluster)
    first = slices_of(cluster.session.objects(ENDPOINT_SLICES), "web")[0]
    cluster.edit_object("EndpointSlice", first.key, lambda fields: fields.update(endpoints=endpoints))
    cluster.edit_object("Service", WEB, lambda service: service["spec"].pop("selector"))


def add_unknown_target_port(cluster: ChangedCluster) -> None:
    port = {"name": "second", "port": 81, "protocol": "TCP", "targetPort": "admin"}
    cluster.edit_object("Service", WEB, lambda service: service["spec"]["ports"].append(port))


def request_load_balancer(cluster: ChangedCluster) -> None:
    def request(service: dict[str, Any]) -> None:
        service["spec"]["type"] = "LoadBalancer"
        service["metadata"]["annotations"] = {"ovn.kubernetes.io/attachmentprovider": "lb.default"}

    set_flag(cluster, "--enable-lb-svc=true")
    cluster.edit_object("Service", WEB, request)


def check_from_gateway(cluster: ChangedCluster) -> None:
    monitor = {
        "ip": "10.16.0.13",
        "logical_port": "web-1.default",
        "src_ip": "10.16.0.1",
        "src_mac": "56:45:71:b3:b8:bf",
    }
    cluster.insert_south("Service_Monitor", **monitor)


def fail_health_check(cluster: ChangedCluster, *, vip: str = "10.96.0.100:80", **monitor: Any) -> None:
    """Set a backend of the Service web offline, with the flow that ovn-northd writes if no backend is left."""
    parent = ("Load_Balancer", "cluster-tcp-loadbalancer", "health_check")
    cluster.insert("Load_Balancer_Health_Check", {"vip": vip}, parent)
    cluster.insert_south(
        "Service_Monitor", **{"ip": "10.16.0.13", "port": 8080, "status": "offline", **monitor}
    )
    for flow in (
        cluster.session.database("sb").table("Logical_Flow").containing("ct.new && ip4.dst == 10.96.0.100 ")
    ):
        cluster.set_south("Logical_Flow", f"_uuid={flow['_uuid']}", actions="drop;")


EXAMPLES = [
    Example(Offline, WEB, fail_health_check, "default/server svc/default/web tcp 80"),
    Example(NoEndpoints, "default/empty", lambda _: None, "default/client svc/default/empty tcp 80"),
    Example(UnknownTargetPort, WEB, add_unknown_target_port, "default/client svc/default/web tcp 81"),
    Example(UnownedEndpoint, WEB, add_endpoint_by_hand),
    Example(SelectorChanged, WEB, change_selector),
    Example(NoExternalAddress, WEB, request_load_balancer),
    Example(GatewayInHealthCheck, "ovn-default", check_from_gateway),
]
