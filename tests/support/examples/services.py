"""Examples of the problems of Services."""

from __future__ import annotations

from typing import Any

from ko_tui.backend.access.source import ENDPOINT_SLICES
from ko_tui.backend.network.services.backends import slices_of
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.backend.network.services.health_check_sources import GatewayInHealthCheck
from ko_tui.backend.network.services.load_balancer_pods import NoExternalAddress
from ko_tui.backend.network.services.lost_endpoints import SelectorChanged
from tests.support.changed_rows import ChangedCluster
from tests.support.problem_examples import Example

WEB = "default/web"


def remove_endpoints(cluster: ChangedCluster) -> None:
    for item in slices_of(cluster.session.objects(ENDPOINT_SLICES), "web"):
        cluster.edit_object("EndpointSlice", item.key, lambda fields: fields.update(endpoints=[]))


def change_selector(cluster: ChangedCluster) -> None:
    remove_endpoints(cluster)
    cluster.edit_object("Service", WEB, lambda service: service["spec"].update(selector={"app": "other"}))


def request_load_balancer(cluster: ChangedCluster) -> None:
    def enable(deployment: dict[str, Any]) -> None:
        deployment["spec"]["template"]["spec"]["containers"][0]["args"].append("--enable-lb-svc=true")

    def request(service: dict[str, Any]) -> None:
        service["spec"]["type"] = "LoadBalancer"
        service["metadata"]["annotations"] = {"ovn.kubernetes.io/attachmentprovider": "lb.default"}

    cluster.edit_object("Deployment", "kube-system/kube-ovn-controller", enable)
    cluster.edit_object("Service", WEB, request)


def check_from_gateway(cluster: ChangedCluster) -> None:
    monitor = {
        "ip": "10.16.0.13",
        "logical_port": "web-1.default",
        "src_ip": "10.16.0.1",
        "src_mac": "56:45:71:b3:b8:bf",
    }
    cluster.insert_south("Service_Monitor", **monitor)


EXAMPLES = [
    Example(NoEndpoints, "default/empty", lambda _: None, "default/client svc/default/empty tcp 80"),
    Example(SelectorChanged, WEB, change_selector),
    Example(NoExternalAddress, WEB, request_load_balancer),
    Example(GatewayInHealthCheck, "ovn-default", check_from_gateway),
]
